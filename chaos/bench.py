"""In a checkout, `python -m chaos.bench` is another name of `python -m bench cluster`."""

import os
import sys
from importlib.util import find_spec

if __name__ == "__main__":
    if not find_spec("bench"):
        sys.exit("the benchmarks are not installed; run this in a checkout of Tiny SNS")
    os.execv(sys.executable, [sys.executable, "-m", "bench", "cluster", *sys.argv[1:]])
