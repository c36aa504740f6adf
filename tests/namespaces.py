"""Namespaces in which a test can change the network or mount, without root."""

import os
import subprocess

import pytest


def unshare(kind: str) -> tuple[str, ...]:
    """Return the words that run a command as root of a new namespace. `kind`: "--net" or "--mount".

    Skip the test if this machine allows no such namespace.
    """
    for command in (("unshare", kind), ("unshare", "--map-root-user", kind)):
        tried = subprocess.run((*command, "true"), capture_output=True, text=True, check=False)
        if tried.returncode == 0:
            return (*command, "env", f"PATH={os.environ['PATH']}:/usr/sbin:/sbin")  # where nft is
    pytest.skip(f"{tried.stderr.strip()}; allow user namespaces, or run this test as root")
