#!/usr/bin/env bash
# A part of scripts/setup: restores the folders that a set-up has changed, if it fails or is interrupted.

old_folders=build/before-setup  # has a copy of each, with % in place of each slash of its path
discarded=$old_folders.discarded  # has copies that may be incomplete
seen_folders=''

begin_changes() {
  mkdir -p build
  if has flock; then  # a Mac lacks it
    exec 9>>build/setup.lock
    flock --nonblock 9 || { say "another set-up is running; waiting for it"; flock 9; }
    restore_old  # no other one runs, so these are of a set-up that was killed
  fi
  trap end_changes EXIT
  trap 'exit 129' HUP
  trap 'exit 130' INT
  trap 'exit 143' TERM
}

# Takes a folder that the set-up is about to change. Hard links are enough, because installers replace whole files.
keep_old() {
  local old=$old_folders/${1//\//%}
  [[ " $seen_folders " != *" $1 "* ]] || return 0
  seen_folders+=" $1"
  [ -d "$1" ] || return 0
  rm -rf $discarded
  cp -al "$1" $discarded 2>/dev/null || { rm -rf $discarded; cp -a "$1" $discarded; }  # not all disks have hard links
  mkdir -p $old_folders
  rm -rf "$old"
  mv $discarded "$old"
}

restore_old() {
  local old folder
  for old in "$old_folders"/* "$old_folders"/.[!.]*; do
    [ -e "$old" ] || continue
    folder=${old##*/}
    folder=${folder//%//}
    rm -rf "$folder"
    mkdir -p "$(dirname "$folder")"
    mv "$old" "$folder"
    echo "setup: $folder is as it was before the set-up that did not finish" >&2
  done
}

end_changes() {
  local status=$?
  trap '' HUP INT TERM
  [ $status = 0 ] || restore_old
  rm -rf $discarded
  [ ! -e $old_folders ] || { mv $old_folders $discarded; rm -rf $discarded; }
  ! has flock || flock --unlock 9  # a program that still runs may have inherited the file
}
