"""The release file: a zip with the archives for several Pythons and machine types, and a manifest that lists them.

The hosts of a cluster can differ, and each receives only the archive for its own Python.
"""

import json
import re
import tempfile
import zipfile
import zlib
from collections.abc import Sequence
from pathlib import Path

from releases import BuildError, archive, pinned_python
from releases.archive import Archive, Hosts

PYTHONS = ("3.11", "3.12", "3.13", "3.14", pinned_python.NAME)  # by default; each adds 18 MB, and the last 40
MANIFEST = "manifest.json"


def version() -> str:
    """Return the version of the checkout or collection that has this script."""
    (found,) = re.findall(r'^__version__ = "(.+)"', (archive.PACKAGE / "__init__.py").read_text(), re.MULTILINE)
    return str(found)


def write(pythons: Sequence[str], machines: Sequence[str], out: Path) -> Path:
    """Build all archives, write them to one file in `out`, and return its path. Raises BuildError."""
    wanted = [Hosts(python, machine) for machine in machines for python in pythons]
    archives = {hosts: archive.ensure(hosts, out) for hosts in wanted}
    releases = [
        vars(hosts) | {"id": one.id, "compiled": one.compiled, "archive": f"{one.id}.tar"}
        for hosts, one in archives.items()
    ]
    with tempfile.TemporaryDirectory(dir=out, prefix=".building-") as draft:
        unfinished = Path(draft, f"tinysns-{version()}-{'-'.join(machines)}.zip")
        with zipfile.ZipFile(unfinished, "w") as file:
            _add(file, MANIFEST, json.dumps({"version": version(), "releases": releases}, indent=2).encode())
            for one in archives.values():
                _add(file, f"{one.id}.tar", one.path.read_bytes())
        return unfinished.replace(out / unfinished.name)


def _add(file: zipfile.ZipFile, name: str, content: bytes) -> None:
    entry = zipfile.ZipInfo(name)  # with a fixed time, so that equal contents give equal bytes
    entry.external_attr = 0o644 << 16
    file.writestr(entry, content, zipfile.ZIP_DEFLATED)


def extract(path: Path, hosts: Hosts, out: Path) -> Archive:
    """Copy the archive for these hosts from a release file into `out`. Raises BuildError."""
    if not path.is_file():
        raise BuildError(f"{path} is not a file; set release_file to a file from `make release`")
    try:
        with zipfile.ZipFile(path) as file:
            manifest = json.loads(file.read(MANIFEST))
            if manifest["version"] != version():
                raise BuildError(
                    f"{path} has version {manifest['version']}, and the playbooks have {version()}; use the same"
                    " version of both"
                )
            listed = {Hosts(one["python"], one["machine"]): one for one in manifest["releases"]}
            if hosts not in listed:
                raise BuildError(
                    f"{path} has nothing for Python {hosts.python} on {hosts.machine}, only for"
                    f" {', '.join(f'{one.python} on {one.machine}' for one in listed)}; set tinysns_python, or run"
                    f" `make release PYTHONS={hosts.python} MACHINES={hosts.machine}`"
                )
            entry = listed[hosts]
            out.mkdir(parents=True, exist_ok=True)
            return Archive(entry["id"], Path(file.extract(entry["archive"], out)), entry["compiled"])
    except (zipfile.BadZipFile, zlib.error, KeyError, TypeError, ValueError) as e:
        raise BuildError(f"{path} is damaged or not a release file ({e}); copy it again from `make release`") from e
