argument_specs:
  main:
    short_description: >-
      Configure and start the slave, which starts and watches the master. On voters without the router, the slave is
      also a backup router
    options:
      slave_restart_delay_seconds:
        type: float
        default: 0
        description: Seconds between the end of a master and its restart (0 to 3600)
        example: 0.5
      slave_stuck_seconds:
        type: float
        default: 30
        description: Seconds that Python can hang in a master before the slave kills the master (5 to 3600)
        example: 20
      slave_kill_window_seconds:
        type: float
        default: 30
        description: >-
          Seconds between faults in your chaos runs. This only limits `slave_restart_delay_seconds`, which must be at
          least 5 less (5 to 86400)
        example: 40
      slave_settle_seconds:
        type: int
        default: 60
        description: >-
          Least number of seconds that a playbook waits for a restarted master to serve and catch up. It repeats its
          check this many times, with pauses of 1 s, so the real wait is longer (1 to 86400)
        example: 90
      slave_near_entries:
        type: int
        default: 1000
        description: Log entries that a master can lack and still count as caught up (1 to 1000000)
        example: 900
