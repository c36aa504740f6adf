"""The rules of the service: execute the commands of the log in memory, and return the rows to write.

The result depends on the log alone, not on clocks or randomness. So all members make the same decisions. The rules do
no IO themselves: they ask for stored facts (facts.py). No decoded command may raise an exception, because that would
stop every member.

Each executed command takes a number within its entry (domain/positions.py), whatever its outcome. A post takes one for
each of its texts. Retries, repeated keys, gaps and expired sessions take none.

If an entry has not enough numbers for a command, that command is INVALID. So are all later ones that would be executed.
They do not use up a number of their session. Proposers avoid this, because they keep entries far smaller. A post
without a text stands for one that a master has refused for lack of space, and is INVALID below the level WHOLE_DAY.
"""

from bisect import bisect_left
from collections.abc import Iterable
from dataclasses import dataclass, field

from tinysns.domain import levels
from tinysns.domain.positions import MAX_NUMBER, entry_of, position_at
from tinysns.domain.posts import StoredPost
from tinysns.domain.writes import (
    Answer,
    Command,
    Deletion,
    Effect,
    Follow,
    Login,
    OperatorWrite,
    Outcome,
    Post,
    Register,
    SignUp,
    Unfollow,
    Write,
    user_of,
)
from tinysns.storage.entries import Item, LevelRise
from tinysns.storage.facts import Facts, NothingStored, Stored
from tinysns.storage.retention import Expiry, Retention
from tinysns.storage.schema import FOREVER
from tinysns.storage.sessions import OTHER_TOKEN, Sessions
from tinysns.storage.ticks import Tick, Ticks


@dataclass(slots=True)
class Changes:
    """The rows to write after some entries. Write `begun` before `ended`, and `posts` before `deleted`."""

    users: list[tuple[str, int]] = field(default_factory=list)
    """(name, since)"""
    begun: list[tuple[str, str, int]] = field(default_factory=list)
    """(user, target, since)"""
    ended: list[tuple[int, str, str, int]] = field(default_factory=list)
    """(until, user, target, since)"""
    tokens: dict[str, bytes] = field(default_factory=dict)
    """the SHA-256 of each name's new token; empty if the name was released"""
    posts: list[StoredPost] = field(default_factory=list)
    """by position"""
    deleted: list[tuple[int, str, int]] = field(default_factory=list)
    """(entry index, author, position) of posts"""
    deleted_positions: set[int] = field(default_factory=set)
    ticks: list[tuple[int, int]] = field(default_factory=list)
    """(number, entry index)"""
    pruning_deletions: int = 0
    """how many of `deleted`, from the first on, came below the level WHOLE_DAY, at which each prunes the oldest one"""
    has_level_risen: bool = False

    def adds_post(self, author: str, position: int) -> bool:
        at = bisect_left(self.posts, position, key=lambda post: post.position)
        return at < len(self.posts) and (self.posts[at].author, self.posts[at].position) == (author, position)


