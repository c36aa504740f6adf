"""Another project imports the deploy of a checkout by its path, beside plays of its own."""

from pathlib import Path

import pytest
import yaml

from tests.ansible import collection
from tests.ansible.playbook import REPOSITORY, Outcome, play

pytestmark = pytest.mark.ansible

HOSTS = "web1\n[router]\nh1\n[masters]\nh1 ansible_host=127.0.0.1 ansible_port=1 slave_port=1\n[slaves]\nh1\n"


def run_site(folder: Path, *arguments: str) -> Outcome:
    """The inventory has a wrong setting, so our plays fail if they run."""
    web = {"hosts": "web1", "gather_facts": False, "tags": "web", "tasks": [{"debug": {"msg": "web is configured"}}]}
    ours = {"import_playbook": str(REPOSITORY / "deploy.yml"), "tags": "sns"}
    (folder / "site.yml").write_text(yaml.safe_dump([ours, web]))
    write(folder / "live/hosts", HOSTS)
    return play("site.yml", "-i", "live/hosts", *arguments, folder=folder, environment=collection.environment())


def write(file: Path, text: str) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)


@pytest.mark.parametrize("option", ["--tags=web", "--limit=web1", "--skip-tags=sns"])
def test_the_other_plays_run_without_ours(tmp_path: Path, option: str) -> None:
    outcome = run_site(tmp_path, option).succeeded()
    assert "web is configured" in outcome.output
    assert "h1" not in outcome.hosts


def test_settings_that_our_plays_cannot_see_give_a_warning(tmp_path: Path) -> None:
    write(tmp_path / "group_vars/all.yml", "router_policy: balanced\nweb_port: 80")
    write(tmp_path / "group_vars/web.yml", "master_port: 80")
    write(tmp_path / "host_vars/h1/sns.yml", "service_public_ip: 192.0.2.1")
    write(tmp_path / "live/group_vars/all.yml", "master_dialect: hw2")
    outcome = run_site(tmp_path, "--tags=sns")
    assert "slave_port is 1" in outcome.errors
    assert f"Warning: router_policy in {tmp_path}/group_vars/all.yml" in outcome.prose
    assert f"Warning: service_public_ip in {tmp_path}/host_vars/h1/sns.yml" in outcome.prose
    assert outcome.prose.count("move it to the inventory") == 2
