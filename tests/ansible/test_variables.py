"""A playbook checks the variables that it uses before it touches a host, and no other variable can block it."""

import json
import os
import re
from pathlib import Path
from unittest import mock

import pytest
import yaml

from chaos.errors import CannotRun
from chaos.hosts.inventory import read_inventory
from plugins.plugin_utils.preflight import local_paths, settings
from tests.ansible.control_machines import programs_of
from tests.ansible.playbook import BIN, REPOSITORY, play
from tests.ansible.stand_ins import StandIns
from tests.ansible.test_playbooks import inventory

VARIABLES = settings.playbook_variables()
NAMES = {*settings.specifications(), *VARIABLES}
OF_CHAOS = {"chaos_cluster", "power_off", "power_off_all", "power_on"}
WITH_DEFAULTS = {name for name in VARIABLES if "default" in VARIABLES[name]}
OF_ONE_PLAYBOOK = {
    "backup": {"backup_folder", "backup_room", "tinysns_config"},
    "collect_logs": {"collect_logs_folder", "collect_logs_since"},
    "destroy": {"destroy_confirm", "pki_folder", *settings.OF_DESTROY},
    "restore": {
        "restore_from",
        "restore_replaces",
        "retention_confirm",
        "backup_room",
        "tinysns_config",
        "verify_seconds",
    },
    "start": {"verify_seconds"},
    "verify": {"verify_seconds"},
    "status": set(),
    "stop": set(),
}
OF_PREFLIGHT = {
    *settings.specifications(),
    *("move_hosts", "remove_hosts", "replace_discard", "replace_host", "skip_unreachable", "verify_seconds"),
    "retention_confirm",
}
USED = OF_ONE_PLAYBOOK | {
    "deploy": OF_PREFLIGHT,
    "rotate_certificates": OF_PREFLIGHT | {"rotate_until"},
    "upgrade": OF_PREFLIGHT | {"upgrade_budget_ms"},
}


def from_facts(names: set[str]) -> dict[str, object]:
    return {name: f"{{{{ ansible_no_{name}.ipv4.address }}}}" for name in names}


@pytest.mark.ansible
@pytest.mark.parametrize("machine", ["oldest", "own", pytest.param("newest", marks=pytest.mark.downloads)])
def test_each_used_setting_is_reported_if_it_cannot_be_evaluated(tmp_path: Path, machine: str) -> None:
    """By each playbook that reads it, or by sns-chaos. Host c is outside --limit, but a deploy needs its settings."""
    assert OF_CHAOS.union(*USED.values()) == NAMES
    valid = {"tinysns_metrics_ip": "{{ service_ip }}", "backup_room": "{{ tinysns_data | dirname }}"}
    valid |= {"verify_seconds": "{{ ansible_play_hosts | length }}", "pki_folder": "{{ cluster_home }}/other"}
    path = inventory(tmp_path, release_file="{{ release_root }}/release.zip", **valid)
    content = yaml.safe_load(path.read_text())
    content["all"]["hosts"]["b"] |= from_facts(NAMES)
    content["all"]["hosts"]["c"] |= {"master_port": "{{ port_of_c }}"}
    path.write_text(yaml.safe_dump(content))
    programs = BIN if machine == "own" else programs_of(machine)

    for playbook in [name for name in USED if USED[name] - WITH_DEFAULTS] if machine == "own" else ["upgrade"]:
        outcome = play(f"playbooks/{playbook}.yml", "-i", str(path), "--limit=a,b", programs=programs)
        sentence = r"(\w+): (\w+) cannot be evaluated, because \w+ is undefined\. The playbooks gather no facts"
        warned = USED[playbook] & WITH_DEFAULTS if playbook in OF_ONE_PLAYBOOK else set()
        expected = {("Warning" if name in warned else "b", name) for name in USED[playbook]}
        expected |= {("c", name) for name in USED[playbook] & {"master_port"}}
        assert set(re.findall(sentence, outcome.prose)) == expected, playbook
        assert (outcome.status, outcome.output.count("PLAY [")) == (2, 2), outcome.output
        assert "ansible_host" not in outcome.prose  # the cluster may have been deployed with facts
    with mock.patch("sys.executable", str(programs / "python")), pytest.raises(CannotRun) as raised:
        read_inventory(path)
    assert "b: chaos_cluster cannot be evaluated, because ansible_no_chaos_cluster is undefined" in str(raised.value)
    assert {*OF_CHAOS, "service_ip", "router_port", "tinysns_data"} <= set(re.findall(r"\w+", str(raised.value)))
    assert "ansible_host" not in str(raised.value)


