"""A cluster grows from one host to six, and shrinks to three without its first leader, while clients post and read."""

import json
from pathlib import Path

import pytest

from tests.ansible.playbook import Outcome, play
from tests.lab.inventories import inventory, write
from tests.lab.own_lab import Lab
from tests.lab.service import FEW, Service

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]


def test_a_cluster_grows_and_shrinks_under_load(lab: Lab, tmp_path: Path) -> None:
    def run(masters: str, readers: str, *arguments: str, playbook: str = "deploy.yml") -> Outcome:
        return play(playbook, "-i", write(tmp_path, inventory(masters, readers)), *arguments)

    def members(host: str) -> tuple[list[int], list[int]]:
        found = json.loads(lab.run("ssh", host, "sns members --json"))
        return found["voters"], found["readers"]

    lab.create(6, alike=True)
    assert "survives no failure" in run("1", "").succeeded().prose
    with Service(["h1"]) as first, first.clients(posts_per_second=FEW) as load:
        before = first.healthy()
        run("1", "", playbook="playbooks/restart.yml").succeeded()
        after = first.healthy()
        assert (after.router.pid != before.router.pid, after.slave("h1").pid != before.slave("h1").pid) == (True, True)

        with load.undisturbed():
            run("123", "").succeeded()
        assert members("h3") == ([1, 2, 3], [])

        with load.undisturbed():
            run("12345", "6").succeeded()
        assert members("h6") == ([1, 2, 3, 4, 5], [6])

        refused = run("245", "")
        assert "-e remove_hosts=h1,h3,h6" in refused.prose
        assert (refused.status != 0, refused.changed) == (True, {})

        with load.undisturbed():
            removal = run("245", "", "-e", "remove_hosts=h1,h3,h6").succeeded()
        assert "delete the service and the data of h6 (node 6)" in removal.prose
        assert members("h2") == ([2, 4, 5], [])
        for host in ("h1", "h3", "h6"):
            assert first.on(host, "ls /srv/data; ! pgrep -l tinysns") == "lost+found\n"

        reused = inventory("245")
        reused["all"]["hosts"]["h3"] = dict(reused["all"]["hosts"]["h4"])
        refused = play("deploy.yml", "-i", write(tmp_path, reused), "-e", "remove_hosts=h3")
        assert "h3, which has the data of the member h4 (node 4)" in refused.errors
        assert (refused.status != 0, refused.changed) == (True, {})

        with Service(["h2", "h4", "h5"]) as last:
            last.nothing_is_lost(load)
