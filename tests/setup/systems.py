"""Builds the root file system of a user's Debian, with a source archive of this checkout."""

import os
import shutil
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

ROOT = Path(__file__).parents[2]
SUITES = {"11": "bullseye", "12": "bookworm", "13": "trixie"}
ALONE = ("setpriv", "--pdeathsig=KILL", "unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc")
CERTIFICATES = "etc/ssl/certs/ca-certificates.crt"
_NETWORK_FILES = ("etc/hosts", "etc/resolv.conf", CERTIFICATES)
_NETWORK_VARIABLES = ("PIP_", "CONDA_CHANNEL_ALIAS", "SSL_CERT_FILE", "HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY")


@contextmanager
def debian(version: str, packages: Sequence[str], folder: Path) -> Iterator[Path]:
    """Build it in `folder`. It reaches the package registries as this machine does."""
    options = ("--variant=essential", f"--include={','.join(packages)}", "--dpkgopt=force-unsafe-io")
    old_lists = '--aptopt=Acquire::Check-Valid-Until "false"'
    try:
        subprocess.run((*ALONE, "mmdebstrap", *options, old_lists, SUITES[version], folder), check=True)
        for name in _NETWORK_FILES:
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(f"/{name}", folder / name)
        yield folder
    finally:
        shutil.rmtree(folder, ignore_errors=True)  # it has gigabytes


def network_variables() -> dict[str, str]:
    return {name: value for name, value in os.environ.items() if name.upper().startswith(_NETWORK_VARIABLES)}


def unpack_sources(folder: Path, user_id: int) -> None:
    folder.mkdir(parents=True)
    copy = 'git ls-files | tar -c -T - | tar -x -C "$0" && chown -hR "$1:$1" "$0"'
    subprocess.run(("sh", "-c", copy, folder, str(user_id)), cwd=ROOT, check=True)
