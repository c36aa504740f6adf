"""The scale benchmark limits processes, leaves no cgroup, and says how it has measured."""

import subprocess
from pathlib import Path

import pytest

from bench.results import Results, entries, single
from bench.scale.quotas import find_quotas
from bench.scale.table import LOADS, draw, markdown


def test_a_process_is_limited_only_during_the_block_even_after_an_error() -> None:
    quotas = find_quotas()
    if quotas is None:
        pytest.skip("this user may create no cgroup with the CPU controller")
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
        cgroups, group = Path(f"/proc/{process.pid}/cgroup"), quotas.parent / f"tinysns-bench-{process.pid}"
        before = cgroups.read_text()

        def interrupted() -> None:
            with quotas.limiting([process.pid], 0.25):
                assert group.name in cgroups.read_text()
                assert (group / ("cpu.max" if quotas.is_v2 else "cpu.cfs_quota_us")).read_text().split()[0] == "5000"
                raise KeyboardInterrupt

        with pytest.raises(KeyboardInterrupt):
            interrupted()
        assert cgroups.read_text() == before
        assert not group.exists()


def test_the_results_show_factors_late_answers_and_computed_rates(tmp_path: Path) -> None:
    served = {4: (3500, 0.5), 1: (1000, 3.5)}
    posts = {0: {"leader": 2.0, "standby": 1.0}, 8: {"leader": 3.0, "standby": 1.0, "reader": 0.5}}
    measures = [
        single(f"{load}/{readers}", rate, "1/s", {"p99 s": p99, "readers ms": 0.1, "leader ms": 0.01})
        for load in LOADS
        for readers, (rate, p99) in served.items()
    ]
    measures += [single(f"post/{readers}", ms["leader"], "ms", ms) for readers, ms in posts.items()]
    results = Results(entries(measures), {"cores": 0.1, "is_limited": False, "clients": 1000})
    text = markdown(results)
    assert "computed from CPU times" in text
    assert "| pages | 1 | 1,000 | 1.00x | 3.50 (over the limit) |" in text
    assert "| pages | 4 | 3,500 | 3.50x | 0.50 |" in text
    assert "| 8 | 3.00 | 1.50x | 1.00 | 0.50 |" in text
    draw(results, tmp_path / "chart.svg")
    assert "3,500" in (tmp_path / "chart.svg").read_text()
