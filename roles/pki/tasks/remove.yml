- name: Remove the CA unless another inventory may use it
  ansible.builtin.import_tasks: folder.yml
  vars:
    pki_state: absent

- name: List the other files in the CA folder, which stay
  ansible.builtin.debug:
    msg: "{{ pki_ca.others }}"
  when: pki_ca.others | default([]) | length > 0
  run_once: true
