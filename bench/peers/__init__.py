"""Measures Tiny SNS beside etcd and NATS JetStream, its peers: `make bench-peers`.

Each workload runs on each system in turn, on a new cluster of three nodes. Only one cluster runs at a time.
The output ends with all conditions of the run: those of `table.conditions`, and then those of each system.

    workloads.py   what is measured; the same code for all systems
    system.py      what a system must provide, and the retry loop of the peers' writers
    tiny.py, etcd.py, jetstream.py    one system each: its settings, its client, and its conditions in words
    table.py       the sizes of a run, and its table
"""
