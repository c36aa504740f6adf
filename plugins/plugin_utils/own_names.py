"""Lists the names that any release creates in its folders. Playbooks delete only these, and leave all other entries.

    own_names.py describe USER CONFIG DATA RUNTIME RELEASES   prints facts for describe_host.py
    own_names.py remove KIND FOLDER [KIND FOLDER ...]         prints "removed FOLDER", and "kept PATH" for other entries

Other programs also use names such as `cluster.json`. So they count as ours only in a folder with a *marker*: a file
that every release puts there. Hosts run this file as a script, with Python 3.9 or newer.
"""

from __future__ import annotations

import contextlib
import errno
import json
import os
import pwd
import re
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

_WHOLE = "/.*"  # ends the pattern of a folder that goes with all its content: a temporary one, or code
_SQLITE = r"(-wal|-shm|-journal|-copying|-progress|(-differs|-sources)(\.new)?)?"
_MEMBER = (
    r"log/(\d{16}\.(raftlog|raftlog\.reserved|rewrite)|LOCK|unreadable|diverged)",
    rf"state/\d+b*/sns\.db{_SQLITE}",
    r"state/(incoming|converting|outgoing-\w{8})" + _WHOLE,
    rf"state/corrupt/(sns\.db{_SQLITE}|repairs\.json(\.new)?)",
    r"state/current(\.new)?",
    r"(log|state|state/\d+b*|state/corrupt)/",
    r"(rolled_back|unreadable_state)(\.new)?",
)
_REPLACED = "replaced-([0-9a-f-]{36}|unknown)/"
_RELEASE = ("zz-complete", "python" + _WHOLE, "site" + _WHOLE)  # zz-complete marks a whole release, so it goes first
_RELEASE_ID = "[0-9a-f]{12,}/"
_DRAFTS_OF_MARKERS = ("client.toml.new", "invitation.json.new", "inventories.new")  # a first deploy can leave them
_ANSIBLES_DRAFT = r"\.ansible_tmp\w{8}"

# Regular expressions for the paths below a folder of each kind. The path of a folder ends with a slash.
# They stand in the order of deletion. Markers come last, so that another run can continue an interrupted one.
OWN_NAMES = {
    "data": (
        *_MEMBER,
        *(_REPLACED + name for name in (*_MEMBER, r"cluster\.json", "")),
        rf"restoring/(sns\.db{_SQLITE}|plan\.json(\.new)?)",
        "restoring/",
        # Releases up to 0.6.0 call an upload backup.db. That name is missing here, because operators use it as well.
        rf"({_ANSIBLES_DRAFT})?\.tinysns-upload{_SQLITE}",
        r"\.tinysns-draft-[0-9a-f]{32}(\.db|\.db-journal)?",
        r"\.tinysns-draft-[0-9a-f]{32}\.d" + _WHOLE,
        r"(cluster\.json|invitation\.json|incarnation)\.new",
        "incarnation",
        r"cluster\.json|invitation\.json",
    ),
    "config": (
        r"tls/(ca|master|operator|router)\.pem(\.new)?",
        rf"tls/{_ANSIBLES_DRAFT}\w+\.pem",
        "tls/",
        r"(previous|earlier)\.tar(\.new)?|upgrading",
        rf"({_ANSIBLES_DRAFT})?(client|master|slave|router)\.toml(\.new)?",
    ),
    "runtime": (
        r"(master|slave|router)\.(diary|diary\.1|failure|problem|new|loaded|loaded\.new)",
        r"master\.lock|slave\.sock|stopping|failed-starts|quick-restart\.\d+",
    ),
    "release": _RELEASE,
    "releases": (*(_RELEASE_ID + name for name in (*_RELEASE, "")), r"\.unpacking" + _WHOLE),
    "ca": (  # on the control machine
        r"[\w.@+-]+\.(master|operator|router)\.(pem|new)",
        r"ca\.(pem|key|new)|next\.(key|new)",
        r"inventories(\.new)?",
    ),
}

MAX_NAMED = 10  # other entries of one folder; the rest is counted


class Entries(NamedTuple):
    """The content of a folder, as paths below it. The path of a folder ends with a slash."""

    own: list[str]  # in the order of deletion
    others: list[str]  # without the content of other folders


def entries(kind: str, folder: Path) -> Entries:
    """Divide the content of a folder by its names alone.

    A folder of ours can be a link or a mount point. But one that is deleted whole then counts as another's.
    """
    ranks: dict[str, int] = {}
    others, unread = [], [""]
    while unread:
        parent = unread.pop()
        for entry in _listing(folder / parent):
            is_folder = _is_folder(entry)
            name = parent + entry.name + "/" * is_folder
            pattern = next((one for one in OWN_NAMES[kind] if re.fullmatch(one, name)), None)
            if pattern is None or (pattern.endswith(_WHOLE) and (entry.is_symlink() or os.path.ismount(entry))):
                others.append(name)
                continue
            ranks[name] = OWN_NAMES[kind].index(pattern)
            if is_folder and not pattern.endswith(_WHOLE):
                unread.append(name)
    own = sorted(ranks, key=lambda name: (ranks[name], -len(name)))
    return Entries(own, sorted(name for name in others if Path(name).name != "lost+found"))


def _listing(folder: Path) -> list[os.DirEntry[str]]:
    try:
        return list(os.scandir(folder))
    except FileNotFoundError:  # a running master renames and removes its folders
        return []


def _is_folder(entry: os.DirEntry[str]) -> bool:
    """Root follows no link that the service's user has laid to a folder of someone else."""
    if not entry.is_symlink():
        return entry.is_dir()  # as it was listed, because it may have been renamed since
    return os.path.isdir(entry) and entry.stat(follow_symlinks=False).st_uid in (0, entry.stat().st_uid)


