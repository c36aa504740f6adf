"""A playbook that meets a release older than OLDEST_NEIGHBOUR changes nothing, and names a way that works.

test_preflight.py has the rules, and tests/storage/test_releases.py opens the data of every release.
"""

from pathlib import Path

import pytest

from tests.ansible.stand_ins import DELETION, Run, StandIns

pytestmark = pytest.mark.ansible

STOPPED = {"has_old_release": True, "runs": False, "schema": 1}
RUNNING = STOPPED | {"runs_old_release": True, "runs": True}
SAVED = {"saved_old_release": True, "can_go_back": False}


def run(folder: Path, playbook: str, facts: dict[str, object], *arguments: str) -> Run:
    folder.mkdir(exist_ok=True)
    hosts = StandIns(folder, voters=1, masters="1", facts=facts, levels={"level": 2, "release_level": 5})
    return hosts.run(f"playbooks/{playbook}.yml", *arguments)


@pytest.mark.parametrize(
    ("playbook", "facts"),
    [
        ("deploy", RUNNING),
        ("upgrade", RUNNING),
        ("backup", RUNNING),
        ("restore", RUNNING),
        ("start", STOPPED),
        ("restart", STOPPED),
        ("rollback", SAVED),
        ("upgrade", SAVED | {"upgrading": True}),
    ],
)
def test_a_playbook_changes_nothing_and_names_the_way(tmp_path: Path, playbook: str, facts: dict[str, object]) -> None:
    outcome = run(tmp_path, playbook, facts).outcome
    assert outcome.status == 2
    assert not outcome.changed
    for words in ("older than 0.9.0", "playbooks/upgrade.yml", "playbooks/finish_upgrade.yml"):
        assert words in outcome.errors


@pytest.mark.minutes
def test_a_stop_a_deploy_and_the_finish_upgrade_any_release(tmp_path: Path) -> None:
    stop = run(tmp_path / "stop", "stop", RUNNING | SAVED)
    stop.outcome.succeeded()
    assert stop.machines('"state": "stopped"')
    deploy = run(tmp_path / "deploy", "deploy", STOPPED | SAVED)
    deploy.outcome.succeeded()
    assert not deploy.machines(DELETION)
    finish = run(tmp_path / "finish", "finish_upgrade", SAVED)
    finish.outcome.succeeded()
    assert finish.machines("sns raise-level")
    assert finish.machines('/previous.tar"')


@pytest.mark.minutes
def test_an_upgrade_replaces_the_saved_files_of_an_old_release(tmp_path: Path) -> None:
    upgrade = run(tmp_path, "upgrade", SAVED)
    upgrade.outcome.succeeded()
    assert upgrade.machines("mv previous.tar.new previous.tar")


def test_a_release_of_any_age_can_be_destroyed(tmp_path: Path) -> None:
    destroy = run(tmp_path, "destroy", RUNNING, "-e", "destroy_confirm=yes")
    destroy.outcome.succeeded()
    assert destroy.machines(DELETION)
