"""Lists what the lab creates in its state folder, and deletes only that. The user can keep other files there.

A name alone does not make a file the lab's: `~/.ssh` also has an `id_ed25519`. So the lab deletes nothing in a folder
that it has not *claimed* with its key, and it claims no folder that already has one of its names.
"""

from __future__ import annotations

import re
import shutil
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from . import image
from .process import LabError
from .settings import Lab

# The public key is last, so that the folder stays claimed if `purge` is interrupted.
FILES = (
    "hosts-wanted",
    *(f"{name}{draft}" for name in ("ssh_config", "known_hosts", "dial.py") for draft in (".new", "")),
    "id_ed25519",
    "id_ed25519.pub",
)
OF_A_HOST = re.compile(r"base|root|upper|work|data|data\.(img|new)|console\.log|supervise\.sh|ready|ending")
OF_A_CA = re.compile(r"inventories(\.new)?|ca\.(pem|key|new)|next\.(key|new)|.+\.(master|operator|router)\.(pem|new)")
OF_A_PROBE = {"lower", "upper", "work", "merged"}


def is_claimed(lab: Lab) -> bool:
    """Check whether a lab has used the folder. The key comes first; the other signs also hold for another prefix."""
    return (
        _contains(lab.private_key.with_suffix(".pub"), f" {lab.prefix}\n")
        or _contains(lab.state / "dial.py", "`lab/hosts up`")
        or image.is_marked(lab.state / "base")
    )


def create(lab: Lab) -> None:
    """Create the folder if it is missing. Raises LabError if the lab would overwrite a file of the user."""
    if not is_claimed(lab) and (taken := [*_files(lab), *_of_hosts(lab)]):
        raise LabError(f"the lab would overwrite {taken[0]}; move it, or set LAB_STATE to a folder of its own")
    try:
        lab.state.mkdir(parents=True, exist_ok=True)
        if set(lab.state.iterdir()) <= {*_files(lab), *_probes(lab), *_folders(lab), *image.own_folders(lab)}:
            lab.state.chmod(0o755)  # all users may read ssh_config and known_hosts
    except OSError as error:
        raise LabError(
            f"the lab cannot keep its state in {lab.state} ({error.strerror}); set LAB_STATE to another folder"
        ) from error


def remove_hosts(lab: Lab) -> list[Path]:
    """Delete the files of the stopped hosts, and their CAs. Return the other entries of those folders."""
    return _delete(_of_hosts(lab), _folders(lab)) if is_claimed(lab) else []


def remove_all(lab: Lab) -> list[Path]:
    """Delete all that the lab has created. The hosts must be stopped. Return the other entries."""
    if not is_claimed(lab):
        return _delete([], [lab.state])
    image.remove_all(lab)
    return _delete([*_of_hosts(lab), *_probes(lab), *_files(lab)], [*_folders(lab), lab.state])


def _files(lab: Lab) -> list[Path]:
    return [lab.state / name for name in FILES if (lab.state / name).is_file()]


def _probes(lab: Lab) -> list[Path]:
    """Return the folders that a killed preflight has left."""
    named = (probe for probe in lab.state.glob("probe-????????") if probe.is_dir() and not probe.is_symlink())
    return [probe for probe in named if {entry.name for entry in probe.iterdir()} <= OF_A_PROBE]


def _of_hosts(lab: Lab) -> list[Path]:
    of_hosts = (path for host in lab.hosts for path in _entries(lab.home(host)) if OF_A_HOST.fullmatch(path.name))
    of_cas = (path for ca in _cas(lab) for path in _entries(ca) if OF_A_CA.fullmatch(path.name) and path.is_file())
    return [*of_hosts, *of_cas]


def _cas(lab: Lab) -> list[Path]:
    """Return the CA folders that playbooks have created. A link leads to a CA of the user."""
    return [folder for folder in (lab.state / "pki", *lab.state.glob("pki@*")) if not folder.is_symlink()]


def _folders(lab: Lab) -> list[Path]:
    """Return the lab's folders in which the user can also have files, each before its parent."""
    folders = (*map(lab.home, lab.hosts), lab.state / "hosts", *_cas(lab), lab.state / "connections")
    return [folder for folder in folders if folder.is_dir()]


def _delete(entries: Iterable[Path], folders: list[Path]) -> list[Path]:
    """Delete the entries, and the folders that become empty. Return what else the folders contain."""
    for entry in entries:
        if entry.is_dir() and not entry.is_symlink():
            shutil.rmtree(entry)
        else:
            entry.unlink()
    for folder in folders:
        with suppress(OSError):  # it is missing, not empty, a link or a mount point
            folder.rmdir()
    return sorted(entry for folder in folders for entry in _entries(folder) if entry not in folders)


def _entries(folder: Path) -> list[Path]:
    return sorted(folder.iterdir()) if folder.is_dir() else []


def _contains(file: Path, text: str) -> bool:
    return file.is_file() and text.encode() in file.read_bytes()
