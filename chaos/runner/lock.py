"""Locks a cluster for one runner, and stops its runner from any machine.

The lock is a file lock on the first host, held over SSH. It ends with the connection, and therefore with the runner. To
stop a runner, `stop` ends the process that holds the lock.
"""

import os
import shlex
import signal
import socket
import threading
import time
from datetime import datetime
from typing import Self

from chaos.errors import CannotRun
from chaos.faults.lasting import folder_of, undo_all
from chaos.hosts.channel import Running
from chaos.hosts.remotes import RemoteError, Remotes
from tinysns.runtime.access import user_name

_AGAIN_SECONDS = 1.0
_HOLD = """\
mkdir -p %(folder)s
exec 9>>%(folder)s/lock
flock --nonblock 9 || { cat %(folder)s/runner >&2; exit 3; }
echo $$ > %(folder)s/pid
echo %(runner)s > %(folder)s/runner
echo held
exec cat
"""
_STOP = """\
mkdir -p %(folder)s
exec 9>>%(folder)s/lock
flock --nonblock 9 && exit 0
cat %(folder)s/runner
kill "$(cat %(folder)s/pid)"
flock --timeout 5 9
"""


class ClusterLock:
    """The lock of a cluster. Use as a context manager. It first undoes the faults that an earlier runner has left."""

    def __init__(self, remotes: Remotes) -> None:
        self._remotes = remotes
        self._me = f"{user_name()} on {socket.gethostname()}, since {datetime.now():%H:%M:%S}"
        self._leaving = False

    def __enter__(self) -> Self:
        """Take the lock. Raises CannotRun, for example if another runner holds it."""
        try:
            self._held = self._hold()
            undo_all(self._remotes)
        except RemoteError as e:
            if e.exit_status == 3:
                inventory = self._remotes.inventory
                words = ["-i", str(inventory.path), *(word for word in inventory.options if word in ("-k", "-K"))]
                command = f"sns-chaos stop {'--local' if inventory.is_playground else shlex.join(words)}"
                raise CannotRun(
                    f"another runner is using this cluster ({e.stderr.strip()}); stop it with `{command}`"
                ) from None
            raise CannotRun(str(e)) from e
        threading.Thread(target=self._watch, name="claim", daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._leaving = True
        self._held.close()

    def _hold(self) -> Running:
        """Take the lock. Raises RemoteError, with exit status 3 if another runner holds it."""
        host = self._remotes.inventory.hosts[0]
        script = _HOLD % {"folder": folder_of(host), "runner": shlex.quote(self._me)}
        remote = self._remotes[host.name]
        return remote.start(script, "held", root=True)

    def _watch(self) -> None:
        """Interrupt this runner when `stop` ends the process that holds its lock.

        If the connection is lost, take the lock again: the host may be without power, which is one of the faults.
        """
        while True:
            still_connected = self._held.wait() >= 0
            if self._leaving:
                return
            if still_connected or not self._hold_again():
                os.kill(os.getpid(), signal.SIGINT)
                return

    def _hold_again(self) -> bool:
        """Take the lock once the host is back. Return False if another runner was faster."""
        while not self._leaving:
            try:
                self._held = self._hold()
                break
            except RemoteError as e:
                if e.exit_status == 3 and e.stderr.strip() != self._me:  # ours: the old connection still holds it
                    return False
                time.sleep(_AGAIN_SECONDS)  # no event reports that the host is back
        return True


def stop(remotes: Remotes) -> tuple[str, list[str]]:
    """Stop the runner of this cluster, and undo all faults. This also works if the runner is dead. Raises CannotRun.

    Return the name of the runner (empty: there was none), and a sentence for each fault that was undone here.
    """
    try:
        host = remotes.inventory.hosts[0]
        who = remotes[host.name].as_root(_STOP % {"folder": folder_of(host)}).strip()
        return who, undo_all(remotes)
    except RemoteError as e:
        raise CannotRun(str(e)) from e
