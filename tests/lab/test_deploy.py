"""Deploying on four hosts: from nothing, after a lost disk, and after a change by hand.

Everything that the usual lab's service holds is lost by the first of these tests.
"""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.ansible import collection
from tests.ansible.playbook import REPOSITORY, Outcome, play
from tests.lab.conftest import Deployed
from tests.lab.release_file import release_file
from tests.lab.service import FEW, HOSTS, LAB, Inside, Service, run, ssh_to

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

UNIT = "/etc/systemd/system/tinysns-slave.service"
RELEASES, CONFIG = "/opt/tinysns", "/etc/tinysns"


def on_host(host: str, command: str) -> str:
    """What the command prints; it must succeed."""
    return run(*ssh_to(host), command).strip()


def deploy(*arguments: str) -> Outcome:
    return play("deploy.yml", *arguments)


def main_pids(unit: str, hosts: str = "1234") -> list[str]:
    return [on_host(f"h{n}", f"systemctl show --value -p MainPID {unit}") for n in hosts]


@pytest.fixture(scope="module", autouse=True)
def _fresh(request: pytest.FixtureRequest, deployed_on_the_lab: Deployed) -> Iterator[None]:
    """Nothing is deployed."""
    deployed_on_the_lab.policy, failed_before = "", request.session.testsfailed
    run(LAB, "up")
    run(sys.executable, "scripts/build_release")
    play("playbooks/destroy.yml", "-e", "destroy_confirm=yes").succeeded()
    yield
    if request.session.testsfailed == failed_before:
        deployed_on_the_lab.policy = "available"


def usual_inventory() -> dict[str, Any]:
    return yaml.safe_load(Path(os.environ.get("ANSIBLE_INVENTORY", REPOSITORY / "inventory" / "lab.yml")).read_text())


@pytest.fixture
def walled() -> Iterator[str]:
    """The firewall of h3 allows only the ports of release 0.1.0."""
    rule = 'type filter hook input priority 0; iifname "eth1" tcp dport 3013-3017 drop'
    on_host("h3", f"sudo nft 'table inet wall {{ chain incoming {{ {rule}; }}; }}'")
    yield "h3"
    on_host("h3", "sudo nft delete table inet wall")


def test_a_firewall_between_the_hosts_is_found_before_anything_is_changed(walled: str) -> None:
    outcome = deploy()
    assert outcome.status != 0
    assert f"{walled}: h1, h2, h4 cannot reach its TCP ports 3013, 3014, 3015, 3016, 3017:" in outcome.prose
    assert outcome.changed == {}


@pytest.fixture(scope="module")
def deployed(tmp_path_factory: pytest.TempPathFactory) -> None:
    """From an empty folder, with the installed collection and a release file, and without cargo and ansible.cfg."""
    folder, tools = tmp_path_factory.mktemp("project"), tmp_path_factory.mktemp("tools")
    collection.install(collection.build(tools), folder / "collections")
    for name in ("ssh", "sftp", "scp", "id", "uname", "sh", "sleep", "mkdir", "chmod", "rm"):
        (tools / name).symlink_to(shutil.which(name) or name)
    inventory = usual_inventory()
    inventory["all"]["vars"] |= {"release_file": release_file(folder / "release.zip").name, "ansible_pipelining": True}
    (folder / "hosts.yml").write_text(yaml.safe_dump(inventory))
    (folder / "site.yml").write_text("- name: Deploy Tiny SNS\n  import_playbook: tinysns.cluster.deploy\n")
    environment = collection.ENVIRONMENT | {"PATH": str(tools), "ANSIBLE_TIMEOUT": "60"}
    play("site.yml", "-i", "hosts.yml", folder=folder, environment=environment).succeeded()


def test_the_collection_deploys_a_service_that_a_checkout_leaves_unchanged(deployed: None) -> None:
    on_host("h2", "sns login ann && sns post ann hello")
    assert deploy().succeeded().changed == {}
    facts = json.loads(on_host("h1", "/etc/ansible/facts.d/tinysns.fact"))
    assert facts["units"] == ["tinysns-router", "tinysns-slave"]


def test_a_firewall_is_also_found_in_an_existing_cluster(deployed: None, walled: str) -> None:
    outcome = play("playbooks/preflight.yml")
    assert outcome.status != 0
    assert f"{walled}: h1, h2, h4 cannot reach its TCP ports 3013, 3014, 3015, 3016, 3017:" in outcome.prose


def test_no_cluster_is_created_on_hosts_whose_data_disks_are_not_mounted(deployed: None) -> None:
    for host in HOSTS:
        on_host(host, "sudo sh -ec 'systemctl stop tinysns-slave; mount --bind /srv/data /mnt; umount /srv/data'")
    outcome = deploy()
    for host in HOSTS:
        on_host(host, "sudo sh -ec 'mount --bind /mnt /srv/data; umount /mnt; systemctl start tinysns-slave'")
    assert "Mount the data disks" in outcome.errors
    assert outcome.changed == {}


