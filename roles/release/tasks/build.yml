# Provides one release for each Python version and machine type of the hosts, on the control machine.
- name: Set up the build; this takes minutes the first time, and build/setup.log shows the progress
  ansible.builtin.shell:
    cmd: mkdir -p build && scripts/setup run >build/setup.log 2>&1 || { tail -n 20 build/setup.log >&2; exit 1; }
    chdir: "{{ release_checkout }}"
  check_mode: false
  changed_when: false
  when: release_needs_setup
  run_once: true
  delegate_to: localhost
  vars:
    ansible_become: false
    ansible_connection: local

- name: Build the releases
  ansible.builtin.command:
    argv: "{{ release_builder + ['--python=' ~ item[0], '--machine=' ~ item[1]] + release_source }}"
  check_mode: false
  loop: "{{ release_pythons | zip(release_machines) | map('list') | unique }}"
  loop_control:
    label: Python {{ item[0] }} on {{ item[1] }}
  register: release_builds
  changed_when: release_builds.rc == 0 and (release_builds.stdout | from_json).built
  failed_when: false  # the next task reports it
  run_once: true
  delegate_to: localhost
  vars:
    ansible_become: false
    ansible_connection: local
    release_pythons: >-
      {{ ansible_play_hosts | map('extract', hostvars, ['cluster_seen', 'service_python', 'version']) }}
    release_machines: "{{ ansible_play_hosts | map('extract', hostvars, ['cluster_seen', 'machine']) }}"

- name: Require a release for every host
  ansible.builtin.assert:
    that: release_failed == []
    fail_msg: "{{ release_failed | map(attribute='stderr') | join('\n') }}"
    quiet: true
  run_once: true
  vars:
    release_failed: "{{ release_builds.results | selectattr('rc') }}"

- name: Record the release of each host
  ansible.builtin.set_fact:
    release_built: "{{ release_build.stdout | from_json }}"
