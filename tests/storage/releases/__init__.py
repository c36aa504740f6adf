"""Data of each release: folders of four masters, and what the service answered from them.

data-RELEASE.tar.xz holds one folder, with HOST/data of the hosts h1 to h4. answers-RELEASE.json.xz holds the list (all
users, followers, following) and the timeline (position, author, text, time) of each user. Registered names are under
the key `registered`, with their tokens.

The data of 0.3.0 also has a reader (h4), deleted posts, and an expiry after a new limit on posts. "0.3.0-members" is
a second cluster of that release, with a reader, deleted posts and changed members. Its answers also have the keys
`authors` (the posts of each user) and `members`. record.py has written the files of later releases.
"""

import json
import lzma
import tarfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tinysns.client import Listing, TimelinePost

RELEASES = ("0.1.0", "0.1.1", "0.2.0", "0.3.0", "0.3.0-members", "0.4.0")
READERS = {"0.3.0": 1, "0.3.0-members": 1, "0.4.0": 1}  # so many of the last hosts have no vote
HOSTS = ("h1", "h2", "h3", "h4")
_HERE = Path(__file__).parent


@dataclass(frozen=True)
class User:
    listing: Listing
    timeline: list[TimelinePost]
    token: str = ""  # empty: the name is not registered
    former_tokens: tuple[str, ...] = ()


def unpack(release: str, folder: Path) -> None:
    """Write HOST/data for each host into this folder."""
    with tarfile.open(_HERE / f"data-{release}.tar.xz") as archive:
        for member in archive:
            if (file := archive.extractfile(member)) is not None:
                path = folder.joinpath(*Path(member.name).parts[1:])
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_bytes(file.read())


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


def members(release: str) -> tuple[list[int], list[int], int] | None:
    """Return the node ids of voters and learners, and the next free one. None if the answers lack them."""
    found = _answers(release).get("members")
    return (found["voters"], found["learners"], found["next_node"]) if found else None


def _answers(release: str) -> Any:
    return json.loads(lzma.decompress((_HERE / f"answers-{release}.json.xz").read_bytes()))
