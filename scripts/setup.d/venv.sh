#!/usr/bin/env bash
# A part of scripts/setup: installs the locked Python packages into a virtual environment.

install_lock() {  # takes a virtual environment, and a lock for pip
  "$1/bin/python" -m pip install --quiet --disable-pip-version-check --require-hashes -r "$2"
}

venv_works() {  # takes a folder; fails after a move of the checkout, and if PYTHON names another Python
  local own
  [ -x "$1/bin/uv" ] && grep -qsF " $PWD/$1" "$1/pyvenv.cfg" &&
    own=$(find_python 'load("pip")' "$1/bin/python") &&
    { [ -z "${PYTHON:-}" ] || [ "$(find_python True "$PYTHON")" = "$own" ]; }
}

# Takes a folder, and installs uv there. It never empties one that works, because the calling Ansible may run from it.
# Sets `stamps`: a folder with a file for each group and extra that is installed with the current requirements.
create_venv() {
  local python=''
  if ! venv_works "$1"; then
    [ ! -L "$1" ] || fail "$1 is a link, and its target is no environment of this checkout; remove the link"
    provide_python
    say "a virtual environment with $("$python" -V) into $1"
    keep_old "$1"
    "$python" -m venv --clear "$1"
  fi
  stamps=$1/installed-$(cat requirements/*.txt pyproject.toml | cksum | cut -d' ' -f1)
  [ ! -d "$stamps" ] || return 0
  keep_old "$1"
  rm -rf "$1"/installed-*
  install_lock "$1" requirements/uv.txt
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
  keep_old "$venv"
  index=${PIP_INDEX_URL:-$("$venv/bin/python" -m pip config get global.index-url 2>/dev/null || true)}
  [ $EUID != 0 ] || [ -O . ] || export UV_LINK_MODE=copy  # scripts/for_owner must not give away the files in root's cache
  [ -z "$index" ] || export UV_DEFAULT_INDEX=${UV_DEFAULT_INDEX:-$index}  # uv does not read the settings of pip
  "${uv[@]}" --compile-bytecode --require-hashes --constraints requirements/all.txt -r pyproject.toml "${missing[@]}"
  TINYSNS_CLIENT_ONLY=1 "${uv[@]}" --no-deps --no-build-isolation --editable .  # scripts/compile_member adds the member
  # Use plain paths. Otherwise, every Python process here first imports a finder, which takes longer than its own start.
  printf '%s\n' "$PWD/src" "$PWD" | tee "$venv"/lib/python*/site-packages/__editable__.tinysns-*.pth >/dev/null
  for option in "${missing[@]}"; do touch "$stamps/$option"; done
}
