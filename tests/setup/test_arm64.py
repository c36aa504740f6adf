"""An x86_64 machine builds the release for arm64 hosts, and that release serves under qemu-user."""

import json
import platform
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from releases import ROOT, member
from tinysns.local.local_cluster import LocalCluster, until

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.downloads,
    pytest.mark.timeout(3600),
    pytest.mark.skipif(platform.machine() != "x86_64", reason="only x86_64 machines cross-compile"),
]

QEMU = ("qemu-aarch64", "-L", "/usr/aarch64-linux-gnu", "-cpu", "cortex-a72")  # ARMv8.0, the oldest arm64
START_SECONDS = 900  # emulation is slow, above all on a busy machine


def times_of_native_files() -> dict[Path, int]:
    """Return the files that decide whether cargo compiles again for this machine, with their times."""
    return {path: path.stat().st_mtime_ns for path in (member.MEMBER, *member.sources(), *member.TOOLS.glob("rust*"))}


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """The packages of the release, for the pinned Python."""
    folder = tmp_path_factory.mktemp("arm64")
    before = times_of_native_files()
    command = (sys.executable, ROOT / "scripts/build_release", "--machine=aarch64", "--python=pinned")
    (line,) = subprocess.check_output((*command, f"--out={folder}")).splitlines()
    assert times_of_native_files() == before
    built = json.loads(line)
    subprocess.run(("tar", "-xf", built["archive"], "-C", folder), check=True)
    yield folder / "tinysns" / built["id"] / "site"
    shutil.rmtree(folder)


@pytest.fixture
def python(site: Path) -> Path:
    """A script that runs the Python of the release."""
    script = site.with_name("emulated")
    command = shlex.join(("env", f"PYTHONPATH={site}", *QEMU, f"{site.parent}/python/bin/python3", "-S"))
    script.write_text(f'#!/bin/sh\nexec {command} "$@"\n')
    script.chmod(0o755)
    return script


def test_the_member_needs_only_python_and_glibc_2_28_and_fits_large_pages(site: Path) -> None:
    command = ("readelf", "--wide", "--headers", "--dynamic", "--dyn-syms", site / member.MEMBER.name)
    listing = subprocess.check_output(command, env={"LC_ALL": "C"}, text=True)
    assert "AArch64" in listing
    assert max(map(int, re.findall(r"GLIBC_2\.(\d+)", listing))) <= member.GLIBC_MINOR
    assert all(re.match(r"lib(c|dl|m|pthread)\.|ld-linux", name) for name in re.findall(r"NEEDED.*\[(.*)]", listing))
    assert all(re.match(r"_?Py|.*@GLIBC", name) for name in re.findall(r"GLOBAL .* UND (\S+)", listing))
    assert set(re.findall(r"LOAD .* (\S+)\n", listing)) == {"0x10000"}  # some kernels for arm64 have pages of 64 KiB


def test_unchanged_sources_need_no_compiler(site: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", "")
    assert member.for_machine("aarch64", tmp_path) == (site / member.MEMBER.name).read_bytes()


def loaded_files(pid: int) -> str:
    return Path(f"/proc/{pid}/maps").read_text()


async def test_masters_for_arm64_store_a_post(site: Path, python: Path, tmp_path: Path) -> None:
    """Three hosts also use TLS between the members, which is partly C and assembly."""
    with LocalCluster(tmp_path, 3, python=python, settings={"slave": {"start_seconds": START_SECONDS}}) as cluster:

        async def started() -> bool:
            cluster.check_processes()
            return all([await cluster.master_status(name) for name in cluster.names])

        cluster.start()
        await until(started, "all masters answer", START_SECONDS)
        await cluster.ready()
        async with cluster.client() as client:
            ann = client.user("ann")
            await ann.login()
            await ann.post("from arm64")
            assert [post.text for post in (await client.author_page("ann")).posts] == ["from arm64"]
        assert str(site / member.MEMBER.name) in loaded_files(cluster.master_pid("h1"))
