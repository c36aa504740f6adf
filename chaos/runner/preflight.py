"""Checks before a run which faults the hosts support, and whether the cluster is healthy."""

import time
from collections.abc import Iterable, Sequence
from dataclasses import replace

from chaos.errors import CannotRun
from chaos.faults import FAULTS
from chaos.hosts.inventory import ANY, Inventory
from chaos.hosts.remotes import Remotes
from chaos.hosts.status import ClusterView, look
from chaos.records.kinds import Target, fault_name
from chaos.records.plan import KILLS, Plan, unknown_key
from chaos.waiting import NotYet, retry
from tinysns.operators.states import MasterState, RouterState, SlaveState

Name = tuple[str, str]  # kind and target, as in the registry

_UNANSWERED_ATTEMPTS = 5  # attempts without any answer until the network counts as unreachable
_AGAIN_SECONDS = 0.25
_IF_UNREACHABLE = (
    "open each port for this machine in the firewall. To see whether the service runs, run playbooks/status.yml"
)
_IN_PLAYGROUND = "start `sns play` again"
_IF_NONE_ANSWERS = ". Behind a NAT, set service_public_ip. For the lab, put `sudo lab/hosts exec` before the command"


def read_faults(text: str, has_readers: bool = False) -> Sequence[Name]:
    """Parse the option --faults: "all", or kinds and "kind:target" with commas. "kill" alone means the default mixture.

    Without `has_readers`, the result has the target `reader` only where the text names it.
    Raises CannotRun for an unknown fault.
    """
    if text == "kill":
        return (*KILLS, ("kill", "leader"), ("kill", "reader")) if has_readers else KILLS
    found: dict[Name, None] = {}
    for word in text.split(","):
        kind, _, target = word.strip().partition(":")
        of_kind = [name for name in FAULTS if kind in ("all", name[0])]
        if target:
            names = [name for name in of_kind if name[1] == target]
        else:
            names = [name for name in of_kind if has_readers or name[1] != Target.READER]
        if of_kind and not names:
            targets = ", ".join(dict.fromkeys(target for _, target in of_kind))
            raise CannotRun(f"there is no fault {word.strip()!r}; the targets of {kind} are: {targets}")
        if not names:
            known = ", ".join(dict.fromkeys(kind for kind, _ in FAULTS))
            raise CannotRun(f"there is no fault {word.strip()!r}; choose from: {known}")
        found |= dict.fromkeys(names)
    return tuple(found)


def read_budgets(words: Iterable[str]) -> dict[str, float]:
    """Parse texts such as "kill=200" into limits in ms, by kind of fault. Raises CannotRun."""
    found = {}
    for word in words:
        kind, _, ms = word.partition("=")
        if kind not in {kind for kind, _ in FAULTS} or not ms.isdecimal():
            raise CannotRun(f"--budget {word} must be the kind of a fault and milliseconds, as in --budget kill=200")
        found[kind] = float(ms)
    return found


def split_by_support(remotes: Remotes, wanted: Sequence[Name]) -> tuple[tuple[Name, ...], tuple[str, ...]]:
    """Return the faults that the hosts support, and a sentence for each of the others.

    Raises CannotRun for faults that are impossible in the playground.
    """
    of_hosts = dict.fromkeys(kind for kind, target in wanted if FAULTS[kind, target].needs_real_host)
    if of_hosts and remotes.inventory.is_playground:
        raise CannotRun(f"{', '.join(of_hosts)}: only possible on real hosts; start some with `sudo make demo`")
    reasons = {name: FAULTS[name].available(remotes) for name in dict.fromkeys(wanted)}
    possible = tuple(name for name in wanted if not reasons[name])
    return possible, tuple(f"{fault_name(*name)}: {why}" for name, why in reasons.items() if why)


