"""`sns why` needs only its own host, even if all processes there are dead."""

import json
import os
import re
import subprocess
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.cli.conftest import Sns
from tests.client.double import NOWHERE
from tests.namespaces import unshare
from tinysns.cli import client_config, running, status_table
from tinysns.cli.causes import of_data_folder
from tinysns.cli.units import Unit, read_unit
from tinysns.cli.why import Known, crashes_in_journal, disk, lines
from tinysns.domain.advice import Place
from tinysns.domain.events import Elected, Ended
from tinysns.domain.problems import Code, Problem
from tinysns.local.local_settings import LocalHost, settings_files, to_toml
from tinysns.operators.states import KnownMaster, ListedMaster, MasterState, RouterState, SlaveState
from tinysns.runtime.errors import CannotStart
from tinysns.runtime.failed_starts import Reason
from tinysns.runtime.recent_log import Entry

NOW = 1_000_000.0
ELECTED = Elected(leader="h3", term=7, at=NOW - 60, lost="h1", lost_term=6, why="its link ended", lost_ms=5.0)
ENDED = Ended(kind="master", pid=40, signal="SIGKILL", next_start_seconds=0.05)
NO_CONTACT = Problem(Code.NO_LEADER, "h2 has no contact with a leader")
TAKEN = Problem(Code.PORT_TAKEN, "the port is taken")
SILENT_MASTER = MasterState("b:1", "nothing listens there")


def known(**changes: object) -> Known:
    """h2, a minute after h1 died."""
    masters = (
        KnownMaster("a:1", "h1", False, applied_index=90),
        KnownMaster("b:1", "h2", True, applied_index=100),
        KnownMaster("c:1", "h3", True, applied_index=100),
    )
    healthy = Known(
        slave=SlaveState("b:2", name="h2", pid=20, state="serving", started_unix_ns=int((NOW - 7200) * 1e9)),
        master=MasterState(
            "b:1", name="h2", pid=41, incarnation=5, serving=True, leader=3, started_unix_ns=int(NOW * 1e9)
        ),
        router=RouterState("b:0", masters=masters),
        log=(
            Entry(NOW - 90, "slave", 20, "WARNING", str(ENDED)),
            Entry(NOW - 60, "master", 41, "INFO", str(ELECTED), "h3", 7),
        ),
        disk="1.0 of 2.0 GiB free for /data",
        at=NOW,
    )
    return replace(healthy, **changes)  # type: ignore[arg-type]


def said(host: Known) -> dict[str, str]:
    return {name: sentence for name, sentence in lines(host)}


def test_the_leader_is_shown_with_time_and_reason() -> None:
    found = said(known())
    assert found["leads"].startswith("h3 since ")
    assert found["leads"].endswith(" (1m00s), term 7")
    assert found["because"] == ELECTED.reason


def test_the_last_events_of_this_host_are_shown() -> None:
    found = said(known())
    assert "pid 41" in found["master"]
    assert found["master"].endswith(": killed by SIGKILL")
    assert found["matters"].endswith(f"slave: {ENDED.sentence}")
    assert found["log"] == "h1 90 (10 behind, not connected), h2 100, h3 100"


def test_why_answers_while_all_processes_are_dead() -> None:
    dead = "nothing listens there"
    host = known(slave=SlaveState("b:2", dead), master=MasterState("b:1", dead), router=RouterState("b:0", dead))
    found = said(host)
    assert found["leads"].startswith("unknown: the master of this host does not answer; the last one was h3 since ")
    assert found["slave"] == f"does not answer: {dead}"
    assert found["master"].startswith(f"does not answer: {dead}; the last one ended ")
    assert "applied unknown; other masters unknown" in found["log"]


def test_the_cause_of_a_failed_start_is_shown_once() -> None:
    problem = Problem(Code.PERMISSION_DENIED, "cannot access /data/log", {"user": "tinysns", "folder": "/data/log"})
    ended = str(Ended(kind="master", pid=41, status=2, next_start_seconds=30.0, why=str(CannotStart(problem))))
    slave = replace(known().slave, state="backing-off", master_cause=problem)
    log = (Entry(NOW - 18, "slave", 20, "WARNING", ended),)
    found = list(lines(known(slave=slave, master=SILENT_MASTER, log=log)))
    assert [name for name, sentence in found if problem.sentence in sentence] == ["cause"]
    assert [name for name, sentence in found if "chown -R tinysns: /data/log" in sentence] == ["next"]
    assert "`sudo systemctl restart tinysns-slave`" in dict(found)["next"]


