"""The installed package works outside a checkout, with the lowest and the newest library versions that it allows."""

import os
import re
import shutil
import signal
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from pathlib import Path

import pytest

from releases.member import MEMBER
from tests import pythons
from tests.play.running import Playground
from tests.setup.systems import unpack_sources

pytestmark = pytest.mark.downloads

ROOT = Path(__file__).parents[1]
OWN_CRATES = ("raftnode", "tinysns-member", "tinysns-node", "tinysns-wire")
PIP = (sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check")
UV_PIP = (sys.executable, "-m", "uv", "--quiet", "--system-certs", "pip")
LOCK = ROOT / "requirements/all.txt"
LOWEST = ("--resolution=lowest-direct", "--only-binary=:all:", f"--requirements={ROOT}/pyproject.toml")
LIBRARIES = f"lib/python3.{sys.version_info.minor}/site-packages"


def run(*command: str | Path, status: int = 0, typed: str = "", **variables: str) -> str:
    """Return all output of a command that inherits no settings of gRPC or of `sns`."""
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(("GRPC_", "SNS_"))}
    done = subprocess.run(command, cwd="/", env=inherited | variables, input=typed, capture_output=True, text=True)
    assert done.returncode == status, done.stderr
    return done.stdout + done.stderr


@pytest.fixture(scope="module")
def url(tmp_path_factory: pytest.TempPathFactory) -> str:
    """The git URL of this checkout, including changes that are not committed."""
    repository = tmp_path_factory.mktemp("repository")
    subprocess.run(("git", "init", "--quiet", repository), check=True)
    git = ("git", f"--git-dir={repository}/.git", f"--work-tree={ROOT}", "-c", "user.name=a", "-c", "user.email=a@a")
    subprocess.run((*git, "add", "--all"), cwd=ROOT, check=True)
    subprocess.run((*git, "commit", "--quiet", "--no-gpg-sign", "--message", "Test"), check=True)
    return f"git+{repository.as_uri()}"


