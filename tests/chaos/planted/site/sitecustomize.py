"""With this folder in PYTHONPATH, each master, slave and router plants its bugs before it starts (../planting.py)."""

import sys
import traceback

for kind in ("master", "slave", "router"):
    if f"tinysns.{kind}" in sys.orig_argv:
        try:
            from tests.chaos.planted.planting import plant

            plant(kind)
        except Exception:  # Python would continue, and run a server without the bug
            sys.exit(traceback.format_exc())
