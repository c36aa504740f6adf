# Removes the folders that interrupted backups and restores have left on a host (room.yml), if this user may.
# A running playbook has locked its folder, and written ..who there. A folder without that file can be very new, so it
# stays until it has not changed for an hour. Files with other names always stay.
- name: Remove the copies of interrupted playbooks
  tinysns.cluster.run_script:
    script: |
      for room in {{ ([master_room_parent] + master_usual_rooms) | unique | map('quote') | join(' ') }}; do
        for folder in "$room"/tinysns-backup-????????; do
          [ -d "$folder" ] && [ ! -L "$folder" ] && [ -w "$folder" ] || continue
          (
            cd -P "$folder" && [ "$PWD" = "$(realpath "$room")/${folder##*/}" ] || exit
            [ -e ..who ] || [ -z "$(find . -mmin -60)" ] || exit
            flock --wait 2 . rm -rf --one-file-system copy copy-journal .tinysns-draft-* ansible-tmp-* ..who &&
              rmdir "$PWD" && echo "removed $folder"
          )
        done
      done
      true
  register: master_removed
  changed_when: "'removed /' in master_removed.stdout | default('')"
  failed_when: false
  ignore_unreachable: true
