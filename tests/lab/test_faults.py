"""Every kind of fault is injected, proved and undone on the deployed service, and none reaches beyond the service."""

import contextlib
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import replace
from pathlib import Path

import pytest

from chaos.faults import FAULTS, BaseFault, CannotInject, Injection, Victim
from chaos.faults.lasting import Place
from chaos.hosts.inventory import Inventory, read_inventory
from chaos.hosts.remotes import Remotes
from chaos.hosts.status import ClusterView
from chaos.records.kinds import ProcessIdentity
from chaos.waiting import retry
from tests.lab import chaos_run
from tests.lab.own_lab import Lab
from tests.lab.service import DATA, FEW, REPOSITORY, SLAVE, Seen, Service

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]  # the first test may deploy

KINDS = tuple(dict.fromkeys(kind for kind, _ in FAULTS))  # from the registry, so that a new kind is tested at once
UNDO_SECONDS = 600
# Everything that lasting faults change on a host.
HOST_STATE = f"""
nft list ruleset; tc qdisc show; ip route; ip xfrm policy
ls -A {DATA}; find {DATA} -name corrupt -o -name '.sns-chaos-*' 2>/dev/null || true
ls /run/sns-chaos 2>/dev/null | grep -vx -e lock -e pid -e runner || true
systemctl list-units --plain --no-legend --state=active 'sns-chaos-*'
od -An /var/lib/lab-clock
group=$(systemctl show -P ControlGroup {SLAVE})
cat /sys/fs/cgroup$group/memory.max 2>/dev/null || cat /sys/fs/cgroup/memory$group/memory.limit_in_bytes
cat /sys/fs/cgroup$group/memory.swap.max /sys/fs/cgroup/memory$group/memory.swappiness 2>/dev/null || true
"""
# Only a delayed packet proves `throttle`, so the leader must send more than its limit lets through at once.
START_BURSTS = """
sns login bursts
systemd-run --quiet --collect --unit=bursts sh -c 'while sleep 0.2; do printf "%05000d\\n" 0; done | sns post bursts -'
until sns posts bursts | grep -q 00000; do sleep 0.2; done
"""
ON_H4 = Victim("h4", ProcessIdentity())
DISK_FAULTS = ("disk-full", "inodes", "disk-stall", "disk-slow", "disks-slow")


@pytest.fixture(scope="module")
def inventory(lab: Lab) -> Inventory:
    with contextlib.chdir(REPOSITORY):
        return read_inventory(Path("inventory/lab.yml"))


@pytest.fixture
def remotes(service: Service, inventory: Inventory) -> Iterator[Remotes]:
    with contextlib.chdir(REPOSITORY), Remotes(inventory) as remotes:  # the power commands are relative paths
        yield remotes


def view(seen: Seen) -> ClusterView:
    status = seen.status
    return ClusterView(status.routers, status.masters, status.slaves, status.backup_routers)


def state_of(remotes: Remotes, victim: Victim) -> dict[str, str]:
    return {host: remotes[host].as_root(HOST_STATE, seconds=120) for host in (victim.host, *victim.together_with)}


def inject(service: Service, remotes: Remotes, fault: BaseFault, victim: Victim) -> Injection:
    """Inject a fault. Only dropped packets of a client prove `clients`, so a client calls all hosts during that one."""
    with ThreadPoolExecutor(1) as pool:
        injection = pool.submit(fault.inject, remotes, victim, UNDO_SECONDS)
        while fault.kind == "clients" and wait([injection], timeout=0.1).not_done:
            service.look()
        return injection.result()


def inject_and_undo(service: Service, remotes: Remotes, kind: str) -> None:
    fault = FAULTS.get((kind, "leader")) or next(one for one in FAULTS.values() if one.kind == kind)
    assert fault.available(remotes) == ""
    victim = retry(lambda: fault.choose(view(service.healthy()), 0.5), 300, CannotInject)
    before = state_of(remotes, victim)
    try:
        assert inject(service, remotes, fault, victim).evidence  # the host's proof
    finally:
        fault.revert(remotes, victim)
    service.until(lambda seen: not fault.missing(view(seen), victim), f"the cluster recovers from {kind}")
    fault.clean_up(remotes, victim)
    assert state_of(remotes, victim) == before


def has_netem(service: Service) -> bool:
    return "netem" in service.on("h4", "sudo unshare --net sh -c 'tc qdisc add dev lo root netem; tc qdisc' || true")


def test_every_kind_of_fault_is_injected_proved_and_undone(service: Service, remotes: Remotes) -> None:
    lacking = () if has_netem(service) else ("delay",)  # the hosts share the kernel of this machine
    with service.load(posts_per_second=FEW):
        for kind in KINDS:
            print(kind)  # pytest shows it after a failure
            if kind in lacking:
                assert FAULTS[kind, "leader"].available(remotes) == "on h1, the kernel has no netem"
            elif kind == "throttle":
                with service.changed("h1", START_BURSTS, "systemctl stop bursts"):
                    inject_and_undo(service, remotes, kind)
            else:
                inject_and_undo(service, remotes, kind)


@pytest.mark.parametrize("kind", ["disk-full", "inodes", "disk-slow"])
def test_a_power_cut_does_not_bring_back_the_files_of_an_undone_fault(
    service: Service, remotes: Remotes, kind: str
) -> None:
    fault, power = FAULTS[kind, "leader"], FAULTS["power", "leader"]
    service.as_root("h4", f"systemctl stop {SLAVE}")  # a master's fsync would also save the removal
    try:
        fault.inject(remotes, ON_H4, UNDO_SECONDS)
        service.as_root("h4", f"sync --file-system {DATA}")
    finally:
        fault.revert(remotes, ON_H4)
        power.inject(remotes, ON_H4)
        power.revert(remotes, ON_H4)
    service.healthy()
    assert "sns-chaos" not in service.on("h4", f"sudo ls -A {DATA}")


