"""Unpacks a tar archive of the control machine into a folder on the host.

    unpack: {archive: ..., into: ...}

With pipelining, the archive is streamed into `tar`. Without it, for example with `su`, the archive is copied first.
`ansible.builtin.unarchive` takes twice as long, because it also compares the archive. If the connection breaks, the
first part of the archive stays on the host.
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
        if self._connection.is_pipelining_enabled():
            done = self._low_level_execute_command(command, in_data=archive.read_bytes())
        else:  # Ansible removes the temporary folder after the task
            copy = self._transfer_file(str(archive), f"{self._make_tmp_path()}/{archive.name}")
            done = self._low_level_execute_command(f"{command} --file={shlex.quote(copy)}")
        if done["rc"]:
            output = f"{done['stdout']} {done['stderr']}".strip()
            return outcome | {"failed": True, "msg": f"cannot unpack {archive.name} into {into}: {output}"}
        return outcome | {"changed": True}
