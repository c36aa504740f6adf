"""Who is called wrong, given the digests of one slice. In each case, a letter is one member's digest."""

import json
import random

import pytest

from tinysns.domain import comparison
from tinysns.domain.comparison import Coverage, Digest, Verdict, judge, next_slice_rows


def verdict(of_voters, of_replicas="", known_wrong=(), sources=None):
    """A dash is a member that has not responded, and "!" one that cannot read its rows."""
    letters = dict(enumerate(of_voters + of_replicas, start=1))
    digests = {
        node: {"posts": Digest(b"", "") if letter == "!" else Digest(letter.encode(), letter)}
        for node, letter in letters.items()
        if letter != "-"
    }
    return judge(["posts"], digests, range(1, len(of_voters) + 1), known_wrong, sources or {})


@pytest.mark.parametrize(
    ("of_voters", "of_replicas", "wrong"),
    [
        ("aaaa", "a", []),
        ("aaa-", "", []),
        ("baaa", "", [1]),
        ("aa!", "", [3]),
        ("aaa-", "b", [5]),
        ("aab", "bbb", [3, 4, 5, 6]),  # replicas can have copied a wrong snapshot
        ("a", "ab", [3]),
        ("abaca", "", [2, 4]),
    ],
)
def test_a_member_is_wrong_if_it_differs_from_a_majority_of_the_voters(of_voters, of_replicas, wrong):
    assert verdict(of_voters, of_replicas) == Verdict({"posts": "a"}, dict.fromkeys(wrong, "posts"))


@pytest.mark.parametrize(
    ("of_voters", "of_replicas", "sides"),
    [
        ("aabb", "a", ((1, 2, 5), (3, 4))),
        ("aab-", "", ((1, 2), (3,))),
        ("ab", "", ((1,), (2,))),
        ("a", "b", ((1,), (2,))),
        ("a", "bb", ((1,), (2, 3))),
    ],
)
def test_without_a_majority_nobody_is_wrong_and_the_pass_goes_on(of_voters, of_replicas, sides):
    assert verdict(of_voters, of_replicas) == Verdict({"posts": "a"}, {}, "posts", sides, is_undecided=True)


@pytest.mark.parametrize(
    ("of_voters", "of_replicas", "wrong"), [("!!a", "", [1, 2]), ("a", "!", [2]), ("a!-", "", [2])]
)
def test_unreadable_rows_are_wrong_without_a_majority_but_prove_no_others_right(of_voters, of_replicas, wrong):
    assert verdict(of_voters, of_replicas) == Verdict({"posts": "a"}, dict.fromkeys(wrong, "posts"), is_undecided=True)


def test_rows_that_nobody_can_read_end_their_part_in_a_dispute():
    assert verdict("!!!") == Verdict({}, {}, "posts", ((1,), (2,), (3,)), is_undecided=True)


def test_a_member_that_is_known_to_be_wrong_starts_no_dispute():
    assert verdict("aab-", known_wrong=[3]) == Verdict({"posts": "a"}, is_undecided=True)
    assert verdict("aabb", known_wrong=[3]).disputed == "posts"


@pytest.mark.parametrize(
    ("of_voters", "of_replicas", "sources", "wrong"),
    [
        ("baa", "", {3: [2]}, []),
        ("baa", "", {2: [9], 3: [9]}, []),  # both are copies of a former member
        ("baa", "", {2: [4, 1], 3: [1]}, []),
        ("a", "ab", {2: [1]}, []),
        ("aba", "", {3: [2]}, [2]),
        ("aab", "", {3: [2]}, [3]),
        ("baaa", "", {4: [2]}, [1]),
        ("baaa", "", {3: [2], 4: [3, 2]}, []),
        ("baa", "a", {3: [2]}, []),  # a replica has no vote
        ("bbaaa", "", {5: [4]}, []),
    ],
)
def test_a_copy_and_its_source_are_one_witness(of_voters, of_replicas, sources, wrong):
    found = verdict(of_voters, of_replicas, sources=sources)
    assert ([*found.wrong], found.disputed) == (wrong, "" if wrong else "posts")


@pytest.mark.parametrize(
    ("of_voters", "is_confirmed"), [("-aa", False), ("aaa", True), ("-aaa", False), ("aa-a", True)]
)
def test_copies_that_agree_confirm_nothing_while_another_voter_is_absent(of_voters, is_confirmed):
    sources = {2: [3], 4: [3]}
    assert verdict(of_voters, sources=sources) == Verdict({"posts": "a"}, is_undecided=not is_confirmed)


def test_a_part_that_members_leave_out_is_compared_among_the_others():
    same, other = Digest(b"a", ""), Digest(b"b", "")
    digests = {1: {"index": same, "posts": same}, 2: {"posts": same}, 3: {"posts": other}}
    assert judge(["index", "unknown", "posts"], digests, [1, 2, 3], (), {}) == Verdict({}, {3: "posts"})


@pytest.mark.parametrize("row_seconds", [2e-7, 2e-6, 1e-3])
@pytest.mark.parametrize(("utilization", "min_seconds"), [(0.05, 0.01), (0.4, 0.003)])
def test_slices_settle_at_a_short_time_or_at_a_limit(row_seconds, utilization, min_seconds):
    rows = comparison.FIRST_SLICE_ROWS
    for _ in range(10):
        rows = next_slice_rows(rows, rows * row_seconds, utilization)
    assert min_seconds < rows * row_seconds < 2 * min_seconds or rows == comparison.MIN_SLICE_ROWS


@pytest.mark.parametrize("seed", range(20))
def test_a_coverage_is_whole_exactly_when_its_slices_have_included_each_key(seed):
    """As texts, the keys would have another order."""
    chance, keys = random.Random(seed), ["", *(json.dumps([name, n]) for name in ("a", "a-b") for n in range(5, 15))]
    coverage, missing = Coverage(), {(part, n) for part in "pq" for n in range(len(keys))}
    while missing:
        starts = dict.fromkeys("pq", 0)
        while starts and missing:
            ends = {part: start + chance.randint(1, 6) for part, start in starts.items()}
            next_starts = {part: end for part, end in ends.items() if end < len(keys)}
            if chance.random() < 0.5:
                cursors = ({part: keys[n] for part, n in of.items()} for of in (starts, next_starts))
                coverage = coverage.with_slice("pq", *cursors)
                missing -= {(part, n) for part in starts for n in range(starts[part], ends[part])}
            assert coverage.is_whole("pq") == (not missing)
            starts = next_starts


def test_a_leader_of_another_release_can_complete_a_coverage():
    first = Coverage().with_slice(("both", "ours"), {"both": "", "theirs": ""}, {"both": "[1]", "theirs": "[1.5]"})
    assert not first.is_whole(("both", "ours"))
    assert first.with_slice(("both", "ours"), {"both": "[1]", "theirs": "[1.5]"}, {}).is_whole(("both", "ours"))


def test_a_coverage_with_many_gaps_forgets_its_last_ranges():
    coverage = Coverage()
    for key in range(0, 4 * comparison.MAX_RANGES, 2):
        coverage = coverage.with_slice("p", {"p": f"[{key}]"}, {"p": f"[{key + 1}]"})
    assert len(coverage.ranges["p"]) == comparison.MAX_RANGES