def has_marker(kind: str, folder: Path) -> bool:
    if kind == "config":
        files = ("client.toml", "master.toml", "slave.toml", "router.toml")
        return any("# written by ansible" in _lines(folder / name) for name in files)
    if kind == "data":
        identities = _lines(folder / "cluster.json") + _lines(folder / "invitation.json")
        is_damaged = all(os.path.isfile(folder / name) for name in ("cluster.json", "incarnation"))
        return is_damaged or any(line.startswith('{"cluster_id": ') for line in identities)
    if kind == "ca":  # old releases keep no record of the inventories
        has_whole_ca = all(os.path.isfile(folder / name) for name in ("ca.pem", "ca.key"))
        return has_whole_ca or os.path.isfile(folder / "inventories")
    return True  # the names themselves identify the service


def unmarked_file(kind: str, folder: Path, own: list[str]) -> str:
    """Return a file that has one of our names, in a folder without a marker; empty if there is none."""
    files = (name for name in own if not name.endswith("/") and name not in _DRAFTS_OF_MARKERS)
    return "" if has_marker(kind, folder) else next(files, "")


def remove(kind: str, folder: Path) -> tuple[bool, list[Path]]:
    """Delete our names, and then the folder if it is empty. Return whether anything has changed, and what is left.

    A mount point stays. So do a symbolic link and its target, because the next data belongs on the same disk.
    """
    if not folder.is_dir():
        return False, [folder] if os.path.lexists(folder) else []
    own, others = entries(kind, folder)
    if unmarked_file(kind, folder, own):
        return False, sorted(folder.iterdir())
    deleted = [name for name in own if _delete(kind, folder, name)]
    is_gone = len(folder.parts) > 2 and _delete_if_empty(folder)  # never /srv or /mnt
    return bool(deleted) or is_gone, [folder / name for name in others]


def named(paths: list[Path]) -> list[str]:
    """Return a line for each of the first paths, whichever bytes they have, and one that counts the rest."""
    texts = (os.fsencode(path).decode(errors="backslashreplace") for path in paths[:MAX_NAMED])
    rest = [f"{len(paths) - MAX_NAMED} more"] if len(paths) > MAX_NAMED else []
    return [text if text.isprintable() else ascii(text) for text in texts] + rest


def describe(user: str, folders: dict[str, Path]) -> dict[str, object]:
    """Return these facts about the folder of each kind.

    foreign    for each setting of a folder: a file that the service would overwrite, or ""
    shared     for each folder that has other entries: one of them, its owner, and whether `user` can write to it
    has_data   whether the data folder has its marker
    """
    foreign, shared = {}, {}
    for kind, folder in folders.items():
        own, others = Entries([], [])
        with contextlib.suppress(OSError):  # it is a file, or only root can read it
            own, others = entries(kind, folder)
        foreign[f"tinysns_{kind}"] = folder.name if os.path.isfile(folder) else unmarked_file(kind, folder, own)
        if others:
            shared[str(folder)] = _sharing(folder, others[0], user)
        if kind == "config" and (beside_keys := [name for name in others if re.match("tls/.", name)]):
            shared[str(folder / "tls")] = _sharing(folder / "tls", beside_keys[0].removeprefix("tls/"), user)
    return {"foreign": foreign, "shared": shared, "has_data": has_marker("data", folders["data"])}


def _sharing(folder: Path, other: str, user: str) -> dict[str, object]:
    owner, is_writable = str(folder.stat().st_uid), False
    with contextlib.suppress(KeyError):  # the owner has no name
        owner = folder.owner()
    with contextlib.suppress(KeyError, OSError):  # the user does not exist yet, or we are not root
        group = pwd.getpwnam(user).pw_gid
        test = ("test", "-r", folder, "-a", "-w", folder, "-a", "-x", folder)
        is_writable = not subprocess.call(test, user=user, group=group, extra_groups=os.getgrouplist(user, group))
    return {"entry": named([Path(other)])[0], "owner": owner, "is_writable": is_writable}


def _delete(kind: str, folder: Path, name: str) -> bool:
    """Return False for a folder that stays: it holds other entries, or is a mount point or a link."""
    if not os.path.lexists(folder / name):  # two links can lead to one folder
        return False
    if not name.endswith("/"):
        (folder / name).unlink()
    elif any(pattern.endswith(_WHOLE) and re.fullmatch(pattern, name) for pattern in OWN_NAMES[kind]):
        subprocess.run(("rm", "-r", "--one-file-system", folder / name), check=True)
    else:
        return _delete_if_empty(folder / name)
    return True


def _delete_if_empty(folder: Path) -> bool:
    try:
        folder.rmdir()
    except OSError as error:
        if error.errno not in (errno.ENOTEMPTY, errno.EEXIST, errno.EBUSY, errno.ENOTDIR):  # a mount point, a link
            raise
        return False
    return True


def _lines(path: Path) -> list[str]:
    try:
        return path.read_text(errors="replace").splitlines()
    except OSError:
        return []


def main(command: str, *words: str) -> None:
    if command == "describe":
        kinds = ("config", "data", "runtime", "releases")
        print(json.dumps(describe(words[0], dict(zip(kinds, map(Path, words[1:]))))))
        return
    for kind, folder in zip(words[::2], map(Path, words[1::2])):
        try:
            is_changed, kept = remove(kind, folder)
        except (OSError, subprocess.CalledProcessError) as error:
            sys.exit(f"cannot clean {folder}: {error}; fix that, and run the same playbook again")
        if is_changed:
            print(f"removed {folder}")
        for line in named(kept):
            print(f"kept {line}")


if __name__ == "__main__":
    main(*sys.argv[1:])
