"""The ProxyCommand of ssh for the lab: connects inside the switch, passes the socket to ssh, and ends.

It is called as `dial.py SWITCH HOST PORT`. A copy of this file runs in the state folder of the lab, so it must not
import other modules of the lab.
"""

import ctypes
import socket
import sys

CLONE_NEWNET = 0x40000000
CONNECT_SECONDS = 5


def main(switch: str, host: str, port: str) -> None:
    try:
        with open(switch) as namespace:
            if ctypes.CDLL(None).setns(namespace.fileno(), CLONE_NEWNET):
                sys.exit("lab: cannot enter the lab's network; become root (sudo)")
        connection = socket.create_connection((host, int(port)), CONNECT_SECONDS)
    except FileNotFoundError:
        sys.exit("lab: the lab is not up; run `lab/hosts up`")
    except OSError as error:
        sys.exit(f"lab: {host} does not answer ({error.strerror or error}); `lab/hosts status` shows which hosts do")
    connection.settimeout(None)  # ssh expects a blocking socket
    socket.send_fds(socket.socket(fileno=1), [b"\0"], [connection.fileno()])


main(*sys.argv[1:])
