"""Each guarantee has tests in the list of tests/README.md, and these tests exist."""

import re

from tests.docs.pages import ROOT

ROWS = re.findall(r"(?m)^- (G[^:]*): `(.*)::(.*)`$", (ROOT / "tests/README.md").read_text())


def test_each_guarantee_has_a_test() -> None:
    guarantees = set(re.findall(r"\*\*(G\d+):", (ROOT / "docs/how-it-works.md").read_text()))
    assert {name for names, _, _ in ROWS for name in names.split(", ")} == guarantees != set()


def test_each_test_of_the_list_exists() -> None:
    texts = {file: (ROOT / "tests" / file).read_text() for _, file, _ in ROWS}
    assert [test for _, file, test in ROWS if not re.search(rf"\b(def|fn) {test}\(", texts[file])] == []
