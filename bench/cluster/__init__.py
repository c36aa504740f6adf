"""Benchmarks one cluster: that of an inventory (`make bench`), or one on 127.0.0.1 (`make bench-loopback`).

Some benchmarks run only if you name them, for example with `make bench-loopback BENCH="--only busy"`:

    busy              500 posts/s for ten minutes, beside two processes that use all CPU time
    frozen_python     downtime of writers when the Python part of the leader stops for two seconds
    idle_stream_kib   memory that a router needs for each idle timeline of a course client
    overload          posts/s with four times as many writers as the cluster can serve

To count how 400 idle timelines spread over the masters with balanced routing:

    ansible-playbook deploy.yml -e router_policy=balanced
    make bench BENCH="--only balanced_spread"
    ansible-playbook deploy.yml    # back to the settings of the inventory

To measure a deploy to new hosts, which deletes the data of the lab:

    lab/hosts down; lab/hosts up
    make bench BENCH="--only deploy_fresh"
"""
