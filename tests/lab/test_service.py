"""The deployed service under real faults on real hosts, while clients post and read all the time.

Each test begins with a healthy service. `service.load()` ends with the check: every acknowledged post
is there once and in order, for the follower and for a new client of each master, and all masters hold the same.
"""

import contextlib
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.lab.own_lab import Lab
from tests.lab.service import DATA, FEW, FLOOD, HOSTS, SLAVE, Failed, Load, Seen, Service, run
from tinysns.operators.states import MasterState

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]  # the first test deploys

FILLER = f"{DATA}/filler"
UNIT = f"/etc/systemd/system/{SLAVE}.service"
FORGETFUL = "/opt/without-fsync.so"
DOES_NOT_SYNC = "int fsync(int file) { return 0; } int fdatasync(int file) { return 0; }"
SLAVE_SETTINGS = "/etc/tinysns/slave.toml"
RESTART_DELAY_SECONDS = 5


def identity(master: MasterState) -> tuple[int, int]:
    return master.pid, master.incarnation


def waits_for_another(service: Service, host: str, before: MasterState) -> None:
    """Until the host has another master, which serves."""
    service.until(
        lambda seen: seen.master(host).incarnation > before.incarnation and seen.master(host).serving,
        f"{host} has another master than the one with pid {before.pid}",
    )
    assert service.look().master(host).pid != before.pid


def runs(service: Service, host: str, pid: int) -> bool:
    return service.on(host, f"test -d /proc/{pid} && echo yes || true").strip() == "yes"


# -- supervision -----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("which", ["leader", "standby"])
def test_a_hung_master_is_noticed_killed_and_replaced(service: Service, which: str) -> None:
    with service.load() as load:
        host = service.leader() if which == "leader" else service.standby()
        before = service.look().master(host)
        service.signal(host, before.pid, "STOP")
        load.goes_on()
        waits_for_another(service, host, before)
        assert "SIGKILL" in service.look().slave(host).last_exit
        journal = service.on(host, f"journalctl --unit={SLAVE} --no-pager --output=cat")
        assert f"the master (pid {before.pid}) sent no heartbeat for" in journal


def test_stopping_a_slave_stops_its_master_in_order_and_starting_it_brings_both_back(service: Service) -> None:
    with service.load() as load:
        leader = service.leader()
        before, slave = service.look().master(leader), service.look().slave(leader)
        service.on(leader, f"sudo systemctl stop {SLAVE}")
        assert not runs(service, leader, before.pid)
        assert not runs(service, leader, slave.pid)
        assert service.on(leader, f"systemctl show -P Result {SLAVE}").strip() == "success"
        assert service.leader() != leader
        load.goes_on()
        service.on(leader, f"sudo systemctl start {SLAVE}")
        waits_for_another(service, leader, before)


def test_a_slave_that_is_killed_while_it_stops_takes_its_master_along(service: Service) -> None:
    with service.load() as load:
        leader = service.leader()
        before, slave = service.look().master(leader), service.look().slave(leader)
        service.on(
            leader,
            f"""sudo kill -STOP {before.pid}  # or its slave would not wait for it for long
            sudo systemctl stop --no-block {SLAVE}
            until [ "$(systemctl show -P SubState {SLAVE})" != running ]; do :; done
            until [ "$(systemctl show -P SubState {SLAVE})" = stop-sigterm ] || ! test -d /proc/{slave.pid}; do :; done
            sudo kill -KILL {slave.pid} && sudo kill -CONT {before.pid} && sudo systemctl stop {SLAVE}""",
        )
        assert service.on(leader, f"systemctl show -P Result {SLAVE}").strip() == "signal"
        assert not runs(service, leader, before.pid)
        load.goes_on()
        service.on(leader, f"sudo systemctl start {SLAVE}")
        waits_for_another(service, leader, before)


@pytest.fixture
def delayed_host(service: Service) -> Iterator[str]:
    """A standby whose slave waits before it restarts its master."""
    host = service.standby()
    edit = (
        "sudo sed -i -E 's/^(restart_delay_seconds = ).*/\\1{}/' {} && sudo systemctl kill --kill-whom=main -s KILL {}"
    )
    was = service.on(host, f"sed -n 's/^restart_delay_seconds = //p' {SLAVE_SETTINGS}").strip()
    slave = service.look().slave(host)
    service.on(host, edit.format(RESTART_DELAY_SECONDS, SLAVE_SETTINGS, SLAVE))
    service.until(
        lambda seen: seen.slave(host).pid not in (0, slave.pid) and seen.slave(host).adopted,
        f"another slave watches on {host}",
    )
    yield host
    service.on(host, edit.format(was, SLAVE_SETTINGS, SLAVE))


