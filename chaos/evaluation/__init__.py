"""The evaluation that the assignment asks for: how fast posts travel, and how kills affect clients.

It writes docs/evaluation.md. Authors run on one host of the cluster, and their followers on another. All interfaces are
measured side by side, so that they see the same machine and the same kills. A bare gRPC server, which replicates and
stores nothing, is measured with them.

    talker.py    one author, one follower, or the bare server; runs on the hosts
    measure.py   starts the talkers, kills processes, and collects the records
    figures.py   computes the figures
    report.py    writes the page and its pictures
"""
