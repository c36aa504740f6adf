"""The three-machine variant in a lab of its own beside the usual one, with every setting changed. Its first deploys are
killed, and then it passes a chaos run.

Both labs use the same addresses: each has networks of its own, which nothing else on this machine sees.
"""

import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest
import yaml

from chaos.record import read_record
from tests.ansible.playbook import Outcome, play
from tests.ansible.specs import SET_ALONE, specifications
from tests.lab import census, own_lab

pytestmark = [pytest.mark.lab, pytest.mark.own_lab, pytest.mark.timeout(3600)]

ENVIRONMENT = own_lab.environment("labthree", LAB_DATA_MB="512")
HOSTS = ("h1", "h2", "h3")
NOT_CHANGED = ("service_ip", "service_public_ip", "release_file", *SET_ALONE)  # their examples exist nowhere
FAULTS = "kill:available,kill:slave,kill:router,pause:available,partition:available,disk-stall:available"
CHAOS = str(Path(sys.executable).with_name("sns-chaos"))
PACE = ("--writers", "2", "--every-ms", "20")  # leaves the machine time to heal
CHAOS_RUN = ("--faults", FAULTS, "--window-seconds", "5", "--windows", "6", "--seed", "3", *PACE)

# Where the service is by the settings' examples.
METRICS = 'import urllib.request as u; print(u.urlopen("http://localhost:4021").read().decode())'
CACHE_TAG = "$(python3 -c 'import sys; print(sys.implementation.cache_tag)')"
BYTE_CODE = f"/srv/releases/tinysns/*/site/tinysns/__pycache__/__init__.{CACHE_TAG}.pyc"
ONLY_ROOT_READS = "echo 'Defaults umask_override, umask=0077' | sudo tee /etc/sudoers.d/umask"

lab = partial(own_lab.checked, ENVIRONMENT)


def strange(inventory: str, folder: Path) -> str:
    """The same inventory with every setting changed, in a file in this folder."""
    content = yaml.safe_load((own_lab.REPOSITORY / inventory).read_text())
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
    return play("deploy.yml", "-i", inventory, *arguments, environment=ENVIRONMENT)


def kill_deploy_in(task: str, inventory: str) -> None:
    """With all that it has started, as a person who closes the terminal."""
    command = [Path(sys.executable).with_name("ansible-playbook"), "deploy.yml", "-i", inventory]
    environment = ENVIRONMENT | {"ANSIBLE_CONFIG": "ansible.cfg", "ANSIBLE_NOCOLOR": "1"}
    with subprocess.Popen(
        command, cwd=own_lab.REPOSITORY, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True,
        start_new_session=True,
    ) as playbook:  # fmt: skip
        assert playbook.stdout is not None
        seen = any(line.startswith("TASK [") and task in line for line in playbook.stdout)
        os.killpg(playbook.pid, signal.SIGKILL)
    assert seen, f"there is no task {task!r} any more"


@pytest.fixture(scope="module", autouse=True)
def _deployed(three: str) -> Iterator[None]:
    """On hosts on which nobody may read what root makes. The first deploys are killed."""
    own_lab.hosts(ENVIRONMENT, "purge")  # of a run that was killed
    try:
        lab("up", "--hosts", "3", *own_lab.suites())
        for host in HOSTS:
            lab("ssh", host, f"sudo mkdir -m 755 /home/sns && {ONLY_ROOT_READS}")
        deploy(three, "--check", "--diff").succeeded()
        for task in ("Unpack the release", "Create the data of every master", "Enable and start the slave"):
            kill_deploy_in(task, three)
        deploy(three).succeeded()
        yield
        destroy = ("playbooks/destroy.yml", "-e", "destroy_confirm=yes", "-i", three)
        play(*destroy, environment=ENVIRONMENT).succeeded()
    finally:
        lab("purge")


def test_a_deploy_that_was_killed_three_times_ends_with_all_processes_running() -> None:
    assert census.count_and_kill_the_leader(partial(lab, "ssh"), HOSTS, "sns") == 7
    status = json.loads(lab("ssh", "h3", "sns status --json"))
    assert [(master["name"], master["serving"]) for master in status["masters"]] == [(host, True) for host in HOSTS]
    lab("ssh", "h1", "systemd-analyze security --threshold=20 tinysns-slave tinysns-router")  # 2.0 of 10 at most


def test_every_setting_is_used_everywhere_with_any_umask(three: str) -> None:
    assert lab("ssh", "h3", "sns login deployed") == "Login Successful!\n"
    lab("ssh", "h2", f"sudo -u sns head -c 0 {BYTE_CODE}")  # of its own Python, whichever the control machine has
    assert lab("ssh", "h2", "sns-sql 'SELECT name FROM users'") == "deployed\n"
    assert "tinysns_master_serving 1.0" in lab("ssh", "h3", f"python3 -c '{METRICS}'")
    again = deploy(three, "--diff")
    assert (again.status, again.changed) == (0, {}), again.output


def assert_passed(runner: "subprocess.CompletedProcess[str]", folder: Path) -> None:
    """Of a chaos run, whose reports are in the folder. A busy machine may do too little for a verdict."""
    reasons = json.loads((folder / "latest/report.json").read_text())["reasons"]
    assert all("are needed" in reason for reason in reasons), runner.stdout + runner.stderr
    assert runner.returncode == (3 if reasons else 0), runner.stdout + runner.stderr


def test_a_run_with_kills_and_lasting_faults_passes(three: str, tmp_path: Path) -> None:
    words = ("exec", CHAOS, "run", "-i", three, *CHAOS_RUN, "-o", str(tmp_path))
    done = own_lab.hosts(ENVIRONMENT, *words, seconds=3000)
    assert_passed(done, tmp_path)


def test_hosts_undo_their_faults_when_the_runner_is_killed(three: str, tmp_path: Path) -> None:
    words = ("run", "-i", three, "--faults", "partition:available", "--windows", "1", "--window-seconds", "16")
    command = (own_lab.REPOSITORY / "lab/hosts", "exec", CHAOS, *words, *PACE, "-o", str(tmp_path))
    with subprocess.Popen(command, cwd=own_lab.REPOSITORY, env=ENVIRONMENT, stdout=subprocess.DEVNULL) as runner:
        try:
            while not (faults := [fault for folder in tmp_path.iterdir() for fault in read_record(folder).faults]):
                assert runner.poll() is None
                time.sleep(0.05)
        finally:
            runner.kill()
    cut_off = "sudo nft list tables | grep -q sns_chaos"  # by a rule of a chaos run
    lab("ssh", faults[0].host, f"{cut_off} && while {cut_off}; do sleep 0.5; done")  # the host's own timer ends it
    (folder,) = tmp_path.iterdir()
    done = subprocess.run((CHAOS, "report", str(folder)), capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (3, "")
    (fault,) = json.loads((folder / "report.json").read_text())["faults"]
    assert fault["kind"] == "partition"