def test_a_master_is_restarted_only_after_the_restart_delay(service: Service, delayed_host: str) -> None:
    with service.load(posts_per_second=FEW) as load:
        before = service.look().master(delayed_host)
        killed_at = float(service.on(delayed_host, f"date +%s.%N && sudo kill -KILL {before.pid}"))
        load.goes_on()
        waits_for_another(service, delayed_host, before)
        started_at = service.look().master(delayed_host).started_unix_ns / 1e9
        assert started_at - killed_at >= RESTART_DELAY_SECONDS


# -- disks -----------------------------------------------------------------------------------------------------------


def test_a_master_whose_disk_stalls_gives_way_and_comes_back(service: Service) -> None:
    with service.load() as load:
        leader = service.leader()
        before = service.look().master(leader)
        service.on(leader, f"sudo fsfreeze -f {DATA}")
        try:
            service.until(lambda seen: seen.leader not in ("", leader), "another master leads")
            load.goes_on(seconds=4)
            stalled = service.look().master(leader)
            assert not stalled.serving
        finally:
            service.on(leader, f"sudo fsfreeze -u {DATA}")
        back = service.until(lambda seen: seen.master(leader).serving, f"the master of {leader} serves again")
        assert identity(back.master(leader)) == identity(before)


def test_a_master_whose_disk_fills_up_gives_way_and_reports_it(service: Service) -> None:
    """Nearly full, it follows; quite full, it writes nothing at all; with room again it serves again."""
    with service.load() as load:
        leader = service.leader()
        before = service.look().master(leader)
        try:
            fill(service, leader, leave_mb=40)
            service.until(lambda seen: seen.leader not in ("", leader), "another master leads")
            load.goes_on(seconds=4)
            said = service.on("h2", "sns status 2>&1; echo status $?")
            assert f"{leader}: the disk of {DATA}/tinysns is nearly full" in said
            assert "keep 64 MiB free, or this master cannot lead" in said
            assert "status 3" in said

            fill(service, leader, leave_mb=0)
            service.until(lambda seen: "full" in words_about(seen, leader), "sns status says that the disk is full")
            load.goes_on(seconds=4)
        finally:
            service.on(leader, f"sudo rm -f {FILLER}*")
        service.until(lambda seen: seen.master(leader).serving, f"the master of {leader} serves again")
        assert service.look().master(leader).incarnation >= before.incarnation


def fill(service: Service, host: str, *, leave_mb: int) -> None:
    """Leaves no more than this free on the data disk."""
    service.on(
        host,
        f"""free=$(df --output=avail -BM {DATA} | tail -1 | tr -dc 0-9)
        sudo fallocate -l $((free - {leave_mb} + 1))M {FILLER}-{leave_mb} ||
        sudo dd if=/dev/zero of={FILLER}-{leave_mb} bs=64K status=none || true""",
    )


def words_about(seen: Seen, host: str) -> str:
    return " ".join(problem for problem in seen.status.problems() if host in problem)


# -- power -----------------------------------------------------------------------------------------------------------


def test_the_service_goes_on_while_one_host_is_without_power(service: Service) -> None:
    with service.load() as load:
        leader = service.leader()
        service.power_cut(leader)
        try:
            service.until(lambda seen: seen.leader not in ("", leader), "another master leads")
            load.goes_on(seconds=4)
        finally:
            service.boot(leader)


# -- members that were away ------------------------------------------------------------------------------------------


def test_a_master_far_behind_gets_a_snapshot_and_its_timelines_have_no_gap(service: Service) -> None:
    away = "h4"
    with service.load(reads_from=away):
        service.on(away, f"sudo systemctl stop {SLAVE}")
        last = service.look().master(service.leader()).last_index
        try:
            with service.clients(posts_per_second=FLOOD):
                service.until(
                    lambda seen: seen.leader != "" and seen.master(seen.leader).first_index > last,
                    f"the leader has compacted its log past {last}",
                    seconds=300,
                )
        finally:
            service.on(away, f"sudo systemctl start {SLAVE}")
        service.until(
            lambda seen: seen.master(away).serving and seen.master(away).snapshots_installed > 0,
            f"the master of {away} got the state of another one and serves again",
        )


# -- people ----------------------------------------------------------------------------------------------------------


