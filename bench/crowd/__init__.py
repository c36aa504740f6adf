"""The benchmark of a crowd: many readers and a large state, on this machine. `make bench-crowd` runs it."""
