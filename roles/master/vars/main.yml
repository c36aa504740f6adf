master_files:
  - {src: master.toml.j2, dest: "{{ tinysns_config }}/master.toml", mode: "0644"}

# The command that creates the data of a member. It uses runuser, because become_user needs sudo even for root, and
# fails without the pipelining in ansible.cfg. After `su`, PATH lacks the folder of runuser.
master_found: >-
  env PATH=/usr/sbin:/usr/bin:/sbin:/bin runuser -u {{ tinysns_user }} --
  env PYTHONPATH={{ release_path }}/site PYTHONDONTWRITEBYTECODE=1 {{ cluster_python }} -P -m tinysns.master found
master_clusters: "{{ ansible_play_hosts | map('extract', hostvars, ['cluster_seen', 'cluster']) | select }}"
master_fresh_id: "{{ lookup('ansible.builtin.password', '/dev/null') | to_uuid }}"

# The folder for copies during a backup or restore, and the folders in which an earlier playbook may have left one.
master_room_parent: "{{ backup_room | default(master_usual_rooms[0]) }}"
master_usual_rooms: [/var/tmp, /dev/shm]
master_copy_host: "{{ inventory_hostname }}"
# `sns backup` says so (storage/damage.py), and has only one exit status for all its errors.
master_copy_is_corrupt: >-
  {{ master_copied.stderr | default('') is search('is damaged or its disk cannot read it|differs from the data of') }}
