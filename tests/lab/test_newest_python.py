"""The service runs on hosts whose only Python is the newest one, as on new distributions."""

import subprocess
from pathlib import Path

import pytest
from tinylab import machine

from tests import pythons
from tests.ansible.control_machines import programs_of
from tests.ansible.playbook import play
from tests.lab import chaos_run
from tests.lab.inventories import inventory, write
from tests.lab.own_lab import Lab

pytestmark = [pytest.mark.lab, pytest.mark.downloads, pytest.mark.timeout(1800)]


def test_hosts_with_the_newest_python_are_deployed_and_survive_a_kill(lab: Lab, tmp_path: Path) -> None:
    lab.create(3, alike=True)
    python = pythons.interpreter(pythons.NEWEST).parents[1]
    for host in lab.settings.hosts[:3]:
        root = f"/proc/{machine.init(lab.settings, host)}/root"
        subprocess.run(("cp", "--archive", python, f"{root}/usr/local/python"), check=True)
        lab.run("ssh", host.name, "sudo rm /usr/bin/python3*; sudo ln -s /usr/local/python/bin/python3 /usr/bin")
    hosts = write(tmp_path, inventory("123"))

    play("deploy.yml", "-i", hosts, programs=pythons.environment(pythons.NEWEST)).succeeded()

    program = lab.run("ssh", "h2", "sudo readlink /proc/$(systemctl show -P MainPID tinysns-slave)/exe")
    assert program == f"/usr/local/python/bin/python{pythons.NEWEST}\n"
    chaos_run.passes(lab, hosts, tmp_path / "chaos", "kill:leader")
    assert play("deploy.yml", "-i", hosts, programs=programs_of("oldest")).succeeded().changed == {}
