#!/usr/bin/env bash
# A part of scripts/setup: installs the locked Python packages into a virtual environment.

new_venv() {  # takes a Python, a folder, and a lock for pip
  "$1" -m venv --clear "$2" && "$2/bin/python" -m pip install --quiet --disable-pip-version-check --require-hashes -r "$3"
}

# Takes a folder, and installs uv there. Another Python, other requirements or a move of the checkout empty it.
# Sets `stamps`: a folder with a file for each installed group and extra.
create_venv() {
  local python=''
  provide_python
  stamps=$1/installed-$({ pwd -P; "$python" -VV; cat requirements/*.txt pyproject.toml; } | sha256sum | cut -c1-16)
  if [ -d "$stamps" ] && [ -x "$1/bin/python" ]; then return; fi
  say "a virtual environment with $("$python" -V) into $1"
  new_venv "$python" "$1" requirements/uv.txt
  mkdir "$stamps"
}

install_python_packages() {  # takes a folder, and uv's options for the groups and extras of pyproject.toml
  local venv=$1 option missing=() index
  local uv=("$venv/bin/uv" pip install --quiet --python "$venv/bin/python" --system-certs)
  create_venv "$venv"
  for option in --group=checkout "${@:2}"; do
    [ -e "$stamps/$option" ] || missing+=("$option")
  done
  [ ${#missing[@]} -gt 0 ] || return 0
  say "Python packages into $venv (pinned, with hashes)"
  index=${PIP_INDEX_URL:-$("$venv/bin/python" -m pip config get global.index-url 2>/dev/null || true)}
  [ -z "$index" ] || export UV_DEFAULT_INDEX=${UV_DEFAULT_INDEX:-$index}  # uv does not read the settings of pip
  "${uv[@]}" --compile-bytecode --require-hashes --constraints requirements/all.txt -r pyproject.toml "${missing[@]}"
  TINYSNS_CLIENT_ONLY=1 "${uv[@]}" --no-deps --no-build-isolation --editable .  # scripts/compile_member adds the member
  # Use plain paths. Otherwise, every Python process here first imports a finder, which takes longer than its own start.
  printf '%s\n' "$PWD/src" "$PWD" | tee "$venv"/lib/python*/site-packages/__editable__.tinysns-*.pth >/dev/null
  touch "${missing[@]/#/$stamps/}"
}
