# From level 6 on, each master converts its database by itself (src/tinysns/replication/converter.py).
- name: Wait until the masters have added page checksums, which takes up to a minute for each million posts
  ansible.builtin.command: /usr/local/bin/sns status --json
  register: release_checksums
  changed_when: false
  failed_when: false  # the next task reports it
  until: (release_checksums | tinysns.cluster.health([])).converting == []
  retries: 3600
  delay: 2
  delegate_to: "{{ groups['masters'] | first }}"
  run_once: true

- name: Require page checksums on all masters
  ansible.builtin.assert:
    that: release_health.answered and release_health.unconverted == []
    fail_msg: >-
      The level is raised and no data is lost, but
      {{ release_health.unconverted | join('; ') or 'the status cannot be read' }}.
      Follow the step that `sns status` prints, and run playbooks/finish_upgrade.yml again.
    quiet: true
  run_once: true
  vars:
    release_health: "{{ release_checksums | tinysns.cluster.health([]) }}"
