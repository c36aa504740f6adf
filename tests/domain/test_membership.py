"""Changes of the consensus group: none costs the quorum, in whatever order they are asked for."""

import itertools

import pytest

from tinysns.domain.membership import Group, Part, missing, objection

FOUR = Group(frozenset({1, 2, 3, 4}))


def after(group: Group, node: int, part: Part) -> Group:
    members = {Part.VOTER: group.voters - {node}, Part.LEARNER: group.learners - {node}, Part.NONE: frozenset[int]()}
    members[part] |= {node}
    return Group(members[Part.VOTER], members[Part.LEARNER])


def test_a_lost_member_is_replaced_step_by_step() -> None:
    group = FOUR
    steps = [(3, Part.NONE, {1, 2, 4}), (5, Part.LEARNER, {1, 2, 4}), (5, Part.VOTER, {1, 2, 4, 5})]
    for node, part, present in steps:
        assert objection(group, node, part) == ""
        assert not missing(group, node, part, present)
        group = after(group, node, part)
        assert not missing(group, node, part, {1}), "what is done already needs nobody"
    assert group == Group(frozenset({1, 2, 4, 5}))


@pytest.mark.parametrize("voters", [{1, 2, 3}, {1, 2, 3, 4}])
def test_no_change_costs_the_quorum(voters: set[int]) -> None:
    nodes = range(1, 6)
    for size, learners in itertools.product(range(len(nodes) + 1), (set(), {5})):
        for present in itertools.combinations(nodes, size):
            group = Group(frozenset(voters), frozenset(learners))
            for node, part in itertools.product(nodes, Part):
                if part is group.part(node) or objection(group, node, part) or missing(group, node, part, present):
                    continue
                changed = after(group, node, part).voters
                assert len(changed) >= 2
                assert 2 * len(changed & set(present)) > len(changed), (group, node, part, present)


def test_missing_members_are_listed() -> None:
    assert missing(FOUR, 3, Part.NONE, {1, 2}) == {4}
    assert missing(Group(frozenset({1, 2, 4}), frozenset({5})), 5, Part.VOTER, {1, 2, 4}) == {5}


@pytest.mark.parametrize(
    ("group", "node", "part", "sentence"),
    [
        (FOUR, 3, Part.LEARNER, "h3 is already a voter"),
        (Group(frozenset({1, 2})), 2, Part.NONE, "without h2 one master alone"),
        (Group(frozenset({1, 2, 4})), 3, Part.LEARNER, "may have been used before"),
        (Group(frozenset({1, 2, 4})), 5, Part.VOTER, "h5 must be a learner first"),
    ],
)
def test_an_unsafe_change_is_refused_with_the_reason(group: Group, node: int, part: Part, sentence: str) -> None:
    assert sentence in objection(group, node, part, lambda node: f"h{node}")
