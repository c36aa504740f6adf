#!/usr/bin/env bash
# A part of scripts/setup: restores the folders that a set-up has changed, if it fails or is interrupted.

old_folders=build/before-setup
changed_folders=''

# Takes a folder that the set-up is about to change. Hard links are enough, because installers replace whole files.
keep_old() {
  local old=$old_folders/$1
  [[ " $changed_folders " != *" $1 "* ]] || return 0
  [ -n "$changed_folders" ] || rm -rf $old_folders  # of a set-up that was killed
  if [ -d "$1" ]; then
    mkdir -p "$(dirname "$old")"
    cp -al "$1" "$old" 2>/dev/null || { rm -rf "$old"; cp -a "$1" "$old"; }  # some file systems have no hard links
  fi
  changed_folders+=" $1"
}

finish_or_undo() {
  local status=$? folder
  trap '' HUP INT TERM
  for folder in $changed_folders; do
    if [ $status != 0 ] && [ -e "$old_folders/$folder" ]; then
      rm -rf "$folder"
      mv "$old_folders/$folder" "$folder"
      echo "setup: $folder is as it was before" >&2
    fi
  done
  [ -z "$changed_folders" ] || rm -rf $old_folders
}

trap finish_or_undo EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM
