# Alerts for Prometheus. The section "Alerts" in docs/operations.md explains each one.
#
# Two labels tell clusters apart: tinysns_cluster, which each process sets to its router's address, and the optional
# target label cluster. The metric up has only the second.
groups:
  - name: tinysns
    interval: 1s  # so that an alert follows its scrape at once; the default is one minute
    rules:
      # A deploy that moves the router renames the masters one by one, so that one cluster has two names for a while.
      - record: tinysns:former_names
        expr: >-
          last_over_time(tinysns:masters[5m]) and on (cluster, instance) tinysns_master_leading
          unless on (cluster, tinysns_cluster, instance) tinysns_master_leading

      - record: tinysns:masters  # remembers those that are down, for as long as they are targets
        expr: >-
          group by (cluster, tinysns_cluster, instance) (tinysns_master_leading)
          or (tinysns:masters and on (cluster, instance) up{job="tinysns"}
            unless on (cluster, tinysns_cluster) tinysns:former_names)

      # A master that serves has a leader, even under another name. The last two lines apply if no master is known.
      - alert: TinySNSNoLeader
        expr: >-
          (group by (cluster, tinysns_cluster) (tinysns:masters)
            unless on (cluster, tinysns_cluster) (tinysns_master_leading == 1 or tinysns_master_serving == 1))
          or (group by (cluster) (up{job="tinysns"}) unless on (cluster) tinysns:masters)
          or absent(up{job="tinysns"} or tinysns:masters)
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: The cluster has no leader, so writes wait

      - alert: TinySNSQuorumAtRisk  # a voter is missing, and the others are just a quorum. Readers do not count
        expr: >-
          sum by (cluster, tinysns_cluster) (
            (tinysns_master_aside == 1 or max without (master, table) (tinysns_master_data_differs) == 1
              or tinysns_master_serving) unless tinysns_master_voting == 0)
          < max by (cluster, tinysns_cluster) (tinysns_master_voters and tinysns_master_leading == 1)
          <= floor(max by (cluster, tinysns_cluster) (tinysns_master_voters and tinysns_master_leading == 1) / 2) + 1
          unless on (cluster, tinysns_cluster)
            (tinysns:former_names or tinysns:masters and on (cluster, instance) tinysns:former_names)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Only {{ $value }} voters serve; one more failure stops writes

      - alert: TinySNSReaderMissing
        expr: >-
          max by (cluster, tinysns_cluster) (tinysns_router_configured_readers)
          - max by (cluster, tinysns_cluster) (tinysns_router_readers) > 0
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
        expr: max by (cluster, tinysns_cluster, table) (tinysns_master_data_disputed) == 1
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
        expr: max by (cluster, tinysns_cluster) (tinysns_master_refusing_posts) == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: The cluster rejects posts because its disks are nearly full

      - alert: TinySNSOverloaded  # this and the next one need no `for`, because masters report only sustained queueing
        expr: >-
          sum by (cluster, tinysns_cluster) (tinysns_master_overloaded) > 0
          unless sum by (cluster, tinysns_cluster) (tinysns_master_writes_overloaded) > 0
        labels: {severity: warning}
        annotations:
          summary: Reads exceed the capacity of {{ $value }} of the masters

      - alert: TinySNSWritesOverloaded
        expr: sum by (cluster, tinysns_cluster) (tinysns_master_writes_overloaded) > 0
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
        expr: >-
          max by (cluster, tinysns_cluster) (tinysns_master_commit_index)
          - on (cluster, tinysns_cluster) group_right () tinysns_master_applied_index > 10000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The master {{ $labels.instance }} is {{ $value }} log entries behind

      - alert: TinySNSElections
        expr: max by (cluster, tinysns_cluster) (changes(tinysns_master_term[15m])) > 5
        labels: {severity: warning}
        annotations:
          summary: Leadership has changed {{ $value }} times in 15 minutes

      # The metric falls by only a tenth per fast write, so on an idle cluster one slow moment would last for minutes.
      # So the alert starts only while the metric rises. It lasts without that, because a less slow write lowers it too.
      - alert: TinySNSSlowDisk
        expr: >-
          tinysns_master_log_fsync_seconds > 0.1
          and ignoring (alertname, alertstate, severity) (
            changes(tinysns_master_log_fsync_seconds[4m]) > resets(tinysns_master_log_fsync_seconds[4m])
            or ALERTS{alertname="TinySNSSlowDisk", alertstate="firing"}
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A log write takes {{ $value | humanizeDuration }} on {{ $labels.instance }}

      - alert: TinySNSDiskNearlyFull  # below master_reserve_mb (64), the master cannot lead
        expr: tinysns_master_disk_free_bytes < 256 * 1024 * 1024
        labels: {severity: warning}
        annotations:
          summary: The data disk of {{ $labels.instance }} has {{ $value | humanize1024 }}B left
