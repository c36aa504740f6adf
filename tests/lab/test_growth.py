"""A cluster grows from one host to six, and shrinks to three without its first leader, while clients post and read.

It runs in a lab of its own. The checkers are those of the chaos runner.
"""

import json
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import pytest
import yaml

from chaos.checks.delivery import check_delivery
from chaos.checks.downtime import writes_downtime_ms
from chaos.history import read_histories
from tests.ansible.playbook import Outcome, play
from tests.lab import own_lab

pytestmark = [pytest.mark.lab, pytest.mark.own_lab, pytest.mark.timeout(3600)]

ENVIRONMENT = own_lab.environment("labgrowth", LAB_DATA_MB="512")

lab = partial(own_lab.checked, ENVIRONMENT)


@pytest.fixture(autouse=True)
def _six_hosts() -> Iterator[None]:
    own_lab.hosts(ENVIRONMENT, "purge")  # of a run that was killed
    try:
        lab("up", "--hosts", "6")
        yield
    finally:
        lab("purge")


def run(playbook: str, folder: Path, masters: str, readers: str, *arguments: str) -> Outcome:
    """Run a playbook on the hosts with these digits. The first master runs the router."""
    content = yaml.safe_load((own_lab.REPOSITORY / "inventory/lab-readers.yml").read_text())
    for group, digits in (("router", masters[0]), ("masters", masters), ("readers", readers)):
        content["all"]["children"][group]["hosts"] = {f"h{digit}": {} for digit in digits}
    (folder / "hosts.yml").write_text(yaml.safe_dump(content))
    return play(playbook, "-i", str(folder / "hosts.yml"), *arguments, environment=ENVIRONMENT)


def members(host: str) -> tuple[list[int], list[int]]:
    found = json.loads(lab("ssh", host, "sns members --json"))
    return found["voters"], found["readers"]


def test_a_cluster_grows_and_shrinks_under_load(
    tmp_path: Path, record_testsuite_property: Callable[[str, object], None]
) -> None:
    spans_ns: dict[str, tuple[int, int]] = {}

    def change(name: str, masters: str, readers: str, *arguments: str, playbook: str = "deploy.yml") -> None:
        began_ns = time.monotonic_ns()
        run(playbook, tmp_path, masters, readers, *arguments).succeeded()
        spans_ns[name] = began_ns, time.monotonic_ns()

    assert "survives no failure" in run("deploy.yml", tmp_path, "1", "").succeeded().prose
    command = (own_lab.REPOSITORY / "lab/hosts", "exec", sys.executable, "-m", "tests.lab.steady_clients", tmp_path)
    pipe = subprocess.PIPE
    with subprocess.Popen(command, cwd=own_lab.REPOSITORY, env=ENVIRONMENT, stdin=pipe, stdout=pipe) as clients:
        assert clients.stdout.readline() == b"started\n"
        change("1 to 3", "123", "")
        assert members("h3") == ([1, 2, 3], [])
        change("rolling restart of 3, for comparison", "123", "", playbook="playbooks/restart.yml")

        change("3 to 5 and a reader", "12345", "6")
        assert members("h6") == ([1, 2, 3, 4, 5], [6])

        refused = run("deploy.yml", tmp_path, "245", "")
        assert "add -e remove_hosts=h1,h3,h6" in refused.prose
        assert (refused.status != 0, refused.changed) == (True, {})

        change("6 to 3", "245", "", "-e", "remove_hosts=h1,h3,h6")
        assert members("h2") == ([2, 4, 5], [])
        for host in ("h1", "h3", "h6"):
            assert lab("ssh", host, "ls /srv/data; ! pgrep -l tinysns") == "lost+found\n"
        clients.communicate(b"10.67.0.12 10.67.0.14 10.67.0.15\n")
    assert clients.returncode == 0

    seen = read_histories(tmp_path)
    assert [reader.ended for reader in seen.readers] == [True] * 5  # two followers, and a new client of each master
    assert check_delivery(seen.writers, seen.readers).wrong == {}
    (writer,) = seen.writers
    for name, (began_ns, ended_ns) in spans_ns.items():
        assert any(at_ns > ended_ns for at_ns in writer.answered_ns), f"no post was acknowledged after {name}"
        pause_ms = round(writes_downtime_ms(seen.writers, began_ns, ended_ns))
        record_testsuite_property(f"longest pause of the writer in ms, {name}", pause_ms)
