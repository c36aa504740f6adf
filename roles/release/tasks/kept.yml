# Ends an upgrade. The next upgrade then saves the files for its own rollback.
- name: Stop the probe client  # an interrupted upgrade leaves one as well
  ansible.builtin.systemd_service:
    name: tinysns-probe
    state: stopped
  when: inventory_hostname in groups['router']
  changed_when: false
  failed_when: false  # it may not exist

- name: Put back the files that a repeated upgrade has set aside
  ansible.builtin.command:
    cmd: mv {{ tinysns_config }}/earlier.tar {{ tinysns_config }}/previous.tar
    removes: "{{ tinysns_config }}/earlier.tar"

- name: Remove the upgrade marker
  ansible.builtin.file:
    path: "{{ tinysns_config }}/upgrading"
    state: absent
