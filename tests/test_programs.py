"""Programs as processes of their own.

Of those that tests start, a name that is gone would only be missed on the lab's hosts. Of those for people, each may be
followed by `| head -1`.
"""

import ast
import importlib
import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.seconds

TESTS = Path(__file__).parent
NOT_ALL_ANSWER = 3  # of `lab/hosts status`
PROGRAMS = sorted(path for path in TESTS.rglob("*.py") if '__name__ == "__main__"' in path.read_text())


def test_the_search_for_programs_finds_a_known_one() -> None:
    assert TESTS / "lab" / "inside.py" in PROGRAMS


@pytest.mark.parametrize("path", PROGRAMS, ids=lambda path: str(path.relative_to(TESTS)))
def test_the_imports_of_test_programs_exist(path: Path) -> None:
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.ImportFrom) and (node.module or "").split(".")[0] in ("chaos", "tests", "tinysns"):
            module = importlib.import_module(str(node.module))
            for name in (alias.name for alias in node.names):
                assert hasattr(module, name) or importlib.import_module(f"{node.module}.{name}")


@pytest.mark.parametrize(
    "words",
    [
        ("-m", "tinysns.cli", "completion", "bash"),
        ("-c", "from chaos.cli import main; main()", "faults"),
        pytest.param(
            (str(TESTS.parent / "lab" / "hosts"), "status"),
            marks=pytest.mark.skipif(os.geteuid() != 0, reason="lab/hosts needs root"),
        ),
    ],
    ids=("sns", "sns-chaos", "lab"),
)
def test_a_closed_pipe_is_no_error(words: tuple[str, ...]) -> None:
    read_end, writer = os.pipe()
    os.close(read_end)
    try:
        done = subprocess.run((sys.executable, *words), stdout=writer, stderr=subprocess.PIPE, text=True, timeout=250)
    finally:
        os.close(writer)
    assert (done.returncode in (0, NOT_ALL_ANSWER), done.stderr) == (True, "")
