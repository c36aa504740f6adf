# shellcheck shell=sh
# Functions that measure disk space, in MiB. Run them as root. They work with the files of every release.

# Prints a setting of the installed master: master_setting CONFIG_FOLDER NAME
master_setting() {
  sed -n "s/^$2 = \"\{0,1\}\([^\"]*\).*/\1/p" "$1/master.toml" 2>/dev/null
}

# Prints "room FREE KEPT" for a folder. KEPT must stay free for the master, and is 0 unless its data is on that disk.
# It is the reserve (src/tinysns/replication/disk_space.py), and a margin: print_room CONFIG_FOLDER FOLDER
print_room() {
  kept_mb=0 existing=$2
  until [ -e "$existing" ]; do existing=$(dirname "$existing"); done
  if [ "$(stat -Lc %d "$(master_setting "$1" data)" 2>/dev/null)" = "$(stat -Lc %d "$existing")" ]; then
    reserve_mb=$(master_setting "$1" reserve_mb)
    kept_mb=$((${reserve_mb:-64} > 48 ? ${reserve_mb:-64} + 16 : 48 + 16))
  fi
  free_kb=$(df --block-size=1K --output=avail "$existing") || return
  echo "room $((${free_kb##*[!0-9]} / 1024)) $kept_mb"
}

# Prints the size of the master's database, without its free pages: database_mb CONFIG_FOLDER
database_mb() {
  state=$(master_setting "$1" data)/state
  database=$state/$(cat "$state/current")/sns.db
  free_pages=$(od -An -tu4 --endian=big -j36 -N4 "$database") || return
  echo $((($(stat -c %s "$database") - free_pages * 4096) / 1048576 + 1))
}

# Prints the room that moving a file takes on the disk of its target. Between two mounts of one disk, the move is a
# copy, and that disk holds the file twice: moving_mb SIZE FROM_FOLDER TO_FOLDER
moving_mb() {
  if [ "$(stat -Lc %d "$2")" = "$(stat -Lc %d "$3")" ] &&
    [ "$(df --output=target "$2")" != "$(df --output=target "$3")" ]; then
    echo $(($1 * 2))
  else
    echo "$1"
  fi
}
