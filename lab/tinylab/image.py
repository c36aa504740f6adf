"""Builds the root file systems that hosts share, one for each suite (a release of Debian)."""

from __future__ import annotations

import hashlib
import re
import shutil
import subprocess
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

from .process import LabError, run
from .settings import Lab

SUITES = {12: "bookworm", 13: "trixie"}  # the supported releases of Debian
OWN_ROOT = Path("/")
KEYRING = Path("/usr/share/keyrings/debian-archive-keyring.gpg")
CUSTOMISE = Path(__file__).resolve().parent / "rootfs.sh"
PACKAGES = (
    # the host itself
    "systemd",
    "systemd-sysv",
    "dbus",
    "libpam-systemd",
    "openssh-server",
    "sudo",
    # deploys and operators
    "python3",
    "tar",
    "gzip",
    "zstd",
    "sqlite3",
    "procps",
    "util-linux",
    "e2fsprogs",
    # networks, and their faults
    "iproute2",
    "iputils-ping",
    "nftables",
)
KEPT_OPTIONS = ("Acquire::http", "Acquire::https", "Acquire::Check-", "Acquire::Retries", "Acquire::ForceIPv")
SHOWN_LINES_ON_FAILURE = 40
NEW, OLD = ".lab-new", ".lab-old"  # the endings of a folder while the lab builds it, and while the lab deletes it
SUITE_ALIAS = re.compile(r"(old)*stable|testing|unstable|sid")


def recipe() -> str:
    """Return a hash that changes when the root file systems must be built again. That deletes all hosts' data."""
    text = " ".join(PACKAGES) + CUSTOMISE.read_text()
    return f"sha256:{hashlib.sha256(text.encode()).hexdigest()}"


def default_suite(lab: Lab) -> str:
    """Return the default suite of hosts: the first one of LAB_APT, else that of this machine, if it is in SUITES.

    Other machines get the oldest one, because their keyring may be older than the newer releases.
    """
    if lab.apt_lines:
        return _suite_of(lab.apt_lines[0])
    own = _debian_suite(OWN_ROOT)
    return own if own in SUITES.values() else SUITES[min(SUITES)]


def base_of(lab: Lab, suite: str) -> Path:
    """Return the folder for the root file system of this suite, even if it is not built yet.

    `lab.base` gets the default suite. It keeps that suite if the default changes, because hosts may use it.
    """
    is_first = suite == (_built_suite(lab.base) or default_suite(lab))
    return lab.base if is_first else lab.base.with_name(f"{lab.base.name}-{suite}")


def is_built(base: Path) -> bool:
    """Check whether the root file system in that folder is complete, and has the current recipe."""
    return bool(_built_suite(base))


def is_marked(folder: Path) -> bool:
    """Check whether a lab has built that folder, with any recipe."""
    return _mark(folder).is_file()


@contextmanager
def building(lab: Lab, suites: Iterable[str]) -> Iterator[None]:
    """Build the root file systems of these suites. They replace the outdated ones after the block.

    If a build fails, raise LabError before the block. A killed build leaves only a folder that ends with NEW, but no
    process and no mount.
    """
    bases = {suite: base_of(lab, suite) for suite in suites}
    for base in bases.values():
        if not is_marked(base) and (base.is_symlink() or base.is_file() or any(base.glob("*"))):
            raise LabError(f"the lab would overwrite {base}; move it, or set LAB_STATE to a folder of its own")
    try:
        for suite, base in bases.items():
            _delete(_ending_with(NEW, base))
            _build(lab, suite, _ending_with(NEW, base))
        yield
        for base in bases.values():
            _remove(base)
            _ending_with(NEW, base).rename(base)  # only a complete one has this name
    finally:
        for base in bases.values():
            _delete(_ending_with(NEW, base))


def own_folders(lab: Lab) -> list[Path]:
    """Return the root file systems that this lab has built, and the remains of killed builds and removals."""

    def is_own(folder: Path) -> bool:
        name = re.fullmatch(
            rf"{re.escape(lab.base.name)}(?:-([^.]+))?({re.escape(NEW)}|{re.escape(OLD)})?", folder.name
        )
        if not name or folder.is_symlink() or not folder.is_dir():
            return False
        suite, ending = name.groups()
        if ending or not is_marked(folder):
            return bool(ending)
        return not suite or suite == _debian_suite(folder) or bool(SUITE_ALIAS.fullmatch(suite))  # else a user's copy

    return [] if lab.base_is_borrowed else list(filter(is_own, lab.base.parent.glob("*")))


def remove_all(lab: Lab) -> None:
    for folder in own_folders(lab):
        if folder.suffix in (NEW, OLD):
            _delete(folder)
        else:
            _remove(folder)


