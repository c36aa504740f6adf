"""Prints those of its arguments, each ADDRESS:PORT, that a firewall blocks.

Without a firewall, a port accepts or refuses a connection at once, even if the service does not run.
"""

import socket
import sys
from concurrent.futures import ThreadPoolExecutor

TIMEOUT_SECONDS = 4  # TCP repeats a lost request twice in this time


def is_blocked(target: str) -> bool:
    address, _, port = target.partition(":")
    try:
        socket.create_connection((address, int(port)), TIMEOUT_SECONDS).close()
    except OSError as error:
        return not isinstance(error, ConnectionError)
    return False


targets = sys.argv[1:]
with ThreadPoolExecutor(len(targets)) as pool:
    print(*(target for target, blocked in zip(targets, pool.map(is_blocked, targets), strict=True) if blocked))
