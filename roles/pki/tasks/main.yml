# Creates certificates on the control machine. Playbooks install `pki_files` with unpack.yml of the role `cluster`.
# playbooks/preflight.yml runs preflight.yml, and playbooks/destroy.yml runs remove.yml.
# It uses the library cryptography, which Ansible needs anyway. community.crypto would add 54 MB and a minute of setup.
- name: Claim the CA folder
  ansible.builtin.import_tasks: folder.yml
  vars:
    pki_state: "{{ 'exclusive' if pki_step is defined else 'claimed' }}"

- name: Create missing certificates
  ansible.builtin.command:
    argv: "{{ pki_command + pki_stepwise + [pki_ca.path] + pki_names }}"
  register: pki_make
  changed_when: pki_make.rc == 0 and (pki_make.stdout | from_json).made | length > 0
  when: not ansible_check_mode
  run_once: true
  delegate_to: localhost
  vars:
    pki_stepwise: "{{ ['--step', pki_step] if pki_step is defined else [] }}"
    ansible_become: false
    ansible_connection: local
