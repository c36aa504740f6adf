"""Certificates for tests, made as a deploy makes them."""

import subprocess
import sys
from pathlib import Path

_MAKE = Path(__file__).parents[1] / "scripts" / "make_certificates"


def make(folder: Path, *names: str) -> None:
    """Create a CA in this folder, and NAME.pem for each name like "h1.master"."""
    subprocess.run([sys.executable, _MAKE, folder, *names], check=True, stdout=subprocess.DEVNULL)