@pytest.mark.ansible
@pytest.mark.parametrize("playbook", ["collect_logs", "destroy", "start", "status", "stop"])
def test_no_setting_blocks_a_playbook_that_can_do_without_it(tmp_path: Path, playbook: str) -> None:
    """tests/lab/test_life.py does the same with a backup and a restore, which need real hosts."""
    given = from_facts(NAMES - USED[playbook] | WITH_DEFAULTS) | {"collect_logs_folder": str(tmp_path / "logs")}
    given |= {"destroy_confirm": "yes"} if playbook == "destroy" else {}
    hosts = StandIns(tmp_path, voters=1, masters="1", settings=given)
    hosts.run(f"playbooks/{playbook}.yml", "-e", json.dumps(from_facts({"service_ip"}))).outcome.succeeded()


@pytest.mark.ansible
@pytest.mark.parametrize(
    ("address", "of_import", "refusal"),
    [
        ("{{ ansible_eth1.ipv4.address }}", {}, "service_ip cannot be evaluated"),
        ("{{ lookup('env', 'NOT_SET') }}", {}, "service_ip is empty"),
        ("192.0.2.1", {"service_ip": "192.0.2.2"}, "service_ip is in the vars of an import"),
    ],
    ids=["fact", "empty", "import"],
)
def test_a_deploy_replaces_no_address_after_a_playbook_that_ignores_it(
    tmp_path: Path, address: str, of_import: dict[str, str], refusal: str
) -> None:
    first = {"import_playbook": str(REPOSITORY / "playbooks/parts/check_invocation.yml")}
    deploy = {"import_playbook": str(REPOSITORY / "deploy.yml"), "vars": of_import}
    (tmp_path / "site.yml").write_text(yaml.safe_dump([first, deploy]))
    outcome = play(str(tmp_path / "site.yml"), "-i", str(inventory(tmp_path, service_ip=address)))
    assert refusal in outcome.errors
    assert outcome.output.count("PLAY [") == 4


@pytest.mark.ansible
def test_mistakes_on_the_command_line_are_refused_together(tmp_path: Path) -> None:
    options = ("rotate_untill=intro", "verify_seconds=5m", "remove_hosts=h4, h5", "backup_foldr=/x")
    options += ("unused=a b move_hosts=h4", "rotate_count=7", "ROTATE_TO=introduced", "replace_host: h3")
    options += ("course_unit=introduce", "rotation_phase=introduce")
    path = inventory(tmp_path)
    outcome = play("playbooks/rotate_certificates.yml", "-i", str(path), *(f"-e{option}" for option in options))
    assert (outcome.status, outcome.output.count("PLAY [")) == (2, 2)
    refused = re.findall(
        r"(\w+) is not a setting; did you mean rotate_until\? If not, add -e rotate_until=retire", outcome.prose
    )
    assert set(refused) == {"rotate_untill", "ROTATE_TO"}
    assert "verify_seconds is 5m; it must be a number, 0 or more." in outcome.prose
    assert set(re.findall(r"""write -e '{"(\w+)": "VALUE"}'""", outcome.prose)) == {"remove_hosts", "replace_host"}
    assert "Warning: backup_foldr is not a setting; did you mean backup_folder?" in outcome.prose
    assert "unused" not in outcome.prose


