"""Prints the problems of a deploy, one a line. Run `python -m preflight` in scripts/, with the input of `check`."""

import sys

from preflight import check

for sentence in check(sys.stdin):
    print(sentence)
