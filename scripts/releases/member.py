"""The compiled consensus member, and the wheel that carries it to other machines.

A label at the end of the file names the sources, and says whether it is linked for the hosts. The loader ignores these
bytes. The label alone decides whether a member is current, so copies and the times of files do not matter.
"""

import contextlib
import json
import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import zipfile
from collections.abc import Iterator
from pathlib import Path

from releases import ROOT, BuildError, hash_of, run

NATIVE = ROOT / "native"
CRATES = ("member", "node", "raftnode", "wire")  # the crates of raftnode
MEMBER = ROOT / "src" / "raftnode.abi3.so"  # it has the stable ABI, so Python 3.11 and all later ones can load it
ZIGBUILD = ROOT / ".venv" / "bin" / "cargo-zigbuild"
TOOLS = ROOT / "build" / "tools" / "bin"  # the compilers that scripts/setup has fetched
OLDEST_RUST = (1, 85)  # rust-version in native/Cargo.toml
GLIBC_MINOR = 28  # hosts need glibc 2.28


def sources() -> Iterator[Path]:
    yield from (NATIVE / "Cargo.toml", NATIVE / "Cargo.lock")
    for crate in CRATES:
        yield NATIVE / crate / "Cargo.toml"
        yield from (NATIVE / crate).glob("*.rs")
        yield from (path for path in (NATIVE / crate / "src").rglob("*") if path.is_file())


def label(*, for_hosts: bool) -> bytes:
    """Return the last bytes of a member that has the sources of this checkout."""
    linked_for = f"glibc 2.{GLIBC_MINOR}" if for_hosts else "the machine that compiled it"
    return f"\nnative sources {hash_of(sources())}, for {linked_for}\n".encode()


def is_current(*, for_hosts: bool) -> bool:
    """Whether MEMBER has the sources of this checkout. A member for the hosts also runs on this machine."""
    return MEMBER.exists() and MEMBER.read_bytes().endswith((label(for_hosts=True), label(for_hosts=for_hosts)))


def _environment() -> dict[str, str]:
    return os.environ | {"PATH": os.pathsep.join((str(TOOLS), *os.get_exec_path()))}


def missing_tool() -> str:
    """Return what this machine lacks to compile the member, or an empty string."""
    if sys.platform != "linux":
        return "Linux"
    version = ""
    with contextlib.suppress(OSError):
        version = subprocess.run(("cargo", "--version"), env=_environment(), capture_output=True, text=True).stdout
    found = re.match(r"cargo (\d+)\.(\d+)", version)
    if not found or (int(found[1]), int(found[2])) < OLDEST_RUST:
        instead = f", not {found[1]}.{found[2]}" if found else ""
        return f"Rust {OLDEST_RUST[0]}.{OLDEST_RUST[1]} or newer{instead}"
    return "" if shutil.which("cc", path=_environment()["PATH"]) else "a C compiler"


def ensure(*, for_hosts: bool) -> Path:
    """Compile MEMBER unless it is current, and return it. Raises BuildError."""
    if is_current(for_hosts=for_hosts):
        return MEMBER
    if missing := missing_tool():
        raise BuildError(f"cannot compile the consensus member: it needs {missing}; install that, or run `make setup`")
    if for_hosts and not ZIGBUILD.exists():
        raise BuildError("cannot link the consensus member for the hosts: zig is not in .venv; run `make setup`")
    print("==> compiling the consensus member (Rust; a few minutes the first time)", file=sys.stderr)
    if not is_current(for_hosts=False):
        for crate in CRATES:  # cargo goes by the times of files, and would miss a change that has an old time
            (NATIVE / crate / "src" / "lib.rs").touch()
    ending = label(for_hosts=for_hosts)  # before compiling, so that a change in between leaves the member outdated
    unfinished = MEMBER.with_name(f".{os.getpid()}.so")
    unfinished.write_bytes(_compile(for_hosts).read_bytes() + ending)
    return unfinished.replace(MEMBER)  # running processes keep the old file


def _compile(for_hosts: bool) -> Path:
    """Compile with cargo, and return its file. Only the last link uses zig, so tests share all compiled crates."""
    cargo = ["cargo", "rustc", "--release", "--locked", "--manifest-path", str(NATIVE / "Cargo.toml")]
    cargo += ["--package", "raftnode", "--lib", "--message-format", "json-render-diagnostics"]
    if not sys.stderr.isatty():  # a terminal shows the progress
        cargo += ["--quiet"]
    if for_hosts:
        cargo += ["--", "-C", f"linker={Path(__file__).parent / 'zig/cc'}"]
    target = {"ZIG_TARGET": f"{platform.machine()}-linux-gnu.2.{GLIBC_MINOR}"}
    messages = map(json.loads, run(cargo, _environment() | target).splitlines())
    return next(Path(name) for one in messages for name in one.get("filenames", ()) if name.endswith("libraftnode.so"))


def for_machine(machine: str, wheels: Path) -> bytes:
    """Return the member for hosts of this machine type. Another type than ours needs a wheel. Raises BuildError."""
    if machine == platform.machine():
        return ensure(for_hosts=True).read_bytes()
    for path in wheels.glob(f"tinysns-*_{machine}.whl"):
        with contextlib.suppress(zipfile.BadZipFile), zipfile.ZipFile(path) as wheel:  # a copy may be incomplete
            if (compiled := wheel.read(MEMBER.name)).endswith(label(for_hosts=True)):
                return compiled
    raise BuildError(
        f"{wheels} has no wheel for {machine} from the sources in native/, and this machine compiles for"
        f" {platform.machine()} only: run `make wheel` in this checkout on a machine of that type, and copy"
        " build/wheels/tinysns-*.whl from there to build/wheels here"
    )


def build_wheel(wheels: Path) -> Path:
    """Build a wheel for this machine type, and return its path. Raises BuildError."""
    ensure(for_hosts=True)
    for folder in ROOT.glob("build/lib*"):  # setuptools would put deleted modules into the wheel
        shutil.rmtree(folder)
    wheels.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=wheels, prefix=".building-") as draft:
        pip = [sys.executable, "-m", "pip", "wheel", "--quiet", "--no-deps", "--no-build-isolation"]
        run([*pip, "--wheel-dir", draft, str(ROOT)], os.environ | {"TINYSNS_CLIENT_ONLY": ""})
        (built,) = Path(draft).iterdir()
        return built.replace(wheels / built.name)
