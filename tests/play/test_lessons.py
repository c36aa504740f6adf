"""What `sns lesson` does beside the lessons, which test_live_page.py runs."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

import tinysns
from tests.waiting import wait_until
from tinysns.lessons.broken import source_of
from tinysns.lessons.catalog import LESSONS
from tinysns.local import keeper

pytestmark = pytest.mark.cluster

PACKAGE = Path(tinysns.__file__).parent
LESSON = (sys.executable, "-m", "tinysns.cli", "lesson")


@pytest.mark.parametrize("name", LESSONS)
def test_the_broken_lines_are_few_and_those_of_the_source(name: str) -> None:
    _, code = source_of(name).split("\n", 1)
    assert code in (PACKAGE / "lessons/broken.py").read_text()
    assert 3 <= len(code.splitlines()) <= 6


def test_no_server_imports_the_lessons() -> None:
    importers = {path.relative_to(PACKAGE).parts[0] for path in PACKAGE.rglob("*.py") if ".lessons" in path.read_text()}
    assert importers == {"cli", "lessons", "play"}


def test_an_unknown_name_is_refused_with_the_known_ones() -> None:
    done = subprocess.run((*LESSON, "quorums"), capture_output=True, text=True)
    assert done.returncode == 2
    assert all(word in done.stderr for word in ("'quorums'", *LESSONS))


@pytest.mark.parametrize("ending", [signal.SIGINT, signal.SIGKILL])
def test_an_interrupted_lesson_leaves_nothing(tmp_path_factory: pytest.TempPathFactory, ending: signal.Signals) -> None:
    temporary = tmp_path_factory.mktemp("l")  # short, for the paths of sockets
    environment = os.environ | {"TMPDIR": str(temporary)}
    with subprocess.Popen((*LESSON, "reads"), stdout=subprocess.PIPE, text=True, env=environment) as process:
        assert process.stdout is not None
        assert any("is cut" in line for line in process.stdout)
        assert any("post hello/2" in line and "committed" in line for line in process.stdout)
        (folder,) = temporary.iterdir()
        process.send_signal(ending)
        assert process.wait() == (130 if ending is signal.SIGINT else -signal.SIGKILL)

    def left() -> list[object]:
        return [*keeper._processes(str(folder)), *temporary.iterdir()]

    wait_until(lambda: not left(), lambda: f"the end of {left()}", pause_seconds=0.05)
