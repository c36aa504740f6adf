"""Prints the problems, one a line. Run `python -m preflight [PURPOSE]` in scripts/, with the input of `check`."""

import sys

from preflight import check

for sentence in check(sys.stdin, *sys.argv[1:]):
    print(sentence)
