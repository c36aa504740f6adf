# Locks the service until this playbook ends, so that no other playbook changes it.
# A part of preflight.yml, and of playbooks that do not run preflight.yml, because hosts may be down.
# It must come before all other plays that connect to hosts. If one of them lost the first host, no host would
# take the lock.
- name: Lock the service
  hosts: tinysns_hosts
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  become: true
  tasks:
    - name: Take the lock
      tinysns.cluster.hold_lock:
        path: /run/tinysns-deploy
        who: "{{ lookup('pipe', 'echo $(id -un)@$(uname -n)') }}, since {{ now().strftime('%H:%M') }},"
      # Locks the first host that can be reached. In the loop, `lock_taken` is the result for the previous host.
      loop: "{{ (groups['router'] + groups['masters']) | unique }}"
      delegate_to: "{{ item }}"
      register: lock_taken
      ignore_unreachable: true  # the next play reports it
      any_errors_fatal: false
      # not run_once, because an unreachable host would then end the play
      when: >-
        not ansible_check_mode and inventory_hostname == ansible_play_hosts_all | first
        and (lock_taken is not defined or lock_taken is unreachable)

    - name: Require the lock
      ansible.builtin.assert:
        that: lock_refused | length == 0
        fail_msg: "{{ lock_refused | join }}"
        quiet: true
      run_once: true
      vars:
        lock_answers: "{{ hostvars[ansible_play_hosts_all | first].lock_taken.results }}"
        lock_refused: "{{ lock_answers | selectattr('refused', 'defined') | map(attribute='refused') }}"
