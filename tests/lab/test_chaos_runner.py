"""The chaos runner logs in wherever ssh does, and its clock faults last. Both run on one host of a lab of their own."""

import contextlib
import dataclasses
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from chaos.errors import CannotRun
from chaos.faults import FAULTS, CannotInject, Victim
from chaos.hosts.inventory import Inventory, InventoryHost
from chaos.hosts.remotes import ParamikoRemote, ProgramRemote, Remote, RemoteError, Remotes, open_remote
from chaos.records.kinds import ProcessIdentity
from tests.chaos.fake_hosts import HOSTS
from tests.lab import own_lab

pytestmark = [pytest.mark.lab, pytest.mark.timeout(900)]

STATE = Path("/var/lib/labr")
ENVIRONMENT = own_lab.environment(STATE.name, LAB_STATE=str(STATE), LAB_DATA_MB="64")
HOST = dataclasses.replace(HOSTS[0], address="h1", python="python3", ssh_arguments=("-F", f"{STATE}/ssh_config"))
PREPARE = """
cd /etc/ssh
ssh-keygen -q -t ed25519 -N '' -f ca
ssh-keygen -q -s ca -h -I h1 -n box ssh_host_ed25519_key.pub
printf 'MaxSessions 1\nHostCertificate /etc/ssh/ssh_host_ed25519_key-cert.pub\n' > sshd_config.d/0.conf
printf 'printf welcome; echo warning >&2\n' > /home/lab/.bashrc
useradd --create-home guest
echo 'guest:for this test' | chpasswd
echo 'guest ALL=(ALL) ALL' > /etc/sudoers.d/guest
echo 'PasswordAuthentication yes' >> sshd_config.d/0.conf
cd /etc/systemd/system
printf '[Service]\nExecStart=sleep infinity\n' | tee tinysns-slave.service > chrony.service
systemctl daemon-reload
systemctl restart ssh chrony
"""
KEY, KNOWN = f"IdentityFile {STATE}/id_ed25519\n", "box {host_key}"


@pytest.fixture(scope="module")
def remotes(root_file_systems: None) -> Iterator[Remotes]:
    """One host with a host certificate, one session for each connection, a talkative login and a time service."""
    with own_lab.owned(STATE.name):
        own_lab.checked(ENVIRONMENT, "up", "--hosts", "1")
        with Remotes(Inventory(STATE, (HOST,))) as remotes:
            remotes["h1"].as_root(PREPARE, seconds=120)
            yield remotes


