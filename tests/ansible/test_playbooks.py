"""Playbooks say what is wrong before any host is touched, wherever they are started, whatever the inventory is like.

What they say in which case is in test_preflight.py.
"""

import json
import os
import re
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest
import yaml

from tests.ansible.control_machines import programs_of
from tests.ansible.playbook import REPOSITORY, Outcome, play
from tests.ansible.stand_ins import DELETION, StandIns
from tests.storage.logs import empty_backup
from tinysns.storage.schema import write_empty

pytestmark = pytest.mark.ansible

INVOCATION = str(REPOSITORY / "playbooks/parts/check_invocation.yml")
HOSTS = {host: f"127.0.0.{n}" for n, host in enumerate("abcd", 1)}


def inventory(folder: Path, **settings: object) -> Path:
    """Four hosts that nobody can reach. Like a user's own, it lies anywhere; becoming somebody here would fail."""
    groups = {"router": "a", "masters": "abcd", "slaves": "abcd"}
    content = {
        "all": {
            "hosts": {host: {"ansible_host": address} for host, address in HOSTS.items()},
            "children": {group: {"hosts": {host: {} for host in hosts}} for group, hosts in groups.items()},
            "vars": {
                "ansible_port": 1,
                "ansible_become": True,
                "ansible_become_user": "nobody-of-that-name",
                **settings,
            },
        }
    }
    path = folder / "hosts.yml"
    path.write_text(yaml.safe_dump(content))
    return path


def all_but_the_first_are_here(folder: Path) -> Path:
    """Three of these hosts are this machine."""
    path = inventory(folder, ansible_become=False)
    content = yaml.safe_load(path.read_text())
    for host in "bcd":
        content["all"]["hosts"][host]["ansible_connection"] = "local"
    path.write_text(yaml.safe_dump(content))
    return path


def with_another_sns(name: str, folder: Path) -> str:
    """The text of a playbook that asks the command `sns` in this folder, from which it can run."""
    for part in ("collections", "parts"):
        (folder / part).symlink_to(REPOSITORY / "playbooks" / part)
    return (REPOSITORY / "playbooks" / name).read_text().replace("/usr/local/bin/sns", str(folder / "sns"))


def only_room(folder: Path) -> str:
    """Return the variable that keeps a backup or restore away from the temporary folders of this machine."""
    return json.dumps({"master_usual_rooms": [str(folder)]})


def preflight(path: Path, *arguments: str, **more: object) -> Outcome:
    return play(str(REPOSITORY / "playbooks" / "preflight.yml"), "-i", str(path), *arguments, **more)  # type: ignore[arg-type]


def test_a_wrong_setting_is_reported_before_any_host_is_contacted(tmp_path: Path) -> None:
    outcome = preflight(inventory(tmp_path, router_policy="random", slave_por=4012))
    assert outcome.status != 0
    assert "router_policy is 'random'; it must be available or balanced." in outcome.prose
    assert "slave_por is not a setting; did you mean slave_port?" in outcome.prose
    assert "UNREACHABLE" not in outcome.output
    assert "Take the lock" not in outcome.output


