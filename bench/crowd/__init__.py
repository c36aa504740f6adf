"""The benchmark of a crowd: many clients and a large state, on this machine. `make bench-crowd` runs it."""
