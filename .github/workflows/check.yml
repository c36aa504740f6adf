# The lab's tests are not here: .ci/run runs them, on a machine that can start containers.
name: Check
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read

jobs:
  linux:
    strategy:
      fail-fast: false
      matrix:
        command: [make lint, make setup-test && scripts/run_tests local]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: debian:12
      options: --init --privileged --volume /dev:/dev  # tests end process groups, and mount loop devices
    steps:
      - run: apt-get update && apt-get install -y git make && git config --system safe.directory '*'
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0  # tests use the previous release
          persist-credentials: false
      - run: ${{ matrix.command }}

  client:
    strategy:
      fail-fast: false
      matrix:
        system: [macos-latest, windows-latest]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - run: pip install .
      - run: sns --version
      - run: python -c "import tinysns.client"
