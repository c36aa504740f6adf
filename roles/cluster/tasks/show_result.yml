# Shows how to reach the deployed service, and what to do next.
- name: Show the result
  ansible.builtin.debug:
    msg: >-
      {{ ([tidy_restarts] if ansible_check_mode else [tidy_clients, tidy_ca, tidy_alone, tidy_next]) | select
         + ([tidy_left_out] if 'left_out' in groups else []) }}
  run_once: true
  vars:
    tidy_outdated: |
      {% for host in ansible_play_hosts %}{% for name in ['router', 'slave'] %}
      {% if 'outdated:' in hostvars[host][name ~ '_compared'].stdout | default('') %}
      {{ name }} on {{ host }}
      {% endif %}{% endfor %}{% endfor %}
    tidy_restarts: "restarts   {{ (tidy_outdated or '').splitlines() | select | join(', ') or 'none' }}"
    tidy_ports: >-
      {{ ([router_port] if tinysns_plaintext | bool else [])
      + ([router_tls_port ~ ' (TLS)'] if tinysns_mutual_tls | bool else []) }}
    tidy_clients: >-
      clients    connect to port {{ tidy_ports | join(' or ') }} of any of
      {{ cluster_layout.public_routers | join(', ') }}
    tidy_ca: "{{ 'CA         ' ~ pki_ca.path ~ ': keep a copy of this folder' if pki_ca.path is defined else '' }}"
    tidy_alone: >-
      {{ 'warning    one master survives no failure of its host or disk; see docs/deploying.md'
         if groups['masters'] | length == 1 else '' }}
    tidy_next: "next       `sns status` and `sns why` on any host; see docs/operations.md"
    tidy_left_out: "left out   {{ groups['left_out'] | default([]) | join(', ') }}: deploy again when they are back"

- name: Show the command for a chaos test
  ansible.builtin.debug:
    msg: |-
      To kill processes while clients post, and to get a report, run:
      {{ lookup('tinysns.cluster.chaos_command', tidy_cluster) }}
  when:  # one master shows it; the runner has clients without TLS
    - inventory_hostname == groups['masters'] | select('in', ansible_play_hosts) | first | default('')
    - tinysns_plaintext | bool and not ansible_check_mode
  vars:
    tidy_cluster: "{{ master_cluster_id | default(members_plan.cluster or cluster_seen.cluster) }}"
