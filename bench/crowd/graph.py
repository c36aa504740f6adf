"""Generates a backup with a graph of users. Writes through the service would take hours, so SQL fills the tables.

The follows of a user have a long tail, and their targets a Zipf distribution (`Shape`). Each user has 10 posts. The
clients of the benchmarks come in addition: fans follow only the star, and each of the `followers` follows a fixed
number of users.
"""

import hashlib
import random
import sqlite3
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import TypeAlias

from bench.checkout import Checkout
from bench.crowd.sizes import Sizes
from chaos.errors import CannotRun

STAR = "star"
_FOLLOWERS = {20: 100, 2000: 5}  # by their number of follows
_POSTS_PER_USER = 10
_POSTS_PER_ENTRY = 64
_FIRST_ENTRY = 3  # of posts; logins are in entry 1, and follows in entry 2
_MAX_FOLLOWS = 5000
_PRIME = 2_147_483_647  # multiplying by it permutes the users
_TEXT = ("lorem ipsum dolor sit amet " * 6)[:140]
_WRITE_EMPTY = (
    "import pathlib, sys; from tinysns.storage import schema; schema.write_empty(pathlib.Path(sys.argv[1]), 'graph')"
)
_SEAL = "import pathlib, sys; from tinysns.storage import checksums; checksums.seal(pathlib.Path(sys.argv[1]))"
# Follow k of a user takes its target from the k-th of as many equally likely ranges of ranks.
_FOLLOWS = f"""
INSERT OR IGNORE INTO follows(user, target, since, until)
SELECT name, target, 2 << 16, 1 << 62 FROM (
  SELECT name, printf('user%07d', (CAST(
    pow((pow(:users + 1, 1 - :zipf) - 1) * (k + chance) / degree + 1, 1 / (1 - :zipf)) AS INTEGER
  ) - 1) * {_PRIME} % :users) AS target
  FROM people CROSS JOIN numbers WHERE k < degree
) WHERE name != target
"""
_POSTS = f"""
INSERT INTO posts(author, position, time_unix_ns, text)
SELECT name, ({_FIRST_ENTRY} + serial / {_POSTS_PER_ENTRY}) << 16 | serial % {_POSTS_PER_ENTRY},
  1700000000000000000 + serial * 1000000, :text
FROM (
  SELECT name, k * :users + id * {_PRIME} % :users AS serial
  FROM people CROSS JOIN numbers WHERE k < {_POSTS_PER_USER}
)
"""
_Follow: TypeAlias = tuple[str, str]


@dataclass(frozen=True, slots=True)
class Shape:
    name: str
    draw_follows: Callable[[random.Random], float]
    zipf: float  # the exponent; with a higher one, the first authors have more followers


POWER_LAW = Shape("power-law", lambda rng: 9.4 * rng.paretovariate(1.8), 0.9)
"""About 20 follows on average. Half of all users follow the first author."""
LIKE_TWITTER = Shape("like-twitter", lambda rng: rng.lognormvariate(2.5, 1.135), 0.5)
"""As in SNAP's ego-Twitter (McAuley and Leskovec, 2012): 23 follows on average, 84 for a user who is drawn by follows,
and about 3,000 followers at most."""


def user(number: int) -> str:
    return f"user{number:07d}"


def fan(number: int) -> str:
    return f"fan{number}"


def followers(follows: int) -> list[str]:
    """Return the users that follow 20 or 2,000 others. In a smaller graph, they follow all."""
    return [f"follows{follows}.{n}" for n in range(_FOLLOWERS[follows])]


def cached(checkout: Checkout, folder: Path, users: int, sizes: Sizes, shape: Shape = POWER_LAW) -> Path:
    """Return a backup with this many users, in the schema of the checkout. Generate it if `folder` lacks it."""
    folder.mkdir(parents=True, exist_ok=True)
    new = folder / "unfinished.db"
    new.unlink(missing_ok=True)
    done = subprocess.run((checkout.python, "-P", "-c", _WRITE_EMPTY, new), capture_output=True, text=True)
    if done.returncode:
        raise CannotRun(f"cannot create {new}: {done.stderr.strip()[-300:]}")
    fans = max(sizes.crowd, sizes.course_clients)
    recipe = hashlib.sha256(new.read_bytes() + Path(__file__).read_bytes()).hexdigest()[:8]
    path = folder / f"{shape.name}-{users}-users-{fans}-fans-seed-{sizes.seed}-{recipe}.db"
    if path.exists():
        new.unlink()
    else:
        with closing(sqlite3.connect(new, isolation_level=None)) as database:
            _fill(database, users, fans, shape, random.Random(sizes.seed))
        subprocess.run((sys.executable, "-P", "-c", _SEAL, new), check=True)  # the module sqlite3 writes no checksums
        new.rename(path)
    return path


def _fill(database: sqlite3.Connection, users: int, fans: int, shape: Shape, rng: random.Random) -> None:
    database.executescript("""
        PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; PRAGMA cache_size = -500000; PRAGMA threads = 2;
        CREATE TEMP TABLE people(id INTEGER PRIMARY KEY, name TEXT, degree INTEGER, chance REAL);
        CREATE TEMP TABLE numbers(k INTEGER PRIMARY KEY);
        BEGIN""")
    indexes = database.execute("SELECT name, sql FROM sqlite_master WHERE type = 'index' AND sql NOT NULL").fetchall()
    for name, _ in indexes:  # it is faster to sort once
        database.execute(f"DROP INDEX {name}")
    database.executemany("INSERT INTO numbers VALUES (?)", ((k,) for k in range(_MAX_FOLLOWS)))
    people = ((n, user(n), round(shape.draw_follows(rng)), rng.random()) for n in range(users))
    database.executemany(f"INSERT INTO people VALUES (?, ?, min(?, {_MAX_FOLLOWS}), ?)", people)
    fixed = list(_fixed_follows(users, fans, rng))
    database.executemany("INSERT INTO follows(user, target, since, until) VALUES (?, ?, 2 << 16, 1 << 62)", fixed)
    clients = sorted({STAR, *(name for name, _ in fixed)})
    database.executemany("INSERT INTO users(name, since) VALUES (?, 1 << 16)", ((name,) for name in clients))
    database.execute("INSERT INTO users(name, since) SELECT name, 1 << 16 FROM people")
    database.execute(_FOLLOWS, {"users": users, "zipf": shape.zipf})
    database.execute(_POSTS, {"users": users, "text": _TEXT})
    for _, sql in indexes:
        database.execute(sql)
    database.execute("UPDATE meta SET applied_index = ?", (_FIRST_ENTRY + users * _POSTS_PER_USER // _POSTS_PER_ENTRY,))
    database.execute("COMMIT")


def _fixed_follows(users: int, fans: int, rng: random.Random) -> Iterator[_Follow]:
    yield from ((fan(n), STAR) for n in range(fans))
    for follows in _FOLLOWERS:
        for name in followers(follows):
            yield from ((name, user(n)) for n in rng.sample(range(users), min(follows, users)))
