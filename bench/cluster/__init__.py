"""The benchmarks of one cluster, as its clients see it: `make bench` and `make bench-loopback`."""
