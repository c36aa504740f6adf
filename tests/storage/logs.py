"""Build log entries and states for tests."""

import contextlib
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path

from tests.storage.edits import remove_checksums, root_offset
from tinysns.domain import levels
from tinysns.domain.writes import Answer, Command, Deletion, Follow, Login, Outcome, Post, Unfollow, Write
from tinysns.storage.checksums import PAGE_BYTES
from tinysns.storage.entries import Item, encode_command, encode_item
from tinysns.storage.layout import database_in_force
from tinysns.storage.lookups import Lookups
from tinysns.storage.schema import connect, write_empty, write_level
from tinysns.storage.snapshots import Staged
from tinysns.storage.state import StateMachine
from tinysns.storage.ticks import KEPT_TICKS, TICKS_PER_EXPIRY, Tick
from tinysns.wire.v1 import log_pb2, retention_pb2

CLUSTER = "4e9d"
DAY_TICKS = 24 * 60
EXPIRY_TICKS = KEPT_TICKS + TICKS_PER_EXPIRY  # no session outlasts these

Entry = tuple[int, bytes]


def entry(index: int, *commands: Command, time_unix_ns: int = 7) -> Entry:
    """Encode an entry as the native member does."""
    items = [log_pb2.Item(origin=1, ticket=n, command=encode_command(c)) for n, c in enumerate(commands, 1)]
    return index, log_pb2.Entry(time_unix_ns=time_unix_ns, items=items).SerializeToString()


def item_entry(index: int, item: Item) -> Entry:
    if isinstance(item, Deletion):  # as releases up to 0.9.0 have written it
        encoded = retention_pb2.Deletion(author=item.author, position=item.position).SerializeToString()
    else:
        encoded = encode_item(item)
    return index, log_pb2.Entry(items=[log_pb2.Item(command=encoded)]).SerializeToString()


def ticks(machine: StateMachine, count: int) -> None:
    """Let so many minutes pass."""
    first = machine.applied_index + 1
    entries = [item_entry(first + n, Tick(machine.last_tick + 1 + n)) for n in range(count)]
    machine.apply(entries, entries[-1][0])


def post(session: int, number: int, author: str, *texts: str) -> Command:
    return Command(session, number, Post(author, texts))


def lose_first_page(database: Path, table: str) -> None:
    """Fill the first page of a table with zeros, which pass its checksum. The file must not be open."""
    start = root_offset(database, table)
    with database.open("r+b") as file:
        file.seek(start)
        file.write(bytes(PAGE_BYTES))


def empty_backup(folder: Path) -> Path:
    """Return a backup without users, and without a checksum."""
    write_empty(path := folder / "empty.db", CLUSTER)
    return path


def lower_level(folder: Path, level: int) -> None:
    """Remove from a closed state what the release of this level did not store, including the page checksums."""
    path = database_in_force(folder)
    if level < levels.WHOLE_DAY:
        remove_checksums(path)
    with contextlib.closing(connect(path, read_only=False)) as database:
        if level >= levels.ONE_LIMIT:
            write_level(database, level)
            return
        for column in ("level", "limit_posts") if level == levels.OLDEST else ("level",):
            database.execute(f"ALTER TABLE meta DROP COLUMN {column}")
        database.execute("PRAGMA user_version = 3")


@contextlib.contextmanager
def state_at(level: int) -> Iterator[StateMachine]:
    """Open an empty state, as the release of this level creates it."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name) / "state"
        StateMachine.create(folder, CLUSTER).close()
        if level < levels.NEWEST:
            lower_level(folder, level)
        with contextlib.closing(StateMachine.open(folder, CLUSTER)) as machine:
            yield machine


class Log:
    """Writes one by one, each as an entry of its own and all on one session, and says what came of it."""

    def __init__(self, machine: StateMachine, session: int = 1) -> None:
        self.machine = machine
        self._session = session
        self._number = 0

    def do(self, write: Write) -> Answer:
        self._number += 1
        index = self.machine.applied_index + 1
        (effect,) = self.machine.apply([entry(index, Command(self._session, self._number, write))], index)
        assert effect.fresh
        return effect.answer

    def login(self, *users: str) -> None:
        for user in users:
            assert self.do(Login(user)).outcome is Outcome.DONE

    def follow(self, user: str, target: str) -> int:
        return self._done(Follow(user, target))

    def unfollow(self, user: str, target: str) -> int:
        return self._done(Unfollow(user, target))

    def post(self, author: str, *texts: str) -> int:
        return self._done(Post(author, texts))

    def _done(self, write: Write) -> int:
        answer = self.do(write)
        assert answer.outcome is Outcome.DONE
        return answer.position


def outcomes(machine: StateMachine, entries: Sequence[Entry]) -> list[Outcome]:
    return [effect.answer.outcome for effect in machine.apply(entries, entries[-1][0])]


def digest(machine: StateMachine) -> tuple[int, str]:
    lookups = Lookups(machine)
    try:
        return lookups.digest()
    finally:
        lookups.close()


def stage(receiver: StateMachine, copy: Path, applied_index: int) -> Staged:
    """Hands a copied file over in chunks, as a transfer does."""
    staging = receiver.stage()
    content = copy.read_bytes()
    for start in range(0, len(content), 10_000):
        staging.write(content[start : start + 10_000])
    return staging.finish(applied_index)
