"""Deploys to four hosts that have a service: refusals, changes by hand, a lost disk, and a router that moves.

tests/ansible/test_preflight.py and test_members.py have the rules. The refusals here show that real hosts report the
facts for them.
"""

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.ansible.playbook import Outcome, play
from tests.lab.advice import diagnosed
from tests.lab.inventories import inventory, write
from tests.lab.service import FEW, HOSTS, Service, ssh_to
from tinysns.domain.problems import Code

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

UNIT = "/etc/systemd/system/tinysns-slave.service"
RELEASES, CONFIG = "/opt/tinysns", "/etc/tinysns"
STOP, START = "systemctl stop tinysns-slave", "systemctl start tinysns-slave"
OLD, KEPT = f"{RELEASES}/{12 * '0'}", f"{RELEASES}/{12 * '1'}"  # two more releases


def deploy(*arguments: str) -> Outcome:
    return play("deploy.yml", *arguments)


def assert_refused(outcome: Outcome, *phrases: str) -> None:
    assert (outcome.status != 0, outcome.changed) == (True, {}), outcome.output
    assert [phrase for phrase in phrases if phrase not in outcome.prose] == [], outcome.output


def slave_pids(service: Service) -> list[str]:
    return [service.on(host, "systemctl show --value -p MainPID tinysns-slave") for host in HOSTS]


def test_a_firewall_between_the_hosts_is_found_before_anything_is_changed(service: Service) -> None:
    rule = 'type filter hook input priority 0; iifname "eth1" tcp dport 3013-3017 drop'  # allows the plaintext ports
    with service.changed("h3", f"nft 'table inet wall {{ chain in {{ {rule}; }}; }}'", "nft delete table inet wall"):
        assert_refused(deploy(), "h3: h1, h2, h4 cannot reach", "3013, 3014, 3015, 3016, 3017:")


def test_no_cluster_is_created_on_hosts_whose_data_disks_are_not_mounted(service: Service) -> None:
    service.on_all(f"sudo sh -ec '{STOP}; mount --bind /srv/data /mnt; umount /srv/data'")
    assert_refused(deploy(), "Mount the data disks")
    service.on_all(f"sudo sh -ec 'mount --bind /mnt /srv/data; umount /mnt; {START}'")


def test_a_deploy_to_one_stopped_host_creates_no_ca(service: Service, tmp_path: Path) -> None:
    with service.changed("h2", STOP, START):
        assert_refused(deploy("--limit", "h2", "-e", f"pki_folder={tmp_path}/pki"), f"no CA in {tmp_path}/pki")
    assert not (tmp_path / "pki").exists()


