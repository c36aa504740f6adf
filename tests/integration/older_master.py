"""A master that reports a release of the previous level while the file OLDER is beside its settings."""

import sys
from pathlib import Path

from tinysns.domain import levels
from tinysns.master.__main__ import main
from tinysns.master.master_service import MasterService

OLDER_MASTER = (__file__,)
"""For `run_master` of a LocalCluster."""
OLDER = "older"

if __name__ == "__main__":
    current = MasterService._status

    def status(self):
        found = current(self)
        if Path(sys.argv[1]).with_name(OLDER).exists():
            found.release_level = levels.NEWEST - 1
        return found

    MasterService._status = status
    sys.exit(main(sys.argv[1:]))
