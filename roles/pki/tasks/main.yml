# playbooks/preflight.yml runs preflight.yml, and playbooks/destroy.yml runs remove.yml.
- name: Make
  ansible.builtin.import_tasks: make.yml
  when: tinysns_mutual_tls | bool

- name: Install
  ansible.builtin.include_tasks: install.yml  # an import would evaluate its loops without a CA
  when: tinysns_mutual_tls | bool
