# README.md describes each setting. native/member/src/timing.rs has the defaults of those that end in _ms.
master_hold_seconds: 10
master_reserve_mb: 64
master_retention_posts: 0
master_stuck_seconds: 30
master_max_waiting_calls: 0
master_keep_entries: 20000
master_compact_every_entries: 50000