class Ledger:
    """The part of the state that the rules need: everything but the posts."""

    def __init__(self, stored: Stored | None = None, user_count: int = 0) -> None:
        stored = stored or NothingStored()
        self._stored = stored
        self.users = Facts(stored.token_of)
        """the SHA-256 of each user's token; empty if the name is not registered"""
        self.follows = Facts(stored.follow_since)
        """the (user, target) of each active follow, and the position at which it began"""
        self.user_count = user_count
        self.sessions = Sessions(stored.session)
        self.ticks = Ticks()
        self.refused_index = 0
        """the last entry that has refused a post without storing the answer (see `_refuse_post`)"""
        self.retention = Retention()
        self.level = levels.NEWEST

    def execute(
        self, entry_index: int, time_unix_ns: int, commands: Iterable[Command], changes: Changes
    ) -> list[Effect]:
        """Execute the commands of one entry. Return their effects, and add the rows to write to `changes`."""
        effects = []
        taken = 0
        sessions = self.sessions
        sessions.begin_entry(entry_index)
        for command in commands:
            earlier_posts = len(changes.posts)
            answer = sessions.recall(command.session, command.number, command.since, command.proof)
            if command.number == 1:
                answer = self._recall_first(command, answer)
            if answer is None and command.key_session:
                answer = self._repeat_key(command)
            fresh = answer is None
            if answer is None:
                size = _numbers_taken(command.write)
                if size == 0 and self.level >= levels.WHOLE_DAY:
                    answer, fresh = self._refuse_post(command, entry_index), False
                elif size == 0 or taken + size > MAX_NUMBER + 1:
                    if size != 0:
                        taken = MAX_NUMBER + 1  # no later command may overtake this one, even if it is small enough
                    answer, fresh = Answer(Outcome.INVALID), False
                else:
                    position = position_at(entry_index, taken)
                    taken += size
                    outcome = Outcome.DENIED
                    if self._may(command):
                        outcome = self._execute(command.write, position, time_unix_ns, changes)
                    is_limited = command.keep_posts or self.retention.limit_posts
                    if is_limited and outcome is Outcome.DONE and isinstance(command.write, Post):
                        self.retention.count(size, position + size - 1, command.keep_posts, self.level)
                    answer = Answer(outcome, position)
                    sessions.remember(command.session, command.number, answer, command.proof)
                    if command.key_session:
                        sessions.remember(command.key_session, 1, answer, command.proof)
            effect = entry_index, command, answer, fresh, changes.posts[earlier_posts:]
            effects.append(tuple.__new__(Effect, effect))  # twice as fast as a call
        # Commands of earlier releases have no `since`. Those releases did not limit the number of sessions.
        if sessions.limit and any(effect.command.since for effect in effects):
            sessions.drop_excess(sessions.limit)
        return effects

    def apply(self, item: Item, entry_index: int, changes: Changes) -> None:
        """Apply an item. It removes only posts of earlier entries: else the result would depend on the batches."""
        match item:
            case Expiry():
                self.retention.expire(item, entry_index)
            case Deletion():
                self._delete(item, entry_index, changes)
            case LevelRise(level, limit_posts) if level > self.level:
                if self.level < levels.ONE_LIMIT:
                    self.retention.limit_posts = min(limit_posts, FOREVER)
                self.level = level
                changes.has_level_risen = True
                if level >= levels.WHOLE_DAY:
                    self.sessions.end_limit()
            case Tick(number) if number == self.ticks.last_number + 1 and self.level >= levels.WHOLE_DAY:
                self.sessions.forgotten_index = max(self.sessions.forgotten_index, self.ticks.add(entry_index))
                changes.ticks.append((number, entry_index))

    def committed(self) -> None:
        """Call this when all changes are stored."""
        self.users.committed()
        self.follows.committed()
        self.sessions.committed()

    def _recall_first(self, command: Command, answer: Answer | None) -> Answer | None:
        """Correct the answer of the session table to a write with number 1, which can be a key."""
        if answer is OTHER_TOKEN:
            answer = self._recall_for_owner(command.session, command)
        is_post = isinstance(command.write, Post) and command.write.texts
        if answer is None and is_post and command.since < self.refused_index:  # perhaps a late copy of a refused one
            return self.sessions.expired(never_executed=True)
        return answer

    def _repeat_key(self, command: Command) -> Answer | None:
        """If the command's key has an answer, store that for the command as well, and return it."""
        # No `since`: the command's own session has shown that it is no late copy.
        answer = self.sessions.recall(command.key_session, 1, 0, command.proof)
        if answer is OTHER_TOKEN:
            answer = self._recall_for_owner(command.key_session, command)
        if answer is None:
            return None
        if answer.outcome is Outcome.SESSION_EXPIRED:  # many other writes have used the key as their session
            answer = Answer(Outcome.DENIED)
        self.sessions.remember(command.session, command.number, answer, command.proof)
        return answer

    def _recall_for_owner(self, key_session: int, command: Command) -> Answer | None:
        """Return the answer of a key that came with another token first, or None if only that token was wrong."""
        first = self.sessions.answer_of_key(key_session)
        if self.level < levels.WHOLE_DAY or first is None or not self._may(command):
            return OTHER_TOKEN
        return None if first.outcome is Outcome.DENIED else first

    def _refuse_post(self, command: Command, entry_index: int) -> Answer:
        """Answer NO_SPACE without a new row, or clients that keep posting would fill the reserve of the disks.

        The key stays free for a retry. If the session has no row either, `refused_index` keeps the refusal true.
        """
        answer = Answer(Outcome.NO_SPACE, position_at(entry_index, 0), expected=int(command.number == 1))
        if command.number > 1:
            self.sessions.remember(command.session, command.number, answer, command.proof)
        else:
            self.refused_index = entry_index
        return answer

    def _may(self, command: Command) -> bool:
        """Return whether the sender of this command may make its write.

        Everyone may register a name again with its current token. So a client can repeat a call that got no answer.
        """
        write = command.write
        token = self.users[user_of(write)]
        if not token or token == command.proof or isinstance(write, SignUp):
            return True
        if command.by_operator and isinstance(write, OperatorWrite if self.level >= levels.WHOLE_DAY else Deletion):
            return True
        return isinstance(write, Register) and token == write.token_sha256

    def _execute(self, write: Write, position: int, time_unix_ns: int, changes: Changes) -> Outcome:
        match write:
            case Post(author):
                if self.users[author] is None:
                    return Outcome.UNKNOWN_USER
                changes.posts += write.stored(position, time_unix_ns)
                return Outcome.DONE
            case Login(user):
                if user in self.users:
                    return Outcome.WELCOME_BACK
                self._add_user(user, position, changes)
                return Outcome.DONE
            case Follow(user, target):
                return self._follow(user, target, position, changes)
            case Unfollow(user, target):
                return self._unfollow(user, target, position, changes)
            case Register(user, token_sha256):
                return self._register(user, token_sha256, position, changes)
            case SignUp(user, token_sha256):
                if user in self.users:
                    return Outcome.DONE if self.users[user] == token_sha256 else Outcome.WELCOME_BACK
                return self._register(user, token_sha256, position, changes)
            case Deletion():
                return self._delete(write, entry_of(position), changes)

    def _delete(self, deletion: Deletion, entry_index: int, changes: Changes) -> Outcome:
        """Delete a post of an earlier entry. No client can know the position of any other post.

        The outcome does not depend on which rows are committed, or on which expired ones are left.
        """
        author, position = deletion.author, deletion.position
        if author not in self.users:
            return Outcome.UNKNOWN_USER
        is_in_range = self.retention.gone_position < position < position_at(entry_index, 0)
        if not is_in_range or position in changes.deleted_positions:
            return Outcome.NO_SUCH_POST
        if not changes.adds_post(author, position) and not self._stored.has_post(author, position):
            return Outcome.NO_SUCH_POST
        changes.deleted.append((entry_index, author, position))
        changes.deleted_positions.add(position)
        changes.pruning_deletions += self.level < levels.WHOLE_DAY
        return Outcome.DONE

    def _follow(self, user: str, target: str, position: int, changes: Changes) -> Outcome:
        if user not in self.users or target not in self.users:
            return Outcome.UNKNOWN_USER
        if user == target or (user, target) in self.follows:
            return Outcome.ALREADY_FOLLOWING
        self.follows[user, target] = position
        changes.begun.append((user, target, position))
        return Outcome.DONE

    def _unfollow(self, user: str, target: str, position: int, changes: Changes) -> Outcome:
        if user not in self.users or target not in self.users:
            return Outcome.UNKNOWN_USER
        if user == target:
            return Outcome.INVALID_TARGET
        since = self.follows[user, target]
        if since is None:
            return Outcome.NOT_FOLLOWING
        self.follows[user, target] = None
        changes.ended.append((position, user, target, since))
        return Outcome.DONE

    def _register(self, user: str, token_sha256: bytes, position: int, changes: Changes) -> Outcome:
        if user not in self.users:
            if not token_sha256 and self.level >= levels.WHOLE_DAY:
                return Outcome.UNKNOWN_USER
            self._add_user(user, position, changes)
        self.users[user] = changes.tokens[user] = token_sha256
        return Outcome.DONE

    def _add_user(self, user: str, position: int, changes: Changes) -> None:
        self.users[user] = b""
        self.user_count += 1
        changes.users.append((user, position))


def _numbers_taken(write: Write) -> int:
    return len(write.texts) if isinstance(write, Post) else 1
