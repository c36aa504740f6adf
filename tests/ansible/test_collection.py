"""The checkout installs as a collection that needs nothing but Ansible. tests/lab/test_life.py deploys with it."""

import json
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from tests.ansible import collection
from tests.ansible.playbook import REPOSITORY, play
from tinysns import __version__


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A user's folder, with the collection from a built archive."""
    folder = tmp_path_factory.mktemp("project")
    collection.install(collection.build(folder), folder / "collections")
    return folder


def files(folder: Path) -> set[str]:
    return {str(path.relative_to(folder)) for path in folder.rglob("*") if path.is_file() and path.suffix != ".pyc"}


def test_the_collection_has_the_version_of_the_package() -> None:
    assert yaml.safe_load((REPOSITORY / "galaxy.yml").read_text())["version"].replace("-", ".") == __version__


def test_git_and_an_archive_install_the_same_files(project: Path, tmp_path: Path) -> None:
    """So the archive has no file that git ignores, such as a CA or a backup."""
    clone = tmp_path / "clone"
    listing = ["git", "ls-files", "--cached", "--others", "--exclude-standard"]
    for name in subprocess.check_output(listing, cwd=REPOSITORY, text=True).splitlines():
        if (REPOSITORY / name).exists():
            (clone / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(REPOSITORY / name, clone / name, follow_symlinks=False)
    commit = "git init -q && git add . && git -c user.name=test -c user.email=test@example.org commit -qm test"
    subprocess.run(commit, shell=True, cwd=clone, check=True)
    from_git = collection.install(f"git+file://{clone}", tmp_path / "collections")
    assert files(from_git) == files(project / "collections/ansible_collections/tinysns/cluster")


@pytest.mark.parametrize(
    ("kind", "folder"), [("module", "action"), *((k, k) for k in ("filter", "lookup", "callback"))]
)
def test_ansible_doc_describes_every_plugin(project: Path, kind: str, folder: str) -> None:
    words = ("--playbook-dir=.", "--json", "--list", f"--type={kind}", "tinysns.cluster")
    described = json.loads(collection.ansible("ansible-doc", *words, folder=project))
    assert len(described) >= len(list(REPOSITORY.glob(f"plugins/{folder}/*.py"))) > 0
    assert not [name for name, summary in described.items() if "UNDOCUMENTED" in summary]


def test_the_ca_is_beside_the_inventory_where_ansible_does_not_read_it(project: Path) -> None:
    (project / "sites/live").mkdir(parents=True)
    (project / "sites/live/hosts.ini").write_text("[router]\na\n[masters]\na\n[slaves]\na\n")
    tasks = [{"import_role": {"name": "tinysns.cluster.pki"}}]
    invocation = "collections/ansible_collections/tinysns/cluster/playbooks/parts/check_invocation.yml"
    plays = [{"import_playbook": invocation}, {"hosts": "a", "gather_facts": False, "tasks": tasks}]
    (project / "site.yml").write_text(yaml.safe_dump(plays))
    for source, ca in {"sites/live": "sites/pki/hosts", "sites/live/hosts.ini": "sites/live/pki/hosts"}.items():
        play("site.yml", "-i", source, folder=project, environment=collection.environment()).succeeded()
        assert (project / ca / "a.master.pem").exists()
