"""Unpacks a tar archive of the control machine into a folder on the host.

    unpack: {archive: ..., into: ...}

The archive is streamed into `tar`. The connection must accept input, as SSH does. `ansible.builtin.unarchive` takes
twice as long, because it first copies and compares the archive. If the connection breaks, the first part of the archive
stays on the host.
"""

import shlex
from pathlib import Path
from typing import Any

from ansible.plugins.action import ActionBase


class ActionModule(ActionBase):
    _VALID_ARGS = frozenset(("archive", "into"))

    def run(self, tmp: str | None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        outcome: dict[str, Any] = super().run(tmp, task_vars)
        archive, into = Path(self._task.args["archive"]), self._task.args["into"]
        if self._task.check_mode:
            return outcome | {"skipped": True}
        command = f"tar --extract --directory={shlex.quote(into)}"
        done = self._low_level_execute_command(command, in_data=archive.read_bytes())
        if done["rc"]:
            said = done["stderr"].strip()
            return outcome | {"failed": True, "msg": f"{archive.name} could not be unpacked into {into}: {said}"}
        return outcome | {"changed": True}
