# Tests when each alert fires. Run: promtool test rules monitoring/alerts.test.yml
# tests/integration/test_observing.py repeats each case without a cluster's name among other clusters.
rule_files: [alerts.yml]
evaluation_interval: 5s  # promtool does not read the interval of the group
tests:
  - name: The leader dies, no other is elected, and its master's port does not answer
    interval: 5s
    input_series:
      - {series: 'tinysns_master_leading{instance="h1"}', values: '1x12 stale _x100'}
      - {series: 'tinysns_master_leading{instance="h2"}', values: '0x112'}
      - {series: 'up{job="tinysns", instance="h1"}', values: '1x12 0x100'}
    alert_rule_test:
      - {eval_time: 1m, alertname: TinySNSNoLeader, exp_alerts: []}
      - {eval_time: 1m15s, alertname: TinySNSNoLeader, exp_alerts: []}
      - eval_time: 1m25s
        alertname: TinySNSNoLeader
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: 'The cluster has no leader, so writes wait'}
      - eval_time: 7m
        alertname: TinySNSProcessDown
        exp_alerts:
          - exp_labels: {severity: warning, job: tinysns, instance: h1}
            exp_annotations: {summary: The process at h1 is not responding}

  - name: One master is aside for half a minute, and another for the shortest time
    interval: 5s
    input_series:
      - {series: 'tinysns_master_serving{instance="h2"}', values: '1 0x5 1x5'}
      - {series: 'tinysns_master_serving{instance="h3"}', values: '1x3 0 0 1x5'}
    alert_rule_test:
      - eval_time: 25s
        alertname: TinySNSMasterNotServing
        exp_alerts:
          - exp_labels: {severity: warning, instance: h2}
            exp_annotations: {summary: The master of h2 is not serving clients}

  - name: One of four voters has wrong data, and still votes. Later, no majority agrees
    interval: 1m
    input_series:
      - {series: 'tinysns_master_leading{instance="h1"}', values: '1x5'}
      - {series: 'tinysns_master_voters{instance="h1"}', values: '4x5'}
      - {series: 'tinysns_master_serving{instance="h1"}', values: '1x5'}
      - {series: 'tinysns_master_serving{instance="h2"}', values: '1x5'}
      - {series: 'tinysns_master_serving{instance="h3"}', values: '1x5'}
      - {series: 'tinysns_master_serving{instance="h4"}', values: '1 0x4'}
      - {series: 'tinysns_master_data_differs{instance="h4", master="h4", table="posts"}', values: '0 1x4'}
      - {series: 'tinysns_master_data_differs{instance="h4", master="h4", table="users"}', values: '0x5'}
      - {series: 'tinysns_master_data_disputed{instance="h1", master="h1", table="users"}', values: '0x3 1 1'}
      - {series: 'tinysns_master_data_disputed{instance="h2", master="h2", table="users"}', values: '0x3 1 1'}
    alert_rule_test:
      - {eval_time: 55s, alertname: TinySNSDataDiffers, exp_alerts: []}
      - eval_time: 1m
        alertname: TinySNSDataDiffers
        exp_alerts:
          - exp_labels: {severity: warning, instance: h4, master: h4, table: posts}
            exp_annotations:
              summary: >-
                The table posts on h4 differs from the majority's; check its disk, and run
                ansible-playbook playbooks/replace.yml -e replace_host=h4 -e replace_discard=yes
      - {eval_time: 3m, alertname: TinySNSQuorumAtRisk, exp_alerts: []}
      - {eval_time: 3m, alertname: TinySNSDataDisputed, exp_alerts: []}
      - eval_time: 4m
        alertname: TinySNSDataDisputed
        exp_alerts:
          - exp_labels: {severity: critical, table: users}
            exp_annotations: {summary: 'Masters differ in the table users, and no majority agrees; run sns status'}

  - name: A master repairs its corrupt database, the operator acknowledges that, and another one cannot repair
    interval: 1m
    input_series:
      - {series: 'tinysns_master_recent_repairs{instance="h1"}', values: '0x4'}
      - {series: 'tinysns_master_recent_repairs{instance="h2"}', values: '0 1x2 0'}
      - {series: 'tinysns_slave_master_corrupt{instance="h3"}', values: '0x4 1'}
    alert_rule_test:
      - {eval_time: 55s, alertname: TinySNSDataCorrupt, exp_alerts: []}
      - eval_time: 1m
        alertname: TinySNSDataCorrupt
        exp_alerts:
          - exp_labels: {severity: warning, instance: h2}
            exp_annotations:
              summary: >-
                The master at h2 has found corrupt data; check that host's disk with sudo dmesg, and run sns why there
      - {eval_time: 4m, alertname: TinySNSDataCorrupt, exp_alerts: []}
      - eval_time: 5m
        alertname: TinySNSDataCorrupt
        exp_alerts:
          - exp_labels: {severity: warning, instance: h3}
            exp_annotations:
              summary: >-
                The master at h3 has found corrupt data; check that host's disk with sudo dmesg, and run sns why there

  - name: Reads queue on two masters, and later writes do, which also delay the reads
    interval: 5s
    input_series:
      - {series: 'tinysns_master_overloaded{instance="h1"}', values: '0 1x3 0x3'}
      - {series: 'tinysns_master_overloaded{instance="h2"}', values: '0 1x7'}
      - {series: 'tinysns_master_writes_overloaded{instance="h1"}', values: '0x4 1x3'}
    alert_rule_test:
      - {eval_time: 4s, alertname: TinySNSOverloaded, exp_alerts: []}
      - eval_time: 5s
        alertname: TinySNSOverloaded
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: Reads exceed the capacity of 2 of the masters}
      - {eval_time: 20s, alertname: TinySNSWritesOverloaded, exp_alerts: []}
      - {eval_time: 25s, alertname: TinySNSOverloaded, exp_alerts: []}
      - eval_time: 25s
        alertname: TinySNSWritesOverloaded
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: Writes exceed the capacity of the cluster}

  - name: Of five voters and two readers, a reader fails, then a voter, and then another voter
    interval: 1m
    input_series:
      - {series: 'tinysns_master_leading{instance="h1"}', values: '1x30'}
      - {series: 'tinysns_master_voters{instance="h1"}', values: '5x30'}
      - {series: 'tinysns_master_serving{instance="h1"}', values: '1x30'}
      - {series: 'tinysns_master_serving{instance="h2"}', values: '1x30'}
      - {series: 'tinysns_master_serving{instance="h3"}', values: '0x30'}
      - {series: 'tinysns_master_aside{instance="h3"}', values: '1x30'}  # it still votes
      - {series: 'tinysns_master_serving{instance="h4"}', values: '1x20 0x9'}
      - {series: 'tinysns_master_serving{instance="h5"}', values: '1x10 stale'}
      - {series: 'tinysns_master_serving{instance="h6"}', values: '1x30'}
      - {series: 'tinysns_master_voting{instance="h1"}', values: '1x30'}
      - {series: 'tinysns_master_voting{instance="h6"}', values: '0x30'}
      - {series: 'tinysns_router_configured_readers{instance="h1"}', values: '2x30'}
      - {series: 'tinysns_router_readers{instance="h1"}', values: '2x2 1x27'}
    alert_rule_test:
      - {eval_time: 7m, alertname: TinySNSReaderMissing, exp_alerts: []}
      - eval_time: 9m
        alertname: TinySNSReaderMissing
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: Routers send no clients to 1 of the read replicas}
      - {eval_time: 20m, alertname: TinySNSQuorumAtRisk, exp_alerts: []}
      - eval_time: 23m
        alertname: TinySNSQuorumAtRisk
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: Only 3 voters serve; one more failure stops writes}

  - name: A cluster with a single voter misses none
    interval: 1m
    input_series:
      - {series: 'tinysns_master_leading{instance="h1"}', values: '1x5'}
      - {series: 'tinysns_master_voters{instance="h1"}', values: '1x5'}
      - {series: 'tinysns_master_serving{instance="h1"}', values: '1x5'}
    alert_rule_test:
      - {eval_time: 5m, alertname: TinySNSQuorumAtRisk, exp_alerts: []}

  - name: A master refuses clients, is behind, ends again and again, and its disk is slow and full
    interval: 1m
    input_series:
      - {series: 'tinysns_master_serving{instance="h3"}', values: '0x20'}
      - {series: 'tinysns_master_refusing_posts{instance="h1"}', values: '1x20'}
      - {series: 'tinysns_master_commit_index{instance="h1"}', values: '30000x20'}
      - {series: 'tinysns_master_applied_index{instance="h1"}', values: '29999x20'}
      - {series: 'tinysns_master_applied_index{instance="h3"}', values: '10000x20'}
      - {series: 'tinysns_slave_master_restarts_total{instance="h3"}', values: '0+1x20'}
      - {series: 'tinysns_master_term{instance="h3"}', values: '1+1x20'}
      - series: 'tinysns_master_log_fsync_seconds{instance="h3"}'  # always slow, but at times a little less so
        values: '0.25 0.23 0.25 0.23 0.24 0.25 0.23 0.26 0.255 0.25 0.24 0.235 0.23 0.24 0.26 0.25'
      - series: 'tinysns_master_log_fsync_seconds{instance="h1"}'  # one slow moment, and then one fast write a minute
        values: '0.001x6 0.25 0.225 0.2 0.18 0.16 0.148 0.133 0.12 0.108'
      - {series: 'tinysns_master_disk_free_bytes{instance="h3"}', values: '104857600x20'}
    alert_rule_test:
      - eval_time: 15m
        alertname: TinySNSMasterNotServing
        exp_alerts:
          - exp_labels: {severity: warning, instance: h3}
            exp_annotations: {summary: The master of h3 is not serving clients}
      - eval_time: 15m
        alertname: TinySNSPostsRefused
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: 'The cluster rejects posts because its disks are nearly full'}
      - eval_time: 15m
        alertname: TinySNSMasterBehind
        exp_alerts:
          - exp_labels: {severity: warning, instance: h3}
            exp_annotations: {summary: The master h3 is 20000 log entries behind}
      - eval_time: 15m
        alertname: TinySNSMasterRestarts
        exp_alerts:
          - exp_labels: {severity: warning, instance: h3}
            exp_annotations: {summary: The slave h3 keeps restarting its master}
      - eval_time: 15m
        alertname: TinySNSElections
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: Leadership has changed 15 times in 15 minutes}
      - eval_time: 15m
        alertname: TinySNSSlowDisk
        exp_alerts:
          - exp_labels: {severity: warning, instance: h3}
            exp_annotations: {summary: A log write takes 250ms on h3}
      - eval_time: 15m
        alertname: TinySNSDiskNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, instance: h3}
            exp_annotations: {summary: The data disk of h3 has 100MiB left}

  - name: All masters of one of two clusters are down for an hour, and are then removed from the targets
    interval: 1m
    input_series:
      - {series: 'tinysns_master_leading{tinysns_cluster="a", instance="a1"}', values: '1x70'}
      - {series: 'tinysns_master_leading{tinysns_cluster="b", instance="b1"}', values: '1 stale'}
      - {series: 'up{job="tinysns", instance="a1"}', values: '1x70'}
      - {series: 'up{job="tinysns", instance="a2"}', values: '0x70'}  # has never responded
      - {series: 'up{job="tinysns", instance="b1"}', values: '1 0x60 stale'}
    alert_rule_test:
      - eval_time: 1h
        alertname: TinySNSNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, tinysns_cluster: b}
            exp_annotations: {summary: 'The cluster has no leader, so writes wait'}
      - {eval_time: 62m, alertname: TinySNSNoLeader, exp_alerts: []}

  - name: No master has responded since Prometheus started
    interval: 1m
    input_series:
      - {series: 'up{job="tinysns", instance="h1"}', values: '0x2'}
    alert_rule_test:
      - &no_leader
        eval_time: 1m
        alertname: TinySNSNoLeader
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: 'The cluster has no leader, so writes wait'}

  - name: Prometheus has no targets
    alert_rule_test: [*no_leader]

  - name: A slow deploy moves the router away from a lost host, and later a voter fails
    interval: 1m
    input_series:
      - {series: 'up{job="tinysns", instance="lost"}', values: '1 0x20'}
      - {series: 'up{job="tinysns", instance="h1"}', values: '1x21'}
      - {series: 'up{job="tinysns", instance="h2"}', values: '1x21'}
      - {series: 'up{job="tinysns", instance="h3"}', values: '1x21'}
      - {series: 'tinysns_master_leading{tinysns_cluster="old", instance="lost"}', values: '0 stale'}
      - {series: 'tinysns_master_leading{tinysns_cluster="old", instance="h1"}', values: '1x3 0 stale'}
      - {series: 'tinysns_master_leading{tinysns_cluster="old", instance="h2"}', values: '0 stale'}
      - {series: 'tinysns_master_leading{tinysns_cluster="old", instance="h3"}', values: '0 stale'}
      - {series: 'tinysns_master_serving{tinysns_cluster="old", instance="h1"}', values: '1x4 stale'}
      - {series: 'tinysns_master_voters{tinysns_cluster="old", instance="h1"}', values: '3x4 stale'}
      - {series: 'tinysns_master_leading{tinysns_cluster="new", instance="h1"}', values: '_x6 0x15'}
      - {series: 'tinysns_master_leading{tinysns_cluster="new", instance="h2"}', values: '_ 0x2 1x17'}
      - {series: 'tinysns_master_leading{tinysns_cluster="new", instance="h3"}', values: '_ 0x20'}
      - {series: 'tinysns_master_serving{tinysns_cluster="new", instance="h1"}', values: '_x6 1x15'}
      - {series: 'tinysns_master_serving{tinysns_cluster="new", instance="h2"}', values: '_ 1x20'}
      - {series: 'tinysns_master_serving{tinysns_cluster="new", instance="h3"}', values: '_ 1x12 0x7'}
      - {series: 'tinysns_master_voters{tinysns_cluster="new", instance="h2"}', values: '_ 3x20'}
    promql_expr_test:
      - expr: >-
          count_over_time(ALERTS{alertname=~"TinySNSNoLeader|TinySNSQuorumAtRisk", alertstate="firing"}[13m])
        eval_time: 13m
        exp_samples: []
    alert_rule_test:
      - eval_time: 16m
        alertname: TinySNSQuorumAtRisk
        exp_alerts:
          - exp_labels: {severity: warning, tinysns_cluster: new}
            exp_annotations: {summary: Only 2 voters serve; one more failure stops writes}
