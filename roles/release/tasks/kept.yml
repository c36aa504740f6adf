# Ends an upgrade. The next upgrade then saves the files for its own rollback.
- name: Stop the probe client  # an interrupted upgrade leaves one as well
  tinysns.cluster.run_units:
    units: [tinysns-probe]
    state: stopped
  when: inventory_hostname in groups['router']
  changed_when: false
  failed_when: false  # it may not exist

- name: Remove the upgrade marker
  tinysns.cluster.put_files:
    files:
      - {path: "{{ tinysns_config }}/upgrading", gone: true}
