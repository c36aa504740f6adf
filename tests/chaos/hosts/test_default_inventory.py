"""Without -i, sns-chaos reads the inventory of Ansible, but a command for the lab never reaches other hosts."""

import os
from pathlib import Path

import pytest
from click.testing import CliRunner

from chaos import cli
from chaos.errors import CannotRun

pytestmark = pytest.mark.ansible


@pytest.fixture(autouse=True)
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A checkout whose ansible.cfg names real hosts. A command ends when it has chosen its inventory."""

    def read_inventory(path: Path, *_: object) -> None:
        raise CannotRun(f"read {path}")

    monkeypatch.setattr(cli, "read_inventory", read_inventory)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    for name in [name for name in os.environ if name.startswith("ANSIBLE_")]:
        monkeypatch.delenv(name)
    Path("inventory").mkdir()
    Path("inventory/lab.yml").touch()
    Path("ansible.cfg").write_text("[defaults]\ninventory = inventory/mine.yml\n")


def outcome(command: str) -> str:
    result = CliRunner().invoke(cli.cli, command.split())
    return f"{result.stderr}{result.exception}"


@pytest.mark.parametrize("command", ["stop", "run --dry-run", "run --allow c1"])
def test_the_inventory_of_ansible_is_used_and_named(command: str) -> None:
    assert outcome(command) == "inventory: inventory/mine.yml\nread inventory/mine.yml"


@pytest.mark.parametrize("command", ["run", "run --allow any"])
def test_a_run_that_could_be_meant_for_the_lab_asks_for_the_inventory(command: str) -> None:
    assert "add `-i inventory/mine.yml` for those of ansible.cfg, or `-i inventory/lab.yml`" in outcome(command)
    Path("inventory/lab.yml").unlink()
    assert outcome(command).endswith("read inventory/mine.yml")


@pytest.mark.parametrize("settings", ["inventory = ./inventory/../inventory/lab.yml", "inventory =", ""])
def test_the_lab_needs_no_option_unless_ansible_has_other_hosts(settings: str) -> None:
    Path("ansible.cfg").write_text(f"[defaults]\n{settings}\n")
    assert outcome("run").endswith("read inventory/lab.yml")


def test_a_given_inventory_is_consent(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert outcome("run --inventory=~/hosts.yml") == f"read {tmp_path}/home/hosts.yml"
    monkeypatch.setenv("ANSIBLE_INVENTORY", "other.yml")
    assert outcome("run") == "read other.yml"
    monkeypatch.setenv("ANSIBLE_INVENTORY", "")
    assert outcome("run").endswith("read inventory/lab.yml")


def test_several_inventories_are_not_reduced_to_one() -> None:
    Path("ansible.cfg").write_text("[defaults]\ninventory = a.yml,b.yml\n")
    assert "(a.yml, b.yml)" in outcome("stop")
