# Collects the logs of all hosts in build/logs/. Each host gets a file, and all.log merges them by time.
# To choose the period, set collect_logs_since to a time for journalctl, such as "-1d" or "today".
- name: Check how Ansible was started
  ansible.builtin.import_playbook: parts/check_invocation.yml
  vars:
    invocation_uses: [collect_logs_folder, collect_logs_since]

- name: Collect the journals
  hosts: tinysns_hosts
  gather_facts: false
  become: true
  vars:
    collect_logs_path: "{{ collect_logs_folder | default(cluster_home ~ '/build/logs') | tinysns.cluster.local_path }}"
  tasks:
    - name: Check root access
      tinysns.cluster.check_root: {}

    - name: Read the journal
      ansible.builtin.command:
        argv:
          - journalctl
          - --unit=tinysns-*
          - --since={{ collect_logs_since | default('-1h') }}
          - --output=short-iso-precise
          - --utc
          - --no-pager
      register: collect_logs_journal
      changed_when: false

    - name: Write the logs on this machine
      delegate_to: localhost
      vars:  # override the values of the inventory, which are for the hosts
        ansible_become: false
        ansible_connection: local
      block:
        - name: Create the log folder  # one that exists keeps its mode
          ansible.builtin.file:
            path: "{{ collect_logs_path }}"
            state: directory
            mode: "0755"
          when: collect_logs_path is not directory
          run_once: true

        - name: Save the journal
          ansible.builtin.copy:
            content: "{{ collect_logs_journal.stdout }}\n"
            dest: "{{ collect_logs_path }}/{{ inventory_hostname }}.log"
            mode: "0644"

        - name: Merge the journals by time
          ansible.builtin.shell:
            cmd: LC_ALL=C sort -m {{ ansible_play_hosts | map('regex_replace', '$', '.log') | join(' ') }} > all.log
            chdir: "{{ collect_logs_path }}"
          run_once: true
          changed_when: true

    - name: Show the result
      ansible.builtin.debug:
        msg:
          - "logs  {{ collect_logs_path }}/all.log, and one for each host beside it"
          - "next  grep for `leader`: each election names the old and the new leader"
      run_once: true