@contextmanager
def somebody_deploys(host: str) -> Iterator[None]:
    """Ann holds the lock on that host, as her playbook would."""
    lock = "/run/tinysns-deploy"
    holder = f"sudo flock {lock} sh -c 'printf ann > {lock}.who; echo held; cat'"
    ssh = [*ssh_to(host), holder]
    with subprocess.Popen(ssh, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == "held\n"
        yield
        process.communicate()  # closes its input, which ends it


def test_two_deploys_at_once_are_refused_also_while_the_first_host_is_down(service: Service, tmp_path: Path) -> None:
    down = inventory()
    down["all"]["hosts"]["h1"]["ansible_port"] = 1
    for host, arguments in {"h4": (), "h2": ("-i", write(tmp_path, down), "-e", "skip_unreachable=true")}.items():
        with somebody_deploys(host):
            outcome = play("playbooks/preflight.yml", *arguments)
        assert_refused(outcome, "ann is changing this service")
        assert "Inspect the hosts" not in outcome.output  # nothing is done on any other host either


def test_a_deploy_fails_if_a_process_runs_another_release(service: Service) -> None:
    folder = "/etc/systemd/system/tinysns-router.service.d"
    restart = "systemctl daemon-reload; systemctl restart tinysns-router"
    override = f"""
        ln -s $(grep -o "{RELEASES}/[^ ]*" /usr/local/bin/sns) /opt/pinned; mkdir {folder}
        printf "[Service]\\nEnvironment=PYTHONPATH=/opt/pinned\\n" > {folder}/pin.conf; {restart}"""
    with service.changed("h1", override, f"rm -r {folder} /opt/pinned; {restart}"):
        outcome = deploy("--limit", "h1")
    assert outcome.status != 0
    assert f"h1: the router runs /opt/pinned, not {RELEASES}/" in outcome.errors


def edit_by_hand(service: Service) -> None:
    """Only the master of h2 has loaded other settings than the installed ones. The times of files mislead."""
    settings = f"{CONFIG}/master.toml"
    service.as_root("h1", "echo >> /usr/local/bin/sns-sql", "chmod 700 /etc/update-motd.d/50-tinysns")
    service.as_root("h1", f"chown lab {CONFIG}/tls/operator.pem", f"chmod 751 {CONFIG}/tls")
    service.as_root("h2", f"echo '# other' >> {settings}", "systemctl restart tinysns-slave")
    service.as_root("h2", f"sed -i '$d' {settings}", f"touch -d 2001-01-01 {settings}")
    service.as_root("h3", f"sed -i s/WatchdogSec=5/WatchdogSec=50/ {UNIT}")
    service.as_root("h4", f"touch -d tomorrow {settings}", f"chown lab {CONFIG}/tls")


def installed_files(service: Service) -> list[str]:
    """Return the owner, mode and hash of the files of each host."""
    files = f"{CONFIG}/*.toml {CONFIG}/tls {UNIT} /usr/local/bin /etc/update-motd.d"
    script = f"sudo find {files} -printf '%p %u:%g %m\\n' -type f -exec sha256sum {{}} + | sort"
    return [service.on(host, script) for host in HOSTS]


def interrupt_an_upgrade(service: Service) -> None:
    """Leave what an interrupted upgrade would. The release that it has saved has another schema."""
    left_behind = f"""
        mkdir -p {OLD}/site {RELEASES}/notes {KEPT}/site/tinysns/storage
        touch {OLD}/zz-complete {KEPT}/zz-complete {RELEASES}/notes/mine {CONFIG}/upgrading
        echo SCHEMA_VERSION = 0 > {KEPT}/site/tinysns/storage/schema.py
        echo PYTHONPATH={KEPT}/site > {CONFIG}/previous.tar"""
    service.on_all(f"sudo sh -ec '{left_behind}'")


def test_a_dry_run_reports_edits_and_a_deploy_repairs_them_and_changes_no_more(disposable: Service) -> None:
    service, as_deployed = disposable, installed_files(disposable)
    edit_by_hand(service)
    edited, pids = installed_files(service), slave_pids(service)

    outcome = deploy("--check", "--diff").succeeded()
    assert outcome.changed == dict.fromkeys(HOSTS, 1)  # the archive, the restart, the unit, and the folder
    assert "restarts slave on h2 PLAY RECAP" in outcome.prose
    assert "-WatchdogSec=50" in outcome.output
    assert "- /usr/local/bin/sns-sql" in outcome.output
    assert (installed_files(service), slave_pids(service)) == (edited, pids)

    interrupt_an_upgrade(service)
    assert_refused(play("playbooks/rollback.yml"), "h1 has nothing to go back to")

    outcome = deploy("-e", "release_keep=1", "--diff").succeeded()
    assert outcome.changed == dict.fromkeys(HOSTS, 3)  # also the end of the upgrade, and its release
    assert "-WatchdogSec=50" in outcome.output
    assert "PRIVATE KEY" not in outcome.output
    assert installed_files(service) == as_deployed
    assert [old != new for old, new in zip(pids, slave_pids(service), strict=True)] == [False, True, False, False]
    service.on_all(f"test ! -e {OLD} && test ! -e {CONFIG}/upgrading")
    service.on_all(f"test -e {KEPT} && test -e {RELEASES}/notes/mine")


def test_a_lost_disk_is_replaced_and_then_its_host_and_the_router_move(disposable: Service, tmp_path: Path) -> None:
    """The replacement has another address. One deploy then moves it back, and the router to h2 with a new policy."""
    service, moved = disposable, inventory()
    moved["all"]["hosts"]["h4"]["service_ip"] = "10.67.0.24"
    service.as_root("h4", STOP, "rm -r /srv/data/tinysns/*", START)
    step = diagnosed("h4", Code.DATA_FOLDER_EMPTY)
    service.as_root("h4", STOP, "rm -r /srv/data/tinysns", "ip address add 10.67.0.24/24 dev eth1")
    assert_refused(step.play(), "h4: the data folder is empty", "playbooks/replace.yml -e replace_host=h4")
    with service.load(posts_per_second=FEW) as load:
        with load.undisturbed():
            play("playbooks/replace.yml", "-i", write(tmp_path, moved), "-e", "replace_host=h4").succeeded()
        play("playbooks/stop.yml", "--limit", "h4").succeeded()
        with load.undisturbed():
            deploy("-i", write(tmp_path, inventory(router="2", router_policy="balanced"))).succeeded()
    assert json.loads(service.on("h1", "sns members --json"))["voters"] == [1, 2, 3, 5]
    assert [host for host in HOSTS if service.on(host, "systemctl list-unit-files -q 'tinysns-r*'; true")] == ["h2"]
    assert json.loads(service.on("h3", "sns status --json"))["routers"][0]["name"] == "h2"
    assert {service.on(host, f"grep -h ^policy {CONFIG}/*.toml") for host in HOSTS} == {'policy = "balanced"\n'}
