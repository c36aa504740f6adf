"""Injects faults into a running cluster while clients use it, and checks what the clients saw. See docs/chaos.md.

The checks have a model of correct behaviour of their own, so that a bug in the service cannot hide itself.

    plan.py        which fault is injected when, from a seed
    capacity.py    how many clients this machine can run
    faults/        how to inject, prove and undo each fault
    window.py      injects a sham and a fault, and waits until the cluster is healthy again
    host_clock.py  the instant of a signal, in the runner's clock
    traffic/       the clients, one process each; probe.py measures the downtime
    history.py     the records of the clients, read as streams (lines.py, streams.py)
    bare*.py       the baseline: a bare gRPC server, called and killed beside the service
    helpers.py     runs an object, such as a client, in a process of its own
    activity.py    whether the clients of a window have done enough for a verdict
    early_stop.py  whether the run continues
    journal.py     the journals of the hosts
    checks/        histories in, verdict and measures out
    report/        verdict in, files out
"""

import tinysns.runtime.grpc_defaults  # noqa: F401  # before gRPC
