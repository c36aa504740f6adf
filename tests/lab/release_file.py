"""A release file for the lab's hosts, from the archives that the checkout has built. It takes about a second."""

import io
import json
import sys
import tarfile
import zipfile
from pathlib import Path

from releases.release_file import MANIFEST, version
from tests.lab.service import HOSTS, SLAVE, run, ssh_to

_DESCRIBE = """python3 -c 'import platform, sys; print("%d.%d" % sys.version_info[:2], platform.machine())'"""


def release_file(path: Path, suffix: str = "") -> Path:
    """With a `suffix` for their ids, hosts take the same releases for new ones."""
    releases = []
    with zipfile.ZipFile(path, "w") as file:
        for python, machine in {tuple(run(*ssh_to(host), _DESCRIBE).split()) for host in HOSTS}:
            built = json.loads(run(sys.executable, "scripts/build_release", f"--python={python}"))
            name = built["id"] + suffix
            file.writestr(f"{name}.tar", _renamed(built["archive"], built["id"], name))
            releases.append(built | {"python": python, "machine": machine, "id": name, "archive": f"{name}.tar"})
        file.writestr(MANIFEST, json.dumps({"version": version(), "releases": releases}))
    return path


def releases() -> list[str]:
    """Return the release that the slave of each host runs."""
    command = f"sudo grep -z ^PYTHONPATH= /proc/$(systemctl show -P MainPID {SLAVE})/environ"
    return [run(*ssh_to(host), command) for host in HOSTS]


def _renamed(archive: str, old_id: str, new_id: str) -> bytes:
    renamed = io.BytesIO()
    with tarfile.open(archive) as old, tarfile.open(fileobj=renamed, mode="w", format=tarfile.GNU_FORMAT) as new:
        for member in old:
            content = old.extractfile(member) if member.isfile() else None
            member.name = member.name.replace(old_id, new_id)
            new.addfile(member, content)
    return renamed.getvalue()
