"""A master that neither compares nor scans its data, so that something else is the first to find a corruption."""

import sys

from tinysns.master.__main__ import main
from tinysns.replication import comparer, scanner

TRUSTING_MASTER = (__file__,)
"""For `run_master` of a LocalCluster."""

if __name__ == "__main__":
    comparer.NEW_LEADER_SECONDS = 1e6
    scanner.CPU_SHARE = 0
    sys.exit(main(sys.argv[1:]))
