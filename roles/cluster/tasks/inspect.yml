# Runs the script of local facts from this machine, because a host may not have it yet, or may lack Python.
- name: Inspect the hosts
  tinysns.cluster.run_script:
    script: |
      echo  # a login message may lack its line break
      set -- {{ cluster_endpoints.split() | join(' ')
                if cluster_checks_ports | default(false) and cluster_endpoints else '' }}
      {{ lookup('ansible.builtin.template', 'tinysns.fact.j2') }}
  register: cluster_inspection
  changed_when: false
  check_mode: false

- name: Record the facts
  ansible.builtin.set_fact:
    cluster_seen: "{{ cluster_facts if 'machine' in cluster_facts else cluster_facts | combine(cluster_error) }}"
  vars:
    cluster_facts: "{{ cluster_inspection.stdout_lines | select('match', '{\"python\"') | last | from_json }}"
    cluster_error:
      error: "{{ (cluster_inspection.stdout_lines[:-1] + cluster_inspection.stderr_lines)[-3:] | join(' ') | trim }}"
