"""Whatever a release offered to programs outside is still there, and takes at least what it took."""

import subprocess
import sys
from pathlib import Path

import pytest

HERE = Path(__file__).parent
ROOT = HERE.parents[1]


@pytest.mark.parametrize("release", sorted(HERE.glob("surface-*.json")), ids=lambda path: path.stem)
def test_everything_that_a_release_offered_is_still_there(release: Path) -> None:
    command = (sys.executable, HERE / "surface.py", "--python", sys.executable, "--compare", release, ROOT)
    compared = subprocess.run(command, capture_output=True, text=True, check=False)
    lost = [line for line in compared.stdout.splitlines() if not line.startswith("new ")]
    assert compared.returncode == 0, f"{compared.stderr}\n" + "\n".join(lost)