def test_a_crash_is_shown_with_the_last_error_of_that_master() -> None:
    log = (
        Entry(NOW - 9, "master", 40, "ERROR", "an error of an earlier master"),
        Entry(NOW - 2, "master", 41, "CRITICAL", "ending at once: KeyError(7)"),
        Entry(NOW - 1, "slave", 20, "WARNING", str(Ended(kind="master", pid=41, status=70))),
    )
    found = said(known(slave=replace(known().slave, state="backing-off"), master=SILENT_MASTER, log=log))
    assert found["cause"].endswith("(exit status 70): ending at once: KeyError(7)")
    assert "journalctl -u tinysns-slave" in found["next"]


@pytest.mark.parametrize(
    ("unit", "cause", "command"),
    [
        (
            Unit("slave", is_stopped=True, failure=Reason("an old reason")),
            "is stopped",
            "`sudo systemctl enable --now tinysns-slave`",
        ),
        (Unit("router", is_stopped=True, is_disabled=True), "start at boot", "enable --now tinysns-router"),
        (Unit("slave", is_stopped=True, is_masked=True), "is stopped", "systemctl unmask tinysns-slave"),
        (
            Unit("slave", failure=Reason("", TAKEN)),
            "the port is taken",
            "systemctl restart tinysns-slave",
        ),
        (Unit("slave"), "nothing listens there", "journalctl -u tinysns-slave"),
    ],
)
def test_a_silent_slave_is_the_only_cause_although_its_master_is_silent(unit: Unit, cause: str, command: str) -> None:
    host = known(slave=SlaveState("b:2", "nothing listens there"), master=SILENT_MASTER, slave_unit=unit)
    (_, sentence), (_, step) = (line for line in lines(host) if line[0] in ("cause", "next"))
    assert sentence.endswith(cause)
    assert command in step


def test_a_healthy_host_has_no_cause_and_says_what_to_do_if_status_names_it() -> None:
    found = said(known())
    assert found["cause"].startswith("none")
    assert "`sns status`" in found["next"]
    assert "run the interrupted playbook again" in found["next"]


def test_a_failure_without_a_remedy_gets_a_command_as_next_step() -> None:
    slave = replace(known().slave, state="backing-off", master_cause=CannotStart("the log is in use").problem)
    found = said(known(slave=slave, master=SILENT_MASTER))
    assert found["cause"].endswith("the log is in use")
    assert found["next"].startswith("see `sudo journalctl -u tinysns-slave")


