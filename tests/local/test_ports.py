"""A port is given to one process only, even before it is bound."""

import subprocess
import sys

from tinysns.local.ports import free_ports


def test_no_port_is_given_twice() -> None:
    assert len({*free_ports(50), *free_ports(50)}) == 100


def test_no_port_is_given_to_two_processes() -> None:
    ours = free_ports(500)
    ask = "from tinysns.local.ports import free_ports; print(*free_ports(500))"
    theirs = subprocess.run([sys.executable, "-c", ask], capture_output=True, text=True, check=True).stdout.split()
    assert len({*ours, *map(int, theirs)}) == 1000
