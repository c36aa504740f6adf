"""A master that stores all that it has read and lets stubs leave before it ends, even on a busy machine.

As a leader, it compares the members' data so often that every test can show a false alarm (conftest.py).
"""

import sys

from tinysns.domain import comparison
from tinysns.master import process
from tinysns.master.__main__ import main
from tinysns.replication import comparer
from tinysns.rpc import server

PATIENT_MASTER = (__file__,)
"""For `run_master` of a LocalCluster."""

if __name__ == "__main__":
    process.STORE_SECONDS = 60.0
    server.LEAVE_SECONDS = 2.0
    comparer.NEW_LEADER_SECONDS = comparer.PASS_PAUSE_SECONDS = 0.5
    comparison.CPU_SHARE = 0.02
    sys.exit(main(sys.argv[1:]))