@pytest.mark.parametrize("file", ["pki/ca.pem", "h1/master.toml"])
def test_an_empty_file_is_a_cause_with_a_next_step(
    file: str, sns: Sns, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    host = LocalHost("h1", 1, True, {}, *[NOWHERE] * 8)
    for name, table in (settings_files(tmp_path, host, [host], {}, ["false"]) | {file: {}}).items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(to_toml(table))
    monkeypatch.setattr(client_config, "CONFIG", tmp_path / "h1/client.toml")
    result = sns("why", "--json")
    assert result.exit_code == 1, result.output
    found = dict(json.loads(result.stdout))
    assert str(tmp_path / file) in found["cause"]
    assert "`sns play`" in found["next"]
    settings = tmp_path / "h1/client.toml"
    settings.write_text(settings.read_text().replace('"playground"', '"deployed"'))
    assert "deploy.yml" in dict(json.loads(sns("why", "--json").stdout))["next"]


@pytest.mark.parametrize(("limit", "causes"), [("16", 2), ("4915", 1), ("infinity", 1)])
def test_a_low_limit_of_threads_is_named_before_the_crash_that_it_causes(
    limit: str, causes: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "systemctl").write_text(f"#!/bin/sh\necho 'TasksMax={limit}\nLoadState=loaded\nActiveState=active'\n")
    (tmp_path / "systemctl").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    log = (Entry(NOW - 1, "slave", 20, "WARNING", str(Ended(kind="master", pid=41, signal="SIGSEGV"))),)
    slave = replace(known().slave, state="backing-off")
    found = list(lines(known(slave=slave, master=SILENT_MASTER, log=log, slave_unit=read_unit("slave", tmp_path))))
    assert [name for name, _ in found].count("cause") == causes
    assert ("16 threads" in found[0][1] and "TasksMax=infinity" in found[1][1]) == (causes == 2)


def elected(age: float, pid: int, event: Elected) -> Entry:
    return Entry(NOW - age, "master", pid, "INFO", str(event), event.leader, event.term)


LED = elected(600, 40, Elected(leader="h2", term=6, here=True))
FOLLOWED = elected(600, 40, Elected(leader="h1", term=6))
KILLED = Entry(NOW - 90, "slave", 20, "WARNING", str(ENDED))
FOUND_H3 = elected(30, 41, Elected(leader="h3", term=7))


@pytest.mark.parametrize(
    ("log", "reason"),
    [
        ((LED, KILLED, FOUND_H3), "the master of this host led until it ended .*: killed by SIGKILL"),
        ((LED, FOUND_H3), "the master of this host led until it ended"),
        ((LED, replace(FOUND_H3, pid=40)), ".* has handed over, or has lost its quorum.*"),
        ((FOLLOWED, KILLED, FOUND_H3), "unknown: .*`sns logs`.*"),
        ((elected(100, 40, ELECTED), KILLED, FOUND_H3), r"leader h1 .*\(its link ended\)"),
        ((FOLLOWED, replace(FOUND_H3, pid=40)), "h1 has handed over, or other masters have lost it first.*"),
    ],
)
def test_the_reason_of_an_election_is_only_what_the_log_shows(log: tuple[Entry, ...], reason: str) -> None:
    assert re.fullmatch(reason, said(known(log=log))["because"])


@pytest.mark.parametrize(
    ("change", "step"),
    [
        ({}, "-e remove_hosts=h2"),
        ({"listed": (ListedMaster("h2", 4),)}, "disable --now tinysns-slave"),  # remove_hosts would remove node 4
        ({"learners": (2,)}, "repair the network"),
        ({"cluster_id": "another"}, "repair the network"),
        ({"next_node": 2}, "repair the network"),  # it was never added
        ({"next_node": 0}, "repair the network"),
    ],
)
def test_a_host_counts_as_removed_only_if_the_log_of_its_cluster_shows_it(change: dict[str, Any], step: str) -> None:
    alone = MasterState("b:1", name="h2", node=2, cause=NO_CONTACT, voters=(1, 2, 3), next_node=4)
    other = replace(MasterState("a:1", name="h1", node=1, voters=(1, 3, 4), next_node=5), **change)
    (found,) = (sentence for name, sentence in lines(known(master=alone, other_masters=[other])) if name == "next")
    assert step in found


def test_a_missing_data_folder_is_reported_without_failing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "statvfs", lambda _: os.statvfs_result((4096, 4096, 100_000, 0, 6656, 0, 0, 0, 0, 255)))
    assert disk(tmp_path).startswith("26 MiB of 0.4 GiB free")
    monkeypatch.undo()
    assert disk(tmp_path).endswith(f" GiB free for {tmp_path}")
    assert disk(tmp_path / "gone") == f"cannot access {tmp_path}/gone: No such file or directory"
    assert not list(of_data_folder(tmp_path))
    assert [cause.code for cause in of_data_folder(tmp_path / "gone")] == [Code.DATA_FOLDER_MISSING]


def test_a_host_that_is_cut_off_does_not_claim_to_know_the_leader() -> None:
    alone = MasterState("b:1", name="h2", cause=NO_CONTACT)
    others = [MasterState("a:1", "no answer in time", "h1"), MasterState("c:1", "no answer in time", "h3")]
    found = said(known(master=alone, other_masters=others))
    assert found["leads"].startswith("unknown; the last one in contact with this host was h3 since ")
    assert found["cause"].startswith("the leader is unknown")
    assert found["cause"].endswith(NO_CONTACT.sentence)
    assert "start h1, h3, or repair the network and the firewall" in found["next"]


NETWORK = """ip link set lo up; ip link add spare type veth; ip address add 198.51.100.1/24 dev spare
ip link add card type veth peer name switch; ip address add 192.0.2.2/24 dev card; ip link set card up
ip link set switch up"""


