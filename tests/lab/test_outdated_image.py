"""`lab/hosts up` replaces hosts only for another recipe, and never a root file system that they use. Needs no lab."""

import subprocess
from pathlib import Path

import pytest
from tinylab import commands, image
from tinylab.process import LabError
from tinylab.settings import Lab, from_environment

from tests.namespaces import unshare

pytestmark = pytest.mark.root
OTHER_RECIPE = f"sha256:{'2f' * 32}"
RELEASED_RECIPE = "sha256:d3cdc6a1746032d68cf62b5cbde2d33774bb0541723c6136c3c95ce3c0639739"


def write_root(folder: Path, suite: str) -> None:
    (folder / "etc").mkdir(parents=True, exist_ok=True)
    (folder / "etc/os-release").write_text(f"ID=debian\nVERSION_CODENAME={suite}\n")


@pytest.fixture
def old_lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Lab:
    """A lab with one host, whose root file system has another recipe."""
    (tmp_path / "hosts/h1/upper").mkdir(parents=True)
    (tmp_path / "hosts/h1/base").symlink_to(tmp_path / "base")
    write_root(tmp_path / "base", "bookworm")
    (tmp_path / "base/.lab-recipe").write_text(OTHER_RECIPE)

    def mmdebstrap(suite: str, _: list[str], folder: Path) -> None:
        write_root(folder, suite)
        if suite == "unknown":
            raise LabError("cannot build")

    monkeypatch.setattr(image, "_mmdebstrap", mmdebstrap)
    sources = "\n".join(f"deb http://mirror.example {suite} main" for suite in ("bookworm", "unknown"))
    return from_environment({"LAB_PREFIX": "labt-old", "LAB_STATE": str(tmp_path), "LAB_APT": sources})


@pytest.mark.parametrize(("mark", "is_kept"), [(RELEASED_RECIPE, True), (image.recipe(), True), (OTHER_RECIPE, False)])
def test_hosts_stay_unless_the_recipe_differs(old_lab: Lab, mark: str, is_kept: bool) -> None:
    """If RELEASED_RECIPE fails, a change of PACKAGES or rootfs.sh deletes every user's lab. Say so in the changelog."""
    (old_lab.base / ".lab-recipe").write_text(mark)
    commands._ensure_bases(old_lab, old_lab.hosts[:1], ())
    assert (old_lab.state / "hosts/h1/upper").exists() == is_kept
    assert (old_lab.base / ".lab-recipe").read_text() == (mark if is_kept else image.recipe())


def test_outdated_hosts_stay_until_all_builds_have_succeeded(old_lab: Lab) -> None:
    (old_lab.state / "base.2024").mkdir()  # of the user
    before = sorted(old_lab.state.rglob("*"))
    with pytest.raises(LabError, match="cannot build"):
        commands._ensure_bases(old_lab, old_lab.hosts[:2], ("bookworm", "unknown"))
    assert sorted(old_lab.state.rglob("*")) == before
    assert not image.is_built(old_lab.base)

    commands._ensure_bases(old_lab, old_lab.hosts[:1], ())
    assert image.is_built(old_lab.base)
    assert not (old_lab.state / "hosts/h1/upper").exists()
    assert sorted(entry.name for entry in old_lab.state.iterdir()) == ["base", "base.2024", "hosts"]


def test_nothing_changes_while_another_lab_runs_on_it(old_lab: Lab) -> None:
    script = f"""mkdir other; mount -t tmpfs none other; cd other; mkdir upper work root
        mount -t overlay other-h1 -o lowerdir={old_lab.base},upperdir=upper,workdir=work root; echo mounted; cat"""
    command, pipe = (*unshare("--mount"), "sh", "-ec", script), subprocess.PIPE
    with subprocess.Popen(command, cwd=old_lab.state, stdin=pipe, stdout=pipe) as host:
        assert host.stdout.readline() == b"mounted\n"
        with pytest.raises(LabError, match="LAB_PREFIX=other lab/hosts down"):
            commands._ensure_bases(old_lab, old_lab.hosts[:1], ())
    assert (old_lab.state / "hosts/h1/upper").exists()
