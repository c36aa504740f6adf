"""Three hosts with every setting changed. The first deploys are killed, and then they pass a chaos run."""

import json
import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest
import yaml

from tests.ansible.playbook import REPOSITORY, Outcome, play
from tests.ansible.specs import SET_ALONE, specifications
from tests.chaos.watching import wait_for_injection
from tests.lab import census, chaos_run
from tests.lab.chaos_run import CHAOS, PACE
from tests.lab.own_lab import Lab
from tests.lab.service import wait_until

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

HOSTS = ("h1", "h2", "h3")
NOT_CHANGED = ("service_ip", "service_public_ip", "release_file", *SET_ALONE)  # their examples exist nowhere
FAULTS = ("kill:leader", "kill:slave", "kill:router", "pause:leader", "partition:leader", "disk-stall:leader")

# Where the service is by the settings' examples.
METRICS = 'import urllib.request as u; print(u.urlopen("http://localhost:4021").read().decode())'
CACHE_TAG = "$(python3 -c 'import sys; print(sys.implementation.cache_tag)')"
BYTE_CODE = f"/srv/releases/tinysns/*/site/tinysns/__pycache__/__init__.{CACHE_TAG}.pyc"
WALL = 'table inet wall { chain in { type filter hook input priority 0; iifname "eth1" tcp flags syn drop; }; }'
ONLY_ROOT_READS = "echo 'Defaults umask_override, umask=0077' | sudo tee /etc/sudoers.d/umask"


def strange(inventory: str, folder: Path) -> str:
    """The same inventory with every setting changed, in a file in this folder."""
    content = yaml.safe_load((REPOSITORY / inventory).read_text())
    settings = specifications().items()
    content["all"]["vars"] |= {name: o["example"] for name, o in settings if name not in NOT_CHANGED}
    content["all"]["vars"]["pki_folder"] = str(folder / "authority")  # the only one on this machine
    path = folder / Path(inventory).name
    path.write_text(yaml.safe_dump(content))
    return str(path)


@pytest.fixture(scope="module")
def three(tmp_path_factory: pytest.TempPathFactory) -> str:
    return strange("inventory/lab-three.yml", tmp_path_factory.mktemp("three"))


def deploy(inventory: str, *arguments: str) -> Outcome:
    return play("deploy.yml", "-i", inventory, *arguments)


def kill_deploy_in(task: str, inventory: str) -> None:
    """With all that it has started, as a person who closes the terminal."""
    command = [Path(sys.executable).with_name("ansible-playbook"), "deploy.yml", "-i", inventory]
    environment = os.environ | {"ANSIBLE_CONFIG": "ansible.cfg", "ANSIBLE_NOCOLOR": "1"}
    with subprocess.Popen(
        command, cwd=REPOSITORY, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True,
        start_new_session=True,
    ) as playbook:  # fmt: skip
        assert playbook.stdout is not None
        seen = any(line.startswith("TASK [") and task in line for line in playbook.stdout)
        os.killpg(playbook.pid, signal.SIGKILL)
    assert seen, f"there is no task {task!r} any more"


@pytest.fixture(scope="module", autouse=True)
def _deployed(lab: Lab, three: str) -> Iterator[None]:
    """On hosts on which nobody may read what root makes. A firewall is found, and the first deploys are killed."""
    lab.create(len(HOSTS))
    for host in HOSTS:
        lab.run("ssh", host, f"sudo mkdir -m 755 /home/sns && {ONLY_ROOT_READS}")
    lab.run("ssh", "h3", f"sudo nft '{WALL}'")
    refused = play("playbooks/preflight.yml", "-i", three)
    assert (refused.status != 0, "h3: h1, h2 cannot reach" in refused.prose) == (True, True), refused.output
    lab.run("ssh", "h3", "sudo nft delete table inet wall")
    deploy(three, "--check", "--diff").succeeded()
    for task in ("Unpack the release", "Create the data of every master", "Enable and start the slave"):
        kill_deploy_in(task, three)
    deploy(three).succeeded()
    yield
    play("playbooks/destroy.yml", "-e", "destroy_confirm=yes", "-i", three).succeeded()


def test_a_deploy_that_was_killed_three_times_ends_with_all_processes_running(lab: Lab) -> None:
    assert census.count_and_kill_the_leader(partial(lab.run, "ssh"), HOSTS, "sns") == 7
    status = json.loads(lab.run("ssh", "h3", "sns status --json"))
    assert [(master["name"], master["serving"]) for master in status["masters"]] == [(host, True) for host in HOSTS]
    lab.run("ssh", "h1", "systemd-analyze security --threshold=20 tinysns-slave tinysns-router")  # 2.0 of 10 at most


def test_every_setting_is_used_everywhere_with_any_umask(lab: Lab, three: str) -> None:
    assert lab.run("ssh", "h3", "sns login deployed") == "Login Successful!\n"
    lab.run("ssh", "h2", f"sudo -u sns head -c 0 {BYTE_CODE}")  # of its own Python, whichever the control machine has
    wait_until(  # a master commits to its database in batches, after the acknowledgement
        lambda: lab.run("ssh", "h2", "sns-sql 'SELECT name FROM users'").count("deployed\n") == 1,
        lambda: "the database of h2 has the user",
    )
    assert re.search(r"tinysns_master_serving\{.*\} 1.0", lab.run("ssh", "h3", f"python3 -c '{METRICS}'"))
    again = deploy(three, "--diff")
    assert (again.status, again.changed) == (0, {}), again.output


def test_a_run_with_kills_and_lasting_faults_passes(lab: Lab, three: str, tmp_path: Path) -> None:
    chaos_run.passes(lab, three, tmp_path, *FAULTS)


def test_hosts_undo_their_faults_when_the_runner_is_killed(lab: Lab, three: str, tmp_path: Path) -> None:
    words = ("run", "-i", three, "--faults", "partition:leader", "--windows", "1", "--window-seconds", "16")
    command = (REPOSITORY / "lab/hosts", "exec", CHAOS, *words, *PACE, "-o", str(tmp_path))
    with subprocess.Popen(command, cwd=REPOSITORY, stdout=subprocess.DEVNULL) as runner:
        try:
            folder, injected = wait_for_injection(runner, tmp_path)
        finally:
            runner.kill()
    cut_off = "sudo nft list tables | grep -q sns_chaos"  # by a rule of a chaos run
    lab.run("ssh", injected.host, f"{cut_off} && while {cut_off}; do sleep 0.5; done")  # the host's own timer ends it
    done = subprocess.run((CHAOS, "report", str(folder)), capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (3, "")
    (fault,) = json.loads((folder / "report.json").read_text())["faults"]
    assert fault["kind"] == "partition"
