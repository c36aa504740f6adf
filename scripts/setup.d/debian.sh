#!/usr/bin/env bash
# A part of scripts/setup: installs Debian packages.

has() { command -v "$1" >/dev/null; }
can_install() { has apt-get && [ "$(id -u)" = 0 ]; }
# Without `grep -q`: it closes the pipe at the first match, which pipefail would report as a failure.
is_listed() { [[ $(LC_ALL=C apt-cache policy "$1" 2>/dev/null) == *'Candidate: '[0-9]* ]]; }
is_available() { is_listed "$1" || { apt-get update -qq 2>/dev/null && is_listed "$1"; }; }  # a new machine has no lists
is_installed() { [[ $(dpkg-query -W -f='${Status}' "$1" 2>/dev/null) == *'ok installed' ]]; }

install_packages() {
  local package missing=() output
  has apt-get || fail "this target needs apt-get, as on Debian or Ubuntu; make play, demo and test do not"
  for package in "$@"; do
    is_installed "$package" || missing+=("$package")
  done
  [ ${#missing[@]} -gt 0 ] || return 0
  can_install || fail "packages are missing; run: sudo apt-get update && sudo apt-get install -y ${missing[*]}"
  say "installing Debian packages: ${missing[*]}"
  apt-get update -qq
  output=$(DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}") ||
    fail "apt-get has failed; fix its error, and try again:"$'\n'"$(tail -n 30 <<<"$output")"
}

unpack_package() {  # takes a package whose installation would start a service, and the folder for its programs
  local package=$1 folder=$2 new=$2.new
  [ ! -d "$folder/usr/bin" ] || return 0
  say "unpacking the Debian package $package into $folder; this installs nothing, and starts no service"
  rm -rf "$folder" "$new"
  mkdir -p "$new"
  download() { (cd "$new" && apt-get download -qq -o APT::Sandbox::User=root "$package"); }
  download 2>/dev/null || { apt-get update -qq && download; } ||  # the package lists are missing or outdated
    fail "cannot download $package; run 'sudo apt-get update', and try again"
  dpkg-deb --fsys-tarfile "$new"/*.deb | tar --extract --directory "$new" ./usr/bin
  rm "$new"/*.deb
  mv "$new" "$folder"  # exists only when it is complete
}
