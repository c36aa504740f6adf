"""Runs the commands of `lab/hosts`. The caller holds the lock for those that change the lab."""

from __future__ import annotations

import os
import shutil
import sys
import time
from collections.abc import Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from itertools import cycle
from pathlib import Path

from . import disks, image, machine, network, preflight, provision, ssh, state
from .process import LabError, standard_umask, wait_until
from .settings import MAX_HOSTS, Host, Lab

ANSWER_SECONDS = 300.0  # a host boots in three, but this machine may be busy
EXIT_NOT_ALL_ANSWER = 3
EXIT_CANNOT_RUN_HERE = 3
CHECKOUT = Path(__file__).resolve().parents[2]


def check(lab: Lab) -> int:
    """Print whether this machine can run the lab once it has the packages. Return the exit code: 3 if it cannot."""
    try:
        preflight.check_system(lab)
        preflight.check_root()
        preflight.check_kernel(lab)
    except (LabError, OSError) as error:  # OSError: a basic program is missing, or the disk is read-only
        print(f"lab: cannot run here: {error}")
        return EXIT_CANNOT_RUN_HERE
    print("lab: can run here")
    return 0


@standard_umask()
def up(lab: Lab, host_count: int, suites: Sequence[str] = ()) -> None:
    """Start the first `host_count` hosts and wait until they answer. Shut the others down.

    Running hosts and all data are kept. `suites`: releases of Debian for the hosts, in turn. By default, new
    hosts get the default suite (image.py).
    """
    started = time.monotonic()
    _prepare(lab)
    wanted, spare = lab.hosts[:host_count], lab.hosts[host_count:]
    _ensure_bases(lab, wanted, suites)
    if not network.exists(lab):
        for host in lab.hosts:  # hosts that still run have lost their switch
            machine.stop(lab, host)
        network.remove(lab)
        network.create(lab)
    _count_path(lab).write_text(f"{host_count}\n")
    for host in spare:
        machine.shut_down(lab, host)
    for host in wanted:
        machine.start(lab, host)
    ssh.write_files(lab, wanted)
    for host in wanted:
        _wait_for_answer(lab, host)
    names = ", ".join(host.name for host in wanted)
    print(f"lab: {names} answer after {time.monotonic() - started:.1f} s")


def down(lab: Lab) -> None:
    """Remove the hosts, their data and the switch. The built root file system stays."""
    started = time.monotonic()
    _remove_hosts(lab)
    print(f"lab: down after {time.monotonic() - started:.1f} s")


def purge(lab: Lab) -> None:
    """Remove the hosts, and everything else that the lab has created."""
    for base in image.own_folders(lab):
        _check_unused(lab, base, "delete")
    _end_hosts(lab)
    _report_kept(state.remove_all(lab))
    print("lab: purged")


def status(lab: Lab) -> int:
    """Print a line for each host, and return the exit code: 3 unless all hosts answer."""
    if not _is_up(lab):
        print("lab: not up; run `lab/hosts up`")
        return EXIT_NOT_ALL_ANSWER
    wanted = _wanted(lab)
    with ThreadPoolExecutor(MAX_HOSTS) as threads:
        answering = list(threads.map(lambda host: ssh.answers(lab, host), wanted))
    for host, answers in zip(wanted, answering, strict=True):
        condition = "answers" if answers else "runs, no ssh" if machine.supervisor(lab, host) else "off"
        print(f"{host.name}  management {host.management_ip}  service {host.service_ip}  {condition}")
    return 0 if all(answering) else EXIT_NOT_ALL_ANSWER


def open_ssh(lab: Lab, name: str, words: list[str], only_print: bool) -> None:
    """Replace this process by ssh to a host. With `only_print`, only print the command line."""
    host = _require(lab, name)
    command = ssh.command(lab, host, words)
    if only_print:
        print(" ".join(command))
        return
    if not machine.supervisor(lab, host):
        raise LabError(f"{name} is off; run `lab/hosts boot {name}`")
    os.execvp(command[0], command)


def execute(lab: Lab, words: list[str]) -> None:
    """Replace this process by a command that runs inside the switch."""
    _require_up(lab)
    if not words:
        raise LabError("exec needs a command: lab/hosts exec CMD ...")
    program = shutil.which(words[0]) or shutil.which(words[0], path=CHECKOUT / ".venv/bin")  # sudo resets the PATH
    if not program:
        raise LabError(f"there is no command {words[0]!r} on this machine")
    sys.stdout.flush()
    for_owner = f"{CHECKOUT}/scripts/for_owner"
    os.execv(for_owner, [for_owner, "nsenter", f"--net={lab.switch}", "--", program, *words[1:]])


def power_cut(lab: Lab, names: Sequence[str]) -> None:
    """Cut the power of running hosts, all at one instant."""
    hosts = [_require(lab, name) for name in dict.fromkeys(names)]
    for host in hosts:
        if not machine.supervisor(lab, host):
            raise LabError(f"{host.name} is off already; `lab/hosts boot {host.name}` boots it")
    started = time.monotonic()
    machine.cut_power(lab, hosts)
    for host in hosts:
        print(f"lab: {host.name} has no power after {time.monotonic() - started:.1f} s")


