"""The action `download`. ../modules/download.py describes it."""

from __future__ import annotations

import base64
import contextlib
import fcntl
import hashlib
import itertools
import os
import shlex
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.plugins.action import ActionBase

_CHUNK_BYTES = 8 << 20
_MARK = "<tinysns-download>"  # separates our output from that of login scripts
_PREFIX = ".tinysns-"
_SUFFIX = ".part"
_DRAFT = "draft"


@contextlib.contextmanager
def _draft_in(parent: Path) -> Iterator[Path]:
    """Provide an empty file in a temporary folder. First remove such folders of interrupted downloads."""
    for left in parent.glob(f"{_PREFIX}*{_SUFFIX}/{_DRAFT}"):  # a folder gets this file after its lock
        with contextlib.suppress(OSError), _locked(left.parent):
            shutil.rmtree(left.parent)
    with tempfile.TemporaryDirectory(_SUFFIX, _PREFIX, parent) as folder, _locked(Path(folder)):
        draft = Path(folder, _DRAFT)
        draft.touch(mode=0o600)
        yield draft


@contextlib.contextmanager
def _locked(folder: Path) -> Iterator[None]:
    """Raise BlockingIOError if another download has the lock."""
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield
    finally:
        os.close(descriptor)


class ActionModule(ActionBase):
    _VALID_ARGS = frozenset(("src", "dest"))
    _supports_check_mode = False

    def run(self, tmp: str | None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        result: dict[str, Any] = super().run(tmp, task_vars)
        source, target = shlex.quote(self._task.args["src"]), Path(self._task.args["dest"])
        try:
            target.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            with _draft_in(target.parent) as draft:
                self._save(source, draft)
                draft.replace(target)
        except OSError as error:
            raise AnsibleActionFail(f"cannot write {target}: {error.strerror}; use another folder") from None
        return result | {"changed": True, "dest": str(target)}

    def _save(self, source: str, draft: Path) -> None:
        expected = self._output(f"sha256sum < {source}").split()[0]
        digest = hashlib.sha256()
        with draft.open("wb") as file:
            for chunk in self._chunks(source):
                file.write(chunk)
                digest.update(chunk)
            file.flush()
            os.fsync(file.fileno())
        if digest.hexdigest() != expected:
            raise AnsibleActionFail(f"the copy of {source} has a wrong checksum; run the playbook again")

    def _chunks(self, source: str) -> Iterator[bytes]:
        for index in itertools.count():
            read = f"dd if={source} bs={_CHUNK_BYTES} skip={index} count=1 iflag=fullblock status=none"
            chunk = base64.b64decode(self._output(f"{read} | base64 --wrap=0"))
            yield chunk
            if len(chunk) < _CHUNK_BYTES:
                return

    def _output(self, command: str) -> str:
        marked = f"echo '{_MARK}' && {command} && echo '{_MARK}'"
        done = self._low_level_execute_command(marked, sudoable=bool(self._connection.become))  # a terminal is slow
        if done["rc"]:
            raise AnsibleActionFail(f"`{command}` failed with status {done['rc']}: {done['stderr'].strip()}")
        return str(done["stdout"].split(_MARK)[-2])
