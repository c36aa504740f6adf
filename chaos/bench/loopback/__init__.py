"""Benchmarks of a cluster on this machine. `make bench-loopback` runs them."""
