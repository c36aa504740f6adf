"""The runner records what has changed between two answers of the cluster."""

from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from chaos.hosts.status import ClusterView
from chaos.records.record import RunRecord, RunRecorder, read_record
from chaos.runner.observer import Observer
from tests.chaos.fake_hosts import cluster


def changed(view: ClusterView, processes: str, host: str, **fields: object) -> ClusterView:
    """Return the status with other fields in the `processes` of one host: its "masters", "slaves" or "routers"."""
    states = (replace(one, **fields) if one.name == host else one for one in getattr(view, processes))
    return replace(view, **{processes: tuple(states)})


def observed(folder: Path, *views: ClusterView) -> RunRecord:
    with closing(RunRecorder(folder)) as recorder:
        observer = Observer(recorder)
        for view in views:
            observer.see(view)
        observer.finish()
    return read_record(folder)


def ends(record: RunRecord) -> list[tuple[str, str, int, int, bool]]:
    return [(end.noun, end.host, end.pid, end.times, end.is_replaced) for end in record.ends]


@pytest.mark.parametrize(("noun", "pid"), [("master", 101), ("slave", 201), ("router", 300)])
def test_another_pid_is_an_end_but_a_late_answer_is_none(tmp_path: Path, noun: str, pid: int) -> None:
    silent, new = (changed(cluster(), f"{noun}s", "h1", pid=now) for now in (0, 999))
    record = observed(tmp_path, cluster(), silent, cluster(leader=3, term=6), silent, new, new)
    assert (ends(record), record.watched) == ([(noun, "h1", pid, 1, True)], 9)


def test_the_incarnation_counts_the_masters_that_ended_unseen(tmp_path: Path) -> None:
    record = observed(tmp_path, cluster(), changed(cluster(), "masters", "h2", incarnation=10))
    assert ends(record) == [("master", "h2", 102, 3, True)]


def test_the_incarnation_of_a_repair_is_no_end_and_each_repair_counts_once(tmp_path: Path) -> None:
    repaired = changed(cluster(), "masters", "h2", pid=900, incarnation=9, recent_repairs=1)
    silent = changed(cluster(), "masters", "h2", pid=0)
    killed = changed(repaired, "masters", "h2", pid=901, incarnation=11)
    record = observed(tmp_path, cluster(), silent, repaired, silent, killed)
    assert [(end.pid, end.times, end.repairs) for end in record.ends] == [(102, 1, 1), (900, 2, 0)]


def test_a_process_that_stays_silent_has_ended_only_if_its_host_answers(tmp_path: Path) -> None:
    last = cluster()
    for processes, host in (("masters", "h2"), ("masters", "h3"), ("slaves", "h3")):
        last = changed(last, processes, host, pid=0)
    record = observed(tmp_path, cluster(), last)
    assert ends(record) == [("master", "h2", 102, 1, False)]
    assert ["h3" in problem for problem in record.problems] == [True, True]


def aside(host: str) -> ClusterView:
    view = changed(cluster(), "masters", host, aside=True, serving=False, problem="it is slower than the others")
    return changed(view, "slaves", host, state="unwell")


def test_a_master_that_is_aside_is_no_obstacle_unless_its_host_has_another_problem() -> None:
    assert aside("h3").problems()
    assert aside("h3").obstacles() == ""
    assert "slave h3" in changed(aside("h3"), "slaves", "h3", pid=0, unreachable="refused").obstacles()
    assert "master h4" in changed(cluster(readers=1), "masters", "h4", serving=False, problem="broken").obstacles()


def test_only_a_master_that_steps_aside_without_a_fault_makes_its_host_slow(tmp_path: Path) -> None:
    with closing(RunRecorder(tmp_path)) as recorder:
        observer = Observer(recorder)
        observer.aim_at(["h1"])
        for host in ("h1", "h3", "h3"):
            observer.see(aside(host))
    assert read_record(tmp_path).slow_hosts == ("h3",)


def test_a_target_must_serve_again_unless_it_is_aside_at_its_fault(tmp_path: Path) -> None:
    with closing(RunRecorder(tmp_path)) as recorder:
        observer = Observer(recorder)
        observer.see(aside("h1"))
        observer.see(aside("h3"))
        observer.aim_at(["h1", "h2", "h3"])
    assert observer.targets == {"h1", "h2"}
