"""Builds the root file systems that hosts share, one for each suite (a release of Debian or Ubuntu)."""

from __future__ import annotations

import hashlib
import os
import shutil
import subprocess
import time
from pathlib import Path

from .process import LabError, run
from .settings import Lab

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


def recipe() -> str:
    """Return a hash that changes when the root file system must be built again."""
    text = " ".join(PACKAGES) + CUSTOMISE.read_text() + Path("/etc/os-release").read_text()
    return hashlib.sha256(text.encode()).hexdigest()


def default_suite(lab: Lab) -> str:
    """Return the default suite of hosts: the first one of LAB_APT, else that of this machine."""
    return _suite_of(lab.apt_lines[0]) if lab.apt_lines else own_release()["VERSION_CODENAME"]


def base_of(lab: Lab, suite: str) -> Path:
    """Return the folder for the root file system of this suite, even if it is not built yet."""
    return lab.base if suite == default_suite(lab) else lab.base.with_name(f"{lab.base.name}-{suite}")


def is_built(base: Path) -> bool:
    """Check whether the root file system in that folder is complete, and has the current recipe."""
    mark = _mark(base)
    return mark.exists() and mark.read_text() == recipe()


def build(lab: Lab, suite: str) -> None:
    """Build the root file system of a suite. If mmdebstrap fails, raise LabError with its last lines.

    A killed build leaves only a folder with a temporary name, but no process and no mount.
    """
    base = base_of(lab, suite)
    for old in (*base.parent.glob(base.name), *base.parent.glob(f"{base.name}.*")):
        shutil.rmtree(old)
    lines = [line for line in lab.apt_lines if _suite_of(line).startswith(suite)] or _own_sources(suite)
    print(f"lab: building the hosts' root file system ({suite}), once; it takes about a minute", flush=True)
    started = time.monotonic()
    new = base.with_name(f"{base.name}.{os.getpid()}")
    _mmdebstrap(suite, lines, new)
    _mark(new).write_text(recipe())
    new.rename(base)  # only a complete one has this name
    print(f"lab: root file system built in {time.monotonic() - started:.0f} s", flush=True)


def _mark(folder: Path) -> Path:
    return folder / ".lab-recipe"


def _mmdebstrap(suite: str, lines: list[str], folder: Path) -> None:
    apt = ['APT::Install-Recommends "false"', 'Acquire::Languages "none"', *_own_apt_options()]
    # Its own namespaces end with this process, and with them all that it has mounted or started.
    command = ["setpriv", "--pdeathsig", "KILL"]
    command += ["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    command += ["mmdebstrap", "--mode=root", "--variant=apt", f"--include={','.join(PACKAGES)}"]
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
    words = [word for word in line.split() if not word.startswith(("deb", "[", "http", "signed-by"))]
    if not words:
        raise LabError(f'LAB_APT={line!r} is not of the form "deb URL SUITE main"')
    return words[0]


def own_release() -> dict[str, str]:
    """Return the fields of this machine's /etc/os-release."""
    lines = Path("/etc/os-release").read_text().splitlines()
    found = {name: value.strip('"') for name, _, value in (line.partition("=") for line in lines)}
    return {"ID": "", "VERSION_CODENAME": ""} | found


def _own_sources(suite: str) -> list[str]:
    """Return the apt sources of this machine (main and universe), for another suite."""
    release = own_release()
    own, distribution = release["VERSION_CODENAME"], release["ID"]
    keyring = Path(f"/usr/share/keyrings/{distribution}-archive-keyring.gpg")
    option = f"[signed-by={keyring}] " if keyring.exists() else ""
    suites = {f"{own}{part}": f"{suite}{part}" for part in ("", "-updates", "-security")}
    columns = "$(SITE) $(RELEASE) $(COMPONENT)"
    targets = run("apt-get", "indextargets", "--format", columns, "Created-By: Packages").stdout
    lines = sorted(
        {
            f"deb {option}{site} {suites[of_suite]} {component}"
            for site, of_suite, component in (line.split() for line in targets.splitlines())
            if of_suite in suites and component in ("main", "universe")
        }
    )
    if not any(line.endswith(f" {suite} main") for line in lines):
        raise LabError(
            f"apt has no source for {distribution or 'this system'} {own or '(no code name)'};"
            ' name one with LAB_APT="deb URL SUITE main"'
        )
    return lines


def _own_apt_options() -> list[str]:
    """Return the options of this machine's apt that mmdebstrap does not read: proxy, certificates and date checks."""
    dump = run("apt-config", "dump", "--no-empty", "--format", '%F "%v";%n').stdout
    return [line for line in dump.splitlines() if line.startswith(KEPT_OPTIONS)]
