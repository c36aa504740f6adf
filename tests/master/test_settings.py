"""The validation of a master's settings."""

import re
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.master.test_founding import settings
from tinysns.course.texts import DIALECTS
from tinysns.master import founding
from tinysns.master.member_data import open_member
from tinysns.runtime.process import CannotStart
from tinysns.runtime.settings import DIALECTS as DIALECT_NAMES
from tinysns.runtime.settings import Consensus, MasterSettings, SettingsError, load

MEMBER = '[[members]]\nname = "h1"\nnode = 1\naddress = "127.0.0.1:1"\nslave = "127.0.0.1:2"\npeers = "127.0.0.1:3"\n'


def master_toml(folder: Path, more: str = "") -> Path:
    path = folder / "master.toml"
    path.write_text(f'name = "h1"\nlisten = "127.0.0.1:1"\ndata = "d"\nruntime = "r"\nrouters = []\n{more}{MEMBER}')
    return path


def test_the_settings_offer_every_dialect() -> None:
    assert tuple(DIALECTS) == DIALECT_NAMES


@pytest.mark.parametrize("name", DIALECTS)
def test_each_dialect_can_be_chosen(name: str, tmp_path: Path) -> None:
    assert load(master_toml(tmp_path, f'dialect = "{name}"\n'), MasterSettings).dialect == name


def test_the_default_timeouts_equal_those_of_the_native_member() -> None:
    timing = Path(__file__).parents[2] / "native/member/src/timing.rs"
    (election_ms,) = re.findall(r"\belection: ms\((\d+)\)", timing.read_text())
    assert Consensus().election_seconds == int(election_ms) / 1000
    (silence_ms,) = re.findall(r"\bsilence: ms\((\d+)\)", timing.read_text())
    assert Consensus().link_timeout_seconds == int(silence_ms) / 1000


def test_the_election_timeout_follows_a_raised_suspect_ms_unless_it_is_set() -> None:
    assert Consensus(suspect_ms=100).election_seconds == Consensus().election_seconds
    assert Consensus(suspect_ms=2000).election_seconds == 2
    assert Consensus(suspect_ms=2000, election_ms=3000).election_seconds == 3


def test_the_default_dialect_is_spring2019(tmp_path: Path) -> None:
    assert load(master_toml(tmp_path), MasterSettings).dialect == "spring2019"


def test_an_unknown_dialect_is_refused_with_the_list_of_dialects(tmp_path: Path) -> None:
    with pytest.raises(SettingsError, match="one of spring2019, spring2020, fall2022, fall2023, hw2, not 'summer'"):
        load(master_toml(tmp_path, 'dialect = "summer"\n'), MasterSettings)


def test_unset_durations_are_left_to_the_native_member(tmp_path: Path) -> None:
    table = "[consensus]\ndisk_stall_ms = 700\n"
    given = load(master_toml(tmp_path, ""), MasterSettings).consensus
    assert given.durations_ms == {}
    path = master_toml(tmp_path, "")
    path.write_text(path.read_text() + table)
    assert load(path, MasterSettings).consensus.durations_ms == {"disk_stall": 700.0}


def test_durations_that_do_not_fit_are_refused_with_a_sentence(tmp_path: Path) -> None:
    host = settings(tmp_path)
    founding.invite(host, "c1")
    founding.confirm(host)
    unfit = replace(host, consensus=Consensus(election_ms=100, heartbeat_ms=90))
    with pytest.raises(CannotStart, match=r"invalid settings .*: three heartbeats .* must not be longer than election"):
        open_member(unfit, "c1", 1)
