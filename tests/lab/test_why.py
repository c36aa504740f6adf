"""A host is broken in many ways. Each time, `sns why` names the cause and the next command."""

import re
from collections.abc import Iterator
from dataclasses import dataclass

import pytest

from tests.ansible.playbook import play
from tests.lab.own_lab import Lab
from tests.lab.service import DATA, ROUTER, SLAVE, Service, run, ssh_to, wait_until
from tinysns.runtime.failed_starts import QUICK_RESTARTS

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]  # the first test may deploy

HOST, ADDRESS = "h4", "10.67.0.14"
CONFIG = "/etc/tinysns"
STOP, START = f"systemctl stop {SLAVE}", f"systemctl start --no-block {SLAVE}"
CARD = f"card=$(ip -o route show {ADDRESS.rpartition('.')[0]}.0/24 | cut -d ' ' -f 3)"
# Another Python ignores the libraries that were compiled for this one.
LIBRARIES = "find /opt -name '*.cpython-*.so'"


@dataclass(frozen=True)
class Damage:
    """Scripts for root, and patterns for the output. With `restarts`, the service is stopped during `do`."""

    do: str
    undo: str
    cause: str
    command: str
    restarts: bool = True
    asked_by: tuple[str, ...] = ("",)  # what stands before `sns why`
    host: str = HOST


def taking(port: int, ip: str = ADDRESS) -> str:
    """Return a script that returns once another program listens on this port."""
    program = f"import socket, signal; taken = socket.create_server(('{ip}', {port})); signal.pause()"
    return f"""systemd-run --quiet --collect --unit=squatter python3 -c "{program}"
until ss -Hltn sport = :{port} | grep -q .; do sleep 0.1; done"""


DAMAGES = {
    "port of the router": Damage(
        f"systemctl stop {ROUTER}\n{taking(3010, '10.67.0.11')}\nsystemctl start --no-block {ROUTER}",
        f"systemctl stop squatter; systemctl restart {ROUTER}",
        "router cannot start: .*:3010: another process",
        "sport = :3010",
        restarts=False,
        host="h1",
    ),
    "firewall": Damage(
        "nft 'add table ip wall; add chain ip wall in { type filter hook input priority 0; };"
        f" add rule ip wall in ip daddr {ADDRESS} ip saddr != {ADDRESS} drop'",
        "nft delete table ip wall",
        "no contact with a leader",
        "repair the network and the firewall",
        restarts=False,
    ),
    "firewall for new connections": Damage(
        "nft 'add table ip wall; add chain ip wall in { type filter hook input priority 0; };"
        " add rule ip wall in iifname != lo tcp dport 3010-3017 tcp flags & (syn|ack) == syn drop'",
        "nft delete table ip wall",
        "firewall .* h1, h2, h3 .*3011",
        "nft list ruleset",
        restarts=False,
    ),
    "stopped": Damage(STOP, START, "the slave is stopped", f"sudo systemctl start {SLAVE}", restarts=False),
    "port of the slave": Damage(
        taking(3012),
        "systemctl stop squatter",
        "slave cannot start: .*:3012: another process",
        "sport = :3012",
    ),
    "port of the master": Damage(
        taking(3011), "systemctl stop squatter", "master cannot start: .*:3011: another process", "sport = :3011"
    ),
    "address": Damage(
        f"{CARD}; echo $card > /run/card; ip address delete {ADDRESS}/24 dev $card",
        f"ip address add {ADDRESS}/24 dev $(cat /run/card); rm /run/card",
        f"lacks the address {ADDRESS}",
        "ip -brief address",
    ),
    "owner of the key": Damage(
        f"chown root {CONFIG}/tls/master.pem",
        f"chown tinysns {CONFIG}/tls/master.pem",
        "master cannot start: .*master.pem.*Permission denied",
        "deploy.yml",
    ),
    "owner of the data": Damage(
        f"chown -R root {DATA}/tinysns/log",
        f"chown -R tinysns {DATA}/tinysns/log",
        f"master cannot start: .*{DATA}/tinysns/log.*Permission denied",
        "chown -R tinysns",
    ),
    "data folder": Damage(
        f"mv {DATA}/tinysns {DATA}/aside", f"mv {DATA}/aside {DATA}/tinysns", "folder .* is missing", "mount its disk"
    ),
    "full disk": Damage(
        f"fallocate -l $(($(df --output=avail -B1 {DATA} | tail -1) - 100000)) {DATA}/filler",
        f"rm {DATA}/filler",
        f"the disk of {DATA}/tinysns is full",
        f"du -xh --max-depth=2 {DATA}",
    ),
    "settings": Damage(
        f"sed -i '1i reserve = 1' {CONFIG}/master.toml",
        f"sed -i 1d {CONFIG}/master.toml",
        "master.toml: .*unknown field `reserve`",
        "deploy.yml",
    ),
    "threads": Damage(
        f"systemctl set-property --runtime {SLAVE} TasksMax=16",
        f"systemctl set-property --runtime {SLAVE} TasksMax=infinity",
        "only 16 threads",
        "TasksMax=infinity",
    ),
    "closed /opt": Damage(
        "chmod 750 /opt", "chmod 755 /opt", "cannot enter /opt", "chmod a\\+rx /opt", asked_by=("", "sudo")
    ),
    "noexec": Damage(
        "mount --bind /opt /opt; mount -o remount,bind,noexec /opt", "umount --lazy /opt", "cannot load", "noexec"
    ),
    "another Python": Damage(
        f"{LIBRARIES} -exec mv {{}} {{}}.aside \\;",
        "find /opt -name '*.so.aside' | while read -r file; do mv $file ${file%.aside}; done",
        r"does not fit /usr/bin/python3 \(Python 3",
        "deploy.yml",
    ),
}