def test_a_deploy_to_one_stopped_host_creates_no_ca(deployed: None, tmp_path: Path) -> None:
    on_host("h2", "sudo systemctl stop tinysns-slave")
    outcome = deploy("--limit", "h2", "-e", f"pki_folder={tmp_path}/pki")
    on_host("h2", "sudo systemctl start tinysns-slave")
    assert f"There is no CA in {tmp_path}/pki" in outcome.errors
    assert outcome.changed == {}
    assert not (tmp_path / "pki").exists()


def test_destroy_changes_no_host_if_one_folder_has_no_marker(deployed: None) -> None:
    on_host("h3", "sudo mkdir -p /srv/other && sudo touch /srv/other/thesis")
    outcome = play("playbooks/destroy.yml", "-e", "destroy_confirm=yes tinysns_data=/srv/other")
    assert "h3: tinysns_data is /srv/other, which has files (thesis)" in outcome.prose
    assert outcome.changed == {}
    on_host("h3", "sudo rm /srv/other/thesis && sudo rmdir /srv/other")


def test_a_master_that_the_inventory_lacks_is_refused_before_anything_is_changed(deployed: None) -> None:
    before = main_pids("tinysns-slave")
    outcome = deploy("-i", "inventory/lab-three.yml")
    assert outcome.status != 0
    assert "-e remove_hosts=h4" in outcome.prose
    assert outcome.changed == {}
    assert main_pids("tinysns-slave") == before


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


def test_two_deploys_at_once_are_refused_also_while_the_first_host_is_down(tmp_path: Path) -> None:
    path, inventory = tmp_path / "down.yml", usual_inventory()
    inventory["all"]["hosts"]["h1"]["ansible_port"] = 1
    path.write_text(yaml.safe_dump(inventory))
    for host, arguments in {"h1": (), "h2": ("-i", str(path), "-e", "skip_unreachable=true")}.items():
        with somebody_deploys(host):
            outcome = play("playbooks/preflight.yml", *arguments)
        assert outcome.status != 0
        assert "ann is changing this service: wait until that playbook ends." in outcome.prose
        assert "Inspect the hosts" not in outcome.output  # nothing is done on any other host either


@pytest.fixture
def lost_disk(deployed: None) -> str:
    """h4 with an empty data directory."""
    on_host("h4", "sudo systemctl stop tinysns-slave && sudo rm -r /srv/data/tinysns")
    return "h4"


@pytest.fixture
def moved(tmp_path: Path) -> Iterator[Path]:
    """The lab's inventory, in which h4 has another address for the service, as a new machine would."""
    address, inventory = "10.67.0.24", usual_inventory()
    inventory["all"]["hosts"]["h4"]["service_ip"] = address
    path = tmp_path / "moved.yml"
    path.write_text(yaml.safe_dump(inventory))
    on_host("h4", f"sudo ip address add {address}/24 dev eth1")
    yield path
    on_host("h4", f"sudo ip address del {address}/24 dev eth1")


def test_a_host_with_a_lost_disk_is_refused_then_replaced_and_moved_under_load(lost_disk: str, moved: Path) -> None:
    before = main_pids("tinysns-slave", "123")
    outcome = deploy()
    assert outcome.status != 0
    assert f"{lost_disk}: the data folder is empty, but other masters have data." in outcome.prose
    assert f"playbooks/replace.yml -e replace_host={lost_disk}" in outcome.prose
    assert outcome.changed == {}
    assert main_pids("tinysns-slave", "123") == before
    with Inside() as inside:
        service = Service(inside)
        with service.load(posts_per_second=FEW):  # in the end every acknowledged post is on every master
            play("playbooks/replace.yml", "-i", str(moved), "-e", f"replace_host={lost_disk}").succeeded()
            refused = deploy()
            assert f"run playbooks/stop.yml --limit {lost_disk} and then deploy again." in refused.prose
            assert refused.changed == {}
            assert play("playbooks/stop.yml", "--limit", lost_disk).status == 0
            deploy().succeeded()
    assert json.loads(on_host("h1", "sns members --json"))["voters"] == [1, 2, 3, 5]


@pytest.fixture(scope="module")
def unit_as_deployed(deployed: None) -> str:
    """That of h3, which then was edited by hand, and not loaded.

    The master of h2 has loaded other settings than the installed ones, which look older. Those of h4 only look newer.
    """
    was = on_host("h3", f"cat {UNIT}")
    on_host("h3", f"sudo sed -i s/WatchdogSec=5/WatchdogSec=50/ {UNIT}")
    settings = f"{CONFIG}/master.toml"
    on_host("h2", f"echo '# other' | sudo tee -a {settings} && sudo systemctl restart tinysns-slave")
    on_host("h2", f"sudo sed -i '$d' {settings} && sudo touch -d 2001-01-01 {settings}")
    on_host("h4", f"sudo touch -d tomorrow {settings}")
    return was


