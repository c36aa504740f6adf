# shellcheck shell=sh
# Recognizes and removes the folders of the service. Root deletes only a folder with a marker: a file that every
# release puts there. Tasks put this text before their own commands.

# Usage: is_marked KIND FOLDER
is_marked() {
  case $1 in
    config)
      grep -qsx '# written by ansible' "$2/client.toml" "$2/master.toml" "$2/slave.toml" "$2/router.toml" ;;
    data)  # the second line is for a damaged cluster.json
      grep -qs '^{"cluster_id": ' "$2/cluster.json" "$2/invitation.json" ||
        { [ -f "$2/cluster.json" ] && [ -f "$2/incarnation" ]; } ;;
    runtime)  # the others are for a slave that has never started a master
      [ -f "$2/master.lock" ] || [ -f "$2/slave.loaded" ] || [ -f "$2/slave.failure" ] || [ -f "$2/failed-starts" ] ;;
    release)  # the second line is for an incomplete release
      [ -f "$2/zz-complete" ] ||
        { [ -d "$2/site" ] && echo "${2##*/}" | grep -qxE '[0-9a-f]{12}'; } ;;
    *) false ;;
  esac
}

# Prints a file of a folder that has no marker. Usage: foreign_file KIND FOLDER
foreign_file() {
  if [ -d "$2" ]; then
    is_marked "$1" "$2" || find "$2/" -mindepth 1 -maxdepth 1 ! -name lost+found -printf '%f\n' -quit
  elif [ -e "$2" ]; then
    echo "${2##*/}"
  fi
}

# Removes a folder that has a marker or is empty, and prints that. A mount point stays, empty. So do a symbolic link and
# its target, because the next data belongs on the same disk.
# Usage: remove_folder KIND FOLDER
remove_folder() {
  [ -d "$2" ] && [ -z "$(foreign_file "$1" "$2")" ] || return 0
  # Playbooks before 0.5.0 trust a release with this file. The markers go last, so that another run can continue.
  rm -f "$2/zz-complete" &&
    remove_entries "$2" ! -name cluster.json ! -name invitation.json ! -name incarnation \
      ! -name master.lock ! -name client.toml ! -name master.toml ! -name slave.toml ! -name router.toml &&
    remove_entries "$2" &&
    { [ -L "$2" ] || mountpoint -q "$2" || rm -r "$2"; } &&
    echo "removed $2"
}

# Usage: remove_entries FOLDER [TESTS OF find]
remove_entries() {
  parent=$1
  shift
  find "$parent/" -mindepth 1 -maxdepth 1 ! -name lost+found "$@" \
    -exec rm -r --one-file-system --preserve-root=all {} +
}
