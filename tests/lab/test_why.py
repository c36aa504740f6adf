"""A host is broken in many ways. Each time, `sns why` names the cause, and its advice makes the cluster healthy.

test_why_playbooks.py has the problems whose advice is a playbook.
"""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass

import pytest

from tests.ansible.playbook import play
from tests.lab.advice import RECOVERY_SECONDS, diagnosed
from tests.lab.own_lab import Lab
from tests.lab.service import DATA, ROUTER, SLAVE, Service, run, ssh_to, wait_until
from tinysns.domain.problems import Code
from tinysns.runtime.failed_starts import QUICK_RESTARTS

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]  # the first test may deploy

HOST, ADDRESS = "h4", "10.67.0.14"
CONFIG = "/etc/tinysns"
STOP, START = f"systemctl stop {SLAVE}", f"systemctl start --no-block {SLAVE}"
CARD = f"card=$(ip -o route show {ADDRESS.rpartition('.')[0]}.0/24 | cut -d ' ' -f 3)"
DROP_IN = f"/etc/systemd/system/{SLAVE}.service.d"
REVERT = f"rm -rf {DROP_IN} /etc/systemd/system.control /run/systemd/system.control; systemctl daemon-reload"
NO_WALL = "nft delete table ip wall"


@dataclass(frozen=True)
class Damage:
    """A problem and its repair. `do`, `by_hand` and `tidy` are scripts for root."""

    code: Code
    cause: str  # a pattern
    do: str
    shown: str = ""  # a pattern for the output of the advised commands that only show something
    by_hand: str = ""  # the part of the advice that is no command
    chosen: str = ""  # a pattern for the advised commands that apply, if the step has alternatives
    tidy: str = ""  # runs after the cluster is healthy, and may check the repair
    restarts: bool = True  # the service is stopped during `do`
    host: str = HOST


def taking(port: int, ip: str = ADDRESS) -> str:
    """Return a script that returns once another program listens on this port."""
    program = f"import socket, signal; taken = socket.create_server(('{ip}', {port})); signal.pause()"
    return f"""systemd-run --quiet --collect --unit=squatter python3 -c "{program}"
until ss -Hltn sport = :{port} | grep -q .; do sleep 0.1; done"""


def dropping(packets: str) -> str:
    """Return a script that drops these incoming packets."""
    chain = "add table ip wall; add chain ip wall in { type filter hook input priority 0; }"
    return f"nft '{chain}; add rule ip wall in {packets} drop'"