@pytest.mark.parametrize(
    ("name", "valid", "invalid"),
    [
        ("rotate_until", ["introduce", "retire", "Retire", "all", "", None, False], ["introduced", "Introduce", True]),
        ("rotate_until", ["finished", "never"], ["change"]),
        ("upgrade_budget_ms", [0, 5000, "5000", "1e4", "10_000", 2.5, "99999999999\n"], ["10s", "10,000", "", -1]),
        ("verify_seconds", [0, "120", 1.5], ["5m", None, True]),
        ("skip_unreachable", [True, "yes", "1", "no", "n", "", None], ["y", "ture"]),
        ("replace_discard", ["yes", "On", False, ""], ["y", "h3"]),
        ("remove_hosts", ["h4,h5", ["h4"], "", None], []),
        ("backup_folder", ["~/my backups", "$HOME/b", "../b", "", 2026], ["~nobody-here/b", "$NOT_SET/b", ["a"]]),
        ("pki_folder", ["~/pki", "my pki", "/srv/pki"], ["", None]),
        ("release_file", ["~/release.tar", "", None, False], [True]),
    ],
)
def test_only_values_with_their_intended_effect_are_valid(name: str, valid: list, invalid: list) -> None:
    spec = (settings.specifications() | VARIABLES)[name]
    assert [value for value in valid + invalid if settings.value_problem(name, value, spec)] == invalid


def test_an_existing_file_may_start_with_a_tilde(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("~old.db").touch()
    assert local_paths.problem("restore_from", "~old.db") == ""
    assert local_paths.resolve("~old.db").exists()


@pytest.mark.parametrize(
    ("value", "warnings"),
    [("$NOT_SET/b", 1), ("./$NOT_SET/b", 1), ("a/of-${NOT_SET}", 1), ("a/$IS_SET/${IS_SET}", 0), ("a/b$", 0)],
)
def test_backups_under_an_unset_variable_go_on_with_a_warning(tmp_path, monkeypatch, value, warnings) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("IS_SET", "ann")
    Path("$NOT_SET").mkdir()
    assert local_paths.problem("backup_folder", value) == ""
    assert len([*local_paths.unset_variables({"backup_folder": value})]) == warnings


def test_no_variable_of_our_own_tasks_looks_misspelled() -> None:
    """A playbook that imports another one checks the names again, when they include its results."""
    files = (*REPOSITORY.glob("playbooks/*.yml"), *REPOSITORY.glob("playbooks/parts/*.yml"))
    text = "".join(file.read_text() for file in (*files, *REPOSITORY.glob("roles/*/tasks/*.yml")))
    facts = "".join(lines for _, lines in re.findall(r"(?m)^( *)ansible.builtin.set_fact:\n((?:\1 .*\n)+)", text))
    assert settings.warnings({*re.findall(r"register: (\w+)", text), *re.findall(r"(?m)^ *(\w+):", facts)}) == []


@pytest.mark.ansible
def test_a_tilde_is_the_home_directory(tmp_path: Path) -> None:
    home = tmp_path / "my home"
    home.mkdir()
    folders = {"collect_logs_folder": "~/my logs", "backup_folder": "$NOT_SET/backups"}
    hosts = StandIns(tmp_path, voters=1, masters="1", settings=folders)
    with mock.patch.dict(os.environ, HOME=str(home)):
        outcome = hosts.run("playbooks/collect_logs.yml", current=tmp_path).outcome.succeeded()
    assert (home / "my logs/all.log").exists()
    assert not (tmp_path / "~").exists()
    assert "NOT_SET" not in outcome.output


@pytest.mark.ansible
def test_an_invalid_folder_of_another_playbook_blocks_nothing(tmp_path: Path) -> None:
    folders = {"collect_logs_folder": str(tmp_path / "logs"), "backup_folder": "no\0path"}
    StandIns(tmp_path, voters=1, masters="1", settings=folders).run("playbooks/collect_logs.yml").outcome.succeeded()
    assert (tmp_path / "logs/all.log").exists()


def test_every_local_path_follows_the_one_rule() -> None:
    files = (*REPOSITORY.glob("playbooks/*.yml"), *REPOSITORY.glob("roles/*/*/*.yml"))
    text = "".join(file.read_text() for file in files)
    expanded = set(re.findall(r"(\w+) \| (?:default\(.*\) \| )?tinysns.cluster.local_path", text))
    assert expanded | {"pki_folder"} == set(local_paths.SETTINGS)  # the action ca_folder expands that one
    specs = settings.specifications() | VARIABLES
    described = {
        name for name in specs if specs[name]["type"] == "path" and "control machine" in specs[name]["description"]
    }
    assert described <= set(local_paths.SETTINGS)
