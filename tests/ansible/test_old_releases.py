"""A release before 0.3.0 never runs beside this one: playbooks announce a stop, stop all processes, and start them."""

from pathlib import Path

import pytest

from tests.ansible.stand_ins import Run, StandIns

pytestmark = [pytest.mark.ansible, pytest.mark.minutes]

ANNOUNCEMENT = "the service will stop on all hosts"
UNITS = ("m1", "m1", "m2", "m3")  # the machines of the router and the slaves
STOP, START, RESTART = (f'"state": "{state}"' for state in ("stopped", "started", "restarted"))


def steps(run: Run) -> list[tuple[str, str]]:
    """Return each state that a unit of the service was given, with its machine."""
    ours = [(machine, text) for machine, text in run.commands if '"name": "tinysns-probe"' not in text]
    return [(state, machine) for machine, text in ours for state in (STOP, START, RESTART) if state in text]


@pytest.mark.parametrize(
    ("playbook", "fact"),
    [("upgrade.yml", "runs_old_release"), ("deploy.yml", "runs_old_release"), ("rollback.yml", "saved_old_release")],
)
def test_all_processes_stop_before_one_starts(tmp_path: Path, playbook: str, fact: str) -> None:
    run = StandIns(tmp_path, voters=3, masters="123", facts={fact: True}).run(f"playbooks/{playbook}")
    run.outcome.succeeded()
    assert run.outcome.prose.index(ANNOUNCEMENT) < run.outcome.prose.index("changed: [")
    taken = steps(run)
    taken = taken[taken.index((STOP, "m1")) :]
    assert sorted(taken[:4]) == [(STOP, machine) for machine in UNITS]
    assert sorted(taken[4:]) == [(START, machine) for machine in UNITS]
    assert not run.machines("sns probe")


def test_a_stop_needs_all_hosts(tmp_path: Path) -> None:
    run = StandIns(tmp_path, voters=3, masters="123", facts={"runs_old_release": True}).run(
        "playbooks/deploy.yml", "--limit", "h1,h2"
    )
    assert "leave out --limit" in run.outcome.prose
    assert steps(run) == []


def test_an_upgrade_fails_if_it_cannot_stop_a_host(tmp_path: Path) -> None:
    hosts = StandIns(tmp_path, voters=3, masters="123", facts={"runs_old_release": True}, lost_at={"m3": STOP})
    run = hosts.run("playbooks/upgrade.yml")
    assert run.outcome.status != 0
    assert "because h3 cannot be reached" in run.outcome.prose
    assert "Finish the upgrade" not in run.outcome.prose