@pytest.mark.root
@pytest.mark.parametrize(
    ("fault", "file", "code"),
    [
        ("true", "h1/slave.toml", None),
        ("ip link set card down", "h1/slave.toml", Code.INTERFACE_DOWN),
        ("ip link set card down", "router.toml", Code.INTERFACE_DOWN),
        ("ip link set switch down", "h1/slave.toml", Code.NO_CARRIER),
    ],
)
def test_why_and_status_name_only_the_interface_of_the_service_address(
    fault: str, file: str, code: Code | None, tmp_path: Path
) -> None:
    host = LocalHost("h1", 1, True, {}, *["192.0.2.2:1"] * 8)
    files = settings_files(tmp_path, host, [host], {}, ["false"])
    for name in (file, "h1/master.toml") if file == "h1/slave.toml" else (file,):
        plain = {key: value for key, value in files[name].items() if key != "tls"}
        (tmp_path / Path(name).name).write_text(to_toml(plain))
    (tmp_path / "client.toml").write_text(to_toml({"routers": ["192.0.2.2:1"], "place": "deployed"}))
    script = f'{NETWORK}; {fault}; "$0" -m tinysns.cli why --json; "$0" -m tinysns.cli status'
    command = (*unshare("--net"), f"SNS_CONFIG={tmp_path}/client.toml", "sh", "-ec", script, sys.executable)
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 3, done.stderr
    first = dict(reversed(json.loads(done.stdout)))
    for text in (first["cause"], done.stderr):
        assert re.findall(r"interface (\w+)", text) == (["card"] if code else [])
    assert code in (None, first["code"])


def test_a_host_whose_interface_is_down_blames_no_other_host(monkeypatch: pytest.MonkeyPatch) -> None:
    down = Problem(Code.INTERFACE_DOWN, "eth1 is down", {"interface": "eth1"})
    others = [MasterState("a:1", "no answer in time", "h1"), MasterState("c:1", "no answer in time", "h3")]
    host = known(master=MasterState("b:1", name="h2", cause=NO_CONTACT), other_masters=others, of_interface=down)
    assert [text for key, text in lines(host) if key == "next"] == ["run `sudo ip link set eth1 up`"]
    monkeypatch.setattr(status_table, "of_own_interface", lambda _: down)
    cluster = replace(host.cluster, slaves=(host.slave, SlaveState("a:2", "silent"), SlaveState("c:2", "silent")))
    _, line = status_table.problem_lines(cluster, Place.DEPLOYED).splitlines()
    assert "ip link set eth1 up" in line


@pytest.mark.parametrize("log", [(), (Entry(NOW, "slave", 1, "INFO", "started a master, pid 2"),)])
def test_why_works_on_a_host_without_events(log: tuple[Entry, ...]) -> None:
    found = said(known(log=log))
    assert found["leads"].startswith("unknown")
    assert found["matters"].startswith("no warnings since ")


@pytest.mark.parametrize("hours", [1, 25])
def test_why_says_if_earlier_warnings_may_be_missing(hours: int) -> None:
    host = known(log=(Entry(NOW - hours * 3600, "slave", 1, "INFO", "the first line after a reboot"), *known().log))
    assert any("complete only since" in sentence for _, sentence in lines(host)) == (hours < 24)


