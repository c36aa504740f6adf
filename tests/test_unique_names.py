"""A name in a traceback, a review or a search stands for one module or class."""

import re
from collections import Counter
from collections.abc import Iterable
from pathlib import Path

ROOT = Path(__file__).parents[1]
FILES = [file for top in ("src", "chaos") for file in (ROOT / top).rglob("*.py") if "_pb2" not in file.name]


def repeated(names: Iterable[str]) -> set[str]:
    return {name for name, count in Counter(names).items() if count > 1}


def test_no_two_modules_share_a_name() -> None:
    assert repeated(file.stem for file in FILES) == {"__init__", "__main__"}


def test_no_two_classes_share_a_name() -> None:
    assert repeated(name for file in FILES for name in re.findall(r"(?m)^class (\w+)", file.read_text())) == set()
