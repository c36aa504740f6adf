"""A master that stores all that it has read before it ends, however long a busy machine needs for it."""

import sys

from tinysns.master import process
from tinysns.master.__main__ import main

PATIENT_MASTER = (__file__,)
"""For `run_master` of a LocalCluster."""

if __name__ == "__main__":
    process.STORE_SECONDS = 60.0
    sys.exit(main(sys.argv[1:]))
