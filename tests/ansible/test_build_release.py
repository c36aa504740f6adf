"""The release: an unchanged tree builds nothing, a changed one another release, the same tree the same bytes."""

import filecmp
import json
import os
import platform
import re
import shutil
import subprocess
import sys
import tarfile
import zipfile
from pathlib import Path

import pytest

from releases import BuildError, archive, member, pinned_python, release_file
from tests.ansible.playbook import REPOSITORY
from tinysns import __version__

pytestmark = pytest.mark.downloads

HERE = archive.Hosts(archive.THIS_PYTHON, platform.machine())


def run(out: Path, *arguments: str, root: Path = REPOSITORY) -> subprocess.CompletedProcess[str]:
    """Outside the checkout, the script has only the standard library, and no other programs."""
    bare = root != REPOSITORY
    command = [sys.executable, *["-S"] * bare, root / "scripts/build_release", "--out", out, *arguments]
    return subprocess.run(command, env={"PATH": ""} if bare else None, capture_output=True, text=True, check=False)


def copy(root: Path, *paths: str) -> Path:
    for path in paths:
        shutil.copytree(REPOSITORY / path, root / path, ignore=shutil.ignore_patterns("target", "__pycache__"))
    return root


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    """Another checkout with the compiled member, but without compilers."""
    root = copy(tmp_path / "checkout", "scripts", "src/tinysns", "native", "requirements")
    shutil.copy(member.MEMBER, root / "src")
    return root


def evaluate(checkout: Path, expression: str) -> str:
    code = f"from releases import archive, member; print({expression})"
    return subprocess.check_output((sys.executable, "-c", code), cwd=checkout / "scripts", text=True).strip()


def test_an_unchanged_tree_builds_nothing(tmp_path: Path) -> None:
    release = archive.release_id(HERE)
    tar = tmp_path / "release" / f"{release}.tar"
    tar.parent.mkdir()
    tar.touch()
    assert json.loads(run(tmp_path).stdout) == {"id": release, "archive": str(tar), "compiled": True, "built": False}
    assert list(tmp_path.rglob("*")) == [tar.parent, tar]
    assert tar.read_bytes() == b"", "what is there is not even opened"


def test_the_release_id_covers_every_file_that_a_host_gets(checkout: Path) -> None:
    ids = [archive.release_id(HERE), archive.release_id(archive.Hosts("3.99", HERE.machine))]
    release_id = f"archive.release_id(archive.{HERE})"
    (checkout / "src/tinysns/__pycache__").mkdir()
    (checkout / "src/tinysns/__pycache__/a.pyc").touch()
    assert evaluate(checkout, release_id) == ids[0]
    for path in ("src/tinysns/a.py", "requirements/hosts.txt", "native/member/src/lib.rs"):
        (checkout / path).write_text("changed")
        ids.append(evaluate(checkout, release_id))
    assert len(set(ids)) == len(ids)


def test_the_member_is_current_by_its_sources_and_not_by_the_times_of_files(checkout: Path) -> None:
    os.utime(checkout / "src" / member.MEMBER.name, (0, 0))
    assert evaluate(checkout, "member.is_current(for_hosts=True)") == "True"
    source = checkout / "native/node/src/lib.rs"
    source.write_text("changed")
    os.utime(source, (0, 0))
    (checkout / "src" / member.MEMBER.name).touch()
    assert "cannot compile the consensus member: it needs Rust 1.85" in run(checkout / "build", root=checkout).stderr


def test_the_member_needs_nothing_but_python_and_glibc_2_28() -> None:
    listing = subprocess.check_output(("objdump", "--private-headers", "--dynamic-syms", member.MEMBER), text=True)
    assert max(map(int, re.findall(r"GLIBC_2\.(\d+)", listing))) <= 28
    assert all(re.match(r"lib(c|dl|m|pthread)\.|ld-linux", name) for name in re.findall(r"NEEDED +(\S+)", listing))
    # The linker leaves a function of a newer glibc undefined, without a version. Weak symbols may be missing.
    unversioned = [line for line in listing.splitlines() if "*UND*" in line and "GLIBC" not in line]
    assert unversioned
    assert [line for line in unversioned if not re.search(r" w | _?Py\w+$", line)] == []


@pytest.mark.tier("ci")
def test_the_oldest_rust_is_that_of_the_crates() -> None:
    oldest = ".".join(map(str, member.OLDEST_RUST))
    assert f'rust-version = "{oldest}"' in (member.NATIVE / "Cargo.toml").read_text()


def test_hosts_for_which_nothing_can_be_built_are_refused(tmp_path: Path) -> None:
    for option, sentence in (
        ("--machine=riscv64", "run `make wheel` in this checkout on a machine of that type"),
        ("--python=3.99", "for Python 3.99 on x86_64: install an older Python on the hosts that have this one"),
    ):
        done = run(tmp_path, option)
        assert done.returncode == 1
        assert sentence.replace("x86_64", HERE.machine) in done.stderr
    assert not list(tmp_path.rglob("*.tar"))