DAMAGES = {
    "port of the router": Damage(
        Code.PORT_TAKEN,
        "router cannot start: .*:3010: another process",
        f"systemctl stop {ROUTER}\n{taking(3010, '10.67.0.11')}\nsystemctl start --no-block {ROUTER}",
        shown="python3",
        by_hand="systemctl stop squatter",
        restarts=False,
        host="h1",
    ),
    "firewall": Damage(
        Code.VOTERS_DOWN_OR_CUT_OFF,
        "no contact with a leader",
        dropping(f"ip daddr {ADDRESS} ip saddr != {ADDRESS}"),
        by_hand=NO_WALL,
        restarts=False,
    ),
    "firewall for new connections": Damage(
        Code.PORT_BLOCKED,
        "firewall .* h1, h2, h3 .*3011",
        dropping("iifname != lo tcp dport 3010-3017 tcp flags & (syn|ack) == syn"),
        shown="table ip wall",
        by_hand=NO_WALL,
        restarts=False,
    ),
    "interface": Damage(Code.INTERFACE_DOWN, "eth1 .* is down", "ip link set eth1 down", restarts=False),
    "disabled": Damage(
        Code.UNIT_STOPPED,
        "the slave is stopped and disabled",
        f"systemctl disable --now {SLAVE}",
        tidy=f"systemctl is-enabled {SLAVE}",
        restarts=False,
    ),
    "port of the slave": Damage(
        Code.PORT_TAKEN,
        "slave cannot start: .*:3012: another process",
        taking(3012),
        shown="python3",
        by_hand="systemctl stop squatter",
    ),
    "address": Damage(
        Code.ADDRESS_MISSING,
        f"lacks the address {ADDRESS}",
        f"{CARD}; echo $card > /run/card; ip address delete {ADDRESS}/24 dev $card",
        by_hand=f"ip address add {ADDRESS}/24 dev $(cat /run/card); rm /run/card",
    ),
    "owner of the data": Damage(
        Code.PERMISSION_DENIED,
        f"master cannot start: .*{DATA}/tinysns/log.*Permission denied",
        f"chown -R root {DATA}/tinysns/log",
    ),
    "folder above the data": Damage(
        Code.PERMISSION_DENIED, f"cannot enter {DATA}$", f"chmod 700 {DATA}", tidy=f"chmod 755 {DATA}"
    ),
    "read-only disk": Damage(Code.DISK_READ_ONLY, "master cannot start: .*Read-only", f"mount -o remount,ro {DATA}"),
    "data folder": Damage(
        Code.DATA_FOLDER_MISSING,
        "folder .* is missing",
        f"mv {DATA}/tinysns {DATA}/aside",
        by_hand=f"mv {DATA}/aside {DATA}/tinysns",
        chosen="mount -a",
    ),
    "disk over the data": Damage(
        Code.DATA_FOLDER_MISSING, "folder .* is missing", f"mount -t tmpfs new {DATA}", chosen="umount|restart"
    ),
    "full disk": Damage(
        Code.DISK_FULL,
        f"the disk of {DATA}/tinysns is full",
        f"fallocate -l $(($(df --output=avail -B1 {DATA} | tail -1) - 100000)) {DATA}/filler",
        shown=DATA,
        by_hand=f"rm {DATA}/filler",
    ),
    "open files": Damage(
        Code.FILE_LIMIT,
        "Too many open files",
        f"mkdir {DROP_IN}; printf '[Service]\\nLimitNOFILE=20\\n' > {DROP_IN}/few.conf; systemctl daemon-reload",
        shown=f"{DROP_IN}/few.conf",
        by_hand=f"sed -i s/=20/=131072/ {DROP_IN}/few.conf",
        tidy=REVERT,
    ),
    "threads": Damage(
        Code.THREAD_LIMIT, "only 16 threads", f"systemctl set-property --runtime {SLAVE} TasksMax=16", tidy=REVERT
    ),
    "noexec": Damage(
        Code.LIBRARY_REFUSED,
        "cannot load",
        "mount --bind /opt /opt; mount -o remount,bind,noexec /opt",
        shown="noexec",
        by_hand="mount -o remount,bind,exec /opt",
        tidy="umount --lazy /opt",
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
def test_why_names_the_cause_and_its_advice_repairs_it(deployed: Service, damage: Damage) -> None:
    service = deployed  # after a failure, the fixture `service` would wait minutes for health
    service.healthy()
    service.as_root(damage.host, *((STOP, damage.do, START) if damage.restarts else (damage.do,)))
    step = diagnosed(damage.host, damage.code, damage.cause)
    assert re.search(damage.shown, step.look())
    service.as_root(damage.host, damage.by_hand)
    step.repair(damage.chosen)
    service.healthy(RECOVERY_SECONDS)
    diagnosed(damage.host, Code.HEALTHY)
    service.as_root(damage.host, damage.tidy)


def test_a_master_that_large_packets_do_not_reach_is_unhealthy_until_the_repair(service: Service) -> None:
    host, leader = service.standby(), service.leader()
    with service.changed(host, dropping("ip daddr 10.67.0.0/24 iifname != lo meta length > 1400"), NO_WALL):
        service.on(leader, f"sns login ann && sns post ann {'x' * 3000}")
        step = diagnosed(host, Code.LINK_UNSTABLE)
        assert "MTU" in step.text
        assert "mtu" in step.look()
        for _ in range(5):  # the master has a leader most of the time, and must never look healthy
            assert ["code", Code.HEALTHY] not in json.loads(service.on(host, "sns why --json"))
        assert step.cause in " ".join(run(*ssh_to(host), "sns status", check=False).split())
    service.healthy(seconds=10)


def test_a_closed_folder_above_the_release_is_named_without_python(service: Service) -> None:
    service.as_root(HOST, STOP, "chmod 750 /opt", START)
    for prefix in ("", "sudo"):
        output = wait_for(HOST, f"{prefix} sns why", r"\A.*cannot enter /opt", "`sudo chmod a\\+rx /opt`")
        assert "Traceback" not in output
    service.on(HOST, "sudo chmod a+rx /opt")


def test_a_unit_without_its_user_pauses_shows_the_evidence_and_recovers(deployed: Service) -> None:
    deployed.as_root(HOST, STOP, "sed -i s/^tinysns:/aside:/ /etc/passwd", START)
    try:
        diagnosed(HOST, Code.UNIT_ENDED)
        wait_for(HOST, "sns why", r"\A.*exit status 217", "auto-restart.*failed starts: [1-9]", "217/USER")
        wait_for(HOST, "sudo -u nobody sns why", r"\A.*exit status 217", "journal .*sudo journalctl")
    finally:
        deployed.as_root(HOST, "sed -i s/^aside:/tinysns:/ /etc/passwd")
    deployed.healthy(RECOVERY_SECONDS)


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
        deployed.as_root(HOST, STOP, "sleep 1", "pgrep -x tinysns-master")  # systemd runs no command in its pause
        play("playbooks/stop.yml", "--limit", HOST).succeeded()
        wait_for(HOST, "pgrep -cx tinysns-master", r"\A0")
