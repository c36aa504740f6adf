"""The lab builds its hosts from Debian's packages, on every machine. Needs no lab, no root and no network.

apt is the real one, with sources in a temporary folder. A stand-in for mmdebstrap records its arguments.
"""

import hashlib
import os
import shutil
import subprocess
from pathlib import Path

import pytest
from tinylab import image, preflight
from tinylab.process import LabError
from tinylab.settings import Lab, from_environment

DEBIAN_12 = {"ID": "debian", "VERSION_CODENAME": "bookworm"}
DEBIAN_13 = {"ID": "debian", "VERSION_CODENAME": "trixie"}
UBUNTU = {"ID": "ubuntu", "VERSION_CODENAME": "noble"}
MMDEBSTRAP = """#!/bin/sh
for word; do case $word in /*) root=$word; break ;; *) suite=$word ;; esac; done
mkdir -p "$root/etc"
printf '%s\\n' "$@" > "$root/arguments"
if [ "$suite" = noble ]; then system=ubuntu; else system=debian; fi
printf '%s\\n' ID=$system "VERSION_CODENAME=$suite" > "$root/etc/os-release"
"""


def build(lab: Lab, suite: str) -> None:
    with image.building(lab, [suite]):
        pass


class Machine:
    """A machine with Debian 12 and no apt source, until a test changes it."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.install(DEBIAN_12)

    def install(self, release: dict[str, str]) -> None:
        (self.folder / "etc").mkdir(exist_ok=True)
        (self.folder / "etc/os-release").write_text("".join(f'{name}="{text}"\n' for name, text in release.items()))

    def lab(self, **variables: str) -> Lab:
        return from_environment({"LAB_STATE": str(self.folder / "lab"), **variables})

    def repository(self, name: str, origin: str, suite: str = "bookworm", *, flat: bool = False) -> str:
        """Create a repository, and return its URL."""
        top = self.folder / name if flat else self.folder / name / "dists" / suite
        index = top / ("Packages" if flat else "main/binary-amd64/Packages")
        index.parent.mkdir(parents=True)
        index.write_text("Package: one\nVersion: 1\nArchitecture: amd64\n")
        listed = f"{hashlib.sha256(index.read_bytes()).hexdigest()} {index.stat().st_size} {index.relative_to(top)}"
        (top / "Release").write_text(
            f"Origin: {origin}\nCodename: {suite}\nDate: Mon, 01 Jan 2024 00:00:00 UTC\nSHA256:\n {listed}\n"
        )
        return f"copy:{self.folder / name}"

    def add_sources(self, *sources: str, update: bool = True) -> None:
        with open(self.folder / "sources.list", "a") as file:
            file.writelines(f"deb [trusted=yes] {source}\n" for source in sources)
        if update:
            subprocess.run(("apt-get", "update"), check=True)

    def add_dvd(self) -> None:
        """Leave what the installer of Debian leaves: a source with blanks in its name, and its lists."""
        self.repository("dvd", "Debian")
        self.add_sources("cdrom:[Debian 12 DVD]/ bookworm main", update=False)
        for path in ("Release", "main/binary-amd64/Packages"):
            name = f"Debian%2012%20DVD_dists_bookworm_{path.replace('/', '_')}"
            shutil.copy(self.folder / "dvd/dists/bookworm" / path, self.folder / "lists" / name)
        assert b"cdrom:" in subprocess.check_output(("apt-get", "indextargets", "Origin: Debian"))

    def sources_of_hosts(self, suite: str = "bookworm", **variables: str) -> list[str]:
        """Build a root file system, and return the sources that mmdebstrap gets. None means its default mirror."""
        lab = self.lab(**variables)
        build(lab, suite)
        arguments = (image.base_of(lab, suite) / "arguments").read_text().splitlines()
        assert f"--keyring={image.KEYRING}" in arguments
        return [word for word in arguments if word.startswith("deb ")]


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Machine:
    monkeypatch.setattr(image, "OWN_ROOT", tmp_path)
    return Machine(tmp_path)


@pytest.mark.programs
@pytest.mark.skipif(not shutil.which("apt-get"), reason="the lab needs apt")
class TestSources:
    @pytest.fixture(autouse=True)
    def _own_apt(self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        for name in ("bin", "empty", "lab", "lists/partial"):
            (tmp_path / name).mkdir(parents=True)
        (tmp_path / "apt.conf").write_text(
            f'Dir::Etc "{tmp_path}"; Dir::Etc::Parts "empty"; Dir::Etc::SourceParts "empty"; Dir::Cache "{tmp_path}";'
            f' Dir::State::Lists "{tmp_path}/lists"; Dir::State::Status "/dev/null"; APT::Sandbox::User "root";'
            ' APT::Architecture "amd64"; APT::Architectures "amd64";\n'
        )
        (tmp_path / "bin/unshare").write_text(MMDEBSTRAP)  # it starts mmdebstrap, and would need root
        (tmp_path / "bin/unshare").chmod(0o755)
        monkeypatch.setenv("APT_CONFIG", str(tmp_path / "apt.conf"))
        monkeypatch.setenv("PATH", f"{tmp_path}/bin:{os.environ['PATH']}")

    def test_debian_uses_only_its_own_sources(self, machine: Machine) -> None:
        (machine.folder / "mirrors").write_text(machine.repository("debian", "Debian") + "\n")
        mirrors = f"mirror+file:{machine.folder}/mirrors"
        security = machine.repository("security", "Debian", "bookworm-security")
        machine.add_sources(
            f"{mirrors} bookworm main",
            f"{security} bookworm-security main",
            f"{machine.repository('vendor', 'Vendor')} bookworm main",
            f"{machine.repository('flat', 'Debian', flat=True)} ./",
        )
        machine.add_dvd()
        for suite in image.SUITES.values():
            expected = [f"deb {security} {suite}-security main", f"deb {mirrors} {suite} main"]
            assert machine.sources_of_hosts(suite) == expected

    def test_debian_without_package_lists_uses_the_default_mirror(self, machine: Machine) -> None:
        machine.add_sources(f"{machine.repository('debian', 'Debian')} bookworm main", update=False)
        assert machine.sources_of_hosts() == []

    def test_debian_with_only_a_dvd_and_security_updates_uses_the_default_mirror(self, machine: Machine) -> None:
        machine.add_sources(f"{machine.repository('security', 'Debian', 'bookworm-security')} bookworm-security main")
        machine.add_dvd()
        assert machine.sources_of_hosts() == []

    def test_ubuntu_uses_the_default_mirror(self, machine: Machine) -> None:
        machine.install(UBUNTU)
        machine.add_sources(f"{machine.repository('ubuntu', 'Ubuntu', 'noble')} noble main")
        assert machine.sources_of_hosts() == []

    @pytest.mark.parametrize("release", [DEBIAN_12, UBUNTU], ids=["Debian", "Ubuntu"])
    def test_lab_apt_wins(self, machine: Machine, release: dict[str, str]) -> None:
        machine.install(release)
        machine.add_sources(f"{machine.repository('debian', 'Debian')} bookworm main")
        line = "deb http://mirror.example/debian bookworm main"
        assert machine.sources_of_hosts(LAB_APT=line) == [line]

    def test_a_root_file_system_keeps_its_suite_when_the_default_changes(self, machine: Machine) -> None:
        lab = machine.lab()
        build(lab, "bookworm")
        lab = machine.lab(LAB_APT="deb http://mirror.example/debian trixie main")
        assert image.is_built(lab.base)
        assert [image.base_of(lab, suite).name for suite in ("bookworm", "trixie")] == ["base", "base-trixie"]

    def test_a_root_file_system_of_ubuntu_is_refused(self, machine: Machine) -> None:
        with pytest.raises(LabError, match="must be Debian"):
            machine.sources_of_hosts("noble")
        assert list(machine.lab().state.iterdir()) == []


@pytest.mark.parametrize(
    ("release", "lab_apt", "suite"),
    [
        (DEBIAN_12, "", "bookworm"),
        (DEBIAN_13, "", "trixie"),
        ({"ID": "debian", "VERSION_CODENAME": "forky"}, "", "bookworm"),
        ({"ID": "raspbian", "VERSION_CODENAME": "trixie"}, "", "bookworm"),
        (UBUNTU, "", "bookworm"),
        (UBUNTU, "deb http://mirror.example/debian trixie main", "trixie"),
        (DEBIAN_12, "deb [ arch=amd64 trusted=yes ] mirror+file:/etc/mirrors trixie main", "trixie"),
    ],
)
def test_the_default_suite_is_one_of_debian(
    machine: Machine, release: dict[str, str], lab_apt: str, suite: str
) -> None:
    machine.install(release)
    assert image.default_suite(machine.lab(LAB_APT=lab_apt)) == suite


@pytest.mark.parametrize("line", ["http://mirror.example/debian", "deb [trusted=yes] http://mirror.example/debian"])
def test_lab_apt_without_a_suite_is_refused(machine: Machine, line: str) -> None:
    with pytest.raises(LabError, match="deb URL SUITE main"):
        image.default_suite(machine.lab(LAB_APT=line))


def test_a_missing_keyring_is_answered_with_its_package(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(image, "KEYRING", tmp_path / "missing.gpg")
    with pytest.raises(LabError, match=r"apt-get install .*debian-archive-keyring|needs Linux"):
        preflight.check_tools()
