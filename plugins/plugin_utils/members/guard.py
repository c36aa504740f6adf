"""The guard of every playbook that removes, demotes, wipes or limits something. There is no IO here.

Before the first change, it asks about the cluster that the playbook would leave:

1. Do the voters that remain have a quorum?
2. Do they have the right data?
3. Which stored posts will be gone?

No option overrides the first two. For the third, the refusal has the loss in numbers and the option that confirms it.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field

from .model import Refused, listed, replace_command

NO_LIMIT = math.inf


@dataclass(frozen=True)
class Health:
    """What `sns status` reports, by host name."""

    working: frozenset[str] = frozenset()  # the masters that do their part for the quorum
    wrong: frozenset[str] = frozenset()  # those whose data differs from a majority's
    dispute: str = ""  # a sentence if masters differ, and no majority agrees


@dataclass(frozen=True)
class Contents:
    """The data that is at stake. None: unknown."""

    users: int | None = None
    posts: int | None = None
    limit_posts: float | None = None  # the retention limit that this data has already been cut to

    def __str__(self) -> str:
        counts = {"users": self.users, "posts": self.posts}
        return " and ".join(f"{'an unknown number of' if n is None else f'{n:,}'} {kind}" for kind, n in counts.items())


@dataclass(frozen=True)
class Change:
    """What a playbook is about to do, by host name."""

    voters_before: frozenset[str]
    voters: frozenset[str]  # those that count for a quorum afterwards. A wiped voter does until it is removed
    wiped: frozenset[str] = frozenset()  # members that lose their data
    rebuilt: frozenset[str] = frozenset()  # members that get a new copy of the data
    gains_voters: bool = False  # at the end, so that they count for no quorum before
    uninstalled: tuple[str, ...] = ()  # the hosts of destroy.yml, whether they are members or not
    is_total: bool = False  # the last copy of the data is on these hosts
    installed_limits: Mapping[str, float] = field(default_factory=dict)  # master_retention_posts, where it is known
    wanted_limits: Mapping[str, float] = field(default_factory=dict)  # of `voters`, where it is known

    @property
    def touches_members(self) -> bool:
        return self.changes_votes or bool(self.wiped or self.rebuilt)

    @property
    def changes_votes(self) -> bool:
        return self.gains_voters or self.voters != self.voters_before


@dataclass(frozen=True)
class Consent:
    """The losses that the operator has confirmed."""

    may_uninstall: bool = False  # destroy_confirm
    limit_posts: str = ""  # retention_confirm: naming the limit keeps an old confirmation from covering a new typo


def check(change: Change, health: Health, contents: Contents, consent: Consent) -> list[str]:
    """Return a sentence for each confirmed loss. Raise Refused."""
    if change.touches_members:
        _require_quorum(change, health)
        _require_right_data(change, health)
    return _wiped_posts(change, contents, consent) + _expired_posts(change, contents, consent)


def _remaining(change: Change, health: Health) -> frozenset[str]:
    """Return the voters that will serve."""
    return change.voters & ((health.working - change.wiped) | change.rebuilt)


def _require_quorum(change: Change, health: Health) -> None:
    remaining = _remaining(change, health)
    if _is_majority(remaining, change.voters):
        return
    wiped, down = sorted(change.wiped - change.rebuilt), sorted(change.voters - remaining - change.wiped)
    ways = [f"Start or replace {listed(down)} first: `sns status` says how."] if down else []
    if wiped:
        ways.append(
            f"To shrink the cluster, take {listed(wiped)} out of the inventory's groups, and run deploy.yml with"
            f" -e remove_hosts={','.join(wiped)}. To uninstall the whole cluster, run destroy.yml without --limit, and"
            " with an inventory that has all members."
        )
    without = f"without {listed(wiped)}, " if wiped else ""
    raise Refused(
        f"Nothing was changed, because {without}{len(remaining)} of {len(change.voters)} voters would serve, and a"
        f" quorum is {len(change.voters) // 2 + 1}. {' '.join(ways)}"
    )


def _require_right_data(change: Change, health: Health) -> None:
    # Nothing can settle a dispute between the only voter and a replica, except the choice of which one to delete.
    keeps_only_voter = len(change.voters) == 1 and not change.changes_votes
    if health.dispute and not keeps_only_voter:
        raise Refused(
            f"Nothing was changed, because {health.dispute}, so this command could let the wrong data win. End the"
            " dispute first: see 'Masters with different data' in docs/recovery.md."
        )
    wrong = (change.voters & health.wrong) - change.rebuilt - change.wiped
    right = _remaining(change, health) - wrong
    if not _is_majority(right, change.voters):
        raise Refused(
            f"Nothing was changed, because the data of {listed(sorted(wrong))} differs from the majority's, and only"
            f" {len(right)} of {len(change.voters)} voters would have the right data. Before any change of the"
            f" inventory, run {replace_command(sorted(wrong))} -e replace_discard=yes"
        )


def _is_majority(some: Collection[str], voters: Collection[str]) -> bool:
    return 2 * len(some) > len(voters)


def _wiped_posts(change: Change, contents: Contents, consent: Consent) -> list[str]:
    hosts = listed(change.uninstalled)
    if hosts and not consent.may_uninstall:
        loss = f" and all its data ({contents})" if change.is_total else ""
        raise Refused(
            f"This removes the service{loss} from {hosts}; nothing was removed. To confirm, add -e destroy_confirm=yes."
        )
    return [f"delete {contents} from {hosts}"] if change.is_total else []


def _expired_posts(change: Change, contents: Contents, consent: Consent) -> list[str]:
    limit = _lowest_limit(change)
    installed = [one for name, one in change.installed_limits.items() if name in change.voters_before]
    in_force = max([*installed, contents.limit_posts or 0]) or NO_LIMIT
    if limit >= in_force or (contents.posts is not None and contents.posts <= limit):
        return []
    if contents.posts is None:
        loss = f"all but the newest {limit:,} posts, whose number is unknown"
    else:
        loss = f"the oldest {contents.posts - limit:,} of {contents.posts:,} posts"
    if consent.limit_posts != str(limit):
        fix = "Correct the setting"
        if limit < max(change.wanted_limits.values()):
            fix = "That limit would apply only midway, so first deploy the highest one to all voters"
        raise Refused(
            f"Nothing was changed, because the retention limit would drop to {limit:,} (the highest"
            f" master_retention_posts of the voters), which permanently deletes {loss}. {fix}, or confirm the deletion"
            f" with -e retention_confirm={limit}"
        )
    return [f"delete {loss}, because the retention limit drops to {limit:,}"]


def _lowest_limit(change: Change) -> float:
    """Return the lowest retention limit that applies during or after the change: the highest one of the voters.

    While the voters restart, each runs with its installed or its wanted limit.
    """
    installed = change.installed_limits
    staying = change.voters - change.rebuilt  # a rebuilt voter has no vote for a while
    wanted = {name: limit for name, limit in change.wanted_limits.items() if name in staying}
    if not wanted:
        return NO_LIMIT
    meanwhile = max(min(limit, installed.get(name, limit)) for name, limit in wanted.items())
    is_unchanged = staying >= change.voters_before and meanwhile == max(installed.get(name, 0) for name in wanted)
    return max(wanted.values()) if is_unchanged else meanwhile
