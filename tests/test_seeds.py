"""A seed repeats the random cases of a test, in any environment."""

import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[1]
_PLANTED = """
import random, zlib
from hypothesis import given, strategies as st

def test_planted():
    drawn = [random.random()]
    given(st.integers(), st.text())(lambda number, text: drawn.append((number, text)))()
    raise AssertionError(f"drawn: {zlib.crc32(ascii(drawn).encode())}")
"""


@pytest.mark.seconds
def test_runs_draw_the_same_cases_and_a_failure_with_another_seed_says_how_to_repeat_it(tmp_path: Path) -> None:
    shutil.copy(ROOT / "pyproject.toml", tmp_path)
    (tmp_path / "test_planted.py").write_text(_PLANTED)
    (tmp_path / "test_other.py").write_text("import tinysns.storage.ledger")

    def run(*words: str, **variables: str) -> tuple[str, list[str]]:
        environment = {name: value for name, value in os.environ.items() if name != "CI"} | variables
        environment["PYTHONPATH"] = os.pathsep.join(map(str, (ROOT, *sys.path)))
        command = (sys.executable, "-m", "pytest", "-q", "-p", "tests.seeds", *words)
        output = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True).stdout
        drawn = re.search(r"drawn: \d+", output)
        assert drawn, output
        return drawn[0], shlex.split("".join(re.findall(r"run: pytest (.*)", output)))

    fixed, (fresh, advice) = run(".")[0], run(".", "--hypothesis-seed=7", CI="true")
    assert run("test_planted.py", CI="true")[0] == fixed != fresh
    assert run(*advice)[0] == fresh
