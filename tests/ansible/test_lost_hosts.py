"""A playbook that loses a host ends before it deletes data, overwrites data, or restarts a process."""

from pathlib import Path

import pytest

from tests.ansible.stand_ins import DELETION, StandIns

RESTART = '"state": "restarted"'


def assert_no_run_gets_to(step: str, hosts: StandIns, *command: str) -> None:
    runs = hosts.lose_before_each_play("m1", *command, until=step)
    assert len(runs) >= 3
    assert {play: run.machines(step) for play, run in runs.items() if run.machines(step)} == {}
    assert [play for play, run in runs.items() if run.outcome.status == 0] == []


def test_a_removal_deletes_nothing(tmp_path: Path) -> None:
    hosts = StandIns(tmp_path, voters=4, masters="123", machines={"h4": 4})
    assert_no_run_gets_to(DELETION, hosts, "deploy.yml", "-e", "remove_hosts=h4")


def test_a_replacement_deletes_nothing(tmp_path: Path) -> None:
    hosts = StandIns(tmp_path, voters=3, masters="123")
    assert_no_run_gets_to(DELETION, hosts, "playbooks/replace.yml", "-e", "replace_host=h3 replace_discard=yes")


def test_a_restore_creates_no_cluster(tmp_path: Path) -> None:
    hosts = StandIns(tmp_path, voters=3, masters="123")
    assert_no_run_gets_to("sns restore confirm", hosts, "playbooks/restore.yml", "-e", f"restore_from={__file__}")


@pytest.mark.parametrize("playbook", ["upgrade", "rollback", "rotate_certificates"])
def test_new_files_cause_no_restart(tmp_path: Path, playbook: str) -> None:
    settings: dict[str, object] = {"tinysns_mutual_tls": playbook == "rotate_certificates"}
    hosts = StandIns(tmp_path, voters=3, masters="123", is_outdated=True, settings=settings)
    assert_no_run_gets_to(RESTART, hosts, f"playbooks/{playbook}.yml")


def test_destroy_keeps_the_ca_and_names_the_lost_host(tmp_path: Path) -> None:
    hosts = StandIns(tmp_path, voters=3, masters="123")
    runs = hosts.lose_before_each_play("m1", "playbooks/destroy.yml", "-e", "destroy_confirm=yes", until=DELETION)
    assert len(runs) == 2
    for run in runs.values():
        assert (run.outcome.status != 0, run.machines(DELETION)) == (True, {"m2", "m3"})
        assert "CA kept" in run.outcome.prose
        assert "again when h1 can be reached" in run.outcome.prose


def test_data_stays_unless_the_leader_confirms_the_removal(tmp_path: Path) -> None:
    hosts = StandIns(tmp_path, voters=3, masters="1", machines={"h2": 2}, loses_leader=True)
    run = hosts.run("deploy.yml", "-e", "remove_hosts=h2,h3")
    assert run.machines(DELETION) == set()
    assert "delete the service and the data of h2 (node 2)" in run.outcome.prose
    assert "h2 keeps its data" in run.outcome.errors
