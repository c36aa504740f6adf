"""The action `ca_folder`. ../modules/ca_folder.py describes it."""

from __future__ import annotations

import itertools
import os
import re
import shutil
from collections.abc import Collection
from pathlib import Path
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.plugins.action import ActionBase

from ..plugin_utils import own_names
from ..plugin_utils.preflight import local_paths

_RECORD = "inventories"
_UNKNOWN = "(unknown)"


class ActionModule(ActionBase):
    _VALID_ARGS = frozenset(("state", "folder", "root", "inventory_files", "sources", "trusted"))
    _requires_connection = False

    def run(self, tmp: str | None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        result: dict[str, Any] = super().run(tmp, task_vars)
        arguments = self._task.args
        state = "found" if self._task.check_mode else arguments["state"]
        owner = CaOwner(set(map(Path, arguments["inventory_files"])), set(map(Path, arguments["sources"])))
        try:
            folder = owner.find(local_paths.resolve(arguments["folder"]), Path(arguments["root"]), arguments["trusted"])
            if arguments["state"] == "found":
                _require_marker(folder)
            if state in ("claimed", "exclusive"):
                owner.claim(folder, exclusive=state == "exclusive")
            elif state == "absent":
                result["changed"] = owner.release(folder)
                result["kept"] = bool(_users(folder))
                result["others"] = [f"kept {line}" for line in own_names.named(_others(folder))]
        except OSError as error:
            raise AnsibleActionFail(f"cannot use the CA folder: {error}; check its owner, or set pki_folder") from None
        return result | {"path": str(folder)}


class CaOwner:
    """An inventory as the user of a CA. `files` define its hosts, and `sources` were given with -i."""

    def __init__(self, files: Collection[Path], sources: Collection[Path] = ()) -> None:
        self._files = {*files, *(path for path in sources if not any(file.is_relative_to(path) for file in files))}
        self._path = Path(os.path.commonpath(list(files)))
        self._names = [self._path.stem, *sorted(file.stem for file in files)]

    def find(self, setting: Path, root: Path, trusted: Collection[str]) -> Path:
        """Returns the folder whose CA the hosts trust, else the one with our record, else an unused one."""
        is_default = setting.parent == root and setting.name in self._names
        bases = [root / name for name in self._names] if is_default else [setting]
        folders = [folder for base in bases for folder in (base, *sorted(base.parent.glob(f"{base.name}@*")))]
        if matching := [folder for folder in folders if any(line in pem for pem in _cas(folder) for line in trusted)]:
            # During another inventory's rotation, its folder holds our CA and a second one.
            return min(matching, key=lambda folder: (not self._uses(folder), len(_cas(folder))))
        if not is_default:
            return setting
        if recorded := next(filter(self._uses, folders), None):
            return recorded
        users = _users(bases[0])
        # Names in inventory/ are unique, so a folder without a record belongs to the file of that name.
        if not users or (users == {_UNKNOWN} and self._path.parent == root.parent / "inventory"):
            return bases[0]
        return _unused(bases[0], self._path.parent.name)

    def claim(self, folder: Path, *, exclusive: bool = False) -> None:
        _require_marker(folder)
        users = _users(folder)
        others = users - {self._entry(folder)}
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        if not _others(folder):
            folder.chmod(0o700)
        if exclusive and others:
            (copy := _unused(folder, "shared")).mkdir(mode=0o700)
            for name in own_names.entries("ca", folder).own:
                shutil.copy2(folder / name, copy)
            _write_users(copy, others)
            _write_users(folder, {self._entry(folder)})
        elif users == others:
            _write_users(folder, users | {self._entry(folder)})

    def release(self, folder: Path) -> bool:
        """Returns whether anything has changed."""
        if not self._uses(folder):
            return False
        if others := _users(folder) - {self._entry(folder)}:
            _write_users(folder, others)
        else:
            own_names.remove("ca", folder)
        return True

    def _uses(self, folder: Path) -> bool:
        return self._entry(folder) in _users(folder)

    def _entry(self, folder: Path) -> str:
        """Relative paths, so that the checkout can move. Inventories can link to one file, so only folders resolve."""
        paths = (os.path.relpath(file.parent.resolve() / file.name, folder.resolve()) for file in self._files)
        return " ".join(sorted(paths))


def _require_marker(folder: Path) -> None:
    """A new CA would overwrite the files of another program, and destroy.yml would delete them."""
    own = own_names.entries("ca", folder).own if folder.is_dir() else []
    if own_names.unmarked_file("ca", folder, own):
        raise AnsibleActionFail(f"{folder} has {', '.join(own)}, but no whole CA: move that away, or set pki_folder")


def _others(folder: Path) -> list[Path]:
    return [folder / name for name in own_names.entries("ca", folder).others] if folder.is_dir() else []


def _cas(folder: Path) -> list[str]:
    file = folder / "ca.pem"
    return file.read_text().split("-----BEGIN")[1:] if file.exists() else []


def _users(folder: Path) -> set[str]:
    if (folder / _RECORD).exists():
        return set((folder / _RECORD).read_text().splitlines()) or {_UNKNOWN}
    return {_UNKNOWN} if _cas(folder) else set()


def _write_users(folder: Path, users: set[str]) -> None:
    draft = folder / f"{_RECORD}.new"
    draft.write_text("".join(f"{user}\n" for user in sorted(users)))
    draft.replace(folder / _RECORD)


def _unused(base: Path, label: str) -> Path:
    name = base.name + "@" + re.sub(r"[^\w.-]", "_", label)
    folders = (base.with_name(name if n == 1 else f"{name}-{n}") for n in itertools.count(1))
    return next(folder for folder in folders if not folder.exists())
