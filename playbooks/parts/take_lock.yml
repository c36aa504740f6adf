# Locks the service until this playbook ends, so that no other playbook changes it.
# A part of preflight.yml, and of playbooks that do not run preflight.yml, because hosts may be down.
# It locks every host that can be reached, also outside --limit: two inventories of a cluster may share only one host.
- name: Lock out other playbooks
  hosts: tinysns_hosts
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  become: true
  vars:
    lock_path: /run/tinysns-deploy
  tasks:
    - name: Take the lock
      tinysns.cluster.hold_lock:
        path: "{{ lock_path }}"
        who: "{{ lookup('pipe', 'echo $(id -un 2>/dev/null)@$(uname -n)') }}, since {{ now().strftime('%H:%M') }},"
      # The hosts of the play share the work, so that they connect in parallel.
      loop: "{{ groups['tinysns_hosts'][ansible_play_hosts.index(inventory_hostname) :: ansible_play_hosts | length] }}"
      delegate_to: "{{ item }}"
      register: lock_taken
      ignore_unreachable: true  # the next play reports it
      any_errors_fatal: false
      when: not ansible_check_mode

    - name: Record who holds the lock, and the hosts that cannot take it
      ansible.builtin.set_fact:
        lock_held: "{{ lock_answers | selectattr('holder', 'defined') }}"
        lock_problems: >-
          {{ lock_answers | selectattr('problem', 'defined') | selectattr('item', 'in', lock_needed)
             | items2dict('item', 'problem') }}
      run_once: true
      vars:
        lock_answers: "{{ ansible_play_hosts | map('extract', hostvars, ['lock_taken', 'results']) | flatten }}"
        # A broken reader must not block the others, and --limit can leave a broken voter out.
        lock_needed: "{{ (groups['router'] + groups['masters']) | intersect(ansible_play_hosts) }}"

    - name: Require the lock
      ansible.builtin.assert:
        that: lock_held == [] and (lock_problems == {} or lock_defers_problems is defined)
        fail_msg: "{{ lock_busy if lock_held else lock_problems.items() | map('join', ': ') | join('\n') }}"
        quiet: true
      run_once: true
      vars:
        # A host can take long to notice that the other machine has lost its power.
        lock_busy: >-
          {{ lock_held[0].holder }} is changing this service: wait until that playbook ends. If that machine is gone,
          run `sudo rm {{ lock_path }}` on {{ lock_held | map(attribute='item') | join(', ') }}.
