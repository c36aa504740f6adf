"""A master that reports the status of release 0.2.0 while the file OLDER is beside its settings."""

import sys
from pathlib import Path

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
            found.deletes_posts, found.retention_posts, found.level, found.release_level = False, 0, 0, 0
        return found

    MasterService._status = status
    sys.exit(main(sys.argv[1:]))
