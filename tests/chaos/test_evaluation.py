"""The records of the evaluation, and the figures computed from them."""

import contextlib
import json
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from chaos.evaluation import talker
from chaos.evaluation.experiment import FAULT_FREE_SECONDS, ClientSetup, KillRecord, PostTimes
from chaos.evaluation.latencies import figures, posts_per_second
from tinysns.local.ports import free_ports

WAY = ClientSetup("a way", "csce438", ("a:1",), ("b:1",))
EVERY = 0.02
SECONDS = FAULT_FREE_SECONDS + 20


def seen(*, lost: range = range(0), late: range = range(0)) -> PostTimes:
    """Each post arrives 5 ms after it was typed, but for those that are lost, or wait for the last of `late`."""
    typed = {number: number * EVERY for number in range(round(SECONDS / EVERY))}
    received = {number: (late[-1] * EVERY if number in late else at) + 0.005 for number, at in typed.items()}
    return PostTimes(WAY, typed, {}, {number: at for number, at in received.items() if number not in lost})


def test_a_silence_and_losses_belong_to_the_kill_before_them() -> None:
    kills = [KillRecord("available", FAULT_FREE_SECONDS), KillRecord("router", FAULT_FREE_SECONDS + 10)]
    first, second = (round(kill.at / EVERY) for kill in kills)
    found = figures(seen(late=range(first, first + 21), lost=range(second, second + 5)), kills, SECONDS, 1234)
    assert (found.delivered.p50, found.delivered.max) == (pytest.approx(5), pytest.approx(5))
    available, router = found.silences
    assert (available.target, available.lost, available.ms.max) == ("available", 0, pytest.approx(420))
    assert (router.target, router.lost, router.ms.max) == ("router", 5, pytest.approx(120))


def test_only_what_arrived_in_time_counts_for_the_rate() -> None:
    assert posts_per_second(seen(), 10) == pytest.approx(1 / EVERY)


def test_an_author_and_a_follower_of_the_course_meet_on_the_bare_server() -> None:
    address = f"127.0.0.1:{free_ports(1)[0]}"
    with (
        running("serve", address),
        running("follower", "csce438", "follower", address) as follower,
        running("author", "csce438", "author", address) as author,
    ):
        for client in (follower, author):
            print(time.time(), 2, 40, file=client.stdin, flush=True)
        received, typed = (json.loads(client.stdout.readline()) for client in (follower, author))
    assert 0 < len(received) <= len(typed) <= 51  # fewer on a machine that has no time for them
    assert [number for number, _ in received] == list(range(len(received)))
    assert all(at >= typed[number][0] for number, at in received)


@contextlib.contextmanager
def running(*words: str) -> Iterator["subprocess.Popen[str]"]:
    """As on a host: as a program that has no file."""
    command = (sys.executable, "-c", Path(talker.__file__).read_text(), *words)
    process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    try:
        assert process.stdout.readline() == "ready\n"
        yield process
    finally:
        process.kill()
        process.communicate()
