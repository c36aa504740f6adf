"""The environment of every process: settings, tasks, signals, systemd, logs and metrics."""