def test_a_wheel_for_another_machine_type_needs_the_same_sources_and_a_host_tag(tmp_path: Path) -> None:
    def add_wheel(version: str, compiled: bytes) -> None:
        with zipfile.ZipFile(tmp_path / f"tinysns-{version}-cp311-abi3-linux_riscv64.whl", "w") as wheel:
            wheel.writestr("raftnode.abi3.so", compiled)

    add_wheel("1", member.label(for_hosts=False))
    add_wheel("3", b"\nnative sources 0123456789ab, for glibc 2.28\n")
    with pytest.raises(BuildError, match="make wheel"):
        member.for_machine("riscv64", tmp_path)
    add_wheel("2", b"2" + member.label(for_hosts=True))
    (tmp_path / "tinysns-4-cp311-abi3-linux_riscv64.whl").write_text("an interrupted copy")
    assert member.for_machine("riscv64", tmp_path).startswith(b"2")


def test_the_same_tree_gives_the_same_bytes(tmp_path: Path) -> None:
    """What deploys take, whenever it was built, and one that is built now."""
    kept, new = archive.ensure(HERE, REPOSITORY / "build"), archive.ensure(HERE, tmp_path)
    assert new.built
    assert filecmp.cmp(kept.path, new.path, shallow=False)
    with tarfile.open(new.path) as tar:
        names = tar.getnames()
    prefix = f"tinysns/{new.id}"
    assert names[:2] == [prefix, f"{prefix}/site"]  # else their modes would be what the umask leaves
    assert f"{prefix}/site/tinysns/__init__.py" in names
    assert f"{prefix}/site/raftnode.abi3.so" in names
    assert [name for name in names if name.startswith(f"{prefix}/site/tinysns/__pycache__/")]  # byte code is in it


@pytest.mark.tier("ci")
def test_hosts_get_no_server_that_is_broken_on_purpose() -> None:
    with tarfile.open(archive.ensure(HERE, REPOSITORY / "build").path) as tar:
        names = tar.getnames()
    assert (archive.PACKAGE / "lessons/broken.py").exists()
    assert [name for name in names if name.endswith("/tinysns/replication/replica.py")]
    assert [name for name in names if "/tinysns/lessons" in name] == []


def test_the_pinned_python_runs_from_any_folder_with_its_own_libraries(tmp_path: Path) -> None:
    pinned_python.install(HERE.machine, tmp_path / "python")
    moved = (tmp_path / "python").rename(tmp_path / "moved")
    modules = ", ".join(path.name.partition(".")[0] for path in moved.glob("lib/*/lib-dynload/*.so"))
    code = f"import {modules}, sqlite3, ssl; print(open('/proc/self/maps').read())"
    loaded = subprocess.check_output((moved / "bin/python3", "-I", "-B", "-c", code), text=True)
    foreign = {Path(path).name for path in re.findall(r"/\S+\.so\S*", loaded) if not path.startswith(str(moved))}
    assert [name for name in foreign if not re.match(r"lib(c|dl|m|pthread|rt|util)[.-]|ld-", name)] == []
    assert [path for path in moved.rglob("*") if path.is_file() and bytes(tmp_path) in path.read_bytes()] == []


@pytest.fixture
def file(tmp_path: Path) -> Path:
    """A release file for this Python and for 3.98. Its archives exist already, and contain only their Python."""
    (tmp_path / "release").mkdir()
    for python, suffix in ((HERE.python, ""), ("3.98", "-not-compiled")):
        release = archive.release_id(archive.Hosts(python, HERE.machine))
        (tmp_path / "release" / f"{release}{suffix}.tar").write_text(python)
    return Path(run(tmp_path, "--all", f"--python={HERE.python}", "--python=3.98").stdout.strip())


@pytest.fixture
def collection(tmp_path: Path) -> Path:
    root = copy(tmp_path / "collection", "scripts")
    (root / "src/tinysns").mkdir(parents=True)
    shutil.copy(archive.PACKAGE / "__init__.py", root / "src/tinysns")
    return root


def test_a_release_file_gives_each_python_its_archive_without_a_checkout(file: Path, collection: Path) -> None:
    assert file.name == f"tinysns-{__version__}-{HERE.machine}.zip"
    for python in (HERE.python, "3.98"):
        said = json.loads(run(collection / "out", f"--from={file}", f"--python={python}", root=collection).stdout)
        assert Path(said.pop("archive")).read_text() == python
        release = archive.release_id(archive.Hosts(python, HERE.machine))
        assert said == {"id": release, "compiled": python == HERE.python, "built": False}


def test_a_release_file_that_does_not_fit_is_refused(file: Path, collection: Path) -> None:
    def refusal(*arguments: str) -> str:
        done = run(collection / "out", *arguments, root=collection)
        assert (done.returncode, done.stderr.count("\n")) == (1, 1)
        return done.stderr

    assert "set release_file" in refusal()
    assert f"{file}x is not a file" in refusal(f"--from={file}x")
    assert f"only for {HERE.python} on {HERE.machine}, 3.98 on" in refusal(f"--from={file}", "--python=3.97")
    half = file.with_name("half.zip")
    half.write_bytes(file.read_bytes()[: file.stat().st_size // 2])
    assert "is damaged" in refusal(f"--from={half}")
    (collection / "src/tinysns/__init__.py").write_text('__version__ = "99"\n')
    assert f"version {release_file.version()}, and the playbooks have 99" in refusal(f"--from={file}")
