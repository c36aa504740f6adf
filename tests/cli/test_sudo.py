"""On some systems, such as Rocky Linux, the PATH of sudo lacks /usr/local/bin."""

import subprocess
from pathlib import Path

import pytest


@pytest.mark.git
def test_docs_and_messages_give_sudo_the_full_path() -> None:
    command = ("git", "grep", "-nE", "sudo sns(-sql)? ", "--", ":!tests", ":!CHANGELOG.md")
    found = subprocess.run(command, cwd=Path(__file__).parents[2], capture_output=True, text=True, check=False)
    assert (found.returncode, found.stdout) == (1, "")
