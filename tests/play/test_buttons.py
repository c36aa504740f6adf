"""Press random buttons of a real playground. After each, all displays agree with the faults, and with a real post.

The seed fixes the buttons, but not the winners of elections. A failure prints the buttons that were pressed.
"""

import asyncio
import json
import random
import re
import threading
import time
import traceback
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import suppress
from http.client import HTTPException
from typing import Any

import pytest

from tests.direct import urlopen
from tests.play.running import Playground, watch
from tests.waiting import wait_until
from tinysns.cli import status_table, why
from tinysns.domain.advice import Place
from tinysns.operators.evidence import overview_of
from tinysns.operators.status import cluster_status
from tinysns.runtime import discovery

pytestmark = pytest.mark.cluster

Button = tuple[str, dict[str, Any]]
SERVING = ("leader", "standby", "reader")
UNFIT = re.compile(r"playbook|systemctl|sudo|firewall|on 127\.0\.0\.1|for [\d.]+ s")


class Page:
    """Sends the orders of a page, and receives its views. `replays`: each version of each replay."""

    def __init__(self, address: str) -> None:
        self._address = address
        views = (json.loads(line[6:]) for line in urlopen(f"{address}live") if line.strip())
        self.view = next(views)
        self.replays: list[dict[str, Any]] = []
        threading.Thread(target=self._read, args=(views,), daemon=True).start()

    def _read(self, views: Iterator[dict[str, Any]]) -> None:
        with suppress(OSError, HTTPException, ValueError):  # the server has ended
            for view in views:
                if view["failover"] and view["failover"] not in self.replays:
                    self.replays.append(view["failover"])
                self.view = view

    def send(self, path: str, order: dict[str, Any]) -> None:
        """Return once the view is newer than the order."""
        origin = {"Origin": self._address.rsplit("/", 2)[0]}
        urlopen(urllib.request.Request(self._address + path, json.dumps(order).encode(), origin)).close()
        sent_at = time.time()

        def is_new() -> None:
            assert self.view["now"] > sent_at

        eventually(is_new)


def eventually(check: Callable[[], None]) -> None:
    """Repeat the check until its assertions hold."""
    failure = ""

    def passes() -> bool:
        nonlocal failure
        try:
            check()
        except AssertionError:
            failure = traceback.format_exc()
            return False
        return True

    wait_until(passes, lambda: f"{check.__name__} passes\n{failure}", pause_seconds=0.2)


class Faults:
    """The test's own record of the faults that last."""

    def __init__(self, voters: int, readers: int) -> None:
        self.hosts = [f"h{n + 1}" for n in range(voters + readers)]
        self.voters, self.quorum = {*self.hosts[:voters]}, voters // 2 + 1
        self.down: dict[str, str] = {}  # the role of each host that is off or paused
        self.cuts: list[set[str]] = []

    @property
    def up(self) -> list[str]:
        return [host for host in self.hosts if host not in self.down]

    @property
    def working(self) -> set[str]:
        """The hosts that run, and reach a quorum that runs."""
        sides = ({b for b in self.up if all((a in cut) == (b in cut) for cut in self.cuts)} for a in self.up)
        return next((side for side in sides if len(side & self.voters) >= self.quorum), set())

    def choose(self, chance: random.Random, leader: str) -> Button:
        """One voter stays up, for its router."""
        undo: list[Button] = [("reconnect", {})] if self.cuts else []
        for host, role in self.down.items():
            undo.append(("switch", {"host": host, "on": True}) if role == "off" else pause(host, False))
        if undo and (chance.random() < (0.3 if leader else 0.7) or len(self.voters - {*self.down}) == 1):
            return chance.choice(undo)
        host = chance.choice([*self.up, *[leader] * 3] if leader else self.up)
        faults: list[Button] = [
            ("kill", {"host": host, "kind": "master"}),
            ("kill", {"host": host, "kind": chance.choice(["slave", "router"]) if host == "h1" else "slave"}),
            ("switch", {"host": host, "on": False}),
            pause(host, True),
            ("cut", {"hosts": [host]}),
            ("cut", {"hosts": chance.sample(self.hosts, 2)}),
        ]
        return chance.choice(faults)

    def record(self, path: str, order: dict[str, Any]) -> None:
        if path == "cut":
            self.cuts.append({*order["hosts"]})
        elif path == "reconnect":
            self.cuts.clear()
        elif order.get("on") is False or order.get("paused"):
            self.down[order["host"]] = "off" if path == "switch" else "paused"
        elif path != "kill":
            del self.down[order["host"]]


def pause(host: str, paused: bool) -> Button:
    return "pause", {"host": host, "paused": paused}


