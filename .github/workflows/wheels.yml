name: Wheels
on:
  push:
    branches: [main]
    tags: ["*"]
  workflow_dispatch:
permissions:
  contents: read

jobs:
  wheel:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    container: debian:12
    steps:
      - run: apt-get update && apt-get install -y git make
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: make wheel release
      - uses: actions/upload-artifact@v6
        with:
          name: tinysns-${{ runner.arch }}
          path: |
            build/wheels/*.whl
            build/tinysns-*.zip
          if-no-files-found: error
