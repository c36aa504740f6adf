argument_specs:
  main:
    short_description: Configure the master, and bootstrap the cluster once. The slave starts the master
    options:
      master_hold_seconds:
        type: float
        default: 10
        description: How long a request without a deadline waits for a leader
        example: 9
      master_reserve_mb:
        type: int
        default: 64
        description: Free disk space (MiB) a master needs to lead; values below 48 act as 48
        example: 32
      master_retention_posts:
        type: int
        default: 0
        description: Keep at least this many newest posts, typically up to twice that; 0 keeps all
        example: 100000
      master_stuck_seconds:
        type: float
        default: 30
        description: How long Python may compute without applying a write before the master steps aside
        example: 20
      master_max_waiting_calls:
        type: int
        default: 0
        description: >-
          New calls of one method that may wait for a master, after which further ones fail with CANCELLED. Set 200 if
          gRPC stubs with short deadlines overload it and course clients use a router; 0 means 30000
        example: 200
      master_keep_entries:
        type: int
        default: 20000
        description: Log entries kept after compaction, so masters can catch up without a snapshot
        example: 2000
      master_compact_every_entries:
        type: int
        default: 50000
        description: Log length that triggers compaction; up to double on some masters
        example: 3000
      master_election_ms:
        type: float
        description: Each voter's election timeout; by default 400, or `master_suspect_ms` if higher
        example: 500
      master_suspect_ms:
        type: float
        description: >-
          Leader silence after which the voters jointly replace it; by default 80, or `master_election_ms` if you raise
          that. It grows on busy hosts, up to `master_election_ms`. A leader survives shorter hangs; near 30000, also
          raise `slave_stuck_seconds`
        example: 90
      master_heartbeat_ms:
        type: float
        description: >-
          Raft heartbeat interval; by default 100, at most a third of `master_election_ms`. In between, the leader sends
          four pulses per `master_suspect_ms`
        example: 110
      master_disk_stall_ms:
        type: float
        description: >-
          Log write latency at which the master transfers leadership; by default 1000. A higher value is also the lag
          allowed before a master steps aside
        example: 1100
