"""Every role says what it takes: each setting with its meaning, its limits and a value that tests set."""

import tomllib
from pathlib import Path

import jinja2
import pytest
import yaml

from plugins.plugin_utils.preflight.settings import limits, playbook_variables, specifications
from tests.ansible.playbook import REPOSITORY
from tests.ansible.specs import ROLES, options

PREFIXES_OF_CLUSTER = ("tinysns_", "release_", "router_", "master_", "slave_", "service_")


@pytest.mark.parametrize("role", ROLES, ids=lambda path: path.name)
def test_a_role_declares_its_settings(role: Path) -> None:
    declared = options(role.name)
    file = role / "defaults" / "main.yml"
    defaults = yaml.safe_load(file.read_text()) if file.exists() else {}
    assert defaults.keys() <= declared.keys()
    prefixes = PREFIXES_OF_CLUSTER if role.name == "cluster" else (f"{role.name}_",)
    for name, option in declared.items():
        assert name.startswith(prefixes), f"{name} of {role.name} does not say whose it is"
        assert option["description"]
        assert option["example"] != option.get("default"), f"{name}: a test must set it to something else"
        if "default" in option:
            assert option["default"] == defaults[name], f"{name}: argument_specs and defaults differ"


def test_exactly_the_numbers_have_limits() -> None:
    specs = specifications() | playbook_variables()
    assert limits().keys() == {name for name, spec in specs.items() if spec["type"] in ("int", "float")}


@pytest.mark.parametrize(
    ("settings", "silence_seconds"),
    [
        ({}, None),
        ({"master_election_ms": 2000}, None),
        ({"master_election_ms": "5000"}, 6),
        ({"master_suspect_ms": 5000}, 6),
        ({"master_suspect_ms": 3000, "master_election_ms": 5000}, 6),
    ],
)
def test_a_slave_waits_longer_for_a_hanging_master_than_the_voters(
    settings: dict[str, object], silence_seconds: float | None
) -> None:
    templates = jinja2.Environment(loader=jinja2.FileSystemLoader(REPOSITORY / "roles/slave/templates"))
    templates.filters["bool"] = bool
    host = {"inventory_hostname": "h1", "groups": {"router": ["h1"]}}
    defaults = yaml.safe_load((REPOSITORY / "roles/slave/defaults/main.yml").read_text())
    written = tomllib.loads(templates.get_template("slave.toml.j2").render(defaults | host | settings))
    assert written.get("silence_seconds") == silence_seconds


@pytest.mark.parametrize(
    ("settings", "limit", "sheds"),
    [({}, 0, None), ({"master_max_waiting_calls": "200"}, 200, None), ({"router_course_clients": "master"}, 0, False)],
)
def test_a_master_gets_the_limits_on_waiting_calls(settings: dict[str, object], limit: int, sheds: bool | None) -> None:
    templates = jinja2.Environment(loader=jinja2.FileSystemLoader(REPOSITORY / "roles/master/templates"))
    templates.filters["bool"] = bool
    defaults = yaml.safe_load((REPOSITORY / "roles/master/defaults/main.yml").read_text())
    written = tomllib.loads(templates.get_template("master.toml.j2").render(defaults | settings))
    assert (written["max_waiting_calls"], written.get("sheds_late_calls")) == (limit, sheds)