class Displays:
    def __init__(self, playground: Playground, watcher: str, faults: Faults) -> None:
        self._folder, self._faults = playground.folder, faults
        self._page, self._watcher = Page(playground.address), Page(watcher)
        self._killed: set[int] = set()
        eventually(self._check)

    @property
    def leader(self) -> str:
        return self._page.view["cluster"]["leader"]

    def press(self, path: str, order: dict[str, Any]) -> None:
        print(path, order)
        before, replays = self._page.view["cluster"], len(self._page.replays)
        if path == "kill":
            self._killed |= {host["pids"][order["kind"]] for host in before["hosts"] if host["name"] == order["host"]}
        self._page.send(path, order)
        self._faults.record(path, order)
        eventually(self._check_cards)
        waiting = len(self._page.view["traffic"]["waiting"])
        if waiting < 10:  # the page refuses more than twelve
            self._page.send("post", {"text": path})
        eventually(self._check)

        def has_replay() -> None:
            assert any(r["steps"][0]["roles"] == before["roles"] for r in self._page.replays[replays:])

        if order == {"host": before["leader"], "kind": "master"}:
            eventually(has_replay)
        for replay in (*self._page.replays, *self._watcher.replays):
            (roles,) = (step["roles"] for step in replay["steps"] if step["what"] == "elected")
            voting = [v for v in self._faults.voters if roles[v] in ("leader", "standby", "searching", "unknown")]
            assert len(voting) >= self._faults.quorum, replay

    def _check(self) -> None:
        self._check_cards()
        assert bool(self._page.view["traffic"]["waiting"]) is not bool(self._faults.working)
        assert not self._page.view["problems"]
        self._check_overview(self._watcher.view["cluster"])
        assert not UNFIT.search(str(self._watcher.view["problems"]))
        self._check_status()
        self._check_why()

    def _check_cards(self) -> None:
        cards = self._page.view["cluster"]
        self._check_overview(cards)
        assert {host: role for host, role in cards["roles"].items() if role in ("off", "paused")} == self._faults.down
        pids = {pid for host in cards["hosts"] if host["on"] for pid in host["pids"].values()}
        assert not pids & {0, *self._killed}
        assert self._faults.working or "no quorum" in cards["headline"]

    def _check_overview(self, found: dict[str, Any]) -> None:
        working = self._faults.working
        assert {host for host, role in found["roles"].items() if role in SERVING} == working, found
        assert found["leader"] == self.leader
        assert ("may fail" in found["detail"]) is (found["writes"] == "succeed") is bool(working), found
        assert self._faults.cuts or "cut_off" not in found["roles"].values()
        if working:
            assert found["headline"].startswith(f"{len(working & self._faults.voters)} of {len(self._faults.voters)}")
        else:
            assert found["running"] < self._faults.quorum, found

    def _check_status(self) -> None:
        faults = self._faults
        status = asyncio.run(cluster_status(*discovery.endpoints(self._folder / "h1/client.toml", "")))
        self._check_overview(vars(overview_of(status)))
        lines, text = [*status.problems()], status_table.problem_lines(status, Place.PLAYGROUND)
        assert not UNFIT.search(text), text
        if not faults.working:
            assert lines.pop(0).startswith(("no master leads", "the leader is unknown")), text
        named = [re.findall(r"\bh\d|$", line)[0] for line in lines]
        affected = {*faults.hosts} - faults.working
        assert len(named) == len({*named}), text
        assert (affected if faults.working else {*faults.down}) <= {*named} <= affected, text
        print(text if lines else "healthy")

    def _check_why(self) -> None:
        faults = self._faults
        host = min(faults.up, key=lambda host: host in faults.working)
        (_, cause), (_, step), *_ = why.explain(self._folder / host)
        assert not UNFIT.search(cause + step)
        if host in faults.working:
            assert cause.startswith("none")
        else:
            assert cause.startswith(f"{self.leader} leads" if faults.working else ("no master leads", "the leader is"))


def test_after_a_pause_a_cut_and_random_buttons_the_displays_are_right() -> None:
    faults, chance = Faults(4, 0), random.Random(1)
    with Playground(undisturbed=True) as playground, watch(playground) as watcher:
        displays = Displays(playground, watcher, faults)
        displays.press(*pause(first := displays.leader, True))
        displays.press("cut", {"hosts": [displays.leader]})
        displays.press(*pause(first, False))
        displays.press("reconnect", {})
        displays.press("kill", {"host": displays.leader, "kind": "master"})
        for _ in range(3):
            displays.press(*faults.choose(chance, displays.leader))


@pytest.mark.minutes
@pytest.mark.parametrize(("seed", "voters", "readers"), [(2, 4, 0), (3, 3, 1), (4, 5, 0), (5, 4, 1)])
def test_after_each_random_button_the_displays_are_right(seed: int, voters: int, readers: int) -> None:
    faults, chance = Faults(voters, readers), random.Random(seed)
    size = ("--hosts", str(voters), "--readers", str(readers))
    with Playground(*size, undisturbed=True) as playground, watch(playground) as watcher:
        displays = Displays(playground, watcher, faults)
        for _ in range(20):
            displays.press(*faults.choose(chance, displays.leader))
