"""`lab/hosts` deletes nothing in a LAB_STATE that belongs to no lab. Needs no lab."""

from pathlib import Path

import pytest
from tinylab import commands
from tinylab.process import LabError
from tinylab.settings import from_environment


@pytest.mark.parametrize("file", ["pki/mine/ca.key", "id_ed25519.pub", "basement/plan"])
def test_files_of_others_are_not_purged(tmp_path: Path, file: str) -> None:
    (tmp_path / file).parent.mkdir(parents=True, exist_ok=True)
    (tmp_path / file).write_text("ssh-ed25519 AAAA ann\n")
    with pytest.raises(LabError, match="set LAB_STATE to a folder of its own"):
        commands.purge(from_environment({"LAB_PREFIX": "labt-foreign", "LAB_STATE": str(tmp_path)}))
    assert (tmp_path / file).exists()
