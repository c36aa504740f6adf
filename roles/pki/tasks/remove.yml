- name: Remove the CA unless another inventory may use it
  ansible.builtin.import_tasks: folder.yml
  vars:
    pki_state: absent
