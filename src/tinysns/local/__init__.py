"""A whole cluster on this machine, without root: for tests, benchmarks and people who try Tiny SNS."""
