"""A local cluster that starts from a generated backup, and the operations that the benchmark runs on it."""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

from bench.checkout import Checkout
from bench.crowd import roomy_master
from bench.measured import Local
from chaos.errors import CannotRun
from chaos.waiting import complete
from tinysns.domain import events
from tinysns.operators import members

_CLUSTER_ID = "crowd"
_REBUILD_SECONDS = 900.0


class CrowdCluster(Local):
    """`backup`: the data of a new cluster; None: no data. A cluster that was restored in `folder` keeps its data."""

    def __init__(self, checkout: Checkout, folder: Path, hosts: int, backup: Path | None, readers: int = 0) -> None:
        restored = folder / "restored"
        if not restored.exists():
            shutil.rmtree(folder, ignore_errors=True)
        super().__init__(checkout, folder, hosts, roomy_master.__file__, readers)
        self._python = checkout.python
        self.clear_logs()
        if backup and not restored.exists():
            self._restore(backup)
            restored.touch()

    def master_pids(self) -> dict[str, int]:
        return {host: self.local.master_pid(host) for host in self.local.names}

    def clear_logs(self) -> None:
        for path in self.logs().values():
            path.write_bytes(b"")  # the processes append

    def incidents(self, victim: int) -> dict[str, float]:
        """Count elections and killed masters since `clear_logs`, apart from the master with the pid `victim`."""
        lines = (line for path in self.logs().values() for line in path.read_text(errors="replace").splitlines())
        found = [events.read(line)[1] for line in lines]
        terms = {event.term for event in found if isinstance(event, events.Elected) and event.here}
        ended = {event for event in found if isinstance(event, events.Ended) and event.pid != victim}
        killed = sum(event.signal == "SIGKILL" for event in ended)
        crashed = {"crashed": len(ended) - killed} if len(ended) > killed else {}
        return {"elections": len(terms), "killed by slaves": killed, **crashed}

    def back_up(self) -> dict[str, float]:
        """Make a backup on a standby, and delete it. Return what it contained."""
        file = self.local.folder / "backup.db"
        contents = json.loads(self._sns(self.standby().name, "backup", "--at-least=1", file))  # as backup.yml does
        file.unlink()
        return {name: contents[name] for name in ("users", "follows", "posts")}

    def rebuild(self) -> int:
        """Replace a standby by a new member with an empty disk, like playbooks/replace.yml. Return its pid."""
        old, local = self.standby(), self.local
        host, node = local.folder / old.name, len(local.names) + 1
        (local.folder / "restored").unlink()  # new settings would name the old member
        local.stop_slave(old.name)
        shutil.rmtree(host / "data")
        (host / "data").mkdir()
        complete(members.remove(local.routers, old.node, _REBUILD_SECONDS, local.to_master))
        for file in host.glob("*.toml"):
            file.write_text(re.sub(rf'(name = "{old.name}"\nnode = )\d+', rf"\g<1>{node}", file.read_text()))
        self._run(old.name, "tinysns.master", "found", "--join", _CLUSTER_ID, host / "master.toml")
        local.revive(old.name)
        complete(members.promote(local.routers, node, _REBUILD_SECONDS, local.to_master))
        self.wait_healthy()
        return local.master_pid(old.name)

    def _restore(self, backup: Path) -> None:
        """Run the phases of playbooks/restore.yml. Only the first host checks the file, which takes long."""
        first, *others = (self.local.folder / host / "data" for host in self.local.names)
        self._sns("h1", "restore", "prepare", "--cluster", _CLUSTER_ID, shutil.copyfile(backup, first / "backup.db"))
        for data in others:
            shutil.copytree(first / "restoring", data / "restoring")
        for host in self.local.names:
            for phase in ("replace", "confirm", "end"):
                self._sns(host, "restore", phase)
        os.sync()  # else the kernel writes the copies while the cluster is measured

    def _sns(self, host: str, *words: str | Path) -> str:
        return self._run(host, "tinysns.cli", *words)

    def _run(self, host: str, module: str, *words: str | Path) -> str:
        environment = os.environ | {"SNS_CONFIG": str(self.local.folder / host / "client.toml")}
        command = (self._python, "-P", "-m", module, *words)
        done = subprocess.run(command, env=environment, capture_output=True, text=True)
        if done.returncode:
            raise CannotRun(f"{module} {words[0]} failed on {host}: {done.stderr.strip()[-300:]}")
        return done.stdout
