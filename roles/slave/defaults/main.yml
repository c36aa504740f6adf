# README.md describes each setting.
slave_restart_delay_seconds: 0
slave_stuck_seconds: 30
slave_kill_window_seconds: 30
slave_settle_seconds: 60
slave_near_entries: 1000
