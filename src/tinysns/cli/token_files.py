"""The files with the tokens of `sns`, which only their owner can read.

    tokens/CLUSTER/NAME.NUMBER.RANDOM.token   a token; the highest NUMBER is the newest
    tokens/CLUSTER/cluster.txt                the CAs, routers and host with which these were stored
    tokens/CLUSTER/also-OTHER                 the user says that the cluster OTHER is this one
    tokens/NAME.token, tokens/NAME.next       a token of an unknown cluster, as release 0.9.0 stored it

Each token gets a file of its own before it is sent, and no file ever changes. So neither an interrupted or concurrent
command nor a case-insensitive file system can destroy a token, and the earlier ones are there after a restore.

CLUSTER is a hash of the CA, because TLS authenticates nothing else, and because a restore changes the cluster's id.
"""

import hashlib
import os
import re
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Self
from urllib.parse import quote

import click

from tinysns.cli import client_config
from tinysns.rpc.bearer import check_token
from tinysns.runtime.text_files import BYTE_ORDER_MARK, read_certificates, read_text

_FILE = re.compile(r"(.*)\.(\d+)\.\w+\.token")
_CERTIFICATE = re.compile(rb"-BEGIN [A-Z0-9 ]*CERTIFICATE-+([^-]+)")
_DESCRIPTION = "cluster.txt"


@dataclass(frozen=True, slots=True)
class Cluster:
    """What this machine knows about a cluster before it connects. `hosts`: this machine, if it belongs to it."""

    cas: frozenset[str]
    routers: frozenset[str]
    hosts: frozenset[str]

    @classmethod
    def at(cls, routers: Iterable[str], ca: Path) -> Self:
        cas = (_hash(b"".join(pem.split())) for pem in _CERTIFICATE.findall(read_certificates(ca)))
        config = client_config.CONFIG.parent
        is_host = ca == config / "tls/ca.pem" and any(os.path.exists(config / f"{k}.toml") for k in ("slave", "router"))
        return cls(frozenset(cas), frozenset(routers), frozenset([os.uname().nodename] if is_host else []))

    @classmethod
    def of_folder(cls, folder: Path) -> Self:
        lines = list[tuple[str, str, str]]()
        with suppress(OSError):
            lines = [line.partition(" ") for line in read_text(folder / _DESCRIPTION).splitlines()]
        return cls(*(frozenset(value for key, _, value in lines if key == kind) for kind in ("ca", "router", "host")))

    @property
    def name(self) -> str:
        """The name of its folder. Several CAs can be those of several clusters, so the routers then count, too."""
        return _hash(" ".join(sorted(self.cas | self.routers if len(self.cas) > 1 else self.cas)).encode())

    def lines(self) -> set[str]:
        kinds = {"ca": self.cas, "router": self.routers, "host": self.hosts}
        return {f"{kind} {value}\n" for kind, values in kinds.items() for value in values}

    def succeeds(self, folder: Path) -> bool:
        """Return whether this is the cluster of that folder with another CA file.

        A shared CA alone proves nothing, because any cluster can hand out a file that includes the CA of another.
        On a host, only root can replace the CA, and root can read the tokens anyway.
        """
        earlier = self.of_folder(folder)
        is_rotating = self.cas & earlier.cas and self.routers & earlier.routers
        return bool(is_rotating or self.hosts & earlier.hosts) or os.path.exists(self.consent_in(folder))

    def consent_in(self, folder: Path) -> Path:
        """Return the file with which the user gives this cluster the tokens of that folder."""
        return folder / f"also-{self.name}"


def of_clusters(user: str) -> list[Path]:
    """Return the files of this name for all clusters, newest first."""
    root, name, found = _root(), quote(user, safe=""), list[tuple[int, Path]]()
    for folder in [root / cluster for cluster in _names(root)] if root else ():
        matches = (_FILE.fullmatch(file) for file in _names(folder) if file.startswith(name))
        found += ((int(match[2]), folder / match[0]) for match in matches if match and match[1] == name)
    return [file for _, file in sorted(found, reverse=True)]


def of_unknown_cluster(user: str) -> list[Path]:
    root, name = _root(), quote(user, safe="")
    return [file for end in ("token", "next") if root and os.path.isfile(file := root / f"{name}.{end}")]


def read(file: Path) -> str:
    """Return the token; empty if it was never completely stored. Raise SettingsMissing."""
    try:
        return checked(read_text(file), str(file))
    except FileNotFoundError:  # the cluster has just rejected the `sns register` that stored it
        return ""
    except OSError as e:
        raise client_config.SettingsMissing(f"cannot read the token in {file}: {e.strerror}") from None


def checked(text: str, where: str) -> str:
    """Return the token in this text. Raise SettingsMissing."""
    token = text.removeprefix(BYTE_ORDER_MARK).strip()
    try:
        check_token(token)
    except ValueError as e:
        raise client_config.SettingsMissing(f"{where}: {e}") from None
    return token


def store(cluster: Cluster, user: str, token: str) -> Path:
    """Write the token to a new file, which is on disk when this returns it. Raise click.ClickException."""
    import tempfile  # slow to import

    if (root := _root()) is None:
        raise click.ClickException("this user has no home folder for tokens; set XDG_CONFIG_HOME to a folder")
    folder, file = root / cluster.name, None
    number = max((int(earlier.name.split(".")[-3]) for earlier in of_clusters(user)), default=0) + 1
    try:
        root.mkdir(parents=True, exist_ok=True, mode=0o700)
        folder.mkdir(exist_ok=True, mode=0o700)
        _append(folder / _DESCRIPTION, "".join(sorted(cluster.lines() - Cluster.of_folder(folder).lines())))
        descriptor, file = tempfile.mkstemp(".token", f"{quote(user, safe='')}.{number}.", folder)
        _append(descriptor, token)
    except OSError as e:
        if file:
            Path(file).unlink(missing_ok=True)
        raise click.ClickException(
            f"cannot store the token in {folder} ({e.strerror}); set XDG_CONFIG_HOME to another folder"
        ) from None
    for parent in Path(file).parents[:4]:  # the folders may be new, too
        _sync(parent)
    return Path(file)


def _append(file: Path | int, text: str) -> None:
    with open(file, "a", encoding="utf-8") as opened:
        opened.write(text)
        opened.flush()
        os.fsync(opened.fileno())


def _sync(folder: Path) -> None:
    with suppress(OSError):  # Windows cannot open a folder
        descriptor = os.open(folder, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)


def _names(folder: Path) -> list[str]:
    try:
        return os.listdir(folder)
    except OSError:  # also if it is closed: most names need no token
        return []


def _hash(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()[:24]


def _root() -> Path | None:
    try:
        return Path(os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config", "tinysns", "tokens")
    except RuntimeError:  # a user id without an entry in /etc/passwd, as in containers
        return None
