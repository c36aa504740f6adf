"""The journals report each end of a router or slave, on real hosts and in a playground."""

import json
import time
from dataclasses import replace
from pathlib import Path

from chaos.hosts.inventory import Inventory
from chaos.hosts.remotes import Remotes
from chaos.records.journal import read_journal
from chaos.runner.journals import fetch_journals
from tests.chaos.fake_hosts import HOSTS, FakeHosts
from tinysns.domain.events import Ended


class WithSystemd(FakeHosts):
    def as_root(self, script: str, *, seconds: float = 60) -> str:
        line = {"_BOOT_ID": "this", "__MONOTONIC_TIMESTAMP": "1", "__REALTIME_TIMESTAMP": "1", "MESSAGE": "exited"}
        line |= {"UNIT": "tinysns-router.service", "COMMAND": "ExecStart", "EXIT_CODE": "killed", "EXIT_STATUS": "9"}
        others = {"COMMAND": "ExecStopPost"}, {"UNIT": "tinysns-slave.service"}
        earlier = {"_BOOT_ID": "earlier", "EXIT_CODE": "exited", "EXIT_STATUS": "70"}
        return "\n".join(("this 0", *(json.dumps(line | change) for change in ({}, *others, earlier))))


def test_the_report_of_systemd_about_a_router_becomes_an_event(tmp_path: Path) -> None:
    assert list(fetch_journals(WithSystemd(), 0, {}, tmp_path)) == []
    found = [(entry.event, entry.is_exact) for entry in read_journal(tmp_path) if entry.host == "h1" and entry.event]
    assert found == [(Ended(kind="router", signal="SIGKILL"), True), (Ended(kind="router", status=70), False)]


def test_a_playground_gives_the_lines_of_a_router_the_pid_of_the_next_report(tmp_path: Path) -> None:
    began_ns, later = time.monotonic_ns() - 10**9, time.time()
    router, slave, master = (Ended.of(kind, 41, -9, later) for kind in ("router", "slave", "master"))
    (tmp_path / "router.log").write_text(f"old\n{Ended.of('router', 40, 0, later - 60)}\nbroken\n{router}\nnew\n")
    (tmp_path / "h1.log").write_text(f"the recent log has this line and the next one\n{master}\n{slave}\n")
    with Remotes(Inventory(tmp_path, (replace(HOSTS[0], playground=str(tmp_path)),))) as remotes:
        assert list(fetch_journals(remotes, began_ns, {}, tmp_path)) == []
    found = {(entry.text, entry.pid) for entry in read_journal(tmp_path)}
    assert found == {("broken", 41), (router.sentence, 41), (slave.sentence, 41), ("new", 0)}
