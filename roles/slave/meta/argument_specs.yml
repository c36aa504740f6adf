argument_specs:
  main:
    short_description: >-
      Configure and start the slave, which starts and supervises the master. On voters without the router, the slave is
      also a backup router
    options:
      slave_restart_delay_seconds:
        type: float
        default: 0
        description: Delay before restarting a master that exited
        example: 0.5
      slave_stuck_seconds:
        type: float
        default: 30
        description: How long a master's Python may hang before the slave kills it
        example: 20
      slave_kill_window_seconds:
        type: float
        default: 30
        description: >-
          Fault interval of your chaos runs. It only limits `slave_restart_delay_seconds`, which must be at least 5
          lower
        example: 40
      slave_settle_seconds:
        type: int
        default: 60
        description: >-
          Number of checks, 1 s apart, for a restarted master to serve and catch up; the actual timeout is longer
        example: 90
      slave_near_entries:
        type: int
        default: 1000
        description: Replication lag, in log entries, that still counts as caught up
        example: 900