@pytest.fixture(scope="module", autouse=True)
def _last_back_off(lab: Lab) -> Iterator[None]:
    yield
    if lab.is_as_deployed:
        with Service() as service:
            restart(service)


def restart(service: Service) -> None:
    """End the back-off of the last damage. Tests that stop the service anyway do not wait for this."""
    if service.look().status.problems():
        service.as_root(HOST, f"systemctl restart {SLAVE}")
    service.healthy()


def wait_for(host: str, command: str, *patterns: str) -> str:
    """Return the output of the command, once it has all patterns."""
    outputs = []

    def matches() -> bool:
        outputs.append(run(*ssh_to(host), command, check=False))
        return all(re.search(pattern, outputs[-1]) for pattern in patterns)

    wait_until(matches, lambda: f"`{command}` should print {patterns}, but prints:\n{outputs[-1]}", seconds=120)
    return outputs[-1]


@pytest.mark.parametrize("damage", DAMAGES.values(), ids=DAMAGES)
def test_why_names_the_cause_and_the_next_command(deployed: Service, damage: Damage) -> None:
    service = deployed
    if damage.restarts:
        service.as_root(damage.host, STOP, damage.do, START)
    else:
        restart(service)
        wait_for(damage.host, "sns why", r"\Acause +none")
        service.as_root(damage.host, damage.do)
    try:
        for prefix in damage.asked_by:
            output = wait_for(damage.host, f"{prefix} sns why", rf"\A.*{damage.cause}", damage.command)
            assert "Traceback" not in output
            print(output)
    finally:
        service.as_root(damage.host, damage.undo)


def test_a_unit_without_its_user_pauses_shows_the_evidence_and_recovers(deployed: Service) -> None:
    deployed.as_root(HOST, STOP, "sed -i s/^tinysns:/aside:/ /etc/passwd", START)
    try:
        wait_for(HOST, "sns why", r"\A.*exit status 217", "auto-restart.*failed starts: [1-9]", "217/USER")
        wait_for(HOST, "sudo -u nobody sns why", r"\A.*exit status 217", "journal .*sudo journalctl")
    finally:
        deployed.as_root(HOST, "sed -i s/^aside:/tinysns:/ /etc/passwd")
    deployed.healthy()


@pytest.mark.parametrize(("host", "unit"), [(HOST, SLAVE), ("h1", ROUTER)])
def test_a_unit_that_is_killed_again_and_again_never_pauses(deployed: Service, host: str, unit: str) -> None:
    deployed.as_root(host, f"systemctl restart {unit}")
    for _ in range(QUICK_RESTARTS + 2):
        pid = int(deployed.on(host, f"systemctl show -P MainPID {unit}"))
        deployed.signal(host, pid, "KILL")
        shown = wait_for(host, f"systemctl show {unit}", rf"\nMainPID=(?!{pid}\n)", "SubState=running")
        assert "NRestarts=0" in shown  # systemd counts only restarts after its pause


def test_a_stop_ends_the_master_of_a_slave_that_cannot_start(deployed: Service) -> None:
    restart(deployed)
    deployed.as_root(HOST, f"sed -i '1i unknown = 1' {CONFIG}/slave.toml", "rm /run/tinysns/quick-restart.*")
    try:
        deployed.kill_unit(HOST, SLAVE)
        wait_for(HOST, f"systemctl show -P StatusText {SLAVE}", "unknown")
        wait_for(HOST, "sns why", "cannot start")
        deployed.as_root(HOST, "pgrep -x tinysns-master", STOP)
        wait_for(HOST, "pgrep -cx tinysns-master", r"\A0")
    finally:
        deployed.as_root(HOST, f"sed -i 1d {CONFIG}/slave.toml", START)


def test_a_playbook_stops_the_master_of_a_unit_that_can_run_no_command(deployed: Service) -> None:
    restart(deployed)
    rename = "sed -i s/^{}:/{}:/ /etc/passwd".format
    with deployed.changed(HOST, rename("tinysns", "aside"), f"{rename('aside', 'tinysns')}; {START}"):
        deployed.kill_unit(HOST, SLAVE)
        wait_for(HOST, f"systemctl show -P SubState {SLAVE}", "auto-restart")
        deployed.as_root(HOST, "pgrep -x tinysns-master")
        play("playbooks/stop.yml", "--limit", HOST).succeeded()
        wait_for(HOST, "pgrep -cx tinysns-master", r"\A0")