def test_an_operator_can_inspect_the_service_over_ssh(service: Service) -> None:
    master = service.look().master("h2")
    unit = service.on("h2", f"systemctl status {SLAVE}")
    assert "active (running)" in unit
    assert "-m tinysns.master" in unit
    assert f"pid {master.pid}" in service.on("h2", f"journalctl -u {SLAVE}")
    state = f"sudo -u tinysns sh -c 'sqlite3 -readonly {DATA}/tinysns/state/*/sns.db \"select count(*) from users\"'"
    assert int(service.on("h2", state)) == master.users
    assert "leader" in service.on("h2", "sns status")


# -- faults that must cause no election --------------------------------------------------------------------------------


@pytest.fixture(scope="class")
def steady(lab: Lab) -> Iterator[Service]:
    lab.deploy()
    lab.is_as_deployed = False
    with Service() as service:
        service.keep_the_leader()
        yield service


class TestWithOneLeader:
    @pytest.fixture
    def service(self, steady: Service) -> Service:
        steady.healthy()
        return steady

    def test_a_master_outlives_its_slave_and_the_next_slave_restarts_it(self, service: Service) -> None:
        with service.load() as load:
            leader, clients_went_to = service.leader(), load.traffic().masters
            before, slave = service.look().master(leader), service.look().slave(leader)
            service.kill_unit(leader, SLAVE)
            service.until(
                lambda seen: seen.slave(leader).pid not in (0, slave.pid) and seen.slave(leader).state == "serving",
                f"{leader} has another slave, which watches",
            )
            load.goes_on()
            after = service.healthy()
            assert after.slave(leader).adopted
            assert identity(after.master(leader)) == identity(before)
            assert after.master(leader).open_streams == before.open_streams > 0
            assert load.traffic().masters == clients_went_to

            service.signal(leader, before.pid, "KILL")
            waits_for_another(service, leader, before)
            assert service.healthy().slave(leader).restarts == after.slave(leader).restarts + 1


# -- the proof that the power cut of test_life.py can fail -------------------------------------------------------------


@pytest.fixture
def without_fsync(disposable: Service, tmp_path: Path) -> Service:
    """The service with an fsync that does nothing. Its file systems do not commit by themselves for ten minutes."""
    source, library = tmp_path / "without_fsync.c", tmp_path / "without_fsync.so"
    source.write_text(DOES_NOT_SYNC)
    run("gcc", "-shared", "-fPIC", "-o", str(library), str(source))
    disposable.on_all(f"sudo tee {FORGETFUL} >/dev/null", library)
    disposable.on_all(
        f"""set -e
        sudo mkdir {UNIT}.d
        printf '[Service]\\nEnvironment=LD_PRELOAD={FORGETFUL}\\n' | sudo tee {UNIT}.d/no-fsync.conf
        sudo systemctl daemon-reload
        sudo systemctl restart {SLAVE}
        sudo mount -o remount,commit=600 {DATA}"""
    )
    disposable.healthy()
    disposable.on_all(f"sync --file-system {DATA}")  # or the cut could leave the files of this start empty
    return disposable


def test_without_fsync_the_same_power_cut_loses_posts(without_fsync: Service) -> None:
    service = without_fsync
    with service.clients() as load:
        service.power_cut(*HOSTS)
        acknowledged = load.traffic().acknowledged
    service.boot(*HOSTS)  # the clients have ended, so that they repeat nothing
    assert acknowledged
    assert missing(service, load, acknowledged)


def too_few_start(seen: Seen) -> bool:
    """Whether the masters of so many hosts refuse to start that the others are no quorum."""
    refuse = [s for s in seen.status.slaves if s.last_exit == "exit status 2" or "must not vote" in s.master_problem]
    return len(refuse) > (len(HOSTS) - 1) // 2


def missing(service: Service, load: Load, acknowledged: list[str]) -> list[str]:
    """The acknowledged posts that no master shows any more: all of them if the damaged members refuse to start."""
    seen = service.until(
        lambda seen: any(m.serving for m in seen.status.masters) or too_few_start(seen), "they serve, or never will"
    )
    if too_few_start(seen):
        assert "cannot be used, and must not vote" in service.explain()
        return acknowledged
    for host in HOSTS:
        if service.look().master(host).serving:
            with contextlib.suppress(Failed):  # the user is unknown: its login is lost, too
                found = set(service.history(host, load))
                acknowledged = [text for text in acknowledged if text not in found]
    return acknowledged
