"""Data of each release: folders of four masters, and what the service answered from them.

data-RELEASE.tar.xz holds one folder, with HOST/data of the hosts h1 to h4. answers-RELEASE.json.xz holds the list (all
users, followers, following) and the timeline (position, author, text, time) of each user. Registered names are under
the key `registered`, with their tokens. `Details` describes the other keys.

Some releases have two clusters. From 0.3.0 on, each has a reader (h4) and deleted posts. They differ in this:

    0.3.0           an expiry after a new limit on posts
    0.3.0-members   changed members
    0.4.0           posts that were dropped as new ones arrived
    0.4.0-keys      recorded post keys, a sign-up, a rise of the level, and an expiry that the state of h4 lacks
    0.5.0           level 5: deletions and posts with keys are numbered writes in its log
    0.5.0-commands  recorded commands with their answers, changed members, and entries that the state of h3 lacks
    0.6.0           the format of 0.5.0, without log files that are kept for reuse
    0.6.0-copying   as 0.5.0-commands, with an unfinished checkpoint on h1, a client.toml, and a failed start
    0.7.0           an index of the posts
    0.7.0-unindexed as 0.6.0-copying, with the index of the posts on every host except h4
    0.8.0           the format of 0.7.0
    0.8.0-backup    as 0.7.0-unindexed. backup-0.8.0.db.xz is its backup, the first with a checksum
    0.9.0           the format of 0.8.0
    0.9.0-unary     as 0.7.0-unindexed, with recorded unary writes and their replies
    0.10.0          level 6: page checksums, keys that last a day, and a token that an operator has set. From here on,
                    each release has its backup-RELEASE.db.xz

record.py writes the files of a new release.
"""

import json
import lzma
import tarfile
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import msgspec

from tinysns.client import Listing, TimelinePost

RELEASES = (
    *("0.1.0", "0.1.1", "0.2.0", "0.3.0", "0.3.0-members", "0.4.0", "0.4.0-keys"),
    *("0.5.0", "0.5.0-commands", "0.6.0", "0.6.0-copying", "0.7.0", "0.7.0-unindexed", "0.8.0"),
    *("0.8.0-backup", "0.9.0", "0.9.0-unary", "0.10.0"),
)
WITH_BACKUP = RELEASES[RELEASES.index("0.10.0") :]
HOSTS = ("h1", "h2", "h3", "h4")
_HERE = Path(__file__).parent


@dataclass(frozen=True)
class User:
    listing: Listing
    timeline: list[TimelinePost]
    token: str = ""  # empty: the name is not registered
    former_tokens: tuple[str, ...] = ()


@dataclass(frozen=True)
class Members:
    voters: list[int]
    learners: list[int]
    next_node: int


@dataclass(frozen=True)
class KeyedPost:
    author: str
    token: str
    texts: list[str]
    key: str
    position: int


@dataclass(frozen=True)
class ResumedTimeline:
    user: str
    after_position: int
    deletions: list[tuple[str, int]]  # author and position, sorted


@dataclass(frozen=True)
class Command:
    """A numbered write that a client has sent, and its answer."""

    command: str  # its bytes, in hexadecimal digits
    token: str
    outcome: str
    position: int


@dataclass(frozen=True)
class UnaryWrite:
    """A unary call with an idempotency key, and its result. Messages are in hexadecimal digits."""

    method: str
    request: str
    token: str
    status: str
    reply: str


@dataclass(frozen=True)
class Details:
    """Answers that only some releases have recorded."""

    members: Members | None = None
    keys: tuple[KeyedPost, ...] = ()
    sign_ups: tuple[tuple[str, str], ...] = ()  # name and token
    deleted: tuple[tuple[str, int], ...] = ()  # author and position
    resumed: tuple[ResumedTimeline, ...] = ()
    level: int | None = None
    limit_posts: int | None = None
    commands: tuple[Command, ...] = ()
    unary: tuple[UnaryWrite, ...] = ()
    unapplied: dict[str, tuple[int, int]] = field(default_factory=dict)  # by host: the end of its state and of its log
    copying: dict[str, int] = field(default_factory=dict)  # by host: the index of its unfinished checkpoint
    client_toml: str = ""  # with FOLDER for that of the cluster, and ROUTERS for its routers
    failed_start: dict[str, str] = field(default_factory=dict)  # the texts of the files, by name
    post_keys: dict[str, bool] = field(default_factory=dict)  # by host: whether its state has the index of the posts


def readers(release: str) -> int:
    """Return how many of the last hosts have no vote."""
    return int(RELEASES.index(release) >= RELEASES.index("0.3.0"))


def unpack(release: str, folder: Path) -> None:
    """Write HOST/data for each host into this folder."""
    with tarfile.open(_HERE / f"data-{release}.tar.xz") as archive:
        for member in archive:
            if (file := archive.extractfile(member)) is not None:
                path = folder.joinpath(*Path(member.name).parts[1:])
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_bytes(file.read())


def unpack_backup(release: str, file: Path) -> None:
    file.write_bytes(lzma.decompress((_HERE / f"backup-{release}.db.xz").read_bytes()))


def users(release: str) -> dict[str, User]:
    """Return all users by name, with what the release answered for them."""
    found = _answers(release)
    unregistered = {name: {"list": one, "timeline": found["timelines"][name]} for name, one in found["lists"].items()}
    return {
        name: User(
            Listing(*map(tuple, one["list"])),
            [TimelinePost(*post) for post in one["timeline"]],
            one.get("token", ""),
            tuple(one.get("former_tokens", ())),
        )
        for name, one in (unregistered | found.get("registered", {})).items()
    }


def posts_by_author(release: str) -> dict[str, list[TimelinePost]]:
    """Return the posts of each user, oldest first. Empty if the answers lack them."""
    authors = _answers(release).get("authors", {})
    return {name: [TimelinePost(*post) for post in posts] for name, posts in authors.items()}


def details(release: str) -> Details:
    return msgspec.convert(_answers(release), Details)


def _answers(release: str) -> Any:
    return json.loads(lzma.decompress((_HERE / f"answers-{release}.json.xz").read_bytes()))
