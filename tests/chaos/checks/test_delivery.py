"""Each guarantee about posts has a history that breaks it, and the checker finds it."""

import dataclasses

from chaos.checks.delivery import check_delivery
from chaos.records.history import Delivery, Result
from tests.chaos.factories import POSTS, RECEIVERS, WRITERS, position, spoil_writer, with_deliveries

ALL = list(RECEIVERS[0].deliveries)
OTHERS = RECEIVERS[1:]


def test_a_correct_run_has_no_findings() -> None:
    found = check_delivery(WRITERS, RECEIVERS)
    assert not found.wrong
    assert found.acknowledged == 2 * POSTS


def test_a_post_that_one_follower_never_received_is_lost() -> None:
    found = check_delivery(WRITERS, (with_deliveries(RECEIVERS[0], ALL[:100] + ALL[101:]), *OTHERS))
    assert [f.text for f in found.lost] == [ALL[100].text]
    assert "follower-1 never received it" in found.lost[0].sentence
    assert not found.duplicated


def test_a_post_that_only_one_master_lacks_is_lost() -> None:
    found = check_delivery(WRITERS, (*RECEIVERS[:2], with_deliveries(RECEIVERS[2], ALL[:-1])))
    assert [f.text for f in found.lost] == [ALL[-1].text]


def test_a_post_missing_everywhere_is_one_lost_post() -> None:
    found = check_delivery(WRITERS, [with_deliveries(receiver, ALL[1:]) for receiver in RECEIVERS])
    assert len(found.lost) == 1


def test_an_interrupted_receiver_may_lack_the_last_posts_but_not_earlier_ones() -> None:
    short = dataclasses.replace(with_deliveries(RECEIVERS[0], ALL[:10] + ALL[11:50]), ended=False)
    found = check_delivery(WRITERS, (short, *OTHERS))
    assert [f.text for f in found.lost] == [ALL[10].text]


def test_a_post_received_twice_is_duplicated() -> None:
    found = check_delivery(WRITERS, (with_deliveries(RECEIVERS[0], [*ALL[:100], ALL[99], *ALL[100:]]), *OTHERS))
    assert [f.text for f in found.duplicated] == [ALL[99].text]


def test_a_write_executed_twice_is_duplicated() -> None:
    again = dataclasses.replace(ALL[0], position=position(0, POSTS + 1))
    found = check_delivery(WRITERS, [with_deliveries(receiver, [*ALL, again]) for receiver in RECEIVERS])
    assert [f.text for f in found.duplicated] == [ALL[0].text]


def test_a_post_at_another_position_than_the_acknowledged_one_is_found() -> None:
    moved = dataclasses.replace(ALL[-1], position=ALL[-1].position + 1)
    found = check_delivery(WRITERS, [with_deliveries(receiver, [*ALL[:-1], moved]) for receiver in RECEIVERS])
    assert [f.text for f in found.duplicated] == [ALL[-1].text]


def test_positions_that_go_back_are_out_of_order() -> None:
    found = check_delivery(WRITERS, (with_deliveries(RECEIVERS[0], [ALL[1], ALL[0], *ALL[2:]]), *OTHERS))
    assert [f.text for f in found.disordered] == [ALL[0].text]


def test_reordered_posts_of_an_author_are_found_even_if_all_receivers_agree() -> None:
    first, second = position(0, 1), position(0, 2)
    writers = (spoil_writer(spoil_writer(WRITERS[0], 1, position=second), 2, position=first), WRITERS[1])
    swap = {first: second, second: first}
    swapped = sorted(
        (dataclasses.replace(d, position=swap.get(d.position, d.position)) for d in ALL), key=lambda d: d.position
    )
    found = check_delivery(writers, [with_deliveries(receiver, swapped) for receiver in RECEIVERS])
    assert not found.duplicated
    assert len(found.disordered) == 1


def test_receivers_that_see_different_posts_at_one_position_are_found() -> None:
    unknown = spoil_writer(spoil_writer(WRITERS[0], 399, result=Result.UNKNOWN), 400, result=Result.UNKNOWN)
    one = [d for d in ALL if d.text != "r/w0/400"]
    other = [dataclasses.replace(d, position=position(0, 399)) for d in ALL if d.text == "r/w0/400"]
    others = sorted([*(d for d in one if d.text != "r/w0/399"), *other], key=lambda d: d.position)
    found = check_delivery(
        (unknown, WRITERS[1]), (with_deliveries(RECEIVERS[0], one), with_deliveries(RECEIVERS[1], others))
    )
    assert found.disordered


def test_a_write_with_an_unknown_outcome_may_be_present_or_absent() -> None:
    writers = (spoil_writer(WRITERS[0], 200, result=Result.UNKNOWN, position=0), WRITERS[1])
    assert not check_delivery(writers, RECEIVERS).wrong
    without = [d for d in ALL if d.text != "r/w0/200"]
    assert not check_delivery(writers, [with_deliveries(receiver, without) for receiver in RECEIVERS]).wrong


def test_a_write_with_an_unknown_outcome_must_not_appear_twice() -> None:
    writers = (spoil_writer(WRITERS[0], 400, result=Result.UNKNOWN, position=0), WRITERS[1])
    again = Delivery(ALL[-1].at_ns, position(0, POSTS + 1), "w0", "r/w0/400")
    found = check_delivery(writers, [with_deliveries(receiver, [*ALL, again]) for receiver in RECEIVERS])
    assert [f.text for f in found.duplicated] == ["r/w0/400"]


def test_a_refused_write_must_not_appear() -> None:
    found = check_delivery((spoil_writer(WRITERS[0], 7, result=Result.FAIL), WRITERS[1]), RECEIVERS)
    assert [f.text for f in found.invented] == ["r/w0/7"]


def test_a_post_that_no_client_wrote_is_found() -> None:
    ghost = Delivery(1, position(1, POSTS + 5), "w1", "r/w1/999")
    found = check_delivery(WRITERS, (with_deliveries(RECEIVERS[0], [*ALL, ghost]), *OTHERS))
    assert [f.text for f in found.invented] == ["r/w1/999"]


def test_a_post_under_a_wrong_name_is_found() -> None:
    stolen = dataclasses.replace(ALL[3], author="w0" if ALL[3].author == "w1" else "w1")
    found = check_delivery(WRITERS, (with_deliveries(RECEIVERS[0], [*ALL[:3], stolen, *ALL[4:]]), *OTHERS))
    assert [f.text for f in found.invented] == [stolen.text]
