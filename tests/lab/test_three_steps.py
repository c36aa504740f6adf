"""The three steps of docs/deploying.md lead from a fresh clone to a chaos report, with Debian's own Ansible.

plain_hosts.py describes the hosts, and the firewall before them.
"""

import json
import os
import pty
import re
import shutil
import signal
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import pytest
import yaml
from tinylab import disks
from tinylab.settings import Host

from releases.member import MEMBER
from tests.docs.pages import ROOT, blocks
from tests.lab import plain_hosts
from tests.lab.own_lab import Lab

pytestmark = [pytest.mark.lab, pytest.mark.downloads, pytest.mark.git, pytest.mark.timeout(3600)]

PAGE = "docs/deploying.md"
DEBIAN_PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
SHORT_RUN = "--faults kill:leader,link:leader,clock:leader --windows 3 --window-seconds 10"
_OWN_SETTINGS = re.compile(r"ANSIBLE_|LAB_|SNS_|GRPC_VERBOSITY|GRPC_ENABLE|PYTHON|VIRTUAL_ENV|MAKE|MFLAGS")
_PROMPT = re.compile(rb"password[^\n]*: \Z", re.IGNORECASE)
_CONTROL = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]|\r")


def test_three_steps_lead_from_a_clone_to_a_chaos_report_on_plain_hosts(lab: Lab, tmp_path: Path) -> None:
    assert shutil.which("ansible-playbook", path=DEBIAN_PATH), "run `apt-get install ansible-core`"
    hosts = plain_hosts.create(lab, tmp_path / "bin")
    clone = fresh_clone(tmp_path / "tinysns")
    environment = {name: value for name, value in os.environ.items() if not _OWN_SETTINGS.match(name)}
    environment["PATH"] = f"{tmp_path}/bin:{DEBIAN_PATH}"
    environment["ANSIBLE_SSH_CONTROL_PATH_DIR"] = f"{lab.settings.state}/connections"  # the lab closes these

    (clone / "inventory/mine.yml").write_text(inventory_for(hosts))

    deploy = blocks(PAGE, ("console",))[0].splitlines()[0].removeprefix("$ ")
    deployed = paste(f"{deploy} -K", clone, environment)

    command = deployed.rpartition("PLAY RECAP")[0].strip().splitlines()[-1].strip()
    assert "sns-chaos run" in command
    tested = paste(f"nsenter --net={lab.settings.switch} {command} {SHORT_RUN}", clone, environment)

    check_report(clone / re.findall(r"\S+/report\.html", tested)[-1])
    journals = "".join(lab.run("ssh", host.name, "sudo journalctl --all --output=verbose") for host in hosts)
    assert plain_hosts.PASSWORD_WORD not in deployed + tested + journals
    assert not files_with_password(clone, *(disks.changes(lab.settings, host) for host in hosts))


def fresh_clone(clone: Path) -> Path:
    """Copy what a clone would have after a commit. The compiled member comes with it, which saves minutes."""
    listing = subprocess.check_output(("git", "ls-files"), cwd=ROOT, text=True)
    for name in (*listing.splitlines(), MEMBER.relative_to(ROOT)):
        if os.path.lexists(ROOT / name):
            (clone / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, clone / name, follow_symlinks=False)
    return clone


def inventory_for(hosts: Sequence[Host]) -> str:
    """Return the inventory of the docs, with the addresses that they ask for behind a NAT."""
    inventory = yaml.safe_load(blocks(PAGE, ("yaml",))[0])
    for variables, host in zip(inventory["all"]["hosts"].values(), hosts, strict=True):
        public_ip = plain_hosts.public_ip(host)
        variables.update(ansible_host=public_ip, service_ip=host.management_ip, service_public_ip=public_ip)
    return yaml.safe_dump(inventory, sort_keys=False)


def paste(command: str, folder: Path, environment: Mapping[str, str]) -> str:
    """Run a command in a terminal, and return its output. It must ask for the password once, and succeed."""
    ours, theirs = pty.openpty()
    words = ("setsid", "--ctty", "bash", "-c", f"{command}; exit")  # the shell stays, and waits for the command
    process = subprocess.Popen(words, cwd=folder, env=environment, stdin=theirs, stdout=theirs, stderr=theirs)
    os.close(theirs)
    shown, is_typed = b"", False
    try:
        with suppress(OSError):  # EIO: the command has closed the terminal
            while part := os.read(ours, 65536):
                shown += part
                if _PROMPT.search(shown):
                    assert not is_typed, "it asks for the password again"
                    os.write(ours, f"{plain_hosts.PASSWORD}\n".encode())
                    is_typed = True
        assert process.wait() == 0
        assert is_typed
    finally:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        os.close(ours)
        output = _CONTROL.sub("", shown.decode(errors="replace"))
        print(f"$ {command}\n{output}")
    return output


def check_report(page: Path) -> None:
    assert page.is_file()
    report = json.loads(page.with_suffix(".json").read_text())
    assert (report["verdict"], report["hosts"], report["lost"]) == ("pass", 4, 0)
    assert report["acknowledged"] > 0
    faults = {fault["kind"]: fault for fault in report["faults"]}
    assert {kind: fault["problem"] for kind, fault in faults.items()} == {"kill": "", "link": "", "clock": ""}
    assert faults["kill"]["proof"]["before"] != faults["kill"]["proof"]["after"]
    for kind in ("link", "clock"):
        assert faults[kind]["evidence"]
        assert faults[kind]["healed_after_seconds"]


def files_with_password(*folders: Path) -> list[str]:
    words = ("grep", "--recursive", "--files-with-matches", "--fixed-strings", plain_hosts.PASSWORD_WORD, *folders)
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert done.returncode in (0, 1), done.stderr
    return done.stdout.splitlines()
