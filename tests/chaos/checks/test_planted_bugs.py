"""The checker finds five planted bugs of a real service in one short run. ../planted has a whole run for each claim."""

from contextlib import closing
from unittest.mock import patch

import pytest

from chaos.checks.verdict import Verdict, Word, check_run
from chaos.hosts.local_inventory import inventory_of
from chaos.records.history import Histories, read_histories
from chaos.records.load import Load
from chaos.records.plan import Plan
from chaos.records.record import RunRecorder, read_record
from chaos.runner.finish import finish
from chaos.runner.observer import Observer
from chaos.traffic.mixers import Mixer
from chaos.traffic.processes import Traffic
from chaos.waiting import retry
from tests.chaos.planted import bugs
from tests.chaos.planted.planting import cluster_with

pytestmark = pytest.mark.cluster

RUN = "planted"
BUGS = (bugs.skip_post, bugs.lose_post, bugs.repeat_post, bugs.list_as_before, bugs.drop_follow)
CHANGES = 100  # of follows, by each mixer, before their bug has certainly shown


class QuickMixer(Mixer):
    every_seconds = 0.04


@pytest.fixture(scope="module")
def verdict(tmp_path_factory: pytest.TempPathFactory) -> Verdict:
    """Return the result of a run without any fault."""
    folder = tmp_path_factory.mktemp("run")
    with cluster_with(BUGS, tmp_path_factory.mktemp("service")) as service:
        load = Load(writers=3, followers=1, mixers=2)
        traffic = Traffic(folder, RUN, service.routers, load, masters=list(service.masters.values()))
        with traffic, closing(RunRecorder(folder)) as recorder, patch("chaos.traffic.mixers.Mixer", QuickMixer):
            traffic.prepare()
            traffic.start()
            retry(lambda: all_have_met_their_bug(read_histories(folder)), 120.0, AssertionError)
            finish(inventory_of(service), traffic, recorder, Observer(recorder), print)
    return check_run(Plan(1, 1.0, ()), read_record(folder), read_histories(folder))


def all_have_met_their_bug(seen: Histories) -> None:
    assert min(len(writer.writes) for writer in seen.writers) > bugs.SKIPPED_POST
    assert min(len(mixer.changes) for mixer in seen.mixers) >= CHANGES


def post(number: int) -> str:
    return f"{RUN}/{RUN}-w1/{number}"


def test_a_post_that_is_left_out_at_the_fan_out_is_lost_for_its_follower_only(verdict: Verdict) -> None:
    sentences = {finding.text: finding.sentence for finding in verdict.delivered.lost}
    assert "follower-1 never received it" in sentences[post(bugs.SKIPPED_POST)]


def test_a_post_that_was_acknowledged_before_it_was_safe_is_lost(verdict: Verdict) -> None:
    assert {finding.text for finding in verdict.delivered.lost} == {post(bugs.SKIPPED_POST), post(bugs.LOST_POST)}


def test_a_retry_that_was_executed_again_is_duplicated(verdict: Verdict) -> None:
    assert {finding.text for finding in verdict.delivered.duplicated} == {post(bugs.REPEATED_POST)}


def test_a_stale_list_and_a_lost_follow_are_wrong_answers(verdict: Verdict) -> None:
    users = {finding.text.partition(" and ")[0] for finding in verdict.follows}
    assert users >= {f"{RUN}-m1", f"{RUN}-m2"}


def test_a_run_with_a_planted_bug_fails_although_its_masters_agree(verdict: Verdict) -> None:
    assert verdict.word is Word.FAIL
    assert verdict.two_leaders == verdict.different_states == ()
