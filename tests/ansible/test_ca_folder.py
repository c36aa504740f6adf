"""Each inventory has its own CA folder, and never deletes or replaces the CA of another one."""

import shutil
from pathlib import Path

import pytest
import yaml
from ansible.errors import AnsibleActionFail

from plugins.action.ca_folder import CaOwner
from tests import certificates
from tests.ansible.playbook import REPOSITORY, play


def trusted(folder: Path) -> list[str]:
    """The line by which hosts report that they trust this CA."""
    return [(folder / "ca.pem").read_text().splitlines()[-3]]


@pytest.fixture
def unrecorded(tmp_path: Path) -> Path:
    """A CA without a record of its users."""
    certificates.make(tmp_path / "pki/hosts", "a.master")
    return tmp_path / "pki/hosts"


@pytest.mark.ansible
def test_inventories_of_one_checkout_get_one_ca_each_whatever_their_files(tmp_path: Path) -> None:
    for folder in ("collections", "playbooks"):
        shutil.copytree(REPOSITORY / folder, tmp_path / folder, symlinks=True)
    for name in ("galaxy.yml", "meta", "plugins", "roles", "scripts"):
        (tmp_path / name).symlink_to(REPOSITORY / name)
    files = {"production/hosts": "ab", "staging/hosts": "ab", "split/one": "a", "split/two": "b"}
    for name, hosts in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / f"{name}.ini").write_text("\n".join(["[router]", "[slaves]", "[masters]", *hosts]))

    def run(inventory: str, tasks_from: str) -> None:
        tasks = [{"import_role": {"name": "tinysns.cluster.pki", "tasks_from": tasks_from}}]
        first = {"import_playbook": "playbooks/parts/check_invocation.yml"}
        plays = [first, {"hosts": "all", "gather_facts": False, "tasks": tasks}]
        (tmp_path / "pki.yml").write_text(yaml.safe_dump(plays))
        play("pki.yml", "-i", inventory, folder=tmp_path).succeeded()

    def cas() -> dict[str, str]:
        return {path.parent.name: path.read_text() for path in tmp_path.glob("pki/*/ca.pem")}

    for inventory in ("production/hosts.ini", "staging/hosts.ini", "split"):
        run(inventory, "main.yml")
    before = cas()
    assert before.keys() == {"hosts", "hosts@staging", "split"}
    assert len(set(before.values())) == 3
    run("staging", "remove.yml")
    assert cas() == {name: before[name] for name in ("hosts", "split")}


def test_a_ca_without_a_record_serves_the_hosts_that_trust_it_and_stays(tmp_path: Path, unrecorded: Path) -> None:
    staging = CaOwner([tmp_path / "staging/hosts.yml"])
    assert staging.find(unrecorded, unrecorded.parent, []).name == "hosts@staging"
    assert staging.find(unrecorded, unrecorded.parent, trusted(unrecorded)) == unrecorded
    assert not staging.release(unrecorded)
    staging.claim(unrecorded)
    assert staging.release(unrecorded)
    assert (unrecorded / "ca.key").exists()


def test_a_rotation_leaves_other_inventories_their_ca(tmp_path: Path, unrecorded: Path) -> None:
    staging, production = (CaOwner([tmp_path / name / "hosts.yml"]) for name in ("staging", "production"))
    old, key = trusted(unrecorded), (unrecorded / "ca.key").read_text()
    for step in ("introduce", "change", "retire"):
        assert staging.find(unrecorded, unrecorded.parent, old) == unrecorded
        staging.claim(unrecorded, exclusive=True)
        certificates.make(unrecorded, "--step", step, "a.master")
        found = production.find(unrecorded, unrecorded.parent, old)
        assert (found.name, (found / "ca.key").read_text()) == ("hosts@shared", key)


def test_a_shared_pki_folder_is_deleted_with_its_last_user(tmp_path: Path) -> None:
    folder = tmp_path / "ca"
    owners = [CaOwner([tmp_path / "hosts.yml"], [tmp_path / name]) for name in ("staging", "production")]
    for owner in owners:
        owner.claim(owner.find(folder, tmp_path / "pki", []))
    for owner in owners:
        assert folder.exists()
        owner.release(folder)
    assert not folder.exists()


def test_a_folder_with_other_files_keeps_them_and_its_mode(tmp_path: Path) -> None:
    owner, folder = CaOwner([tmp_path / "hosts.yml"]), tmp_path / "secrets"
    folder.mkdir()
    folder.chmod(0o755)
    (folder / "web.key").touch()
    owner.claim(folder)
    certificates.make(folder, "a.master")
    assert (folder / "ca.key").stat().st_mode & 0o777 == 0o600
    assert owner.release(folder)
    assert ([path.name for path in folder.iterdir()], folder.stat().st_mode & 0o777) == (["web.key"], 0o755)
    (folder / "ca.pem").write_text("of a web server")
    with pytest.raises(AnsibleActionFail, match=r"has ca\.pem, but no whole CA"):
        owner.claim(folder)


def test_a_checkout_can_move(tmp_path: Path) -> None:
    CaOwner([tmp_path / "old/staging/hosts.yml"]).claim(tmp_path / "old/pki/hosts")
    new = (tmp_path / "old").rename(tmp_path / "new")
    assert CaOwner([new / "staging/hosts.yml"]).find(new / "pki/hosts", new / "pki", []) == new / "pki/hosts"
