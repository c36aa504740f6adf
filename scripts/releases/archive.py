"""The archive for hosts of one Python and machine type: one tar with everything that they need.

Its id is a hash over all inputs: the sources, the locked requirements, and the hosts' Python and machine type. So an
unchanged tree builds nothing, and has the same id on every control machine.

Byte code must come from the hosts' own Python. If this machine runs another one, the archive is not `compiled`, and the
hosts compile it themselves (roles/release/tasks/main.yml). For hosts without a usable Python, it brings the pinned one.
"""

import os
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from releases import ROOT, BuildError, hash_of, member, pinned_python, run

REQUIREMENTS = ROOT / "requirements" / "hosts.txt"
PACKAGE = ROOT / "src" / "tinysns"
NOT_FOR_HOSTS = frozenset(("__pycache__", "lessons"))  # folders in it; the lessons have servers that are broken

INSTALL_ROOT = "tinysns"  # unpacked below /opt: /opt/tinysns/<id>/site
OLDEST_GLIBC_MINOR = 17  # the hosts can load wheels for manylinux_2_17, up to their own glibc
TYPES_AND_SOURCES = ("**/*.pyi", "**/*.pyx", "**/*.pxd", "bin")
PIP_NOTES = tuple(f"*.dist-info/{name}" for name in ("direct_url.json", "RECORD", "INSTALLER", "REQUESTED", "sboms"))
THIS_PYTHON = f"3.{sys.version_info.minor}"


@dataclass(frozen=True)
class Hosts:
    """What an archive is built for."""

    python: str  # "3.11", or pinned_python.NAME
    machine: str  # "x86_64"

    @property
    def need_python(self) -> bool:
        return self.python == pinned_python.NAME


@dataclass(frozen=True)
class Archive:
    id: str
    path: Path
    compiled: bool  # it has byte code
    built: bool = False  # by this run


def ensure(hosts: Hosts, out: Path) -> Archive:
    """Build the archive below `out` unless it exists. Raises BuildError."""
    if not member.NATIVE.exists():
        raise BuildError("only a checkout can build a release; set release_file to a file from `make release`")
    release, compiled = release_id(hosts), hosts.python == THIS_PYTHON
    path = out / "release" / f"{release}{'' if compiled else '-not-compiled'}.tar"
    missing = not path.exists()
    if missing:
        build(hosts, release, path, out / "wheels")
    return Archive(release, path, compiled, built=missing)


def release_id(hosts: Hosts) -> str:
    """Return a hash that changes when the hosts would get something else."""
    of_python = pinned_python.inputs(hosts.machine) if hosts.need_python else ()
    return hash_of((*_inputs(), *of_python), f"{hosts.python} {hosts.machine}")


def _inputs() -> Iterator[Path]:
    yield from (Path(__file__).resolve(), Path(member.__file__).resolve(), REQUIREMENTS)
    yield from (path for path in PACKAGE.rglob("*") if path.is_file() and _is_for_hosts(path))
    yield from member.sources()


def _is_for_hosts(path: Path) -> bool:
    return NOT_FOR_HOSTS.isdisjoint(path.relative_to(PACKAGE).parts)


def build(hosts: Hosts, release: str, archive: Path, wheels: Path) -> None:
    """Write the release to `archive`, which exists only when it is complete. Raises BuildError."""
    compiled_member = member.for_machine(hosts.machine, wheels)
    archive.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=archive.parent, prefix=".building-") as folder:
        site = Path(folder, "site")
        if hosts.need_python:
            pinned_python.install(hosts.machine, Path(folder, "python"))
        install(hosts, site)
        (site / member.MEMBER.name).write_bytes(compiled_member)
        shutil.copytree(PACKAGE, site / "tinysns", ignore=shutil.ignore_patterns(*NOT_FOR_HOSTS))
        strip(site)
        if hosts.python == THIS_PYTHON:
            byte_compile(site, f"/opt/{INSTALL_ROOT}/{release}/site")
        unfinished = Path(folder, "release.tar")
        pack(Path(folder), f"{INSTALL_ROOT}/{release}", unfinished)
        unfinished.rename(archive)


def install(hosts: Hosts, site: Path) -> None:
    """Install the locked packages for the hosts' Python, whatever Python runs here. Raises BuildError."""
    pip = [sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check", "--no-input", "install"]
    pip += ["--no-compile", "--no-deps", "--only-binary=:all:", "--target", str(site)]
    minors = range(member.GLIBC_MINOR, OLDEST_GLIBC_MINOR - 1, -1)
    glibc = [f"manylinux_2_{minor}_{hosts.machine}" for minor in minors]
    platforms = [f"--platform={tag}" for tag in (*glibc, f"manylinux2014_{hosts.machine}", "any")]
    version = pinned_python.VERSION if hosts.need_python else hosts.python
    python = [f"--python-version={version}", "--implementation=cp", *platforms]
    command = [*pip, *python, "--require-hashes", f"--requirement={REQUIREMENTS}"]
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode:
        missing = re.search(r"No matching distribution found for (\S+)", done.stdout)
        if missing and "Retry(total=0" not in done.stdout:  # the package index did answer
            raise BuildError(
                f"there is no {missing[1]} for Python {hosts.python} on {hosts.machine}: install an older Python on the"
                " hosts that have this one, and name it in tinysns_python"
            )
        raise BuildError(f"pip could not install what the hosts need:\n{done.stdout}")


def strip(site: Path) -> None:
    """Remove files that no host reads, and files that differ between build machines."""
    for pattern in (*TYPES_AND_SOURCES, *PIP_NOTES):
        for path in list(site.glob(pattern)):
            shutil.rmtree(path) if path.is_dir() else path.unlink()


def byte_compile(site: Path, installed_as: str) -> None:
    """Compile the sources, so that processes start faster. On the hosts, they may not write byte code themselves.

    Unchecked byte code does not depend on the times of files. Pygments, a third of all sources, is left out: Rich
    requires it, but imports it only to colour programs.
    """
    command = [sys.executable, "-m", "compileall", "-qq", "--invalidation-mode", "unchecked-hash", "-x", "/pygments/"]
    run([*command, "-s", str(site), "-p", installed_as, str(site)], os.environ | {"PYTHONHASHSEED": "0"})


def pack(folder: Path, prefix: str, archive: Path) -> None:
    """Write a tar with a fixed order, owner and time, so that equal contents give equal bytes."""

    def plain(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        entry.uid = entry.gid = entry.mtime = 0
        entry.uname = entry.gname = "root"
        entry.mode = 0o755 if entry.isdir() or entry.mode & 0o100 else 0o644
        return entry

    # with all folders, because the mode of a folder without an entry would depend on the umask
    paths = [folder, *sorted(folder.rglob("*"))]
    with archive.open("wb") as file:
        with tarfile.open(fileobj=file, mode="w", format=tarfile.GNU_FORMAT) as tar:
            for path in paths:
                tar.add(path, str(Path(prefix, path.relative_to(folder))), recursive=False, filter=plain)
        file.flush()
        os.fsync(file.fileno())  # later deploys trust the archive, also after a power cut
