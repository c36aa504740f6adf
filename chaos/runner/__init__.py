"""Runs a plan against a cluster, and records what happens. Start with run.py."""
