"""The make targets reach their commands, and only a checkout has the benchmarks."""

import os
import re
import shutil
import subprocess
import sys
import tarfile
import zipfile
from pathlib import Path

import pytest
import yaml

from bench.checkout import ROOT

# The arguments of `python -m` in each make target, such as "bench cluster --loopback".
MAKE_COMMANDS = re.findall(r"python -m (bench [\w -]+) \$", (ROOT / "Makefile").read_text())


def test_make_has_a_target_for_each_command() -> None:
    usage = subprocess.check_output((sys.executable, "-m", "bench", "--help"), text=True, cwd=ROOT)
    listed_in_help = set(re.findall(r"(?m)^  (\w+)", usage))
    assert listed_in_help == {words.split()[1] for words in MAKE_COMMANDS}


@pytest.mark.parametrize("words", [*MAKE_COMMANDS, "chaos.bench --only balanced_spread"])
def test_a_command_starts_and_prints_its_help(words: str) -> None:
    assert "--output" in subprocess.check_output((sys.executable, "-m", *words.split(), "-h"), text=True, cwd=ROOT)


def build_packages(folder: Path) -> None:
    """Build a wheel and an sdist in `folder`/dist, from a copy of the tracked files and without compiling Rust."""
    for name in subprocess.check_output(("git", "ls-files"), text=True, cwd=ROOT).splitlines():
        if (ROOT / name).is_file():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, folder / name)
    for kind in ("wheel", "sdist"):
        command = (sys.executable, "-c", f"from setuptools import build_meta; build_meta.build_{kind}('dist')")
        subprocess.run(command, cwd=folder, env=os.environ | {"TINYSNS_CLIENT_ONLY": "1"}, check=True)


def test_the_wheel_the_sdist_and_the_collection_lack_the_benchmarks(tmp_path: Path) -> None:
    build_packages(tmp_path)
    with zipfile.ZipFile(*tmp_path.glob("dist/*.whl")) as wheel, tarfile.open(*tmp_path.glob("dist/*.gz")) as sdist:
        for names in (wheel.namelist(), sdist.getnames()):
            assert any(name.endswith("chaos/cli.py") for name in names)
            assert [name for name in names if "bench/" in name] == []
    assert "bench" in yaml.safe_load((ROOT / "galaxy.yml").read_text())["build_ignore"]