@pytest.fixture
def folder(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """A folder with the socket of an agent that has the lab's key, and with that key under other names."""
    folder = tmp_path_factory.mktemp("ssh")
    (folder / "key-lab").symlink_to(STATE / "id_ed25519")
    (folder / "only.pub").symlink_to(STATE / "id_ed25519.pub")
    with subprocess.Popen(("ssh-agent", "-D", "-a", folder / "agent"), stdout=subprocess.PIPE) as agent:
        try:
            agent.stdout.readline()
            subprocess.run(("ssh-add", folder / "key-lab"), env={"SSH_AUTH_SOCK": f"{folder}/agent"}, check=True)
            yield folder
        finally:
            agent.terminate()


def configured(remotes: Remotes, folder: Path, config: str, known_hosts: str) -> InventoryHost:
    ca, host_key = remotes["h1"].run("cd /etc/ssh; cat ca.pub ssh_host_ed25519_key.pub").splitlines()
    (folder / "known").write_text(known_hosts.format(ca=ca, host_key=host_key) + "\n")
    (folder / "host.pub").write_text(host_key)
    lab = [line for line in (STATE / "ssh_config").read_text().splitlines() if "Proxy" in line or "HostName" in line]
    common = ("User lab", "HostKeyAlias box", "IdentitiesOnly yes", f"UserKnownHostsFile {folder}/known")
    (folder / "config").write_text("\n".join((*lab, *common, config.format(folder=folder))))
    return dataclasses.replace(HOST, ssh_arguments=("-F", f"{folder}/config"))


@pytest.mark.parametrize(
    ("config", "known_hosts"),
    [
        pytest.param("IdentityAgent {folder}/agent\nIdentityFile {folder}/only.pub", KNOWN, id="agent"),
        pytest.param("IdentityFile {folder}/key-%r", KNOWN, id="token"),
        pytest.param(KEY, "@cert-authority * {ca}", id="host certificate"),
        pytest.param(KEY, "b* {host_key}", id="pattern"),
        pytest.param(KEY + "StrictHostKeyChecking accept-new", "", id="new host"),
    ],
)
def test_the_runner_logs_in_where_ssh_does(remotes: Remotes, folder: Path, config: str, known_hosts: str) -> None:
    with contextlib.closing(open_remote(configured(remotes, folder, config, known_hosts))) as remote:
        assert remote.as_root("id -un", seconds=60) == "root\n"


@pytest.mark.parametrize(
    ("config", "known_hosts"),
    [
        pytest.param(KEY, "", id="unknown"),
        pytest.param(KEY, "box {ca}", id="changed"),
        pytest.param(KEY, KNOWN + "\n@revoked * {host_key}", id="revoked"),
        pytest.param(KEY + "RevokedHostKeys {folder}/host.pub", KNOWN, id="in RevokedHostKeys"),
    ],
)
def test_host_keys_that_ssh_rejects_are_rejected(remotes: Remotes, folder: Path, config: str, known_hosts: str) -> None:
    with pytest.raises(CannotRun, match="Host key verification failed"):
        open_remote(configured(remotes, folder, config, known_hosts))


@pytest.mark.parametrize("kind", [ParamikoRemote, ProgramRemote])
def test_commands_run_side_by_side_despite_max_sessions(remotes: Remotes, folder: Path, kind: type[Remote]) -> None:
    with contextlib.closing(kind(configured(remotes, folder, KEY, KNOWN))) as remote:
        running = remote.start("echo ready; echo $$; exec cat", "ready", root=True)
        with pytest.raises(RemoteError, match=r"exit status 3: locked$"):
            remote.start("echo locked >&2; exit 3", "ready")
        remote.as_root(f"kill {next(running.output)}", seconds=60)
        assert running.wait() > 0, "a killed command is not a lost connection"
        running.close()


@pytest.mark.parametrize("kind", [ParamikoRemote, ProgramRemote])
def test_passwords_work_through_a_jump_host_and_reach_no_log(
    remotes: Remotes, folder: Path, kind: type[Remote]
) -> None:
    host, password = configured(remotes, folder, KEY, KNOWN), "for this test"
    config = folder / "config"
    config.write_text(f"Host inner\nHostName 127.0.0.1\nProxyJump h1\nProxyUseFdpass no\nHost *\n{config.read_text()}")
    guest = dataclasses.replace(host, address="inner", user="guest", password=password, become_password=password)
    with contextlib.closing(kind(guest)) as remote:
        remote.check_root()
        assert remote.as_root("id -un; cat; echo ${SSH_CONNECTION%% *}", seconds=60) == "root\n127.0.0.1\n"
        sudo_log = remote.as_root("journalctl --all --identifier=sudo --grep='^ *guest :'", seconds=60)
    assert "id -un" in sudo_log
    assert password not in sudo_log


def test_the_host_itself_undoes_a_clock_fault(remotes: Remotes) -> None:
    fault, victim = FAULTS["clock-drift", "leader"], Victim("h1", ProcessIdentity())
    fault.inject(remotes, victim, 600)
    name = "sns-chaos-clock-drift-available"
    undo_twice = f"cp /run/sns-chaos/{name}.sh /run/again; systemctl start {name}.service; sh /run/again"
    remotes["h1"].as_root(f"{undo_twice}; systemctl stop {name}.timer", seconds=120)
    assert remotes["h1"].run("od -An -td8 /var/lib/lab-clock; ls /run/sns-chaos", seconds=60).split() == ["0"]


def test_the_time_service_is_stopped_during_a_clock_fault(remotes: Remotes) -> None:
    fault, victim = FAULTS["clock", "leader"], Victim("h1", ProcessIdentity())
    fault.inject(remotes, victim, 600)
    during = remotes["h1"].run("systemctl show -P ActiveState chrony")
    assert "s ahead" in fault.revert(remotes, victim)
    assert (during, remotes["h1"].run("systemctl show -P ActiveState chrony")) == ("inactive\n", "active\n")


def test_a_clock_fault_that_another_program_corrects_does_not_count(remotes: Remotes) -> None:
    fault, victim = FAULTS["clock", "leader"], Victim("h1", ProcessIdentity())
    fault.inject(remotes, victim, 600)
    remotes["h1"].as_root("dd if=/dev/zero of=/var/lib/lab-clock bs=8 count=1 conv=notrunc")
    with pytest.raises(CannotInject, match="another program corrected the clock"):
        fault.revert(remotes, victim)
