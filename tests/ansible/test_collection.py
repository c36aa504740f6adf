"""The checkout installs as a collection that needs nothing but Ansible. tests/lab/test_life.py deploys with it."""

import json
import shutil
import subprocess
import sys
import tarfile
import zipfile
from pathlib import Path

import pytest
import yaml

from tests.ansible import collection
from tests.ansible.control_machines import programs_of
from tests.ansible.playbook import BIN, REPOSITORY, play
from tests.storage.logs import empty_backup
from tinysns import __version__
from tinysns.domain.positions import index_after_restore

pytestmark = pytest.mark.ansible

# The steps of a deploy that make files on the control machine, and use them in later tasks. The host is a folder.
USES_LOCAL_FILES = """
- hosts: a
  gather_facts: false
  tasks:
    - set_fact:
        cluster_seen: {service_python: {version: "3.11", path: /bin/false}, machine: x86_64, release: ""}
        packed: "{{ lookup('tinysns.cluster.archive', {'src': playbook_dir ~ '/hosts.ini'}, folder='files') }}"
    - import_role: {name: tinysns.cluster.release, tasks_from: build.yml}
    - import_role: {name: tinysns.cluster.release}
    - unarchive: {src: "{{ packed }}", dest: "{{ release_root }}"}
"""
INSTALLS_AGAIN = """
    - raw: cd host/tinysns/one/site && {damage}
    - import_role: {{name: tinysns.cluster.release}}
    - assert: {{that: release_compared.changed == {changed}}}
"""
MAKES_CERTIFICATES = """
- import_playbook: collections/ansible_collections/tinysns/cluster/playbooks/parts/check_invocation.yml
- {hosts: a, gather_facts: false, roles: [tinysns.cluster.pki]}
- {hosts: a, gather_facts: false, roles: [tinysns.cluster.pki], vars: {pki_step: introduce}}
"""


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


@pytest.mark.git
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


def check_release_file(
    project: Path, folder: Path, programs: Path, first_plays: str = "", last_tasks: str = "", part: str = "site"
) -> None:
    """Install a tiny release file with the Ansible in `programs`, which must leave no temporary file."""
    (folder / "collections").symlink_to(project / "collections")
    (folder / "host/tinysns").mkdir(parents=True)
    (folder / "hosts.ini").write_text("[router]\na\n[masters]\na\n[slaves]\na\n")
    (folder / "site.yml").write_text(first_plays + USES_LOCAL_FILES + last_tasks)
    with tarfile.open(folder / "one.tar", "w") as archive:
        archive.add(folder / "hosts.ini", f"tinysns/one/{part}/program")
    with zipfile.ZipFile(folder / "release.zip", "w") as file:
        release = {"python": "3.11", "machine": "x86_64", "id": "one", "compiled": True, "archive": "one.tar"}
        file.writestr("manifest.json", json.dumps({"version": __version__, "releases": [release]}))
        file.write(folder / "one.tar", "one.tar")
    settings = {
        "release_file": "release.zip",
        "release_root": f"{folder}/host",
        "ansible_python_interpreter": sys.executable,
    }
    words = ("--inventory=hosts.ini", "--connection=local", f"--extra-vars={json.dumps(settings)}")
    environment = collection.environment() | {"ANSIBLE_LOCAL_TEMP": f"{folder}/tmp", "ANSIBLE_PIPELINING": "true"}
    play("site.yml", *words, folder=folder, environment=environment, programs=programs).succeeded()
    assert files(folder / "host") == {"tinysns/one/site/program", "tinysns/one/zz-complete", "files/1"}
    assert list((folder / "tmp").rglob("*")) == []


def test_a_damaged_release_is_replaced_and_a_whole_one_stays(project: Path, tmp_path: Path) -> None:
    damages = ("truncate -s 0 *", "sed -i s/router/ROUTER/ program", "chmod 400 program", "touch other", "rm program")
    tasks = [INSTALLS_AGAIN.format(damage=damage, changed=True) for damage in damages]
    tasks.append(INSTALLS_AGAIN.format(damage="touch program", changed=False))
    check_release_file(project, tmp_path, BIN, last_tasks="".join(tasks))
    assert (tmp_path / "host/tinysns/one/site/program").read_text() == (tmp_path / "hosts.ini").read_text()


def test_a_script_ends_at_its_first_error(project: Path, tmp_path: Path) -> None:
    with pytest.raises(AssertionError, match="the script failed"):
        check_release_file(project, tmp_path, BIN, part="not-site")
    assert files(tmp_path / "host") == set()


def test_a_release_that_would_take_the_reserve_of_a_master_is_refused(project: Path, tmp_path: Path) -> None:
    (tmp_path / "master.toml").write_text(f'data = "{tmp_path}"\nreserve_mb = 999999000\n')
    with pytest.raises(AssertionError, match="and the release needs 999999176: make room"):
        check_release_file(project, tmp_path, BIN, f"- {{hosts: a, tasks: [set_fact: {{tinysns_config: {tmp_path}}}]}}")


def test_a_release_without_room_is_refused_and_leaves_nothing(project: Path, tmp_path: Path) -> None:
    with pytest.raises(AssertionError, match="and the release needs 999999999: make room"):
        check_release_file(project, tmp_path, BIN, "- {hosts: a, tasks: [set_fact: {release_needed_mb: 999999999}]}")
    assert list((tmp_path / "host/tinysns").iterdir()) == []


@pytest.mark.downloads
@pytest.mark.parametrize("machine", [pytest.param("oldest", marks=pytest.mark.tier("ci")), "newest"])
def test_the_oldest_and_the_newest_control_machine_install_a_release_file(
    machine: str, project: Path, tmp_path: Path
) -> None:
    programs = programs_of(machine)
    check_release_file(project, tmp_path, programs, MAKES_CERTIFICATES)
    assert (tmp_path / "pki/hosts/a.master.pem").exists()
    check_backup = project / "collections/ansible_collections/tinysns/cluster/scripts/check_backup"
    first_index = subprocess.check_output((programs / "python", check_backup, empty_backup(tmp_path), "7"))
    assert int(first_index) == index_after_restore(7)
    words = ("tinysns.cluster.deploy", "--inventory=hosts.ini", "--syntax-check")
    environment = collection.environment() | {"ANSIBLE_COLLECTIONS_PATH": f"{project}/collections"}
    play(*words, folder=tmp_path, environment=environment, programs=programs).succeeded()
