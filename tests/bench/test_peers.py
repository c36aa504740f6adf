"""The benchmark beside etcd and NATS counts fairly, and leaves nothing behind. These tests need neither server."""

import os
import subprocess
import sys
from collections import Counter
from dataclasses import asdict
from pathlib import Path

import msgspec
import pytest

from bench.checkout import Checkout
from bench.peers.command import SYSTEMS, measures_of, turns
from bench.peers.table import Plan, comparison
from bench.peers.workloads import WORKLOADS, damage
from bench.results import Results, entries


def bench(output: Path, *options: str, path: str | Path) -> subprocess.CompletedProcess[str]:
    command = (sys.executable, "-m", "bench", "peers", "--quick", f"--output={output}", *options)
    return subprocess.run(command, capture_output=True, text=True, env=os.environ | {"PATH": str(path)})


def test_the_table_shows_one_sample_as_one_number_and_omits_empty_rows() -> None:
    ours = {
        "kill_ms": [20, 14.2, 15],
        "idle_percent": [4.24],
        "posts": [700, 500],
        "lost": [0, 0],
        "duplicated": [0, 2],
    }
    measures = measures_of({"tiny": ours, "etcd": {"kill_ms": [1218]}, "nats": {}})
    assert comparison(Results(entries(measures), asdict(Plan()))).splitlines() == [
        "| median (maximum; samples) | Tiny SNS | etcd |",
        "|---|--:|--:|",
        "| writer's downtime, leader killed, ms | 15 (20; 3) | 1,218 |",
        "| no clients, CPU, % of a core | 4.2 | – |",
        "| all faults, posts lost/duplicated/acknowledged | 0/2/1,200 | – |",
    ]


def test_a_rate_comes_from_three_starts_in_turns() -> None:
    found = turns(["kill", "writers"], {name: SYSTEMS[name] for name in ("tiny", "etcd")}, Plan())
    assert [f"{workload} {name}" for workload, _, name in found] == [
        *("kill tiny", "kill etcd"),
        *("writers tiny", "writers etcd", "writers etcd", "writers tiny", "writers tiny", "writers etcd"),
    ]


def test_etcd_with_tls_only_takes_turns_for_deliveries() -> None:
    found = turns([*WORKLOADS], {"etcd-tls": SYSTEMS["etcd-tls"]}, Plan())
    assert {workload for workload, _, _ in found} == {"subscribers"}


def test_a_rate_is_compared_with_that_of_etcd_in_the_same_round() -> None:
    samples = {"tiny": {"posts_per_second": [20, 30, 80]}, "etcd": {"posts_per_second": [10, 30, 40]}}
    assert entries(measures_of(samples))["tiny/percent_of_etcd"].p50 == 200


def test_clients_use_the_library_of_the_other_commit(tmp_path: Path) -> None:
    (tmp_path / "src/tinysns").mkdir(parents=True)
    (tmp_path / "src/tinysns/__init__.py").touch()
    with Checkout("theirs", tmp_path, "abc").library():
        file = subprocess.check_output((sys.executable, "-c", "import tinysns; print(tinysns.__file__)"), text=True)
    assert file.startswith(str(tmp_path))


def test_a_duplicated_post_does_not_hide_a_lost_one() -> None:
    assert damage(4, Counter([0, 1, 2, 3])) == (0, 0)
    assert damage(4, Counter([0, 2, 2, 3])) == (1, 1)


@pytest.mark.cluster
@pytest.mark.minutes
def test_a_run_measures_downtime_checks_all_posts_and_leaves_only_results(
    tmp_path_factory: pytest.TempPathFactory,
) -> None:
    output = tmp_path_factory.mktemp("p")  # short enough for the sockets in it
    done = bench(output, "--system=tiny", "--only=stop", path=os.environ["PATH"])
    assert done.returncode == 0, done.stdout + done.stderr
    assert sorted(path.name for path in output.iterdir()) == ["peers.json", "peers.md"]
    found = Results.of_json(msgspec.json.decode((output / "peers.json").read_bytes())).group("tiny")
    assert found["stop_ms"].runs == found["course_stop_ms"].runs == 1
    assert found["lost"].max == found["duplicated"].max == 0
    assert found["posts"].min > 0
    assert (output / "peers.md").read_text() in done.stdout
