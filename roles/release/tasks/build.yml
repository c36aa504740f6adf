# Provides one release for each Python version and machine type of the hosts, on the control machine.
- name: Build the releases
  ansible.builtin.command:
    argv: "{{ release_builder + ['--python=' ~ item[0], '--machine=' ~ item[1]] + release_source }}"
  check_mode: false
  loop: "{{ release_pythons | zip(release_machines) | unique }}"
  loop_control:
    label: Python {{ item[0] }} on {{ item[1] }}
  register: release_builds
  changed_when: release_builds.rc == 0 and (release_builds.stdout | from_json).built
  failed_when: false  # the next task fails on the hosts without a release
  run_once: true
  delegate_to: localhost
  vars:
    ansible_become: false
    ansible_connection: local
    release_builder: ["{{ ansible_playbook_python }}", "{{ role_path }}/../../scripts/build_release"]
    release_pythons: "{{ ansible_play_hosts | map('extract', hostvars, ['cluster_seen', 'python']) }}"
    release_machines: "{{ ansible_play_hosts | map('extract', hostvars, ['cluster_seen', 'machine']) }}"

- name: Require a release for every host
  ansible.builtin.assert:
    that: release_build.rc == 0
    fail_msg: "{{ release_build.stderr }}"
    quiet: true

- name: Record the release of each host
  ansible.builtin.set_fact:
    release_built: "{{ release_build.stdout | from_json }}"
