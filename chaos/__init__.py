"""Injects faults into a running cluster while clients use it, and checks what the clients saw. See docs/chaos.md.

The checks have their own model of correct behaviour, but the runner shares the client and the definition of health.

The folders are the steps of a run. Each imports only those below it (.importlinter).

    cli.py      the commands; launch.py starts them, and command.py has what the benchmarks share with them
    runner/     runs a plan, window by window, and records what happens
    report/     verdict in, files out
    checks/     records in, verdict out
    measures/   records in, downtimes and waits out
    traffic/    the clients, one process each
    faults/     how to inject, prove and undo each fault
    hosts/      the inventory, SSH, and the status of the processes
    records/    the files of a run: its plan, what the runner did, the clients' histories, and the journals

The report, the checks and the measures read only records. They import no SSH, gRPC or fault.
ARCHITECTURE.md follows one kill through these files.
"""

import tinysns.runtime.grpc_defaults  # noqa: F401  # before gRPC
