"""The evaluation that the assignment asks for: how fast posts travel, and how kills affect clients.

It writes docs/evaluation.md. Authors run on one host of the cluster, and their followers on another. All interfaces are
measured side by side, so that they see the same machine and the same kills. A bare gRPC server, which replicates and
stores nothing, is measured with them.

    talker.py           one author, one follower, or the baseline server; runs on the hosts
    experiment.py       starts the talkers, kills processes, and collects the records
    latencies.py        computes the figures
    evaluation_page.py  writes the page and its pictures
"""
