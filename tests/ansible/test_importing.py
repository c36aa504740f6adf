"""Another project imports the deploy of a checkout by its path, beside plays of its own."""

from pathlib import Path

import pytest
import yaml
from ansible.plugins.loader import get_all_plugin_loaders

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


def test_each_plugin_that_ansible_finds_by_a_short_name_has_our_prefix() -> None:
    """Ansible prefers the plugins beside any loaded playbook to those of the project, also in the project's plays."""
    kinds = {loader.subdir for _, loader in get_all_plugin_loaders() if loader.subdir}
    folders = [REPOSITORY, *REPOSITORY.glob("playbooks/**/"), *REPOSITORY.glob("roles/*/")]
    names = [file.name for folder in folders for kind in kinds for file in folder.glob(f"{kind}/*") if file.is_file()]
    assert names
    assert [name for name in names if not name.startswith("tinysns_")] == []


def test_a_project_keeps_its_roles_that_have_the_names_of_ours(tmp_path: Path) -> None:
    names = [role.name for role in (REPOSITORY / "roles").iterdir()]
    for name in names:
        write(tmp_path / f"roles/{name}/tasks/main.yml", f"- debug: {{msg: my own {name}}}")
    included = {"include_role": {"name": "{{ item }}"}, "loop": names}
    web = {"hosts": "web1", "gather_facts": False, "roles": names, "tasks": [included]}
    write(tmp_path / "site.yml", yaml.safe_dump([{"import_playbook": str(REPOSITORY / "deploy.yml")}, web]))
    write(tmp_path / "hosts", HOSTS)
    outcome = play("site.yml", "-i", "hosts", "--limit=web1", folder=tmp_path, environment=collection.environment())
    assert outcome.succeeded().output.count("my own ") == 2 * len(names)
