"""A plugin of pytest that puts each test into a tier, by what it needs. `--tier` selects tiers.

A test or a file names its needs with the markers of NEEDS. Its tier is the last one among them, and `quick` without
any. `@pytest.mark.tier("main")` moves a test into another tier on purpose. A file that imports the compiled member
needs no marker: a quick run skips it.

The tier `long` takes hours, so it has parts that run independently. `--part` selects one.

Two guards keep slow tests out of `make test`. Unless a test names a need of a later tier, it fails

- if it starts a cluster, or a program that is not in BASIC_PROGRAMS
- with CI=true, if it uses more CPU time than MAX_CPU_SECONDS on a fast machine

They see neither what a shell starts, nor waiting: a busy machine makes every test wait.
"""

import os
import sys
import time
from collections.abc import Generator, Mapping, Sequence
from pathlib import Path
from typing import Any

import pytest

from tinysns.local.keeper import HOST_VARIABLE

TIERS = ("quick", "main", "ci", "long")
NEEDS = {  # marker: its tier, and what the test needs
    "seconds": ("main", "some seconds, for random cases, timeouts or processes"),
    "cluster": ("ci", "routers, slaves, masters or members as processes"),
    "ansible": ("ci", "runs of Ansible"),
    "browser": ("ci", "Chromium"),
    "git": ("ci", "git, and a clone"),
    "programs": ("ci", "further programs, such as ssh or Prometheus"),
    "root": ("ci", "namespaces or mounts"),
    "lab": ("long", "hosts of its own"),
    "downloads": ("long", "package registries, to install or compile programs"),
    "minutes": ("long", "a minute or more"),
}
PARTS = ("local", "install", "laptop", "deploy", "faults")
_LAB_FILES_WITH_FAULTS = ("chaos_runner", "faults", "full_disks", "service", "why", "why_playbooks")
BASIC_PROGRAMS = {Path(sys.executable).name, "bash", "cat", "sh"}
BASIC_PROGRAMS |= {"journalctl", "setpriv", "systemctl"}  # the product also works without these
MAX_CPU_SECONDS = 20  # three times as much as the longest such test needs
_FAST_LOOP_SECONDS = 0.28  # for the loop in `_slowness`
_REMEDY = "mark the test with what it needs (tests/tiers.py)"


def tier_of_needs(item: pytest.Item) -> str:
    tiers = (NEEDS[marker.name][0] for marker in item.iter_markers() if marker.name in NEEDS)
    return max(tiers, key=TIERS.index, default="quick")


def tier_of(item: pytest.Item) -> str:
    chosen = item.get_closest_marker("tier")
    if chosen and chosen.args[0] not in TIERS:  # no command would run it
        raise pytest.UsageError(f"{item.nodeid} has the tier {chosen.args[0]!r}; use one of {', '.join(TIERS)}")
    return chosen.args[0] if chosen else tier_of_needs(item)


def part_of(item: pytest.Item) -> str:
    """Return the part of the tier `long` that would run this test. Every test has one, so the parts miss none."""
    name = item.path.stem.removeprefix("test_")
    if item.path.parent.name == "lab":
        return "faults" if name in _LAB_FILES_WITH_FAULTS else "deploy"
    if name == "laptop":
        return "laptop"
    return "install" if item.get_closest_marker("downloads") else "local"


def _weight(item: pytest.Item) -> tuple[int, int]:
    """Return the index of the tier that the test needs, and the number of its needs in the tier `long`."""
    long_needs = {name for name, (tier, _) in NEEDS.items() if tier == "long" and item.get_closest_marker(name)}
    return TIERS.index(tier_of_needs(item)), len(long_needs)


class _Guards:
    def __init__(self) -> None:
        self._started: set[str] = set()  # by the running test, apart from basic programs
        self._cpu_seconds_at_start = 0.0
        sys.addaudithook(self._on_audit_event)

    def _on_audit_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event == "subprocess.Popen":
            program, words, _, environment = arguments
            self._on_start(Path(program).name, words, environment or {})

    def _on_start(self, program: str, words: Sequence[object], environment: Mapping[str, str]) -> None:
        if HOST_VARIABLE in environment or "tinysns.cli play" in " ".join(map(str, words)):
            self._started.add("a cluster")
        elif program not in BASIC_PROGRAMS:
            self._started.add(program)

    def pytest_runtest_logstart(self) -> None:
        self._started.clear()
        self._cpu_seconds_at_start = _cpu_seconds()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None]:
        yield
        if tier_of_needs(item) not in ("quick", "main"):
            return
        if self._started:
            pytest.fail(f"it starts {', '.join(sorted(self._started))}; {_REMEDY}", pytrace=False)
        used = _cpu_seconds() - self._cpu_seconds_at_start
        if used > MAX_CPU_SECONDS and os.environ.get("CI") == "true" and used > MAX_CPU_SECONDS * _slowness():
            pytest.fail(f"it uses {used:.0f} s of CPU time; {_REMEDY}", pytrace=False)


def _cpu_seconds() -> float:
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system


def _slowness() -> float:
    """Return how many times as much CPU time this machine needs as a fast one. Virtual machines differ fourfold."""
    began = time.thread_time()
    sum(number * number for number in range(5_000_000))
    return (time.thread_time() - began) / _FAST_LOOP_SECONDS


class _WithoutMember:
    """An import hook that makes every checkout look like one in which nothing is compiled."""

    def find_spec(self, name: str, *_: object) -> None:
        if name == "raftnode":
            pytest.skip("it needs the compiled member; run `make test`", allow_module_level=True)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--tier", action="append", choices=TIERS, help="Run only this tier. Repeatable. Default: all.")
    parser.addoption("--part", choices=PARTS, help="Run only this part of the tier long. Default: all.")


def pytest_configure(config: pytest.Config) -> None:
    for marker, (tier, need) in NEEDS.items():
        config.addinivalue_line("markers", f"{marker}: needs {need}; tier {tier}")
    config.addinivalue_line("markers", "tier(name): runs in this tier, whatever it needs")
    config.pluginmanager.register(_Guards())
    if config.getoption("tier") == ["quick"]:
        sys.meta_path.insert(0, _WithoutMember())


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Keep the chosen tiers. Files with greater needs start first, so that no long one runs alone at the end."""
    tiers, part = config.getoption("tier") or TIERS, config.getoption("part")

    def is_chosen(item: pytest.Item) -> bool:
        return tier_of(item) in tiers and (not part or (tier_of(item), part_of(item)) == ("long", part))

    config.hook.pytest_deselected(items=[item for item in items if not is_chosen(item)])
    items[:] = filter(is_chosen, items)
    needs: dict[Path, tuple[int, int]] = {}
    for item in items:
        needs[item.path] = max(needs.get(item.path, (0, 0)), _weight(item))
    items.sort(key=lambda item: needs[item.path], reverse=True)
