"""The reference model: the rules of the service in memory, as plainly as possible. Tests compare masters with it."""

from bisect import bisect
from dataclasses import dataclass, field

from tinysns.domain.levels import NEWEST, WHOLE_DAY
from tinysns.domain.positions import entry_of, position_at
from tinysns.domain.writes import (
    SESSION_WINDOW,
    Answer,
    Command,
    Deletion,
    Follow,
    Login,
    Outcome,
    Post,
    Register,
    Unfollow,
    user_of,
)
from tinysns.wire.v1 import sns_pb2

_END = 1 << 64


@dataclass
class _Session:
    owner: bytes
    used_index: int = 0
    answers: list[Answer] = field(default_factory=list)


class Model:
    def __init__(self, level: int = NEWEST) -> None:
        self.level, self.index = level, 0
        self.users: dict[str, bytes] = {}  # with the hashes of their tokens
        self.follows: dict[tuple[str, str], list[list[int]]] = {}  # intervals of positions, [since, until)
        self.posts: list[sns_pb2.TimelinePost] = []  # also the deleted ones
        self.deleted = set[int]()
        self.sessions: dict[int, _Session] = {}
        self.forgotten_index = 0
        self._position = 0  # the next free one

    def apply(self, *commands: Command) -> list[Answer]:
        """Apply one log entry."""
        self.index += 1
        self._position = position_at(self.index, 0)
        return [self._answer(command) for command in commands]

    def forget_sessions(self, before_index: int) -> None:
        for name in [name for name, session in self.sessions.items() if session.used_index < before_index]:
            self.forgotten_index = max(self.forgotten_index, self.sessions.pop(name).used_index)

    def _answer(self, command: Command) -> Answer:
        if answer := self._recall(command):
            return answer
        answer = self._recall(command._replace(session=command.key_session, number=1, since=0))
        if answer is None:
            answer = Answer(self._execute(command), self._position)
            self._position += len(command.write.texts) if isinstance(command.write, Post) else 1
            if command.key_session:
                self._remember(command.key_session, command.proof, answer)
        self._remember(command.session, command.proof, answer)
        return answer

    def _recall(self, command: Command) -> Answer | None:
        """Return None for the next write of its session."""
        if (session := self.sessions.get(command.session)) is None:
            is_known = command.since >= self.forgotten_index
            if command.number == 1 and (is_known or not command.since):
                return None
            return Answer(Outcome.SESSION_EXPIRED, position_at(self.index, 0), int(is_known))
        last = len(session.answers)
        if session.owner != command.proof:
            if self.level < WHOLE_DAY or (last, command.number) != (1, 1) or not self._may(command):
                return Answer(Outcome.DENIED)
            if session.answers[0].outcome is Outcome.DENIED:
                del self.sessions[command.session]
                return None
        if command.number <= last - SESSION_WINDOW:
            return Answer(Outcome.SESSION_EXPIRED)
        if command.number <= last:
            return session.answers[command.number - 1]
        return Answer(Outcome.GAP, expected=last + 1) if command.number > last + 1 else None

    def _remember(self, name: int, proof: bytes, answer: Answer) -> None:
        session = self.sessions.setdefault(name, _Session(proof))
        session.answers.append(answer)
        session.used_index = self.index

    def _may(self, command: Command) -> bool:
        token = self.users.get(user_of(command.write))
        return not token or token in (command.proof, getattr(command.write, "token_sha256", None))

    def _execute(self, command: Command) -> Outcome:
        write, user = command.write, user_of(command.write)
        token = self.users.get(user)
        if not self._may(command):
            return Outcome.DENIED
        match write:
            case Login():
                self.users.setdefault(user, b"")
                return Outcome.DONE if token is None else Outcome.WELCOME_BACK
            case Register(_, token_sha256):
                self.users[user] = token_sha256
                return Outcome.DONE
            case Follow(_, target):
                return self._follow(user, target)
            case Unfollow(_, target):
                return self._unfollow(user, target)
            case _ if token is None:
                return Outcome.UNKNOWN_USER
            case Deletion():
                return self.delete(write)
        for position, text in enumerate(write.texts, self._position):
            self.posts.append(sns_pb2.TimelinePost(position=position, author=user, text=text))
        return Outcome.DONE

    def delete(self, deletion: Deletion) -> Outcome:
        found = any((post.author, post.position) == (deletion.author, deletion.position) for post in self.posts)
        if not found or deletion.position in self.deleted or entry_of(deletion.position) == self.index:
            return Outcome.NO_SUCH_POST
        self.deleted.add(deletion.position)
        return Outcome.DONE

    def _follow(self, user: str, target: str) -> Outcome:
        if user not in self.users or target not in self.users:
            return Outcome.UNKNOWN_USER
        if user == target or self.follows_now(user, target):
            return Outcome.ALREADY_FOLLOWING
        self.follows.setdefault((user, target), []).append([self._position, _END])
        return Outcome.DONE

    def _unfollow(self, user: str, target: str) -> Outcome:
        if user not in self.users or target not in self.users:
            return Outcome.UNKNOWN_USER
        if user == target:
            return Outcome.INVALID_TARGET
        if not self.follows_now(user, target):
            return Outcome.NOT_FOLLOWING
        self.follows[user, target][-1][1] = self._position
        return Outcome.DONE

    def follows_now(self, user: str, target: str) -> bool:
        intervals = self.follows.get((user, target))
        return bool(intervals) and intervals[-1][1] == _END

    def timeline(self, user: str, after_position: int, most: int) -> list[sns_pb2.TimelinePost]:
        return [
            post
            for post in self.posts[bisect(self.posts, after_position, key=lambda post: post.position) :]
            if post.position not in self.deleted
            and any(since < post.position < until for since, until in self.follows.get((user, post.author), ()))
        ][:most]

    def listing(self, user: str) -> sns_pb2.ListReply:
        following = [u for u in sorted(self.users) if self.follows_now(user, u)]
        followers = [u for u in sorted(self.users) if u == user or self.follows_now(u, user)]
        return sns_pb2.ListReply(users=sorted(self.users), followers=followers, following=following)
