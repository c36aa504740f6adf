#!/usr/bin/env bash
# A part of scripts/setup: provides Python, Rust and a C compiler. A tool of the machine is used if it works.
# Otherwise, a pinned one goes into build/tools. The Makefile and releases/member.py look for compilers in its `bin`.

tools=build/tools
machine=$(uname -m)
PATH=$PWD/$tools/bin:$PATH
: "${pythons:?comes from requirements/supported.sh}"
oldest_python=${pythons%% *}
newest_python=${pythons##* }
python_programs=''  # the newest first
for version in $pythons; do python_programs="python$version $python_programs"; done

find_python() {  # takes a condition and programs; prints the real path of the first one that has venv and meets it
  local program
  for program in "${@:2}"; do
    "$program" -I -c "import ensurepip, os, ssl, sys
from importlib import import_module as load
from sys import version_info as version
assert $1
print(os.path.realpath(sys.executable))" 2>/dev/null && return
  done
  return 1
}
# The distribution's Python comes first. It is built with profile-guided optimisation. A Python compiled by pyenv is
# not, and takes a fifth longer for everything here.
# shellcheck disable=SC2086  # a list
own_python() { find_python "$1" /usr/bin/python3 python3 $python_programs "${PYTHON:-python}"; }
any_python() { own_python 'version >= (3, 8)'; }  # the least that scripts/conda_forge can work with

provide_python() {  # sets `python`
  if [ -n "${PYTHON:-}" ]; then
    python=$(find_python "version >= (${oldest_python/./, })" "$PYTHON") ||
      fail "PYTHON=$PYTHON is not a Python $oldest_python or newer with venv; name another one, or unset it"
    return
  fi
  if ! any_python >/dev/null; then
    has apt-get || fail "this machine has no Python with venv; install Python $oldest_python to $newest_python"
    install_packages ca-certificates python3 python3-venv
  fi
  local usable="(${oldest_python/./, }) <= version[:2] <= (${newest_python/./, })"
  usable+=' and load("lzma") and load("sqlite3").sqlite_version_info >= (3, 34)'
  if [ -d $tools/python ] || ! python=$(own_python "$usable"); then
    fetch python "Python $oldest_python to $newest_python"
    # shellcheck disable=SC2034  # venv.sh reads it
    python=$PWD/$tools/python/bin/python3
  fi
}

rust_works() {  # takes further commands that cargo must have
  local command version
  for command in "$@"; do
    cargo "$command" --version &>/dev/null || return 1
  done
  version=$(cargo --version 2>/dev/null | cut -d' ' -f2) || return 1
  printf '%s\n' 1.85 "$version" | sort -V --check=quiet  # rust-version in native/Cargo.toml
}
provide_rust() {  # takes further commands that cargo must have
  is_linux || fail "cannot compile the consensus member on $(uname -s); run this target on Linux"
  if [ ! -d $tools/rust ] && rust_works "$@"; then return; fi
  if [ ! -e "requirements/tools/rust-$machine.txt" ] && can_install; then  # no Rust is pinned for this machine type
    if is_available cargo-web; then
      install_packages cargo-web ${1:+rust-web-clippy rustfmt-web}
    else
      install_packages cargo ${1:+rust-clippy rustfmt}
    fi
    rust_works "$@" && return
  fi
  fetch rust "Rust 1.85 or newer${1:+ with clippy and rustfmt}"
  link_tools $tools/rust/bin/*
}

provide_c_compiler() {
  local program=$'#include <stdlib.h>\nint main(void) { return 0; }' works=true
  mkdir -p $tools
  rm -f $tools/bin/{ar,cc}  # the machine may have its own by now
  hash -r
  has ar && cc -x c -o $tools/trial - <<<"$program" &>/dev/null || works=false
  rm -f $tools/trial
  $works && return
  say "this machine has no C compiler that works, so zig takes its place"
  install_python_packages .venv --group=link
  link_tools scripts/releases/zig/{ar,cc}
}

link_tools() {
  mkdir -p $tools/bin
  ln --symbolic --relative --force "$@" $tools/bin
  hash -r
}

fetch() {  # takes the name of a lock, and a description of the missing tool
  local lock=requirements/tools/$1-$machine.txt folder=$tools/$1 fetcher=$tools/fetcher
  if ! is_linux || [ ! -e "$lock" ]; then
    fail "this machine lacks $2, and none is pinned for $(uname -s) on $machine; install it yourself"
  fi
  [ "$(cat "$folder/installed.txt" 2>/dev/null)" != "$(cat "$lock")" ] || return 0
  say "this machine lacks $2: fetching one from conda-forge into $folder (pinned, with hashes)"
  keep_old "$folder"
  rm -rf "$folder"
  if ! { "$(any_python)" -m venv --clear $fetcher && install_lock $fetcher requirements/fetch.txt &&
    $fetcher/bin/python scripts/conda_forge install "$lock" "$folder"; }; then
    rm -rf "$folder" $fetcher
    fail "cannot fetch $1; check the network and try again, or install $2 yourself"
  fi
  rm -rf $fetcher
}
