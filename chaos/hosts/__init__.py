"""Finds the hosts of a cluster, runs commands on them, and asks their processes for their status."""
