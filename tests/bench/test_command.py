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

OF_MAKE = re.findall(r"python -m (bench [\w -]+) \$", (ROOT / "Makefile").read_text())


def test_make_has_a_target_for_each_command() -> None:
    usage = subprocess.check_output((sys.executable, "-m", "bench", "--help"), text=True, cwd=ROOT)
    assert set(re.findall(r"(?m)^  (\w+)", usage)) == {words.split()[1] for words in OF_MAKE}


@pytest.mark.parametrize("words", [*OF_MAKE, "chaos.bench --only balanced_spread"])
def test_a_command_starts(words: str) -> None:
    assert "--output" in subprocess.check_output((sys.executable, "-m", *words.split(), "-h"), text=True, cwd=ROOT)


def test_the_wheel_the_sdist_and_the_collection_lack_the_benchmarks(tmp_path: Path) -> None:
    for name in subprocess.check_output(("git", "ls-files"), text=True, cwd=ROOT).splitlines():
        if (ROOT / name).is_file():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, tmp_path / name)
    for kind in ("wheel", "sdist"):
        command = (sys.executable, "-c", f"from setuptools import build_meta; build_meta.build_{kind}('dist')")
        subprocess.run(command, cwd=tmp_path, env=os.environ | {"TINYSNS_CLIENT_ONLY": "1"}, check=True)
    with zipfile.ZipFile(*tmp_path.glob("dist/*.whl")) as wheel, tarfile.open(*tmp_path.glob("dist/*.gz")) as sdist:
        for names in (wheel.namelist(), sdist.getnames()):
            assert any(name.endswith("chaos/cli.py") for name in names)
            assert [name for name in names if "bench/" in name] == []
    assert "bench" in yaml.safe_load((ROOT / "galaxy.yml").read_text())["build_ignore"]