def check_plan(remotes: Remotes, plan: Plan) -> None:
    """Raise CannotRun unless all faults of the plan and of its budgets are known, and the hosts support them."""
    if problem := unknown_key(plan.budgets_ms, {kind for kind, _ in FAULTS}, "budgets_ms in the plan"):
        raise CannotRun(f"{problem}; see `sns-chaos faults`")
    names = [(step.kind, step.target) for step in plan.steps]
    unknown = [fault_name(*name) for name in names if name not in FAULTS]
    if unknown:
        raise CannotRun(f"the plan has unknown faults: {', '.join(unknown)}; see `sns-chaos faults`")
    _, impossible = split_by_support(remotes, names)
    if impossible:
        raise CannotRun(f"the hosts do not support all faults of the plan: {'; '.join(impossible)}")


def choose_addresses(inventory: Inventory) -> Inventory:
    """Return the inventory with the addresses at which more processes answer: the private or the public ones.

    Raises CannotRun if none answers.
    """
    choices = [inventory]
    if any(host.public_ip != host.called_ip for host in inventory.hosts):
        choices.append(replace(inventory, hosts=tuple(replace(h, called_ip=h.public_ip) for h in inventory.hosts)))
    for _ in range(_UNANSWERED_ATTEMPTS):
        answers = []
        for choice in choices:
            answered, silent = _split_by_answer(look(choice))
            if not silent:
                return choice
            answers.append(len(answered))
        if any(answers):
            return choices[answers.index(max(answers))]
        time.sleep(_AGAIN_SECONDS)
    ips = dict.fromkeys(host.called_ip or host.service_ip for choice in choices for host in choice.hosts)
    ports = sorted({port for h in inventory.hosts for port in (h.router_port, h.master_port, h.slave_port) if port})
    tried = f"{', '.join(ips)} (ports {', '.join(map(str, ports))})"
    remedy = _IN_PLAYGROUND if inventory.is_playground else _IF_UNREACHABLE + _IF_NONE_ANSWERS
    raise CannotRun(f"no process of the service answers at {tried}; {remedy}")


def check_healthy(inventory: Inventory, seconds: float) -> ClusterView:
    """Wait until the cluster is healthy, and return its status.

    Raises CannotRun, for example if the user has not allowed faults in this cluster.
    """
    choose_addresses(inventory)  # without any answer, do not wait
    cluster = _wait_until_healthy(inventory, seconds)
    for host, master in zip(inventory.masters, cluster.masters, strict=True):
        if host.allowed_cluster not in (ANY, master.cluster_id):
            other = f", only in {host.allowed_cluster}" if host.allowed_cluster else ""
            raise CannotRun(
                f"faults are not allowed in this cluster{other}; run sns-chaos with `--allow {master.cluster_id}`,"
                f" or add `chaos_cluster: {master.cluster_id}` to the vars of {inventory.path}"
            )
    return cluster


def _wait_until_healthy(inventory: Inventory, seconds: float) -> ClusterView:
    """Raises CannotRun after `seconds`, and names the addresses that do not answer."""
    silent: list[str] = []

    def attempt() -> ClusterView:
        nonlocal silent
        cluster = look(inventory)
        _, silent = _split_by_answer(cluster)
        return cluster.ready()

    try:
        return retry(attempt, seconds)
    except NotYet as e:
        if inventory.is_playground:
            remedy = _IN_PLAYGROUND
        elif silent:
            remedy = f"nothing answers at {', '.join(silent)}: {_IF_UNREACHABLE}"
        else:
            remedy = "for the next steps, run playbooks/status.yml"
        raise CannotRun(f"the cluster is not healthy {e}; {remedy}") from e


def _split_by_answer(cluster: ClusterView) -> tuple[list[str], list[str]]:
    """Return the addresses of the processes that have answered, and those of the others."""
    processes: tuple[RouterState | MasterState | SlaveState, ...]
    processes = (*cluster.all_routers, *cluster.masters, *cluster.slaves)
    return [one.address for one in processes if one.pid], [one.address for one in processes if not one.pid]