def test_after_a_reboot_the_last_crashes_come_from_the_journal(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    assert crashes_in_journal() == [], "journalctl is missing"
    stop_for_reboot, slave_crash = Ended(kind="master", pid=41, status=0), Ended(kind="slave", signal="SIGABRT")
    journal = "\n".join(
        f"{NOW - age:.6f} h2 tinysns-slave[20]: WARNING slave tinysns.slave.watcher: {event}"
        for age, event in enumerate((stop_for_reboot, slave_crash, ENDED))
    )
    (tmp_path / "journalctl").write_text(f"#!/bin/sh\necho '-- Boot 1f --\n{journal}'\n")
    (tmp_path / "journalctl").chmod(0o755)
    crashes = crashes_in_journal()
    assert crashes == [(NOW - 1, slave_crash), (NOW - 2, ENDED)]
    found = said(known(log=(), crashes=crashes))
    assert found["master"].endswith(": killed by SIGKILL")
    assert found["slave"].endswith(": killed by SIGABRT")


def test_refused_posts_are_shown_without_contradicting_the_warning() -> None:
    host, why = known(), "the disks are nearly full"
    master = replace(host.master, problem=why, cause=Problem(Code.QUORUM_LACKS_SPACE, why))
    found = said(known(master=master, log=(Entry(NOW - 5, "master", 41, "WARNING", why),)))
    assert found["cause"].endswith(f"refuses posts: {why}")
    assert found["matters"].startswith("no other warnings")


def failing_unit(folder: Path, journal: str) -> None:
    """Write a systemctl and a journalctl that describe a unit whose user is missing."""
    shown = "ActiveState=activating\nExecMainCode=1\nExecMainStatus=217\nNRestarts=15\n"
    for program, output in {"systemctl": shown, "journalctl": journal}.items():
        (folder / program).write_text(f"#!/bin/sh\nprintf '{output}'\n")
        (folder / program).chmod(0o755)


@pytest.mark.parametrize(
    ("journal", "shown"),
    [
        ("no such user\n" + "".join(f"restart {count}\n" for count in range(30)), "no such user"),
        ("", "`sudo journalctl -u tinysns-slave"),
    ],
    ids=["readable", "unreadable"],
)
def test_an_unknown_cause_is_shown_by_its_evidence(
    journal: str, shown: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    failing_unit(tmp_path, journal)
    (tmp_path / "slave.failure").write_text("the reason of an earlier start; repair it")
    monkeypatch.setenv("PATH", str(tmp_path))
    host = known(slave_unit=read_unit("slave", tmp_path))
    assert "unit" not in said(host)
    found = dict(list(lines(replace(host, slave=SlaveState("b:2", "nothing listens there"))))[:4])
    assert "exit status 217" in found["cause"]
    assert found["unit"].endswith(" 15")
    assert shown in found["journal"]


def test_the_evidence_needs_no_compiled_library(tmp_path: Path) -> None:
    failing_unit(tmp_path, "no such user")
    for file in ("slave.toml", "grpc.so", "msgspec.so", "raftnode.so", "uvloop.so"):
        (tmp_path / file).touch()
    environment = os.environ | {"PATH": str(tmp_path), "SNS_CONFIG": str(tmp_path / "client.toml")}
    command = (sys.executable, "-m", "tinysns.cli", "why", "--json")
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, check=False)
    assert done.returncode == 3, done.stderr
    assert [key for key, _ in json.loads(done.stdout)] == ["cause", "next", "unit", "journal", "code"]


@pytest.mark.parametrize(
    ("place", "files", "advice"),
    [
        ("deployed", ["slave.toml"], "deploy.yml"),
        ("deployed", [], "needs the servers"),
        ("playground", ["slave.toml"], "needs the servers"),
    ],
    ids=["a host", "a copy of its client.toml", "beside a playground"],
)
def test_an_install_without_the_servers_is_damaged_only_on_a_deployed_host(
    place: str,
    files: list[str],
    advice: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    (tmp_path / "client.toml").write_text(to_toml({"routers": [NOWHERE], "place": place}))
    for file in files:
        (tmp_path / file).touch()
    monkeypatch.setattr(client_config, "CONFIG", tmp_path / "client.toml")
    with pytest.raises(SystemExit):
        running.fail_to_import("sns play", ModuleNotFoundError(name="raftnode"))
    assert advice in capsys.readouterr().err


@pytest.mark.parametrize("log", [known().log, ()], ids=["later", "first"])
def test_a_leader_is_shown_before_its_election_is_logged(log: tuple[Entry, ...]) -> None:
    master = replace(known().master, leader=1, term=8, listed=(ListedMaster("h1", 1), ListedMaster("h3", 3)))
    found = said(known(master=master, log=log))
    assert found["leads"] == "h1, term 8"
    assert found["because"].startswith("unknown")


def test_a_playground_needs_no_playbook_for_damaged_data_or_a_removal() -> None:
    problem = Problem(Code.DATA_DAMAGED, "the data cannot be used")
    slave = replace(known().slave, state="backing-off", master_cause=problem)
    log = (Entry(NOW, "master", 41, "ERROR", f"exit: {CannotStart(problem)}"),)
    damaged = known(master=SILENT_MASTER, slave=slave, log=log)
    removed = known(master=MasterState("b:1", name="h2", node=2, voters=(1, 3), next_node=4))
    for host in (damaged, removed):
        assert "playbook" in said(host)["next"]
        found = said(replace(host, place=Place.PLAYGROUND))
        assert "playbook" not in str(found)
        assert "`sns play`" in found["next"]


def test_a_master_that_serves_but_keeps_losing_its_leader_is_not_healthy() -> None:
    cause = Problem(Code.LINK_UNSTABLE, "it keeps losing h3", {"host": "h2", "leader": "h3"})
    found = said(known(master=replace(known().master, link_cause=cause)))
    assert found["code"] == Code.LINK_UNSTABLE
    assert "MTU" in found["next"]