def test_a_playbook_works_from_another_folder_without_ansible_cfg(tmp_path: Path) -> None:
    """As Ansible ignores ansible.cfg in a folder that everybody may write to. And a limit does not spare the check."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("ANSIBLE_")}
    outcome = preflight(inventory(tmp_path, slave_port=3011), "--limit", "b", folder=tmp_path, environment=environment)
    assert "must be different ports" in outcome.prose
    assert outcome.hosts == {"b"}
    assert "UNREACHABLE" not in outcome.output


def test_a_host_that_cannot_be_reached_is_named(tmp_path: Path) -> None:
    outcome = preflight(inventory(tmp_path, slave_por=4012))
    assert "did you mean slave_port?" in outcome.prose
    assert outcome.status != 0
    assert "a: 127.0.0.1 cannot be reached over SSH:" in outcome.prose
    assert not outcome.changed


def first_file(playbook: Path) -> str:
    """The name of the file with the first play."""
    imported = yaml.safe_load(playbook.read_text())[0].get("ansible.builtin.import_playbook")
    return first_file(playbook.parent / imported) if imported else playbook.name


def test_every_playbook_first_checks_how_it_was_started() -> None:
    for playbook in (REPOSITORY / "deploy.yml", *REPOSITORY.glob("playbooks/*.yml")):
        assert first_file(playbook) == "check_invocation.yml", playbook


def test_a_play_that_must_not_fail_also_ends_the_playbook() -> None:
    """test_lost_hosts.py shows the effect."""
    for file in (*REPOSITORY.glob("playbooks/*.yml"), *REPOSITORY.glob("playbooks/parts/*.yml")):
        for one in yaml.safe_load(file.read_text()):
            if one.get("any_errors_fatal"):
                assert (one.get("max_fail_percentage"), one.get("serial")) == (0, None), (file, one["name"])


@pytest.mark.tier("main")
def test_a_deploy_restarts_each_outdated_slave_once_and_the_leader_last(tmp_path: Path) -> None:
    run = StandIns(tmp_path, voters=3, masters="123", is_outdated=True).run("deploy.yml")
    run.outcome.succeeded()
    restarts = [machine for machine, text in run.commands if '"restarted"' in text and '"tinysns-slave"' in text]
    assert restarts == ["m2", "m3", "m1"]
    assert run.machines(DELETION) == set()
    assert f"sns-chaos run -i {tmp_path}/hosts.yml --allow c1\n" in run.outcome.output
    plays = Counter(re.findall(r"^PLAY \[(.*)\]", run.outcome.output, re.MULTILINE))
    assert [times for times in plays.values() if times > 1] == [len(restarts)], plays
    assert not re.findall(r"(?m)^PLAY \[.*\n(?!\nTASK)", run.outcome.output), "these plays do nothing"


@pytest.mark.usefixtures("each_ansible")
def test_a_restore_replaces_no_users_without_consent(tmp_path: Path) -> None:
    hosts = StandIns(tmp_path, voters=1, masters="1", users=2)
    run = hosts.run("playbooks/restore.yml", f"-erestore_from={empty_backup(tmp_path)}")
    assert "-e restore_replaces=c1" in run.outcome.errors
    for fact in ("backup 0 users and 0 posts", "another cluster", "checksum none", "2 users and 7 posts"):
        assert fact in run.outcome.prose
    assert run.machines("sns restore prepare") == set()


def test_hosts_with_different_problems_are_refused_together(tmp_path: Path) -> None:
    faults = {"lost_at": {"m1": ""}, "broken": {"m2": "", "m3": "flock"}, "facts": {"has_tar": False}}
    run = StandIns(tmp_path, voters=4, masters="1234", **faults).run("deploy.yml")
    for words in ("h1: h1 cannot be reached", "h2: cannot become root", "h3: cannot write", "h3, h4: it has no `tar`"):
        assert words in run.outcome.prose
    assert (run.outcome.status, run.outcome.changed) == (2, {})


@pytest.mark.parametrize(("lost", "consent"), [("m3", "yes"), ("m4", "no")], ids=["voter", "reader"])
def test_only_a_lost_voter_needs_consent(tmp_path: Path, lost: str, consent: str) -> None:
    hosts = StandIns(tmp_path, voters=3, masters="123", readers="4", lost_at={lost: "", "m4": ""})
    run = hosts.run("playbooks/preflight.yml", f"-eskip_unreachable={consent}")
    assert "Plan the changes of members" in run.outcome.output  # the task after the checks


def test_without_an_inventory_and_a_lab_both_ways_are_named(tmp_path: Path) -> None:
    outcome = play("deploy.yml", "-i", "inventory/lab.yml", environment=os.environ | {"LAB_STATE": str(tmp_path)})
    assert "inventory/mine.yml" in outcome.errors
    assert "make lab" in outcome.errors
    assert outcome.hosts == {"localhost"}


@pytest.mark.downloads
def test_every_playbook_refuses_the_ansible_of_ubuntu_22_04_in_one_sentence() -> None:
    programs = programs_of("refused")
    for playbook in (REPOSITORY / "deploy.yml", *REPOSITORY.glob("playbooks/*.yml")):
        outcome = play(str(playbook), programs=programs)
        (sentence,) = outcome.output.splitlines()
        assert (outcome.status, "2.14 or newer: run `make setup`" in sentence) == (4, True)


def test_no_task_passes_a_script_to_the_login_shell() -> None:
    """plugins/modules/run_script.py has the reason."""
    files = (
        *REPOSITORY.glob("roles/*/tasks/*"),
        *REPOSITORY.glob("playbooks/*.yml"),
        *REPOSITORY.glob("*/parts/*.yml"),
    )
    assert [file for file in files if "builtin.raw" in file.read_text()] == []


@pytest.mark.usefixtures("each_ansible")
def test_a_removed_name_at_the_address_of_a_voter_is_refused(tmp_path: Path) -> None:
    run = StandIns(tmp_path, voters=1, masters="1", machines={"h4": 1}).run("deploy.yml", "-e", "remove_hosts=h4")
    assert run.machines(DELETION) == set()
    assert "h4, which has the data of the member h1 (node 1)" in run.outcome.errors


def test_a_second_admin_is_refused_whichever_host_comes_first(tmp_path: Path) -> None:
    run = StandIns(tmp_path, voters=3, masters="213", locked=("m1",)).run("playbooks/stop.yml", "--limit", "h2")
    assert "ann is changing this service" in run.outcome.errors
    assert run.machines("flock") == {"m1", "m2", "m3"}
    assert run.machines('"stopped"') == set()


@pytest.mark.parametrize("arguments", [["deploy.yml"], ["playbooks/backup.yml"], ["playbooks/stop.yml", "--limit=b"]])
def test_a_playbook_fails_without_an_inventory(tmp_path: Path, arguments: list[str]) -> None:
    outcome = play(*arguments, "-i", str(tmp_path / "nothing.yml"))
    assert outcome.status != 0
    assert "There is no cluster in this inventory: give yours with -i" in outcome.errors


@pytest.mark.parametrize(
    ("option", "strategy", "sentence"),
    [
        ("--tags=config", "linear", "nothing would run: leave out --tags"),
        ("--limit=web", "linear", "--limit web selects no host of the cluster"),
        ("--limit=all", "free", "The strategy is free, and hosts must take each step together"),
    ],
)
def test_a_run_that_cannot_work_is_refused(tmp_path: Path, option: str, strategy: str, sentence: str) -> None:
    environment = os.environ | {"ANSIBLE_STRATEGY": strategy}
    outcome = preflight(inventory(tmp_path), "-i", "web,", option, environment=environment)
    assert outcome.status != 0
    assert sentence in outcome.errors
    assert "Take the lock" not in outcome.output


@pytest.mark.parametrize(("turns", "expected"), [("slave_turns", "acb cba"), ("slave_outdated_turns", "ab ba")])
def test_the_leader_is_restarted_last_in_every_round(tmp_path: Path, turns: str, expected: str) -> None:
    variables = str(REPOSITORY / "roles" / "slave" / "vars" / "main.yml")
    plays: list[dict[str, object]] = [
        {"hosts": "a:b:c", "tasks": [{"ansible.builtin.group_by": {"key": "taking_part"}}]},
        {"hosts": "a", "tasks": [{"ansible.builtin.group_by": {"key": "outdated_standbys"}}]},
    ]
    for leader in "ba":
        plays += [
            {"hosts": leader, "tasks": [{"ansible.builtin.group_by": {"key": "leads"}}]},
            {
                "hosts": f"{{{{ {turns} }}}}",
                "vars_files": [variables],
                "serial": 1,
                "tasks": [{"ansible.builtin.debug": {"msg": "turn of {{ inventory_hostname }}"}}],
            },
        ]
    playbook = tmp_path / "turns.yml"
    playbook.write_text(yaml.safe_dump([{"gather_facts": False, **one} for one in plays]))
    outcome = play(str(playbook), "-i", str(inventory(tmp_path)))
    assert re.findall(r"turn of (\w)", outcome.output) == [*expected.replace(" ", "")], outcome.output


def test_problems_are_reported_even_while_the_first_host_is_down(tmp_path: Path) -> None:
    """By one that answers, though a play before has lost the first one, and though that has no journal to show."""
    masters = [{"name": name, "serving": name in "bc"} for name in "abcd"]
    found = json.dumps({"leader": "b", "masters": masters, "backup_routers": [], "voters_healthy": False})
    for name in ("sns", "journalctl"):
        program = tmp_path / name
        program.write_text(f"#!/bin/sh\necho '{found}'\necho 'not well: d refuses' >&2\nexit 3\n")
        program.chmod(0o755)
    verify = tmp_path / "verify.yml"
    verify.write_text(with_another_sns("parts/wait_until_healthy.yml", tmp_path))
    path = all_but_the_first_are_here(tmp_path)
    first = {"hosts": "all", "gather_facts": False, "tasks": [{"ansible.builtin.command": "true"}]}
    playbook = tmp_path / "start.yml"
    imports = [{"ansible.builtin.import_playbook": part} for part in (INVOCATION, str(verify))]
    playbook.write_text(yaml.safe_dump([first, *imports]))
    environment = os.environ | {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    outcome = play(str(playbook), "-i", str(path), "-e", "verify_seconds=1", environment=environment)
    assert outcome.status != 0
    assert "The service did not become healthy within 1 s" in outcome.prose, outcome.output
    assert "playbooks/start.yml starts it. not well: d refuses" in outcome.prose
    play(str(playbook), "-i", str(path), "--limit", "all:!a:!d", environment=environment).succeeded()


def test_a_backup_is_made_on_a_standby_that_can_be_reached(tmp_path: Path) -> None:
    """Not on one that serves, and is ahead of all others, but lets nobody in over SSH."""
    masters = [
        {"name": name, "serving": True, "applied_index": n} for name, n in (("a", 9), ("b", 9), ("c", 8), ("d", 7))
    ]
    sns = tmp_path / "sns"
    sns.write_text(f"#!/bin/sh\necho '{json.dumps({'leader': 'b', 'masters': masters})}'\n")
    sns.chmod(0o755)
    invocation, backup = yaml.safe_load(with_another_sns("backup.yml", tmp_path))
    backup["tasks"][4:] = [{"ansible.builtin.assert": {"that": "backup_host == 'c'"}}]
    playbook = tmp_path / "backup.yml"
    playbook.write_text(yaml.safe_dump([invocation, backup]))
    play(str(playbook), "-i", str(all_but_the_first_are_here(tmp_path)), "-e", only_room(tmp_path)).succeeded()


def test_sns_sql_reads_without_sqlite3_and_cannot_write(tmp_path: Path) -> None:
    (tmp_path / "state/0").mkdir(parents=True)
    (tmp_path / "state/current").write_text("0")
    write_empty(tmp_path / "state/0/sns.db", "c1")
    for name in ("id", "cat"):
        (tmp_path / name).symlink_to(f"/bin/{name}")
    (tmp_path / "files").symlink_to(REPOSITORY / "roles/cluster/files")
    script = tmp_path / "sns-sql"
    template = {"src": str(REPOSITORY / "roles/cluster/templates/sns-sql.j2"), "dest": str(script), "mode": "0755"}
    settings = {"tinysns_user": tmp_path.owner(), "tinysns_data": str(tmp_path), "cluster_python": sys.executable}
    playbook = tmp_path / "sql.yml"
    playbook.write_text(yaml.safe_dump([{"hosts": "localhost", "vars": settings, "tasks": [{"template": template}]}]))
    assert play(str(playbook), "-i", str(inventory(tmp_path, ansible_become=False))).status == 0

    def sql(*arguments: str) -> tuple[int, str]:
        done = subprocess.run([script, *arguments], env={"PATH": str(tmp_path)}, capture_output=True, text=True)
        return done.returncode, done.stdout + done.stderr

    assert sql("DELETE FROM meta") == (1, "sns-sql: attempt to write a readonly database\n")
    assert sql("-header", "SELECT id, cluster_id FROM meta") == (0, "id|cluster_id\n1|c1\n")
    assert "CREATE TABLE posts(" in sql(".schema")[1]


def test_a_dry_run_makes_no_certificates(tmp_path: Path) -> None:
    pki = {"import_role": {"name": "tinysns.cluster.pki"}}
    plays = [{"import_playbook": INVOCATION}, {"hosts": "a", "gather_facts": False, "tasks": [pki]}]
    playbook = tmp_path / "pki.yml"
    playbook.write_text(yaml.safe_dump(plays))
    play(str(playbook), "-i", str(inventory(tmp_path, pki_folder=str(tmp_path / "pki"))), "--check").succeeded()
    assert not (tmp_path / "pki").exists()


@pytest.mark.usefixtures("each_ansible")
def test_destroy_asks_first(tmp_path: Path) -> None:
    run = StandIns(tmp_path, voters=3, masters="123", users=2).run("playbooks/destroy.yml")
    assert (run.outcome.status, run.machines(DELETION), run.machines('"stopped"')) == (2, set(), set())
    assert "(2 users and 7 posts) from h1, h2, h3" in run.outcome.errors
    assert "To confirm, add -e destroy_confirm=yes." in run.outcome.errors


@pytest.mark.usefixtures("each_ansible")
def test_destroy_checks_its_settings_before_any_host_is_asked(tmp_path: Path) -> None:
    path = inventory(tmp_path, tinysns_runtime="")
    outcome = play("playbooks/destroy.yml", "-i", str(path), "-e", "destroy_confirm=yes")
    assert "tinysns_runtime is ''" in outcome.errors
    assert "Take the lock" not in outcome.output


@pytest.mark.usefixtures("each_ansible")
@pytest.mark.parametrize("folders", ["collections", "elsewhere"])
def test_our_configuration_leaves_other_playbooks_alone(tmp_path: Path, folders: str) -> None:
    (own := tmp_path / "own.yml").write_text("- {name: Mine, hosts: nobody}\n")
    environment = os.environ | {"ANSIBLE_COLLECTIONS_PATH": folders}
    assert "PLAY [Mine]" in play(str(own), "-i", "localhost,", environment=environment).succeeded().output


def test_a_callback_that_names_tasks_in_its_own_way_still_names_our_plays(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(
        "from ansible.plugins.callback import default\n"
        "DOCUMENTATION = 'extends_documentation_fragment: [default_callback, result_format_callback]'\n"
        "class CallbackModule(default.CallbackModule):\n"
        "    def _print_task_banner(self, task): pass\n"
    )
    environment = os.environ | {"ANSIBLE_STDOUT_CALLBACK": "mine", "ANSIBLE_CALLBACK_PLUGINS": str(tmp_path)}
    assert "PLAY [" in play("playbooks/destroy.yml", "-i", str(inventory(tmp_path)), environment=environment).output
