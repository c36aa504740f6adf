"""A master that stores all that it has read and lets stubs leave before it ends, even on a busy machine."""

import sys

from tinysns.master import process
from tinysns.master.__main__ import main
from tinysns.rpc import server

PATIENT_MASTER = (__file__,)
"""For `run_master` of a LocalCluster."""

if __name__ == "__main__":
    process.STORE_SECONDS = 60.0
    server.LEAVE_SECONDS = 2.0
    sys.exit(main(sys.argv[1:]))
