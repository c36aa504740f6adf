# Alerts for Prometheus. The section "Alerts" in docs/operations.md explains each one.
groups:
  - name: tinysns
    interval: 1s  # so that an alert follows its scrape at once; the default is one minute
    rules:
      - alert: TinySNSNoLeader
        expr: absent(tinysns_master_leading == 1)  # also if no master answers
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: The cluster has no leader, so writes wait

      - alert: TinySNSQuorumAtRisk  # a voter is missing, and the others are just a quorum. Readers do not count
        expr: >-
          sum((tinysns_master_aside == 1 or max without (master, table) (tinysns_master_data_differs) == 1
            or tinysns_master_serving) unless tinysns_master_voting == 0)
          < max(tinysns_master_voters and tinysns_master_leading == 1)
          <= floor(max(tinysns_master_voters and tinysns_master_leading == 1) / 2) + 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Only {{ $value }} voters serve; one more failure stops writes

      - alert: TinySNSReaderMissing
        expr: max(tinysns_router_configured_readers) - max(tinysns_router_readers) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Routers send no clients to {{ $value }} of the read replicas

      - alert: TinySNSMasterNotServing
        expr: tinysns_master_serving == 0
        for: 15s
        labels: {severity: warning}
        annotations:
          summary: The master of {{ $labels.instance }} is not serving clients

      - alert: TinySNSDataDiffers
        expr: tinysns_master_data_differs == 1
        labels: {severity: warning}
        annotations:
          summary: >-
            The table {{ $labels.table }} on {{ $labels.master }} differs from the majority's; check its disk, and run
            ansible-playbook playbooks/replace.yml -e replace_host={{ $labels.master }} -e replace_discard=yes

      - alert: TinySNSDataDisputed
        expr: max by (table) (tinysns_master_data_disputed) == 1
        labels: {severity: critical}
        annotations:
          summary: Masters differ in the table {{ $labels.table }}, and no majority agrees; run sns status

      - alert: TinySNSDataCorrupt
        expr: tinysns_master_recent_repairs > 0 or tinysns_slave_master_corrupt == 1
        labels: {severity: warning}
        annotations:
          summary: >-
            The master at {{ $labels.instance }} has found corrupt data; check that host's disk with sudo dmesg, and run
            sns why there

      - alert: TinySNSPostsRefused
        expr: max(tinysns_master_refusing_posts) == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: The cluster rejects posts because its disks are nearly full

      - alert: TinySNSOverloaded  # this and the next one need no `for`, because masters report only sustained queueing
        expr: sum(tinysns_master_overloaded) > 0 unless sum(tinysns_master_writes_overloaded) > 0
        labels: {severity: warning}
        annotations:
          summary: Reads exceed the capacity of {{ $value }} of the masters

      - alert: TinySNSWritesOverloaded
        expr: sum(tinysns_master_writes_overloaded) > 0
        labels: {severity: warning}
        annotations:
          summary: Writes exceed the capacity of the cluster

      - alert: TinySNSProcessDown
        expr: up{job="tinysns"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The process at {{ $labels.instance }} is not responding

      - alert: TinySNSMasterRestarts
        expr: increase(tinysns_slave_master_restarts_total[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: The slave {{ $labels.instance }} keeps restarting its master

      - alert: TinySNSMasterBehind
        expr: scalar(max(tinysns_master_commit_index)) - tinysns_master_applied_index > 10000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The master {{ $labels.instance }} is {{ $value }} log entries behind

      - alert: TinySNSElections
        expr: max(changes(tinysns_master_term[15m])) > 5
        labels: {severity: warning}
        annotations:
          summary: Leadership has changed {{ $value }} times in 15 minutes

      - alert: TinySNSSlowDisk
        expr: tinysns_master_log_fsync_seconds > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A log write takes {{ $value | humanizeDuration }} on {{ $labels.instance }}

      - alert: TinySNSDiskNearlyFull  # below master_reserve_mb (64), the master cannot lead
        expr: tinysns_master_disk_free_bytes < 256 * 1024 * 1024
        labels: {severity: warning}
        annotations:
          summary: The data disk of {{ $labels.instance }} has {{ $value | humanize1024 }}B left
