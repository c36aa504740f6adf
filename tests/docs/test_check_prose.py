"""scripts/check_prose reports unclear wording in texts for people, and ignores code."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.docs.pages import ROOT


@pytest.mark.parametrize(
    ("name", "allowed", "reported"),
    [
        ("page.md", "Run `sudo -u nobody id`.\n\n    id nobody\n\n", "It is for nobody."),
        ("long.md", "Short one. " * 30 + "\n\n", "word " * 40),
        ("program.py", 'state = "unwell"\n', 'print(f"{host} is unwell")'),
        ("tasks.yml", "- when: state == 'founded'\n", "  name: The cluster is founded"),
        ("link.rs", "let lifeline = 1;\n", 'note("the lifeline has ended");'),
        ("test_riddle.py", 'def test_a_kill_ends_it(): "nobody"\n', "def test_what_fails_is_told(): ..."),
        ("test_long.py", f"def test{'_abc' * 19}(): ...\n", f"def test{'_abc' * 20}(): ..."),
    ],
    ids=["markdown", "long sentence", "python", "yaml", "rust", "name of a test", "long name"],
)
def test_only_the_unclear_line_is_reported(tmp_path: Path, name: str, allowed: str, reported: str) -> None:
    (tmp_path / name).write_text(allowed + reported)
    command = (sys.executable, ROOT / "scripts/check_prose", name)
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    (finding,) = done.stdout.splitlines()
    assert finding.startswith(f"{name}:{len(allowed.splitlines()) + 1}: ")
    assert done.returncode == 1
