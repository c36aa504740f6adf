"""The list of slow tests fits the tests."""

import subprocess
import sys
from pathlib import Path

from tests.slow import LONG, NOT_LONG, QUICK_FILES, SLOW

TESTS = Path(__file__).parent


def exists(entry: str) -> bool:
    file, _, function = entry.partition("::")
    return (TESTS / file).exists() and (not function or f"def {function}(" in (TESTS / file).read_text())


def test_every_entry_names_tests_that_exist() -> None:
    assert [entry for entry in (*SLOW, *QUICK_FILES, *LONG, *NOT_LONG) if not exists(entry)] == []


def test_the_quick_tests_are_collected_without_the_member() -> None:
    command = (sys.executable, "-m", "pytest", "--collect-only", "-q", "-m", "not slow")
    done = subprocess.run(command, cwd=TESTS.parent, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout[-5000:]
    assert "tests/ansible/test_preflight.py::" in done.stdout
    assert "tests/ansible/test_playbooks.py::" not in done.stdout
    assert "test_the_quick_tests_are_collected_without_the_member" not in done.stdout