def _build(lab: Lab, suite: str, folder: Path) -> None:
    lines = [line for line in lab.apt_lines if _suite_of(line).startswith(suite)] or _own_sources(suite)
    print(f"lab: building the hosts' root file system ({suite}), once; it takes about a minute", flush=True)
    started = time.monotonic()
    _mmdebstrap(suite, lines, folder)
    if not _debian_suite(folder):
        raise LabError(
            f"the hosts must be Debian, and {suite} is not; name a release of Debian in --suites and LAB_APT"
        )
    _mark(folder).write_text(recipe())
    print(f"lab: root file system built in {time.monotonic() - started:.0f} s", flush=True)


def _remove(base: Path) -> None:
    """Rename the folder, and delete it. If that is interrupted, the name shows that the rest is the lab's."""
    old = _ending_with(OLD, base)
    _delete(old)
    if base.exists():
        _delete(base.rename(old))


def _delete(folder: Path) -> None:
    if folder.exists():
        shutil.rmtree(folder)


def _ending_with(ending: str, base: Path) -> Path:
    return base.with_name(f"{base.name}{ending}")


def _mark(folder: Path) -> Path:
    return folder / ".lab-recipe"


def _built_suite(base: Path) -> str:
    """Return the suite of the root file system in that folder; "" if it is missing or outdated."""
    return _debian_suite(base) if is_marked(base) and _mark(base).read_text() == recipe() else ""


def _debian_suite(root: Path) -> str:
    """Return the code name of the system in this root folder; "" unless it is Debian."""
    lines = (root / "etc/os-release").read_text().replace('"', "").splitlines()
    fields = {name: value for name, _, value in (line.partition("=") for line in lines)}
    return fields.get("VERSION_CODENAME", "") if fields.get("ID") == "debian" else ""


def _mmdebstrap(suite: str, lines: list[str], folder: Path) -> None:
    """Build from the apt sources in `lines`. Without any, mmdebstrap uses its default mirror."""
    apt = ['APT::Install-Recommends "false"', 'Acquire::Languages "none"', *_own_apt_options()]
    # Its own namespaces end with this process, and with them all that it has mounted or started.
    command = ["setpriv", "--pdeathsig", "KILL"]
    command += ["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    command += ["mmdebstrap", "--mode=root", "--variant=apt", f"--include={','.join(PACKAGES)}"]
    # mmdebstrap trusts the keys of this machine's apt. It adds Debian's only for its default mirror, and only with gpg.
    command += [f"--keyring={KEYRING}"]
    command += ["--dpkgopt=force-unsafe-io"]
    command += [f"--dpkgopt=path-exclude=/usr/share/{unused}/*" for unused in ("man", "doc", "locale")]
    command += [f"--aptopt={option}" for option in apt]
    command += [f"--customize-hook=sh '{CUSTOMISE}' \"$1\"", suite, str(folder), *lines]
    output: list[str] = []
    with subprocess.Popen(
        command,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
        close_fds=False,
    ) as process:
        assert process.stdout is not None
        for line in process.stdout:
            output.append(line)
            if line.startswith("I: "):  # the stages; all other lines come from apt and dpkg
                print(f"lab:   {line[3:].rstrip()}", flush=True)
    if process.returncode:
        tail = "".join(output[-SHOWN_LINES_ON_FAILURE:])
        raise LabError(
            f"cannot build the root file system; output of mmdebstrap:\n{tail}\nTry again when the package"
            ' sources answer (`apt-get update`), or name others with LAB_APT="deb URL SUITE main"'
        )


def _suite_of(line: str) -> str:
    if found := re.match(r"\s*deb\S*\s+(?:\[.*?\]\s+)?[^\s\[]+:\S+\s+(\S+)", line):
        return found[1]
    raise LabError(f'LAB_APT={line!r} is not of the form "deb URL SUITE main"')


def _own_sources(suite: str) -> list[str]:
    """Return this machine's sources of Debian itself, for the given suite. Return none unless they suffice.

    apt knows the origin of a source only after `apt-get update`.
    """
    if not (own := _debian_suite(OWN_ROOT)):
        return []
    suites = {f"{own}{part}": f"{suite}{part}" for part in ("", "-updates", "-security")}
    of_debian = ("Created-By: Packages", "Origin: Debian", "Component: main")
    targets = run("apt-get", "indextargets", "--format", "$(CODENAME) $(SITE)", *of_debian, check=False).stdout
    lines = {
        f"deb {site} {suites[its_suite]} main"
        for its_suite, _, site in (line.partition(" ") for line in targets.splitlines())
        if its_suite in suites and not site.startswith("cdrom:")
    }
    return sorted(lines) if any(line.endswith(f" {suite} main") for line in lines) else []


def _own_apt_options() -> list[str]:
    """Return the options of this machine's apt that mmdebstrap does not read: proxy, certificates and date checks."""
    dump = run("apt-config", "dump", "--no-empty", "--format", '%F "%v";%n').stdout
    return [line for line in dump.splitlines() if line.startswith(KEPT_OPTIONS)]
