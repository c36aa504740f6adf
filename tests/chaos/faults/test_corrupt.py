"""`corrupt` flips bits in one database at a time, and deletes the record of no repair but its own."""

import sqlite3
from collections import Counter
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from chaos.faults import FAULTS, CannotInject, Victim
from chaos.faults.corrupt_on_host import MAX_PAGES, PAGE_BYTES
from chaos.hosts.inventory import Inventory
from chaos.records.history import text_of
from chaos.records.kinds import ProcessIdentity
from tests.chaos.fake_hosts import HOSTS, FakeHosts, cluster
from tests.chaos.runner.test_observer import changed

pytestmark = pytest.mark.seconds

FAULT = FAULTS["corrupt", "leader"]
ON_H1, ON_H2 = Victim("h1", ProcessIdentity(), seed=0.5), Victim("h2", ProcessIdentity(), seed=0.5)
TEXTS = [text_of("chaos-20260101-120000", "w1", number) for number in range(10_000)]


@pytest.fixture
def hosts(tmp_path: Path) -> FakeHosts:
    """Two masters with equal databases, whose pages reserve 8 bytes."""
    with closing(sqlite3.connect(":memory:")) as database:
        database.execute("PRAGMA user_version = 1")
        empty = bytearray(database.serialize())
        empty[20], empty[105:107] = 8, (PAGE_BYTES - 8).to_bytes(2)  # the second: where the cells of page 1 begin
        database.deserialize(empty)
        database.execute("CREATE TABLE posts(text)")
        database.executemany("INSERT INTO posts VALUES (?)", zip(TEXTS))
        database.commit()
        content = database.serialize()
    for name in ("h1", "h2"):
        (tmp_path / name / "state/0").mkdir(parents=True)
        (tmp_path / name / "state/0/sns.db").write_bytes(content)
        (tmp_path / name / "state/current").write_text("0\n")
    found = FakeHosts()
    found.inventory = Inventory(tmp_path, tuple(replace(host, data=str(tmp_path / host.name)) for host in HOSTS[:2]))
    return found


def repair(state: Path) -> None:
    (state / "0").rename(state / "9")
    (state / "current").write_text("9\n")
    (state / "corrupt").mkdir()
    (state / "corrupt/sns.db").touch()


def test_it_flips_one_bit_in_each_of_many_pages_in_place_and_by_the_seed(hosts: FakeHosts, tmp_path: Path) -> None:
    state = tmp_path / "h1/state"
    with (state / "0/sns.db").open("rb", buffering=0) as file:
        before = file.read()
        assert f"{2 * MAX_PAGES} of" in FAULT.inject(hosts, ON_H1).evidence
        file.seek(0)
        after = file.read()
    flips = Counter[int]()
    for offset, (old, new) in enumerate(zip(before, after, strict=True)):
        flips[offset // PAGE_BYTES] += (old ^ new).bit_count()
    assert list((+flips).values()) == [1] * 2 * MAX_PAGES
    assert after.count(b"chaos-20260101-120000/") <= before.count(b"chaos-20260101-120000/") - MAX_PAGES
    FAULT.clean_up(hosts, ON_H1)
    FAULT.inject(hosts, ON_H2)
    assert (tmp_path / "h2/state/0/sns.db").read_bytes() == after


def test_no_second_host_is_corrupted_until_the_first_is_repaired_and_cleaned(hosts: FakeHosts, tmp_path: Path) -> None:
    state = tmp_path / "h1/state"
    FAULT.inject(hosts, ON_H1)
    with pytest.raises(CannotInject, match=r"on h1, .*not repaired"):
        FAULT.inject(hosts, ON_H2)
    repair(state)
    FAULT.clean_up(hosts, ON_H1)
    assert ({path.name for path in state.iterdir()}, FAULT.available(hosts)) == ({"9", "current"}, "")


def test_the_record_of_an_earlier_repair_stays(hosts: FakeHosts, tmp_path: Path) -> None:
    repair(tmp_path / "h2/state")
    assert f"on h2, {tmp_path}/h2/state/corrupt" in FAULT.available(hosts)
    with pytest.raises(CannotInject, match="earlier repair"):
        FAULT.inject(hosts, ON_H2)
    assert (tmp_path / "h2/state/corrupt/sns.db").exists()


def test_it_needs_checksums_and_a_second_master(hosts: FakeHosts, tmp_path: Path) -> None:
    (tmp_path / "h2/state/0/sns.db").write_bytes(bytes(PAGE_BYTES))
    assert "on h2, the database has no page checksums" in FAULT.available(hosts)
    hosts.inventory = Inventory(tmp_path, hosts.inventory.hosts[:1])
    assert "another master" in FAULT.available(hosts)


@pytest.mark.parametrize("fields", [{"has_checksums": False}, {"recent_repairs": 1}])
def test_the_status_of_any_master_can_rule_it_out(fields: dict[str, object]) -> None:
    with pytest.raises(CannotInject, match="h4"):
        FAULT.choose(changed(cluster(), "masters", "h4", **fields), 0.5)


def test_a_new_master_has_recovered_only_with_a_repair() -> None:
    victim = FAULT.choose(cluster(), 0.5)
    restarted = changed(cluster(leader=3, term=6), "masters", "h2", pid=999, incarnation=9)
    restarted = changed(restarted, "slaves", "h2", master_pid=999)
    assert "h2 is not repaired" in FAULT.missing(restarted, victim)
    assert FAULT.missing(changed(restarted, "masters", "h2", recent_repairs=1), victim) == ""
