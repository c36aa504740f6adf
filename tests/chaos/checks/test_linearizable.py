"""The check of one bit agrees with the definition of linearizability, also if calls have no answer."""

import random
from collections.abc import Sequence
from itertools import product

import pytest

from chaos.checks import linearizable
from chaos.checks.linearizable import Call, wrong_answer


def some_order_fits(calls: Sequence[Call], follows: bool = False) -> bool:
    """The definition: any call can be next, unless another one was answered before its invocation."""
    answers_ns = [call.answered_ns for call in calls if call.answered_ns]
    return not answers_ns or any(
        some_order_fits([*calls[:n], *calls[n + 1 :]], follows if call.leaves is None else call.leaves)
        for n, call in enumerate(calls)
        if call.invoked_ns <= min(answers_ns) and call.needs in (None, follows)
    )


def history(seed: int) -> list[Call]:
    """Return eight calls, of which many overlap, touch, or have no answer."""
    draw = random.Random(seed)
    calls = []
    for n, begin in enumerate(sorted(draw.choices(range(1, 9), k=8))):
        end = 0 if draw.random() < 0.3 else begin + draw.randrange(4)
        needs = draw.choice([None, False, True]) if end else None
        calls.append(Call(str(n), begin, end, needs, draw.choice([None, False, True])))
    return calls


@pytest.mark.parametrize("count", [150, pytest.param(3000, marks=pytest.mark.seconds)])
def test_a_history_is_accepted_exactly_if_some_order_of_its_calls_fits(count: int) -> None:
    for calls in map(history, range(count)):
        assert (wrong_answer(calls) is None) == some_order_fits(calls), calls


@pytest.mark.parametrize(("follows", "unfollows"), list(product(range(3), repeat=2)))
def test_each_call_without_an_answer_explains_one_change_of_the_bit(follows: int, unfollows: int) -> None:
    lost = [Call("lost", 1, 0, None, leaves) for leaves in [True] * follows + [False] * unfollows]
    looks = [Call("look", 2 * n + 2, 2 * n + 3, n % 2 == 0, None) for n in range(6)]  # followed, not followed, ...
    assert wrong_answer([*lost, *looks]) == looks[min(2 * follows, 2 * unfollows + 1)]


def test_the_search_visits_each_world_once_and_keeps_only_the_cheapest(monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise the answers stay right, but the check of a long run does not end."""
    search = linearizable._until

    def watched(call, worlds, pending, lost):
        found = list(search(call, worlds, pending, lost))
        assert len(found) == len(set(found))
        if call in in_turn:
            assert [world.done for world in worlds] == [set()]
        return found

    monkeypatch.setattr(linearizable, "_until", watched)
    lost = [Call("lost", 1, 0, None, leaves) for leaves in (True, True, False, False)]
    in_turn = [Call("set", 2 * n, 2 * n + 1, None, n % 2 == 0) for n in range(1, 5)]
    at_once = [Call(f"look {n}", 20, 21, True, None) for n in range(3)]
    assert wrong_answer([*lost, *in_turn, *at_once]) is None
