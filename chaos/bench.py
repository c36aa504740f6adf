"""In a checkout, `python -m chaos.bench` is another name of `python -m bench cluster`."""

import os
import sys

if __name__ == "__main__":
    os.execv(sys.executable, [sys.executable, "-m", "bench", "cluster", *sys.argv[1:]])
