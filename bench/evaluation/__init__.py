"""The evaluation that the assignment asks for: how fast posts travel, and how kills affect clients.

It measures nothing itself. It runs some benchmarks and a chaos run, and writes their results to evaluation.md.
"""
