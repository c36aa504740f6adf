"""Compares what a kill of the leader costs in `make demo`, between two commits."""
