"""A port is given to one process only, even before it is bound."""

import socket
import subprocess
import sys

import pytest

from tinysns.local import ports
from tinysns.local.ports import free_ports


def test_no_port_is_given_twice() -> None:
    assert len({*free_ports(50), *free_ports(50)}) == 100


def test_no_port_is_given_to_two_processes() -> None:
    ours = free_ports(500)
    ask = "from tinysns.local.ports import free_ports; print(*free_ports(500))"
    theirs = subprocess.run([sys.executable, "-c", ask], capture_output=True, text=True, check=True).stdout.split()
    assert len({*ours, *map(int, theirs)}) == 1000


def test_the_port_of_a_server_is_free_as_soon_as_it_has_ended(monkeypatch: pytest.MonkeyPatch) -> None:
    used, other = free_ports(2)
    holder, _ = ports._block()
    monkeypatch.setattr(ports, "_block", lambda: (holder, iter((used, other))))
    with socket.create_server(("127.0.0.1", used)) as server, socket.create_connection(("127.0.0.1", used)):
        assert free_ports(1) == [other]
        server.accept()[0].close()  # the side that closes first stays in TIME_WAIT
    assert free_ports(1) == [used]


def test_a_held_block_is_given_to_no_process() -> None:
    ask = """
from tinysns.local import ports
holder, _ = ports._block.__wrapped__()
first = holder.getsockname()[1]
holder.close()
with ports.hold_block_of(first + 500):
    assert ports.free_ports(1)[0] not in range(first, first + 1000)
"""
    subprocess.run([sys.executable, "-c", ask], check=True)


def test_a_new_cluster_can_start_at_a_random_port(monkeypatch: pytest.MonkeyPatch) -> None:
    holder, _ = ports._block()
    firsts = set()
    for _ in range(10):
        block = iter(range(1000))
        monkeypatch.setattr(ports, "_block", lambda block=block: (holder, block))
        ports.skip_some_ports()
        firsts.add(next(block))
    assert len(firsts) > 1