@pytest.fixture(scope="module")
def locked(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The locked versions of all libraries for which pyproject.toml names no lowest one, as constraints."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    lists = (project["dependencies"], *project["optional-dependencies"].values())
    direct = {requirement.partition(">=")[0] for requirements in lists for requirement in requirements}
    pins = re.findall(r"(?m)^([\w.-]+)(==[^\\\n]+)", LOCK.read_text())
    file = tmp_path_factory.mktemp("locked") / "constraints.txt"
    file.write_text("".join(f"{name}{version}\n" for name, version in pins if name not in direct))
    return file


@pytest.fixture(scope="module")
def client(url: str, locked: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A virtual environment with the lowest versions, into which pip has installed the package without Rust."""
    venv, programs = map(tmp_path_factory.mktemp, ("client", "programs"))
    (programs / "git").symlink_to(shutil.which("git"))
    run(sys.executable, "-m", "venv", "--without-pip", venv)
    run(*UV_PIP, "install", f"--python={venv}/bin/python", *LOWEST, f"--constraints={locked}")
    run(*PIP, f"--python={venv}/bin/python", "install", f"--build-constraint={locked}", url, PATH=str(programs))
    return venv


@pytest.fixture(scope="module")
def site(url: str, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with this package alone, installed with Rust."""
    folder, target = map(tmp_path_factory.mktemp, ("site", "target"))
    # Saves minutes. Cargo compiles whatever is missing from the copy.
    subprocess.run(("cp", "--archive", ROOT / "native/target/release", target), check=False)
    # Cargo compiles our own crates again in pip's clone below TMPDIR. Optimizing them would take most of the time.
    (target / ".cargo").mkdir()
    unoptimized = (f"profile.release.package.{crate}.opt-level = 0\n" for crate in OWN_CRATES)
    (target / ".cargo/config.toml").write_text("".join(unoptimized))
    options = ("--no-deps", "--no-build-isolation", "--target", str(folder))
    try:
        run(*PIP, "install", *options, url, CARGO_TARGET_DIR=str(target), TMPDIR=str(target))
    finally:
        shutil.rmtree(target)
    return folder


@pytest.fixture(scope="module")
def playground(site: Path, client: Path) -> Iterator[Playground]:
    """The installed servers, with the lowest versions."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTHONPATH", f"{site}:{client / LIBRARIES}")
        patch.chdir(site)
        playground = Playground("--hosts", "3")
    with playground:
        yield playground
        playground.process.send_signal(signal.SIGTERM)
        assert playground.process.wait() == 0
        assert not playground.left()


def test_the_installed_package_is_used_instead_of_the_checkout(site: Path) -> None:
    where = "import chaos.cli, raftnode, tinysns; print(chaos.__file__, raftnode.__file__, tinysns.__file__)"
    assert all(path.startswith(str(site)) for path in run(sys.executable, "-c", where, PYTHONPATH=str(site)).split())


def test_every_file_of_the_packages_is_installed(site: Path) -> None:
    for folder, package in ((ROOT / "src", "tinysns"), (ROOT, "chaos")):
        files = run("git", "-C", folder, "ls-files", package).split()
        assert files
        assert [file for file in files if not (site / file).exists() and not file.endswith(".md")] == []


@pytest.mark.parametrize("system", ["linux", "windows"])
def test_the_client_commands_work_without_the_servers(system: str, client: Path, playground: Playground) -> None:
    program = (client / "bin/sns",) if system == "linux" else (client / "bin/python", ROOT / "tests/like_windows.py")

    def sns(*arguments: str, typed: str = "") -> str:
        return run(*program, *arguments, typed=typed, SNS_CONFIG=str(playground.folder / "h1/client.toml"))

    author, follower = f"{system}_author", f"{system}_follower"
    sns("login", author)
    sns("login", follower)
    sns("follow", follower, author)
    sns("post", author, "-", typed="from a pipe\n")
    assert f"{author}: from a pipe" in sns("timeline", follower, "--limit", "1")
    assert author in sns("shell", follower, typed="LIST\n")
    assert "h3" in sns("status")


def test_the_printed_commands_kill_the_leader_and_posts_still_arrive(playground: Playground) -> None:
    timeline, post, cut, kill = playground.commands
    playground.type(f"{cut} && rm {cut.removeprefix('touch ')}")
    playground.type(post)
    playground.type(kill)
    playground.type(post)
    assert playground.type(f"{timeline} --limit 2").count(" ann: still here?\n") == 2


@pytest.mark.parametrize("version", [pythons.OLDEST, pythons.NEWEST, *pythons.SUPPORTED["pythons_for_pip"]])
def test_pip_installs_servers_that_work_with_the_newest_libraries(version: str, tmp_path: Path) -> None:
    sources, programs = tmp_path / "tinysns", tmp_path / "venv/bin"
    unpack_sources(sources, os.getuid())
    shutil.copy(MEMBER, sources / "src")  # so pip need not compile it
    run(pythons.interpreter(version), "-m", "venv", programs.parent)
    run(programs / "pip", "install", "--quiet", "--no-compile", f"{sources}[chaos,zookeeper]")
    shutil.rmtree(sources)
    with Playground("--hosts", "3", python=programs / "python") as playground:
        settings = str(playground.folder / "h1/client.toml")
        run(programs / "sns", "post", "ann", "hello", SNS_CONFIG=settings)
        assert "ann: hello" in run(programs / "sns", "timeline", "bob", "--limit", "1", SNS_CONFIG=settings)
        one_kill = ("--local", "--windows", "1", "--window-seconds", "3", "--output", tmp_path / "run")
        assert "Passed" in run(programs / "sns-chaos", "run", *one_kill, SNS_CONFIG=settings)


def test_a_command_that_needs_more_than_the_client_names_what_is_missing(client: Path) -> None:
    like_windows = (client / "bin/python", ROOT / "tests/like_windows.py")
    for command, status, missing in (
        ((client / "bin/sns", "play"), 2, "needs the servers"),
        ((*like_windows, "play"), 2, "Linux"),
        ((*like_windows, "why"), 2, "Linux"),
        ((client / "bin/sns-chaos", "--help"), 4, "pip install '.[chaos]'"),
    ):
        (sentence,) = run(*command, status=status).splitlines()
        assert missing in sentence


def test_sns_chaos_starts_with_the_lowest_versions_of_its_extra(client: Path, locked: Path, tmp_path: Path) -> None:
    options = (f"--python={client}/bin/python", f"--target={tmp_path}", f"--constraints={locked}")
    run(*UV_PIP, "install", *options, "--all-extras", *LOWEST)
    assert "kill" in run(client / "bin/sns-chaos", "faults", PYTHONPATH=str(tmp_path))
    assert (tmp_path / "bin/ansible-inventory").exists()


@pytest.mark.parametrize("system", ["macos", "windows"])
def test_other_systems_get_only_libraries_that_have_wheels_there(system: str) -> None:
    options = (f"--python-platform={system}", "--only-binary=:all:", f"--constraints={LOCK}")
    chosen = run(*UV_PIP, "compile", *options, ROOT / "pyproject.toml")
    assert "grpcio==" in chosen
    assert "uvloop" not in chosen


def test_importing_the_library_changes_only_the_fork_support_of_grpc(client: Path) -> None:
    program = """
import asyncio, gc, logging, os, signal, sys, threading, warnings
import grpc.aio
def state():
    handlers = [signal.getsignal(number) for number in signal.Signals]
    logs = logging.root.level, [*logging.root.handlers], [*warnings.filters]
    with asyncio.Runner() as runner:
        loop_class = type(runner.get_loop())
    return {**os.environ}, handlers, logs, loop_class, gc.get_threshold(), threading.enumerate()
before = state()
import tinysns.client
assert os.environ.pop("GRPC_ENABLE_FORK_SUPPORT") == "0"
assert state() == before
"""
    run(client / "bin/python", "-c", program)


@pytest.mark.parametrize("program", ["tinysns.cli", "tinysns.master", "tinysns.router", "tinysns.slave", "chaos"])
def test_the_programs_set_the_variables_of_grpc_before_they_import_it(program: str) -> None:
    module = "chaos.cli" if program == "chaos" else f"{program}.__main__"
    imports = run(sys.executable, "-X", "importtime", "-c", f"import {module}, grpc")
    assert re.findall(r"(?m) (grpc|tinysns\.runtime\.grpc_defaults)$", imports)[0] != "grpc"


@pytest.mark.tier("ci")
def test_the_locks_name_no_address() -> None:
    locks = list(ROOT.glob("requirements/**/*.txt"))
    assert locks
    assert [lock for lock in locks if "://" in lock.read_text()] == []