def only_h4(remotes: Remotes, **fields: object) -> Remotes:
    return Remotes(Inventory(remotes.inventory.path, (replace(remotes.inventory.host("h4"), **fields),)))


def through_service_network(remotes: Remotes, port: int = 22) -> Remotes:
    """Log in to h4 by a name, as if it had one network card."""
    host = remotes.inventory.host("h4")
    options = ("-o", f"HostName={host.service_ip}", "-o", "HostKeyAlias=h4", *host.ssh_arguments)
    return only_h4(remotes, address="h4", port=port, ssh_arguments=options)


def reasons(remotes: Remotes, *kinds: str) -> str:
    """Return why these faults are unavailable. It must be the same for all."""
    (reason,) = {FAULTS[kind, "leader"].available(remotes) for kind in kinds}
    return reason


def test_link_cuts_off_the_service_but_not_ssh_on_the_same_card(service: Service, remotes: Remotes) -> None:
    fault = FAULTS["link", "leader"]
    with through_service_network(remotes) as one_card:
        try:
            assert "SSH stays up" in inject(service, one_card, fault, ON_H4).evidence
            service.until(lambda seen: "h4 does not answer" in str(seen.status.problems()), "h4 is cut off")
            assert "block" in one_card["h4"].as_root("ip xfrm policy", seconds=60)
        finally:
            fault.revert(one_card, ON_H4)


def test_a_run_needs_nothing_that_a_mac_lacks(disposable: Service, lab: Lab, tmp_path: Path) -> None:
    like_mac = f"PYTHONPATH={REPOSITORY}/tests/chaos/runner/like_mac"
    plan = ("--faults", "kill:leader", "--windows", "1", "--window-seconds", "5")
    lab.run("exec", "env", like_mac, chaos_run.CHAOS, "run", *plan, "-o", str(tmp_path))


def test_faults_of_a_card_are_unavailable_if_ssh_uses_it(remotes: Remotes) -> None:
    with through_service_network(remotes) as one_card:
        assert "SSH uses the same network card" in reasons(one_card, "delay", "throttle")


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ("ip route {} default via 10.67.0.1", "eth1 has the default route"),
        ("ip address {} 10.67.0.99/32 dev eth1", "eth1 has other addresses"),
    ],
)
def test_faults_of_a_card_are_unavailable_if_others_need_it(
    service: Service, remotes: Remotes, change: str, reason: str
) -> None:
    with service.changed("h4", change.format("add"), change.format("delete")), only_h4(remotes) as h4:
        assert reason in reasons(h4, "delay", "throttle")


def test_ssh_on_another_port_keeps_working_while_clients_are_cut_off(service: Service, remotes: Remotes) -> None:
    sshd = "systemd-run --quiet --collect --service-type=notify --unit=other-sshd /usr/sbin/sshd -D -p 2222"
    with service.changed("h4", sshd, "systemctl stop other-sshd"), through_service_network(remotes, 2222) as other_port:
        fault = FAULTS["clients", "leader"]
        try:
            inject(service, remotes, fault, ON_H4)
            assert "drop" in other_port["h4"].as_root("nft list ruleset", seconds=60)
        finally:
            fault.revert(remotes, ON_H4)


def test_a_foreign_queueing_discipline_stays(service: Service, remotes: Remotes) -> None:
    foreign = "tc qdisc add dev eth1 root tbf rate 1gbit burst 1mb latency 50ms"
    fault = FAULTS["throttle", "leader"]
    with service.changed("h4", foreign, "tc qdisc delete dev eth1 root"), only_h4(remotes) as h4:
        assert "eth1 has a queueing discipline of its own" in reasons(h4, "delay", "throttle")
        with pytest.raises(CannotInject, match="discipline of its own"):
            fault.inject(remotes, ON_H4)
        place = Place(remotes["h4"], ON_H4, ())
        remotes["h4"].as_root(f"{fault.prelude(place.host)}\n{fault.undo(place)}", seconds=60)
        assert "rate 1Gbit" in service.on("h4", "sudo tc qdisc show dev eth1")


@pytest.mark.parametrize(
    ("do", "undo", "data", "reason"),
    [
        (f"mkdir {DATA}/alice", f"rmdir {DATA}/alice", f"{DATA}/tinysns", f"shares its file system with {DATA}/alice"),
        (f"mount --bind {DATA} /mnt", "umount /mnt", f"{DATA}/tinysns", "also mounted elsewhere"),
        (f"mount --bind {DATA}/tinysns /mnt", "umount /mnt", "/mnt", "a part of a larger file system"),
        ("mount -t tmpfs none /mnt", "umount /mnt", "/mnt", "is on tmpfs"),
        ("true", "true", "/var/lib", "is on the root file system"),
    ],
    ids=["other files", "mounted twice", "bind mount", "tmpfs", "root"],
)
def test_faults_of_a_disk_are_unavailable_on_a_shared_file_system(
    service: Service, remotes: Remotes, do: str, undo: str, data: str, reason: str
) -> None:
    with service.changed("h4", do, undo), only_h4(remotes, data=data) as h4:
        assert reason in reasons(h4, *DISK_FAULTS)
