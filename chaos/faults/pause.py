"""Stops one process with SIGSTOP, and continues it with SIGCONT. Its connections stay open, but it sends nothing."""

from typing import ClassVar

from chaos.faults.lasting import Lasting, Place
from chaos.faults.signals import signalling


class Pause(Lasting):
    """The process hangs (SIGSTOP). Its supervisor may replace it."""

    kind: ClassVar[str] = "pause"
    needs_real_host: ClassVar[bool] = False

    def do(self, place: Place) -> str:
        return f"{signalling(place.remote, self.target, place.victim, 'SIGSTOP')} >/dev/null"

    def proof(self, place: Place) -> str:
        return f"grep '^State:.*stopped' /proc/{place.victim.before.pid}/status"

    def undo(self, place: Place) -> str:
        if place.host.playground:  # this machine also has stopped processes of its user
            return f"{signalling(place.remote, self.target, place.victim, 'SIGCONT')} >/dev/null 2>&1 || true"
        # If another process has got this pid, SIGCONT does not affect it, unless it is stopped.
        return f"kill -CONT {place.victim.before.pid} 2>/dev/null || true"