def test_a_dry_run_reports_the_edit_and_the_restart_and_changes_nothing(unit_as_deployed: str) -> None:
    before = main_pids("tinysns-slave")
    outcome = deploy("--check", "--diff").succeeded()
    assert outcome.changed == {"h3": 1, "h2": 1}  # the file, and the restart
    assert "restarts slave on h2 PLAY RECAP" in outcome.prose
    assert "-WatchdogSec=50" in outcome.output
    assert on_host("h3", f"cat {UNIT}") != unit_as_deployed
    assert main_pids("tinysns-slave") == before


@pytest.fixture(scope="module")
def interrupted_upgrade() -> Iterator[None]:
    """Of an old release on all hosts; what it went on from was kept, and does not speak with the one of this tree."""
    left_behind = f"""
        mkdir -p {RELEASES}/old {RELEASES}/notes {RELEASES}/kept/site/tinysns/storage
        touch {RELEASES}/old/zz-complete {RELEASES}/kept/zz-complete {RELEASES}/notes/mine {CONFIG}/upgrading
        echo SCHEMA_VERSION = 0 > {RELEASES}/kept/site/tinysns/storage/schema.py
        echo PYTHONPATH={RELEASES}/kept/site > {CONFIG}/previous.tar"""
    for host in HOSTS:
        on_host(host, f"sudo sh -ec '{left_behind}'")
    yield
    for host in HOSTS:
        on_host(host, f"sudo rm -r {RELEASES}/kept {RELEASES}/notes {CONFIG}/previous.tar")


def test_a_deploy_repairs_edits_finishes_interrupted_work_and_changes_no_more(
    unit_as_deployed: str, interrupted_upgrade: None
) -> None:
    before = main_pids("tinysns-slave")
    outcome = deploy("-e", "release_keep=1", "--diff").succeeded()
    over = dict.fromkeys(HOSTS, 2)  # the upgrade, and its release
    assert outcome.changed == over | {"h3": 2 + 1, "h2": 2 + 1}  # the file, and the restart
    assert "-WatchdogSec=50" in outcome.output
    assert on_host("h3", f"cat {UNIT}") == unit_as_deployed
    changed = [old != new for old, new in zip(before, main_pids("tinysns-slave"), strict=True)]
    assert changed == [False, True, False, False]
    for host in HOSTS:
        on_host(host, f"test ! -e {RELEASES}/old && test ! -e {CONFIG}/upgrading")
        on_host(host, f"test -e {RELEASES}/kept && test -e {RELEASES}/notes/mine")


def test_a_rollback_to_an_incompatible_release_is_refused(interrupted_upgrade: None) -> None:
    refused = play("playbooks/rollback.yml")
    assert "h1 has nothing to go back to, and nothing was changed" in refused.prose
    assert refused.changed == {}


def test_a_deploy_fails_if_a_process_runs_another_release(deployed: None) -> None:
    folder = "/etc/systemd/system/tinysns-router.service.d"
    override = f"""
        ln -s $(grep -o "{RELEASES}/[^ ]*" /usr/local/bin/sns) /opt/pinned && mkdir {folder}
        printf "[Service]\\nEnvironment=PYTHONPATH=/opt/pinned\\n" > {folder}/pin.conf"""
    restart = "sudo systemctl daemon-reload && sudo systemctl restart tinysns-router"
    on_host("h1", f"sudo sh -ec '{override}' && {restart}")
    outcome = deploy("--limit", "h1")
    on_host("h1", f"sudo rm -r {folder} /opt/pinned && {restart}")
    assert outcome.status != 0
    assert f"h1: the router runs /opt/pinned, not {RELEASES}/" in outcome.errors


def test_the_router_moves_to_another_host_and_back_under_load(deployed: None, tmp_path: Path) -> None:
    path, inventory = tmp_path / "router.yml", usual_inventory()
    inventory["all"]["children"]["router"]["hosts"] = {"h2": {}}
    path.write_text(yaml.safe_dump(inventory))
    with Inside() as inside, Service(inside).load(posts_per_second=FEW):
        for router, arguments in {"h2": ("-i", str(path)), "h1": ()}.items():
            deploy(*arguments).succeeded()
            assert [host for host in HOSTS if on_host(host, "systemctl list-unit-files -q 'tinysns-r*'; true")] == [
                router
            ]
            assert json.loads(on_host("h3", "sns status --json"))["routers"][0]["name"] == router
