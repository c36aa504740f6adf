"""Benchmarks of a cluster, as its clients see it. `make bench` runs them on a deployed one."""
