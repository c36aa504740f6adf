"""The lab itself: it comes up, recovers from being killed, and its power cut loses exactly what was not fsynced.

All of this happens in a lab with names, addresses and state of its own: see own_lab.py.
A plain `sync` on a host would also write the disks of other labs, in which tests expect a loss.
"""

from __future__ import annotations

import os
import random
import shutil
import signal
import subprocess
import sys
import textwrap
import time
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path
from unittest import mock

import pytest
from tinylab import machine, settings
from tinylab.process import wait_ended, wait_until

from tests.ansible.playbook import REPOSITORY
from tests.lab import own_lab

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

PREFIX = "labt"
STATE = Path("/var/lib", PREFIX)
SILENCE_SECONDS = 1.0
SUBNETS = "10.76.0.0/24,10.77.0.0/24"
ENVIRONMENT = own_lab.environment(PREFIX, LAB_STATE=str(STATE), LAB_SUBNETS=SUBNETS, LAB_DATA_MB="64")
OURS = settings.from_environment(ENVIRONMENT)

hosts, lab = partial(own_lab.hosts, ENVIRONMENT), partial(own_lab.checked, ENVIRONMENT)


def background(*arguments: str) -> subprocess.Popen[str]:
    return subprocess.Popen(
        [REPOSITORY / "lab/hosts", *arguments],
        env=ENVIRONMENT,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


def on_host(host: str, script: str) -> str:
    return lab("ssh", host, script).strip()


def booted_at(host: str) -> str:
    """When the host's PID 1 started, in clock ticks: another value means another boot."""
    return on_host(host, "cut -d' ' -f22 /proc/1/stat")


def file_system_check(disk: Path, mode: str) -> subprocess.CompletedProcess[str]:
    """e2fsck: mode -p repairs only what is safe, -n looks only."""
    return subprocess.run(["e2fsck", "-f", mode, disk], capture_output=True, text=True, check=False)


def leftovers() -> list[str]:
    """What this machine still has of the test's lab: mounts, loop devices, namespaces, control groups, processes."""
    mounts = [line for line in Path("/proc/self/mountinfo").read_text().splitlines() if f" {STATE}/" in line]
    loops = subprocess.run(
        ["losetup", "--list", "--noheadings", "--output", "BACK-FILE"], capture_output=True, text=True, check=True
    ).stdout.splitlines()
    groups = [folder for folder, _, _ in os.walk("/sys/fs/cgroup") if f"/{PREFIX}-h" in folder]
    found = [*mounts, *(loop for loop in loops if loop.startswith(f"{STATE}/")), *groups]
    found += [str(path) for path in (Path("/run/netns", PREFIX),) if path.exists()]
    for process in Path("/proc").glob("[0-9]*"):
        try:
            words = (process / "cmdline").read_text()
        except OSError:  # ended while we looked
            continue
        if f"--machine={PREFIX}-h" in words:
            found.append(words.replace("\0", " "))
    return found


@pytest.fixture(scope="module", autouse=True)
def _own_lab(root_file_systems: None) -> Iterator[None]:
    with own_lab.owned(PREFIX):
        yield
    assert not leftovers()
    assert not STATE.exists()


@pytest.fixture
def two_hosts() -> None:
    lab("up", "--hosts", "2")


class TestUpAndDown:
    def test_up_is_safe_to_repeat_and_keeps_running_hosts(self) -> None:
        lab("up", "--hosts", "3")
        boot = booted_at("h1")
        on_host("h3", "echo kept | sudo tee /srv/data/file")
        lab("up", "--hosts", "3")
        assert booted_at("h1") == boot
        assert [line.split()[0] for line in lab("status").splitlines()] == ["h1", "h2", "h3"]

        lab("up", "--hosts", "2")
        assert [line.split()[0] for line in lab("status").splitlines()] == ["h1", "h2"]
        refused = hosts("ssh", "h3", "true")
        assert refused.returncode == 1
        assert "h3 is not part of the lab now; run `lab/hosts up --hosts 3`" in refused.stderr

        lab("up", "--hosts", "3")
        assert on_host("h3", "cat /srv/data/file") == "kept"

    def test_hosts_boot_without_a_failed_unit_and_reach_each_other(self, two_hosts: None) -> None:
        assert on_host("h1", "systemctl is-system-running --wait; systemctl --failed --no-legend") == "running"
        assert "0% packet loss" in on_host("h1", "ping -q -c 1 -W 30 h2")
        assert on_host("h1", "sudo id -un; mountpoint -q /srv/data && echo mounted") == "root\nmounted"
        assert on_host("h1", "ls -d /var/log/journal") == "/var/log/journal"

    def test_the_umask_reaches_only_the_users_own_command(self) -> None:
        lab("down")
        strict = partial(subprocess.check_output, env=ENVIRONMENT, stdin=subprocess.DEVNULL, text=True, umask=0o077)
        strict((REPOSITORY / "lab/hosts", "up", "--hosts", "1"))
        on_host("h1", "cat /etc/hosts /var/lib/lab-clock /usr/local/lib/lab-clock.so >/dev/null")
        assert on_host("h1", "stat -c %a / /etc/systemd/system/tinysns-.service.d") == "755\n755"
        assert {(STATE / name).stat().st_mode & 0o777 for name in ("ssh_config", "known_hosts", "dial.py")} == {0o644}
        assert strict((REPOSITORY / "lab/hosts", "exec", "sh", "-c", "umask")) == "0077\n"

    def test_only_logins_by_name_share_a_connection(self, two_hosts: None) -> None:
        def is_shared(host: str) -> bool:
            command = ("ssh", "-G", "-F", STATE / "ssh_config", host)
            return "controlmaster auto" in subprocess.check_output(command, text=True)

        assert is_shared("h1")
        assert not is_shared("10.76.0.11"), "Ansible must get the settings that it gets for a user's hosts"

    def test_down_leaves_nothing_but_the_root_file_system(self, two_hosts: None) -> None:
        lab("down")
        assert not leftovers()
        assert hosts("status").returncode == 3
        lab("down")
        lab("up", "--hosts", "1")
        assert on_host("h1", "ls -A /srv/data") == "lost+found"

    def test_down_removes_a_host_whose_supervisor_is_its_nspawn(self, two_hosts: None, tmp_path: Path) -> None:
        lab("power-cut", "h1")
        (tmp_path / "supervise.sh").write_text('shift 2; exec "$@"')
        with mock.patch.object(machine, "SUPERVISE", tmp_path / "supervise.sh"):
            machine.start(OURS, OURS.host("h1"))
        assert wait_until(lambda: bool(machine.init(OURS, OURS.host("h1"))), 120)
        lab("down")
        assert not leftovers()

    def test_any_clone_finds_the_running_lab(self, two_hosts: None, tmp_path: Path) -> None:
        shutil.copytree(REPOSITORY / "lab", tmp_path / "lab", ignore=shutil.ignore_patterns("__pycache__"))
        done = hosts("ssh", "h2", "hostname", repository=tmp_path)
        assert done.stdout.strip() == "h2", done.stderr

    @pytest.mark.parametrize("verb", ["up", "down"])
    def test_after_a_kill_at_any_moment_up_works(self, verb: str) -> None:
        moments = random.Random(f"kill {verb}")
        longest = {"up": 1.0, "down": 0.4}[verb]
        for _ in range({"up": 6, "down": 3}[verb]):
            lab("down" if verb == "up" else "up", *([] if verb == "up" else ["--hosts", "2"]))
            process = background(verb, *(["--hosts", "2"] if verb == "up" else []))
            moment = moments.uniform(0.1, longest)
            time.sleep(moment)  # the moment is what this test varies; it waits for nothing
            process.send_signal(signal.SIGKILL)
            process.wait()
            again = hosts("up", "--hosts", "2")
            assert again.returncode == 0, f"{verb} killed after {moment:.2f} s: {again.stderr}"
            assert hosts("status").returncode == 0
            assert on_host("h2", "systemctl is-system-running --wait") == "running"


class TestReboot:
    def reboot(self, host: str) -> int:
        """Begin a reboot, and return the process id of the PID 1 that ends."""
        init = machine.init(OURS, OURS.host(host))
        assert init
        os.kill(init, signal.SIGINT)  # like Ctrl-Alt-Del; a login would take longer than the reboot
        return init

    def test_a_host_comes_back_with_both_cables_and_its_data_on_the_disk(self, two_hosts: None) -> None:
        on_host("h1", "sudo mount -o remount,commit=600 /srv/data")
        for text in ("first", "second"):
            init = machine.init(OURS, OURS.host("h1"))
            hosts("ssh", "h1", f"echo {text} | sudo tee /srv/data/rebooted; sudo reboot")
            assert wait_ended(init, 120)
            assert wait_until(lambda: hosts("status").returncode == 0, 120)
            assert on_host("h1", "systemctl is-system-running --wait") == "running"
            assert " 0% packet loss" in on_host("h2", "ping -q -c 1 -w 30 h1")
        lab("power-cut", "h1")
        lab("boot", "h1")
        assert on_host("h1", "cat /srv/data/rebooted") == "second"

    def test_a_host_stays_off_after_poweroff(self, two_hosts: None) -> None:
        supervisor = machine.supervisor(OURS, OURS.host("h1"))
        hosts("ssh", "h1", "sudo poweroff")
        assert wait_ended(supervisor, 120)
        assert hosts("status").stdout.splitlines()[0].endswith(" off")
        lab("boot", "h1")

    @pytest.mark.parametrize("command", ["power-cut h1", "boot h1", "down"])
    def test_commands_work_between_two_boots(self, two_hosts: None, command: str) -> None:
        on_host("h1", "systemctl is-system-running --wait")
        supervisor = machine.supervisor(OURS, OURS.host("h1"))
        os.kill(supervisor, signal.SIGSTOP)  # holds the host between its boots
        assert wait_ended(self.reboot("h1"), 120)
        assert hosts("status").stdout.splitlines()[0].endswith(" runs, no ssh")
        with background(*command.split()) as process:
            time.sleep(0.5)  # any moment is right; at this one, the command has usually missed the host's PID 1
            with suppress(ProcessLookupError):
                os.kill(supervisor, signal.SIGCONT)
            output = process.communicate()[0]
        assert process.returncode == 0, output
        assert bool(machine.supervisor(OURS, OURS.host("h1"))) == (command == "boot h1")
        lab("down")
        assert not leftovers()


class TestPowerCut:
    @pytest.mark.tier("ci")  # test_life.py relies on it
    def test_a_power_cut_keeps_only_synced_data(self, two_hosts: None) -> None:
        # A file system writes by itself after some seconds, which a slow machine needs to cut the power.
        on_host("h1", "sudo mount -o remount,commit=600 /srv/data")
        on_host(
            "h1",
            """sudo sh -c 'cd /srv/data; rm -rf *; echo yes > kept; echo first > grown; sync --file-system .
            echo no > lost; echo second >> grown; mkdir folder; mv kept renamed'""",
        )
        lab("power-cut", "h1")
        assert hosts("status").returncode == 3
        assert "h1 is off" in hosts("ssh", "h1", "true").stderr
        assert "h1 is off already" in hosts("power-cut", "h2", "h1").stderr
        assert on_host("h2", "echo alive") == "alive"

        lab("boot", "h1")
        assert on_host("h1", "cd /srv/data; ls; cat kept grown") == "grown\nkept\nyes\nfirst"

    def test_all_disks_of_one_power_cut_stop_before_the_first_host_ends(self, two_hosts: None) -> None:
        first, second = (machine.init(OURS, OURS.host(name)) for name in ("h1", "h2"))
        with background("power-cut", "h1", "h2") as cut:
            assert wait_ended(first, 120)
            with pytest.raises(OSError, match=r"Input/output error|No such"):
                Path(f"/proc/{second}/root/srv/data/late").touch()
            assert cut.communicate()[0].count("has no power") == 2
        lab("boot", "h1", "h2")
        assert hosts("status").returncode == 0

    def test_every_acknowledged_commit_survives_a_power_cut_under_load(self, two_hosts: None, tmp_path: Path) -> None:
        """A SQLite database and an append-only log, fsynced as fast as they go; each number printed is acknowledged."""
        writer = textwrap.dedent("""\
            import os, sqlite3
            base = sqlite3.connect("/srv/data/load.db", isolation_level=None)
            base.execute("pragma journal_mode=wal"); base.execute("pragma synchronous=full")
            base.execute("create table if not exists t (n integer primary key, filler blob)")
            log = os.open("/srv/data/load.log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
            for number in range(10**9):
                os.write(log, b"%09d\\n" % number); os.fdatasync(log)
                base.execute("insert into t values (?, randomblob(2000))", (number,))
                print(number, flush=True)
            """)
        on_host("h1", f"cat > /tmp/writer.py <<'EOF'\n{writer}EOF\nsudo rm -f /srv/data/load*")
        load = background("ssh", "h1", "sudo python3 /tmp/writer.py")
        assert load.stdout is not None
        acknowledged = -1
        while acknowledged < 1000:
            acknowledged = int(load.stdout.readline())
        lab("power-cut", "h1")
        rest, _ = load.communicate(timeout=120)
        acknowledged = max([acknowledged, *(int(line) for line in rest.splitlines() if line.isdigit())])

        copy = tmp_path / "data.img"
        subprocess.run(["cp", "--sparse=always", STATE / "hosts/h1/data.img", copy], check=True)
        assert "recovering journal" in file_system_check(copy, "-p").stdout
        clean = file_system_check(copy, "-n")
        assert clean.returncode == 0, clean.stdout

        lab("boot", "h1")
        found = on_host(
            "h1",
            """cd /srv/data
            sudo sqlite3 load.db 'pragma integrity_check; select count(*), max(n) from t'
            grep -c '^[0-9]\\{9\\}$' load.log""",
        )
        integrity, rows, lines = found.splitlines()
        count, last = (int(word) for word in rows.split("|"))
        assert integrity == "ok"
        assert count == last + 1 > acknowledged
        assert int(lines) > acknowledged

    def test_a_power_cut_sends_nothing_to_peers(self, two_hosts: None) -> None:
        script = textwrap.dedent(f"""\
            import socket
            connection = socket.create_connection(("10.77.0.11", 22), 60)
            print(connection.recv(8), flush=True)
            input()  # until the power is off
            connection.settimeout({SILENCE_SECONDS})
            try:
                while data := connection.recv(4096):
                    connection.settimeout({SILENCE_SECONDS})
                print("goodbye")
            except TimeoutError:
                print("silence")
            """)
        peer = background("exec", sys.executable, "-c", script)
        assert peer.stdout is not None
        assert "SSH-2.0-" in peer.stdout.readline()
        lab("power-cut", "h1")
        assert peer.communicate("it is off\n", timeout=120)[0].strip() == "silence"
        lab("boot", "h1")

    def test_a_host_with_a_frozen_disk_can_be_cut_too(self, two_hosts: None) -> None:
        on_host(
            "h1",
            "echo x | sudo tee /srv/data/x; sync --file-system /srv/data; sudo fsfreeze -f /srv/data;"
            " sudo systemd-run -q sh -c 'echo y > /srv/data/y'",
        )
        lab("power-cut", "h1")
        lab("boot", "h1")
        assert on_host("h1", "cat /srv/data/x; test ! -s /srv/data/y && echo lost") == "x\nlost"

    def test_up_ends_the_processes_that_an_interrupted_power_cut_left(self, two_hosts: None) -> None:
        """Killed between taking the disk away and ending the host, it would leave a host without a disk."""
        before = booted_at("h1")
        (STATE / "hosts/h1/ending").touch()
        lab("up", "--hosts", "2")
        assert booted_at("h1") != before
        assert on_host("h1", "sudo touch /srv/data/x && echo writable") == "writable"


class TestMessages:
    @pytest.mark.parametrize("command", ["ssh h1", "ssh --print h1", "exec true", "power-cut h1", "boot h1"])
    def test_a_lab_that_is_down_is_reported_in_one_sentence(self, command: str) -> None:
        lab("down")
        done = hosts(*command.split())
        assert (done.returncode, done.stdout, done.stderr) == (1, "", "lab: the lab is not up; run `lab/hosts up`\n")

    def test_an_unknown_host_is_answered_with_the_known_ones(self) -> None:
        done = hosts("power-cut", "h13")
        assert (done.returncode, done.stderr) == (1, "lab: there is no host 'h13'; there are h1 to h12\n")

    def test_hosts_do_not_become_another_release(self, two_hosts: None) -> None:
        done = hosts("up", "--suites", "sid")
        assert done.returncode == 1
        assert done.stderr == "lab: h1 exists with another release than sid; run `lab/hosts down` first\n"

    def test_hosts_that_run_with_another_state_folder_are_left_alone(self, two_hosts: None, tmp_path: Path) -> None:
        before = booted_at("h1")
        done = own_lab.hosts(ENVIRONMENT | {"LAB_STATE": str(tmp_path)}, "purge")
        said = f"lab: h1 runs with another LAB_STATE than {tmp_path}: set it as it was for `up`\n"
        assert (done.returncode, done.stdout, done.stderr) == (1, "", said)
        assert booted_at("h1") == before

    def test_a_missing_package_is_answered_with_the_line_that_installs_it(self, tmp_path: Path) -> None:
        (tmp_path / "ip").symlink_to("/bin/true")
        done = subprocess.run(
            [sys.executable, REPOSITORY / "lab/hosts", "up"],
            stdin=subprocess.DEVNULL,
            env=ENVIRONMENT | {"PATH": str(tmp_path)},
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 1
        assert "run: apt-get install -y --no-install-recommends e2fsprogs gcc libc6-dev mmdebstrap" in done.stderr
        assert "iproute2" not in done.stderr

    def test_a_state_folder_that_cannot_hold_hosts_is_refused(self, tmp_path: Path) -> None:
        lab("down")
        script = """cd "$1" && mkdir lower upper work merged &&
            mount -t overlay test -o lowerdir=lower,upperdir=upper,workdir=work merged &&
            LAB_STATE="$1/merged" "$2" up"""
        done = subprocess.run(
            ["unshare", "--mount", "sh", "-c", script, "sh", tmp_path, REPOSITORY / "lab/hosts"],
            env=ENVIRONMENT,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 1
        assert "set LAB_STATE to a folder on ext4" in done.stderr
        assert not list((tmp_path / "upper").iterdir())

    def test_a_state_folder_that_cannot_be_created_is_reported(self) -> None:
        done = own_lab.hosts(ENVIRONMENT | {"LAB_STATE": "/proc/lab"}, "up")
        assert done.returncode == 1
        assert done.stderr.startswith("lab: the lab cannot keep its state in /proc/lab")

    def test_a_command_inside_keeps_its_own_options_and_exit_code(self, two_hosts: None) -> None:
        assert lab("exec", "sh", "-c", 'echo "$@"', "sh", "--hosts", "-l") == "--hosts -l\n"
        assert hosts("exec", "sh", "-c", "exit 7").returncode == 7
        assert lab("ssh", "--print", "h2") == f"ssh -F {STATE}/ssh_config h2\n"
