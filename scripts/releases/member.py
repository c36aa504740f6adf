"""The compiled consensus member: for this machine, cross-compiled for aarch64, or in a wheel.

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
# The crates of raftnode: the folder, and the name of the package.
CRATES = {"member": "tinysns-member", "node": "tinysns-node", "raftnode": "raftnode", "wire": "tinysns-wire"}
MEMBER = ROOT / "src" / "raftnode.abi3.so"  # it has the stable ABI, so Python 3.11 and all later ones can load it
ZIGBUILD = ROOT / ".venv" / "bin" / "cargo-zigbuild"
TOOLS = ROOT / "build" / "tools" / "bin"  # the compilers that scripts/setup has fetched
ZIG = ROOT / "scripts" / "releases" / "zig"
CROSS_RUST = ROOT / "build" / "tools" / "rust-cross" / "bin"
CROSS_TARGET = "aarch64-unknown-linux-gnu"
CROSS_MEMBER = ROOT / "build" / "cross" / MEMBER.name  # cargo works beside it, and leaves native/target alone
CARGO_OPTIONS = ("--release", "--locked", "--manifest-path", str(NATIVE / "Cargo.toml"))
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


def _environment(*tools: Path) -> dict[str, str]:
    path = os.pathsep.join(map(str, (*tools, TOOLS, *os.get_exec_path())))
    return os.environ | {"PATH": path, "ZIG_TARGET": f"{platform.machine()}-linux-gnu.2.{GLIBC_MINOR}"}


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
    # Only the last link uses zig, so tests share all compiled crates.
    options = ["--", "-C", f"linker={ZIG / 'cc'}"] if for_hosts else []
    return _compile(MEMBER, label(for_hosts=for_hosts), options, _environment())


def _ensure_cross_compiled() -> Path:
    """Fetch the compilers and compile CROSS_MEMBER unless it is current, and return it. Raises BuildError."""
    ending = label(for_hosts=True)
    if CROSS_MEMBER.exists() and CROSS_MEMBER.read_bytes().endswith(ending):
        return CROSS_MEMBER
    print("==> compiling the consensus member for aarch64 (Rust; a few minutes the first time)", file=sys.stderr)
    sys.stderr.write(run([str(ROOT / "scripts" / "setup"), "cross"]))
    environment = _environment(CROSS_RUST) | {
        "CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER": str(ZIG / "cc-aarch64"),
        "CC_aarch64_unknown_linux_gnu": str(ZIG / "cc-aarch64"),
        "AR_aarch64_unknown_linux_gnu": str(ZIG / "ar"),
    }
    options = ["--target", CROSS_TARGET, "--target-dir", str(CROSS_MEMBER.with_name("target"))]
    # cargo would miss a change that has an old time. Touching the sources would also outdate native/target.
    packages = [f"--package={package}" for package in CRATES.values()]
    run(["cargo", "clean", "--quiet", *CARGO_OPTIONS, *options, *packages], environment)
    return _compile(CROSS_MEMBER, ending, options, environment)


def _compile(destination: Path, ending: bytes, options: list[str], environment: dict[str, str]) -> Path:
    """Compile with cargo, and append the label. It predates the build, so a change in between outdates the member."""
    cargo = ["cargo", "rustc", *CARGO_OPTIONS]
    cargo += ["--package", "raftnode", "--lib", "--message-format", "json-render-diagnostics"]
    if not sys.stderr.isatty():  # a terminal shows the progress
        cargo += ["--quiet"]
    messages = map(json.loads, run([*cargo, *options], environment).splitlines())
    compiled = next(name for one in messages for name in one.get("filenames", ()) if name.endswith("libraftnode.so"))
    unfinished = destination.with_name(f".{os.getpid()}.so")
    unfinished.write_bytes(Path(compiled).read_bytes() + ending)
    return unfinished.replace(destination)  # running processes keep the old file


def for_machine(machine: str, wheels: Path) -> bytes:
    """Return the member for hosts of this machine type. A matching wheel saves cross-compiling. Raises BuildError."""
    if machine == platform.machine():
        return ensure(for_hosts=True).read_bytes()
    for path in wheels.glob(f"tinysns-*_{machine}.whl"):
        with contextlib.suppress(zipfile.BadZipFile), zipfile.ZipFile(path) as wheel:  # a copy may be incomplete
            if (compiled := wheel.read(MEMBER.name)).endswith(label(for_hosts=True)):
                return compiled
    if (sys.platform, platform.machine(), machine) == ("linux", "x86_64", "aarch64"):
        return _ensure_cross_compiled().read_bytes()
    raise BuildError(
        f"{wheels} has no wheel for {machine} from the sources in native/, and this machine cannot compile for"
        " that type: run `make wheel` in this checkout on a machine of that type, and copy"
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
