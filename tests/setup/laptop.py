"""A user's machine: a container with the newest Debian, and systemd as PID 1.

Its `python3` is the newest Python. It has a vendor's apt source, but no compiler, git or ssh. Its user has sudo and the
umask 077, and a space in the path of the checkout. It shares this machine's network, for the package registries.
"""

import hashlib
import os
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from tinylab import cgroups, settings

from tests import pythons
from tests.setup import systems

USER, USER_ID = "ann", 1000
CHECKOUT = f"/home/{USER}/my projects/tinysns"
_DEBIAN = pythons.SUPPORTED["debians_for_lab"][-1]
_PACKAGES = ("apt", "ca-certificates", "dbus", "libpam-systemd", "make", "passwd", "sudo", "systemd-sysv")
_CUSTOMISE = f"""
useradd --create-home --uid {USER_ID} --shell /bin/bash {USER}
chmod 700 /home/{USER}
echo 'UMASK 077' >>/etc/login.defs
cat >/etc/sudoers.d/{USER} <<END
{USER} ALL=(ALL) NOPASSWD:ALL
Defaults umask=0077, env_keep+="$1"
END
for unit in binfmt modules-load sysctl; do  # these would change the shared kernel
  ln -s /dev/null /etc/systemd/system/systemd-$unit.service
done
dpkg-divert --quiet --local --no-rename /usr/bin/python3
ln -s /opt/python/bin/python3 /usr/bin/python3
echo 'deb [trusted=yes] copy:/srv/vendor {systems.SUITES[_DEBIAN]} main' >/etc/apt/sources.list.d/vendor.list
"""
# A container has no udev, which would create these when the kernel adds a device.
_LOOP_DEVICES = "mknod /dev/loop-control c 10 237; for n in $(seq 0 127); do mknod /dev/loop$n b 7 $n; done"
_BOOT_SECONDS = 300


@dataclass(frozen=True)
class Laptop:
    root: Path
    _init: int  # the process id of its systemd

    @property
    def checkout(self) -> Path:
        return self.root / CHECKOUT.lstrip("/")

    def as_root(self, script: str) -> str:
        """Run a script, which must succeed, and return its output."""
        command = ("nsenter", f"--target={self._init}", "--all", "sh", "-ec", script)
        return subprocess.check_output(command, env={"PATH": "/usr/sbin:/usr/bin"}, text=True)

    def type(self, command: str) -> str:
        """Run a command as the user, in the checkout. It must succeed. Return its output."""
        variables = systems.network_variables() | {"LANG": "C.UTF-8"}
        service = ("systemd-run", "--quiet", "--pipe", "--wait", "--collect", f"--uid={USER}", "--property=UMask=077")
        service += ("--property=TasksMax=infinity", "--property=IgnoreSIGPIPE=no", "--expand-environment=no")
        service += (f"--working-directory={CHECKOUT}", *(f"--setenv={name}={text}" for name, text in variables.items()))
        words = ("nsenter", f"--target={self._init}", "--all", *service, "bash", "--login", "-c", command)
        lines = []
        print(f"$ {command}", flush=True)
        with subprocess.Popen(
            words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        ) as process:
            try:
                for line in process.stdout:
                    print(line, end="", flush=True)
                    lines.append(line)
            except BaseException:  # a timeout or Ctrl-C must not wait for the command
                process.kill()
                raise
        assert process.returncode == 0, command
        return "".join(lines)


@contextmanager
def running(folder: Path) -> Iterator[Laptop]:
    with systems.debian(_DEBIAN, _PACKAGES, folder) as root:
        subprocess.run(("cp", "-a", pythons.interpreter(pythons.NEWEST).parents[1], root / "opt/python"), check=True)
        _write_vendor_source(root / "srv/vendor/dists" / systems.SUITES[_DEBIAN])
        kept_variables = " ".join(systems.network_variables()) or "NO_PROXY"
        subprocess.run(("chroot", root, "sh", "-ec", _CUSTOMISE, "sh", kept_variables), check=True)
        systems.unpack_sources(root / CHECKOUT.lstrip("/"), USER_ID)
        with _booted(root) as init:
            laptop = Laptop(root, init)
            laptop.as_root(_LOOP_DEVICES)
            yield laptop


def _write_vendor_source(folder: Path) -> None:
    """It has the suite and the component of Debian's source, as those of Tailscale and of Ubuntu's PPAs do."""
    name, packages = "main/binary-amd64/Packages", b"Package: vpn\nVersion: 1\nArchitecture: amd64\nFilename: vpn.deb\n"
    (folder / name).parent.mkdir(parents=True)
    (folder / name).write_bytes(packages)
    (folder / "Release").write_text(
        f"Origin: Vendor\nCodename: {folder.name}\nDate: Mon, 01 Jan 2024 00:00:00 UTC\nArchitectures: amd64\n"
        f"Components: main\nSHA256:\n {hashlib.sha256(packages).hexdigest()} {len(packages)} {name}\n"
    )


@contextmanager
def _booted(root: Path) -> Iterator[int]:
    """Yield the process id of its systemd. The container, with all that runs in it, ends with this process."""
    lab = settings.from_environment({"LAB_PREFIX": f"labtest-laptop-{os.getpid()}"})
    groups = cgroups.create(lab, lab.hosts[0])

    def enter_groups() -> None:
        for group in groups:
            (group / "cgroup.procs").write_text("0")

    scope = ("systemd-run", "--quiet", "--scope", "--property=Delegate=yes") if cgroups.SYSTEMD else ()
    nspawn = ("systemd-nspawn", "--quiet", "--boot", "--register=no", "--keep-unit", "--console=passive")
    nspawn += ("--capability=all", "--resolv-conf=off", "--timezone=off", "--link-journal=no")
    variables = os.environ | {"SYSTEMD_NSPAWN_UNIFIED_HIERARCHY": "1", "SYSTEMD_SECCOMP": "0"}
    command = (*scope, "setpriv", "--pdeathsig=KILL", *nspawn, f"--machine={lab.prefix}", f"--directory={root}")
    process = subprocess.Popen(command, env=variables, stdin=subprocess.DEVNULL, preexec_fn=enter_groups)
    try:
        yield _wait_for_boot(process)
    finally:
        process.terminate()  # its systemd then stops all units
        process.wait()
        cgroups.remove(lab, lab.hosts[0])


def _wait_for_boot(nspawn: "subprocess.Popen[bytes]") -> int:
    deadline = time.monotonic() + _BOOT_SECONDS
    while True:
        assert nspawn.poll() is None, "the container has ended"
        for child in Path(f"/proc/{nspawn.pid}/task/{nspawn.pid}/children").read_text().split():
            if os.path.lexists(f"/proc/{child}/root/run/systemd/units/invocation:systemd-logind.service"):
                return int(child)
        assert time.monotonic() < deadline, "the container does not boot"
        time.sleep(0.1)
