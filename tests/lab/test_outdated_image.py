"""`lab/hosts up` never replaces a root file system that hosts use. Needs no lab."""

import subprocess
from pathlib import Path

import pytest
from tinylab import commands, image
from tinylab.process import LabError
from tinylab.settings import Lab, from_environment

from tests.namespaces import unshare

pytestmark = pytest.mark.root


@pytest.fixture
def old_lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Lab:
    """A lab of release 0.1.0: its root file system has another recipe, and its host has no link to it."""
    for folder in ("base", "hosts/h1/upper"):
        (tmp_path / folder).mkdir(parents=True)

    def build(lab: Lab, suite: str) -> None:
        assert not (tmp_path / "hosts/h1/upper").exists(), "a host still uses the root file system"
        (lab.base / "etc").mkdir()
        (lab.base / "etc/os-release").write_text(f"ID=debian\nVERSION_CODENAME={suite}\n")
        (lab.base / ".lab-recipe").write_text(image.recipe())

    monkeypatch.setattr(image, "build", build)
    return from_environment({"LAB_PREFIX": "labt-old", "LAB_STATE": str(tmp_path)})


def test_hosts_of_an_older_checkout_are_removed_first(old_lab: Lab) -> None:
    commands._ensure_bases(old_lab, old_lab.hosts[:1], ())
    assert image.is_built(old_lab.base)


def test_nothing_changes_while_another_lab_runs_on_it(old_lab: Lab) -> None:
    script = f"""mkdir other; mount -t tmpfs none other; cd other; mkdir upper work root
        mount -t overlay other-h1 -o lowerdir={old_lab.base},upperdir=upper,workdir=work root; echo mounted; cat"""
    command, pipe = (*unshare("--mount"), "sh", "-ec", script), subprocess.PIPE
    with subprocess.Popen(command, cwd=old_lab.state, stdin=pipe, stdout=pipe) as host:
        assert host.stdout.readline() == b"mounted\n"
        with pytest.raises(LabError, match="LAB_PREFIX=other lab/hosts down"):
            commands._ensure_bases(old_lab, old_lab.hosts[:1], ())
    assert (old_lab.state / "hosts/h1/upper").exists()
