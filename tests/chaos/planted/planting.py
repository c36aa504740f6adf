"""Plants bugs in the servers of a local cluster. A bug replaces one method of the real code.

The servers keep their command lines, because the runner checks these before it sends a signal. So the environment names
the bugs, and site/sitecustomize.py plants them.
"""

import asyncio
import functools
import os
import pkgutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

import tinysns.runtime.grpc_defaults  # noqa: F401  # before gRPC
from tinysns.local.keeper import HOST_VARIABLE

if TYPE_CHECKING:
    from tinysns.local.local_cluster import LocalCluster

_VARIABLE = "PLANTED_BUGS"
_PATHS = (Path(__file__).with_name("site"), Path(__file__).parents[3])


@dataclass(frozen=True, slots=True)
class Bug:
    """`wrong` gets the real method, and then the arguments of the call."""

    kind: str  # of the processes that have it: "master", "slave", "router" or "all"
    method: str  # "module:Class.method". Only servers import it, so quick tests need no compiled member
    wrong: Callable[..., Any]


def bug(kind: str, method: str) -> Callable[[Callable[..., Any]], Bug]:
    """Turn a function into a bug."""
    return functools.partial(Bug, kind, method)


def variables_for(bugs: Sequence[Bug]) -> dict[str, str]:
    """Return the environment variables with which servers have these bugs."""
    return {
        _VARIABLE: " ".join(f"{one.wrong.__module__}:{one.wrong.__name__}" for one in bugs),
        "PYTHONPATH": os.pathsep.join(filter(None, (*map(str, _PATHS), os.environ.get("PYTHONPATH")))),
    }


@contextmanager
def cluster_with(bugs: Sequence[Bug], folder: Path, hosts: int = 3, **options: Any) -> Iterator["LocalCluster"]:
    """Provide a cluster that is ready for clients, and whose servers have these bugs."""
    from unittest.mock import patch  # servers import this module, and must start quickly

    from tinysns.local.local_cluster import LocalCluster

    with patch.dict(os.environ, variables_for(bugs)):
        cluster = LocalCluster(folder, hosts, **options)  # it copies the environment
    with cluster:
        cluster.start()
        asyncio.run(cluster.ready())
        yield cluster


def plant(kind: str) -> None:
    """Plant the bugs for this kind of process in this process."""
    with _starts_file(kind).open("a") as starts:
        starts.write(f"{os.getpid()}\n")
    for one in map(pkgutil.resolve_name, os.environ[_VARIABLE].split()):
        if one.kind in (kind, "all"):
            _replace(one)


def _replace(one: Bug) -> None:
    path, _, name = one.method.rpartition(".")
    owner = pkgutil.resolve_name(path)
    right = getattr(owner, name)  # with several bugs in one method, this is the previous bug
    setattr(owner, name, lambda *arguments, **named: one.wrong(right, *arguments, **named))


def host_folder() -> Path:
    """Return the folder of this server's host, such as .../h1."""
    return Path(os.environ[HOST_VARIABLE])


def is_successor(kind: str) -> bool:
    """Return whether this server's host has had a process of this kind before."""
    return len(_starts_file(kind).read_text().split()) > 1


def _starts_file(kind: str) -> Path:
    return host_folder() / f"{kind}.starts"
