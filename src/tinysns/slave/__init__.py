"""The slave process: starts, watches and restarts the master of its host."""