@standard_umask()
def boot(lab: Lab, names: Sequence[str]) -> None:
    """Boot hosts that are off. They keep their disks."""
    hosts = [_require(lab, name) for name in dict.fromkeys(names)]
    started = time.monotonic()
    for host in hosts:
        machine.start(lab, host)
    for host in hosts:
        _wait_for_answer(lab, host)
        print(f"lab: {host.name} answers after {time.monotonic() - started:.1f} s")


@standard_umask()
def build(lab: Lab, suites: Sequence[str]) -> None:
    """Build the missing root file systems of these suites, for other labs to borrow. No host starts."""
    _prepare(lab)
    with image.building(lab, _missing_suites(lab, suites)):
        pass


def _prepare(lab: Lab) -> None:
    preflight.check_tools()
    state.create(lab)
    if not network.exists(lab):
        preflight.check_kernel(lab)
    ssh.make_key(lab)


def _ensure_bases(lab: Lab, hosts: tuple[Host, ...], suites: Sequence[str]) -> None:
    """Give every host the root file system of its suite. Build those that are missing.

    If a host has an outdated one, remove all hosts, but only after the builds have succeeded.
    """
    links = {host: disks.base(lab, host) for host in lab.hosts}
    in_use = {link.resolve() for link in links.values() if link.is_symlink()}
    outdated = [base for base in in_use if not image.is_built(base)]
    for base in outdated:
        _check_replaceable(lab, base)
    suites_of_new = {}
    for host, suite in zip(hosts, cycle(suites or [image.default_suite(lab)]), strict=False):
        if outdated or not links[host].is_symlink():
            suites_of_new[host] = suite
        elif suites and links[host].resolve() != image.base_of(lab, suite):
            raise LabError(f"{host.name} exists with another release than {suite}; run `lab/hosts down` first")
    bases = {host: image.base_of(lab, suite) for host, suite in suites_of_new.items()}  # a build can change `base_of`
    missing = _missing_suites(lab, suites_of_new.values())
    if outdated:
        print("lab: the root file system is outdated; once a new one is built, new hosts replace the old", flush=True)
    with image.building(lab, missing):
        if outdated:
            _remove_hosts(lab)
    for host, base in bases.items():
        lab.home(host).mkdir(parents=True, exist_ok=True)
        links[host].symlink_to(base)


def _missing_suites(lab: Lab, suites: Iterable[str]) -> list[str]:
    """Return those suites that must be built. Raises LabError if this lab may not build one of them."""
    missing = [suite for suite in suites if not image.is_built(image.base_of(lab, suite))]
    for suite in missing:
        _check_replaceable(lab, image.base_of(lab, suite))
    return missing


def _check_replaceable(lab: Lab, base: Path) -> None:
    """Raise LabError if another lab owns this root file system, or runs on it."""
    if lab.base_is_borrowed:
        raise LabError(f"LAB_BASE: {base} is missing or outdated; run `lab/hosts up` without LAB_BASE first")
    _check_unused(lab, base, "rebuild")


def _check_unused(lab: Lab, base: Path, action: str) -> None:
    if others := disks.labs_running_on(base) - {lab.prefix}:
        raise LabError(f"cannot {action} {base}: another lab runs on it; run `LAB_PREFIX={min(others)} lab/hosts down`")


def _remove_hosts(lab: Lab) -> None:
    _end_hosts(lab)
    _report_kept(state.remove_hosts(lab))


def _end_hosts(lab: Lab) -> None:
    """Kill the hosts and remove the switch, so that their files can be deleted."""
    if state.is_claimed(lab):
        _count_path(lab).unlink(missing_ok=True)
        for host in lab.hosts:
            provision.mark_incomplete(lab, host)
        ssh.hang_up_all(lab)
    machine.kill_all(lab, lab.hosts)  # all at once, then clean up one by one
    for host in lab.hosts:
        machine.stop(lab, host)
    network.remove(lab)


def _report_kept(entries: list[Path]) -> None:
    for entry in entries:
        print(f"lab: kept {entry}, which this lab has not created")


def _count_path(lab: Lab) -> Path:
    return lab.state / "hosts-wanted"


def _wanted(lab: Lab) -> tuple[Host, ...]:
    return lab.hosts[: int(_count_path(lab).read_text())]


def _is_up(lab: Lab) -> bool:
    return _count_path(lab).exists() and lab.switch.exists()


def _require_up(lab: Lab) -> None:
    if not _is_up(lab):
        raise LabError("the lab is not up; run `lab/hosts up`")


def _require(lab: Lab, name: str) -> Host:
    host = lab.host(name)
    _require_up(lab)
    if host not in _wanted(lab):
        raise LabError(f"{name} is not part of the lab now; run `lab/hosts up --hosts {name[1:]}`")
    return host


def _wait_for_answer(lab: Lab, host: Host) -> None:
    if not wait_until(lambda: ssh.answers(lab, host), ANSWER_SECONDS):
        raise LabError(
            f"{host.name} does not answer on SSH; see {machine.console_log(lab, host)} and"
            f" {disks.changes(lab, host)}/var/log/journal; to recreate all hosts, run `lab/hosts down` and `up`"
        )
