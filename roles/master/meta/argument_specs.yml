argument_specs:
  main:
    short_description: Configure the master, and create the cluster once. The slave starts the master
    options:
      master_hold_seconds:
        type: float
        default: 10
        description: Seconds that a call without a deadline waits for a leader (0.1 to 600)
        example: 9
      master_reserve_mb:
        type: int
        default: 64
        description: Free disk space in MiB that a master needs to lead; less than 48 acts as 48 (16 to 1000000)
        example: 32
      master_retention_posts:
        type: int
        default: 0
        description: Number of newest posts to keep, or up to twice as many; 0 keeps all (0 to 1000000000)
        example: 100000
      master_stuck_seconds:
        type: float
        default: 30
        description: Seconds that Python can compute without applying a write before the master steps aside (5 to 3600)
        example: 20
      master_keep_entries:
        type: int
        default: 20000
        description: >-
          Log entries to keep after a compaction, so that masters can catch up without a snapshot (100 to 10000000)
        example: 2000
      master_compact_every_entries:
        type: int
        default: 50000
        description: >-
          Log entries at which a master compacts its log; on some masters up to twice as many (100 to 10000000)
        example: 3000
      master_election_ms:
        type: float
        description: >-
          Milliseconds without a message from the leader until each voter asks for an election; 400 by default, or
          `master_suspect_ms` if that is higher (150 to 60000)
        example: 500
      master_suspect_ms:
        type: float
        description: >-
          Milliseconds of silence after which the voters replace the leader together; 80 by default, or
          `master_election_ms` if you raise that. It grows on busy hosts, up to `master_election_ms`. A leader survives
          a shorter hang; near 30000, also raise `slave_stuck_seconds` (20 to 60000)
        example: 90
      master_heartbeat_ms:
        type: float
        description: >-
          Milliseconds between Raft's heartbeats; 100 by default, and at most a third of `master_election_ms`. In
          between, the leader sends pulses, four for each `master_suspect_ms` (50 to 20000)
        example: 110
      master_disk_stall_ms:
        type: float
        description: >-
          Milliseconds that a log write can take before the master hands over leadership; 1000 by default. A higher
          value is also the lag that a master can have without stepping aside (10 to 5000)
        example: 1100
