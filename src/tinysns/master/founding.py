"""Create the data of a member, once only.

A member that lost its disk must not be created again. It may have voted, and could vote again in the same term
(ARCHITECTURE.md, rules 7 and 13). So a deployment creates a cluster in two phases, each on all hosts before the next
begins:

    empty --invite(cluster id)--> invited --confirm--> `founded`

An invited member has taken no part in a cluster, so an interrupted deployment can continue. Once a host is `founded`,
an *empty* host beside it has lost its disk. It comes back as another member, with a new node id: `join` creates a log
without members. The new member then waits until the leader adds it (playbooks/replace.yml).

The data folder contains cluster.json and incarnation (this module), log/ (raftnode) and state/ (storage).
"""

import json
from collections.abc import Sequence
from contextlib import closing
from dataclasses import asdict, dataclass
from pathlib import Path

import msgspec
import raftnode

from tinysns.domain.problems import Code, problem
from tinysns.master.member_data import check_not_rolled_back
from tinysns.runtime.access import no_data
from tinysns.runtime.process import CannotStart
from tinysns.runtime.settings import MasterSettings, Member
from tinysns.storage import backups
from tinysns.storage.disk import replace_durably
from tinysns.storage.layout import database_in_force
from tinysns.storage.schema import StateError
from tinysns.storage.state import StateMachine


@dataclass(frozen=True, slots=True)
class Membership:
    """The content of cluster.json, which never changes."""

    cluster_id: str
    node: int


def status(settings: MasterSettings) -> tuple[str, str]:
    """Return `empty`, `invited` or `founded`, and the cluster id, which is empty for an empty host."""
    if (found := _read(settings.data / "cluster.json")) is not None:
        return "founded", str(found["cluster_id"])
    if (found := _read(settings.data / "invitation.json")) is not None:
        return "invited", str(found["cluster_id"])
    return "empty", ""


def invite(settings: MasterSettings, cluster_id: str) -> None:
    """Phase one: invite this host into a cluster. Raise CannotStart if it is a member, or invited into another one."""
    state, known = status(settings)
    if state == "founded" or (state == "invited" and known != cluster_id):
        raise CannotStart(f"{settings.name} is {state} already, in cluster {known}; its data is in {settings.data}")
    replace_durably(settings.data / "invitation.json", json.dumps({"cluster_id": cluster_id}))


def confirm(settings: MasterSettings) -> None:
    """Phase two: create the data of an invited member. Do nothing if it exists. Raise CannotStart if not invited."""
    state, cluster_id = status(settings)
    if state == "founded":
        return
    if state != "invited":
        raise CannotStart(f"{settings.name} has no invitation in {settings.data}; run ansible-playbook deploy.yml")
    _make(settings, cluster_id, settings.members)
    (settings.data / "invitation.json").unlink()


def join(settings: MasterSettings, cluster_id: str) -> None:
    """Create data for a host that joins a cluster. Do nothing if it exists. Raise CannotStart for other data."""
    state, known = status(settings)
    if state == "founded" and known == cluster_id:
        membership(settings)
        return
    if state != "empty":
        raise CannotStart(f"{settings.name} is {state} already, in cluster {known}; its data is in {settings.data}")
    _make(settings, cluster_id, [])


def _make(settings: MasterSettings, cluster_id: str, founders: Sequence[Member]) -> None:
    """Create the log, the state, and then cluster.json, which marks both as complete. Raise CannotStart."""
    # Sorted, so that the log does not depend on the order of succession.
    voters = sorted(m.node for m in founders if m.votes)
    readers = sorted(m.node for m in founders if not m.votes)
    try:
        restored = _restored_index(settings.data, cluster_id)
        raftnode.found(str(settings.data / "log"), voters, max(1, restored), readers)
        _make_state(settings, cluster_id, restored)
    except (raftnode.Unusable, raftnode.InUse, StateError) as e:
        raise CannotStart(
            f"the data in {settings.data} cannot be used: {e}; restore cluster.json beside it if this host was a member"
            f" before, or repeat the interrupted deploy with the same inventory"
        ) from e
    membership = Membership(cluster_id, settings.node)
    replace_durably(settings.data / "cluster.json", json.dumps(asdict(membership)))


def _restored_index(data: Path, cluster_id: str) -> int:
    """Return the log index of the backup that this cluster starts with (restoring.py), or 0 if it starts empty."""
    plan = backups.plan(data)
    return plan.applied_index if plan is not None and plan.cluster_id == cluster_id else 0


def _make_state(settings: MasterSettings, cluster_id: str, restored_index: int) -> None:
    folder = settings.data / "state"
    if database_in_force(folder) is None:
        if restored_index:
            backups.begin(settings.data, folder)
        else:
            StateMachine.create(folder, cluster_id).close()
        return
    with closing(StateMachine.open(folder, cluster_id)) as state:  # from an interrupted call
        if state.applied_index > restored_index:
            raise CannotStart(f"the state in {settings.data} was used already; restore cluster.json beside it")


def membership(settings: MasterSettings) -> Membership:
    """Return the membership of this host.

    Raise CannotStart if it is no member, if its data belongs to another node, or if it must not vote. Raise OSError
    for files that the operating system refuses.
    """
    found = _read(settings.data / "cluster.json")
    if found is None:
        if not settings.data.is_dir():
            sentence = f"the data folder {settings.data} is missing"
            raise CannotStart(no_data(Code.DATA_FOLDER_MISSING, sentence, settings.data))
        sentence = f"{settings.data} holds no member: the first deploy is incomplete, or the disk was lost"
        raise CannotStart(no_data(Code.DATA_FOLDER_EMPTY, sentence, settings.data))
    try:
        mine = msgspec.convert(found, Membership)
    except msgspec.ValidationError as e:
        raise CannotStart(problem(Code.MEMBERSHIP_DAMAGED, f"{settings.data}/cluster.json is damaged")) from e
    if mine.node != settings.node:
        sentence = f"{settings.data} belongs to node {mine.node}, but the settings have node {settings.node}"
        raise CannotStart(problem(Code.DATA_OF_OTHER_MEMBER, sentence))
    check_not_rolled_back(settings)
    return mine


def next_incarnation(data: Path) -> int:
    """Count the starts of this member durably. Return the number of this start, which identifies the process."""
    path = data / "incarnation"
    try:
        incarnation = int(path.read_text()) + 1
    except FileNotFoundError:
        incarnation = 1
    except ValueError as e:
        raise CannotStart(problem(Code.INCARNATION_DAMAGED, f"{path} is damaged")) from e
    if not 0 < incarnation < 1 << 63:  # the native member would reject it at each start
        raise CannotStart(problem(Code.INCARNATION_DAMAGED, f"{path} is damaged: its number is out of range"))
    replace_durably(path, f"{incarnation}\n")
    return incarnation


def _read(path: Path) -> dict[str, object] | None:
    try:
        found = json.loads(path.read_text())
    except FileNotFoundError:
        return None
    except (ValueError, UnicodeDecodeError) as e:
        raise CannotStart(problem(Code.MEMBERSHIP_DAMAGED, f"{path} is damaged ({e})")) from e
    if not isinstance(found, dict):
        raise CannotStart(problem(Code.MEMBERSHIP_DAMAGED, f"{path} is damaged"))
    return found
