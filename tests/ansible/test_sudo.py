"""A wrong sudo password reaches each host once. With sudo-rs, a playbook works, or names the way out after one wait."""

import os
import re
from collections import Counter
from pathlib import Path

import pytest
import yaml

from tests.ansible.control_machines import programs_of
from tests.ansible.playbook import REPOSITORY, Outcome, play
from tests.ansible.stand_ins import WRONG_PASSWORD, Run, StandIns
from tests.storage.logs import empty_backup

pytestmark = pytest.mark.ansible

PLAYBOOKS = sorted(path.name for path in REPOSITORY.glob("playbooks/*.yml"))
ALL = ("m1", "m2", "m3", "m4")
CONSENT = "-edestroy_confirm=yes replace_host=h3 skip_unreachable=true"

SSH = 'for command; do :; done; exec sh -c "$command"'
# The prompt is that of sudo-rs 0.2.15. The command runs as the user of the test.
SUDO_RS = """test "$1" != --version || { echo sudo-rs 0.2.15; exit; }
while [ "$1" != -p ]; do shift; done
echo >>"$0.prompts"
printf '[sudo: %s] Password: ' "$2" >&2
read -r given && test "$given" = secret && shift 4 && exec "$@"
"""


def attempts(run: Run) -> Counter[str]:
    return Counter(machine for machine, command in run.commands if command == WRONG_PASSWORD)


@pytest.mark.minutes
@pytest.mark.parametrize("playbook", PLAYBOOKS)
@pytest.mark.parametrize(
    ("wrong", "options"),
    [(ALL, ()), (ALL, ("--check",)), (("m2", "m4"), ("--limit=h1,h3,h4",))],
    ids=["all", "check", "limit"],
)
def test_no_playbook_repeats_a_wrong_password(
    tmp_path: Path, playbook: str, wrong: tuple[str, ...], options: tuple[str, ...]
) -> None:
    settings: dict[str, object] = {"collect_logs_folder": str(tmp_path), "backup_folder": str(tmp_path)}
    hosts = StandIns(tmp_path, voters=3, masters="123", readers="4", wrong_password=wrong, settings=settings)
    run = hosts.run(f"playbooks/{playbook}", CONSENT, f"-erestore_from={empty_backup(tmp_path)}", *options)
    assert max(attempts(run).values(), default=0) <= 1, run.outcome.output
    if not options and playbook != "status.yml":  # it needs no root
        assert "check the password" in run.outcome.prose


@pytest.mark.usefixtures("each_ansible")
def test_a_deploy_tries_a_wrong_password_once_on_each_host(tmp_path: Path) -> None:
    hosts = StandIns(tmp_path, voters=2, masters="1", machines={"h2": 2}, wrong_password=ALL)
    run = hosts.run("deploy.yml", "-eremove_hosts=h2")
    assert attempts(run) == {"m1": 1, "m2": 1}
    assert "h1: cannot become root (Incorrect sudo password): check the password" in run.outcome.errors
    assert run.outcome.status == 2


def test_a_host_that_has_refused_one_imported_playbook_is_not_tried_by_the_next(tmp_path: Path) -> None:
    parts = ("check_invocation", "require_deployed", "take_lock")
    plays = [{"import_playbook": str(REPOSITORY / f"playbooks/parts/{part}.yml")} for part in parts]
    (tmp_path / "site.yml").write_text(yaml.safe_dump(plays))
    run = StandIns(tmp_path, voters=2, masters="12", wrong_password=("m2",)).run(str(tmp_path / "site.yml"))
    assert (attempts(run), run.machines("flock")) == ({"m2": 1}, {"m1"})


@pytest.mark.tier("long")
def test_the_journals_of_an_unhealthy_service_cost_no_second_attempt(tmp_path: Path) -> None:
    hosts = StandIns(tmp_path, voters=2, masters="12", wrong_password=("m2",), levels={"serving": 0})
    run = hosts.run("playbooks/start.yml", "--limit=h1", "-everify_seconds=1")
    assert (attempts(run), run.machines("journalctl")) == ({"m2": 1}, {"m1"})
    assert "did not become healthy" in run.outcome.prose


def preflight_with_sudo(folder: Path, sudo: str, programs: Path | None = None) -> Outcome:
    """Ansible's own plugins for SSH and sudo run, with stand-ins for both programs."""
    for name, script in {"ssh": SSH, "sudo": sudo}.items():
        (folder / name).write_text(f"#!/bin/sh\n{script}\n")
        (folder / name).chmod(0o755)
    login = f"ansible_host=127.0.0.1 ansible_user=admin ansible_become_password=secret pki_folder={folder}/pki"
    (folder / "hosts").write_text(f"[router]\nh1\n[slaves]\nh1\n[masters]\nh1 {login}\n")
    environment = os.environ | {"PATH": f"{folder}:{os.environ['PATH']}", "ANSIBLE_TIMEOUT": "1"}
    words = ("playbooks/preflight.yml", f"-i{folder}/hosts", f"-elock_path={folder}/lock")
    return play(*words, environment=environment, programs=programs)


@pytest.mark.usefixtures("each_ansible")
def test_an_ansible_that_misses_the_prompt_of_sudo_rs_names_the_way_out_after_one_wait(tmp_path: Path) -> None:
    outcome = preflight_with_sudo(tmp_path, SUDO_RS.replace("[sudo: ", "[one that no Ansible knows: "))
    assert (tmp_path / "sudo.prompts").read_text() == "\n"
    assert re.search(r"ansible-core 2\.22.*ansible_become_exe: sudo\.ws", outcome.errors), outcome.output
    assert not re.search("-K|host key", outcome.prose)


@pytest.mark.downloads
def test_a_host_that_hangs_stays_unreachable_so_that_a_deploy_can_skip_it(tmp_path: Path) -> None:
    outcome = preflight_with_sudo(tmp_path, "exec sleep 30", programs_of("newest"))
    assert "skip_unreachable=true" in outcome.errors, outcome.output


def test_requiretty_is_named_after_one_attempt(tmp_path: Path) -> None:
    sudo = 'echo >>"$0.calls"; echo "sudo: sorry, you must have a tty to run sudo" >&2; exit 1'
    errors = preflight_with_sudo(tmp_path, sudo).errors
    assert "set `ansible_pipelining: false`" in errors
    assert "add -K if it needs a password" in errors
    assert (tmp_path / "sudo.calls").read_text() == "\n"


@pytest.mark.downloads
def test_the_newest_ansible_answers_the_prompt_of_sudo_rs(tmp_path: Path) -> None:
    outcome = preflight_with_sudo(tmp_path, SUDO_RS, programs_of("newest"))
    assert "pid" in (tmp_path / "lock.who").read_text(), outcome.output
    assert "Record the facts" in outcome.output
