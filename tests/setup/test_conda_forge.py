"""A fetched tool is installed only if it has the hash of its lock."""

import hashlib
import io
import json
import os
import subprocess
import sys
import tarfile
import threading
from collections.abc import Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

pytestmark = pytest.mark.programs  # rattler

SCRIPT = Path(__file__).parents[2] / "scripts/conda_forge"
PACKAGE = "noarch/tool-1-0.tar.bz2"
FILES = {
    "info/index.json": json.dumps({"name": "tool", "version": "1", "build": "0", "build_number": 0}),
    "info/files": "bin/tool\n",
    "bin/tool": "the tool",
}


@pytest.fixture
def mirror(tmp_path: Path) -> Iterator[str]:
    (tmp_path / "conda-forge/noarch").mkdir(parents=True)
    with tarfile.open(tmp_path / "conda-forge" / PACKAGE, "w:bz2") as archive:
        for name, text in FILES.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(text)
            archive.addfile(entry, io.BytesIO(text.encode()))
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=tmp_path)) as server:
        threading.Thread(target=server.serve_forever).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


@pytest.mark.parametrize("is_right", [True, False])
@pytest.mark.parametrize("verb", ["install", "unpack"])
def test_only_the_locked_package_is_installed(mirror: str, tmp_path: Path, verb: str, is_right: bool) -> None:
    locked = (tmp_path / "conda-forge" / PACKAGE).read_bytes() if is_right else b"another package"
    (tmp_path / "lock").write_text(f"{hashlib.sha256(locked).hexdigest()}  {PACKAGE}\n")
    command = (sys.executable, SCRIPT, verb, tmp_path / "lock", tmp_path / "tool")
    done = subprocess.run(command, env=os.environ | {"CONDA_CHANNEL_ALIAS": mirror}, capture_output=True, text=True)
    assert (done.returncode == 0, "Traceback" in done.stderr) == (is_right, False), done.stderr
    assert (tmp_path / "tool/bin/tool").exists() == is_right
    assert (tmp_path / "tool/installed.txt").exists() == (is_right and verb == "install")
