"""What pip installs works outside a checkout: the client, the commands and all server processes."""

import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.play.running import Playground

ROOT = Path(__file__).parents[1]
OWN_CRATES = ("raftnode", "tinysns-member", "tinysns-node", "tinysns-wire")


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with this package alone, installed from a git URL. Its dependencies come from this Python."""
    folder, repository, target = map(tmp_path_factory.mktemp, ("site", "repository", "target"))
    subprocess.run(("git", "init", "--quiet", repository), check=True)
    git = ("git", f"--git-dir={repository}/.git", f"--work-tree={ROOT}", "-c", "user.name=a", "-c", "user.email=a@a")
    subprocess.run((*git, "add", "--all"), cwd=ROOT, check=True)  # including changes that are not committed
    subprocess.run((*git, "commit", "--quiet", "--no-gpg-sign", "--message", "Test"), check=True)
    # Saves minutes. Cargo compiles whatever is missing from the copy.
    subprocess.run(("cp", "--archive", ROOT / "native/target/release", target), check=False)
    # Cargo compiles our own crates again in pip's clone below TMPDIR. Optimizing them would take most of the time.
    (target / ".cargo").mkdir()
    unoptimized = (f"profile.release.package.{crate}.opt-level = 0\n" for crate in OWN_CRATES)
    (target / ".cargo/config.toml").write_text("".join(unoptimized))
    pip = (sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check")
    options = ("--no-deps", "--no-build-isolation", "--target", str(folder))
    environment = os.environ | {"CARGO_TARGET_DIR": str(target), "TMPDIR": str(target)}
    try:
        subprocess.run((*pip, "install", *options, f"git+{repository.as_uri()}"), env=environment, check=True)
    finally:
        shutil.rmtree(target)
    return folder


def test_the_printed_commands_kill_the_leader_and_posts_still_arrive(
    site: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PYTHONPATH", str(site))
    monkeypatch.chdir(tmp_path)
    with Playground("--hosts", "3") as playground:
        timeline, post, kill = playground.commands
        playground.type(post)
        playground.type(kill)
        playground.type(post)
        assert playground.type(f"{timeline} --limit 2").count(" ann: still here?\n") == 2
        playground.process.send_signal(signal.SIGTERM)
        assert playground.process.wait() == 0
        assert not playground.left()


@pytest.mark.parametrize(
    "arguments",
    [
        ("-m", "tinysns.cli", "--version"),
        ("-m", "tinysns.cli", "play", "--help"),
        ("-m", "tinysns.master", "--help"),
        ("-m", "tinysns.slave", "--help"),
        ("-m", "tinysns.router", "--help"),
        ("-c", "import raftnode, chaos.cli, tinysns.client"),
    ],
    ids=" ".join,
)
def test_an_installed_package_runs_outside_a_checkout(site: Path, arguments: tuple[str, ...]) -> None:
    environment = os.environ | {"PYTHONPATH": str(site)}
    subprocess.run((sys.executable, *arguments), cwd=site, env=environment, check=True, stdout=subprocess.DEVNULL)


def test_the_installed_package_is_used_instead_of_the_checkout(site: Path) -> None:
    environment = os.environ | {"PYTHONPATH": str(site)}
    where = "import raftnode, tinysns; print(raftnode.__file__, tinysns.__file__)"
    found = subprocess.run((sys.executable, "-c", where), cwd=site, env=environment, check=True, capture_output=True)
    assert all(path.startswith(str(site)) for path in found.stdout.decode().split())
