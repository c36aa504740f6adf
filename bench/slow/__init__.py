"""Measures slow masters, slow lines and lasting faults: `make bench-slow`.

Each case runs in a process of its own, on a new cluster. That process may use the Python environment of another commit,
so the cases use only the public names of the client library.

    cases.py      the list of cases, and the process that runs one
    lasting.py    what four kinds of clients wait during a fault
    faults.py     the faults, with preload.c inside the masters
    waits.py      the waits of the clients, and their row in the table
    library.py    the client library on a slow line, without a quorum, and in a crowd
    etcd.py       etcd with a slow disk
"""

import tinysns.runtime.grpc_defaults  # noqa: F401  # before gRPC
