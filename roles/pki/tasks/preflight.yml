# A part of hosts.yml of the role `cluster`, which then checks that the hosts trust this CA.
- name: Find the CA folder
  ansible.builtin.import_tasks: folder.yml
  vars:
    pki_state: found
  when: tinysns_mutual_tls | bool
