# Fails unless `master_copy_mb`, an expression for the shell, fit into `master_copy_folder` beside the master's reserve.
# `master_no_room` is the remedy.
- name: Measure the room for the copy
  tinysns.cluster.run_script:
    script: |
      {{ cluster_room_functions }}
      room=$(print_room {{ tinysns_config | quote }} {{ master_copy_folder | quote }}) &&
        echo "$room {{ master_copy_mb }}"
  become: true
  register: master_measured
  changed_when: false

- name: Require room for the copy
  ansible.builtin.assert:
    that: item[2] | int <= item[0] | int - item[1] | int
    fail_msg: >-
      The copy needs {{ item[2] }} MiB, and {{ master_copy_folder }} on {{ master_copy_host }} has {{ item[0] }} MiB
      free{{ ', but ' ~ item[1] ~ ' must stay free for the master' if item[1] != '0' else '' }}.
      To continue, {{ master_no_room }}
    quiet: true
  loop: "{{ master_measured.stdout | default('') | regex_findall('room ([0-9]+) ([0-9]+) ([0-9]+)') }}"
  loop_control:
    label: "{{ master_copy_folder }}"
