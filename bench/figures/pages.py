"""Rewrites the marked blocks of pages, and leaves all other text alone. Paths are relative to the checkout."""

import re
from dataclasses import dataclass
from pathlib import Path

from bench.tables import table
from chaos.cannot_run import CannotRun

README, FIGURES = Path("README.md"), Path("docs/figures.md")
SCALING, CHAOS = Path("docs/scaling.md"), Path("docs/chaos.md")
_BOLD_ROW = re.compile(r"(?m)^\| \*\*(.+?)\*\* \| (.+?) \|")


@dataclass(frozen=True, slots=True)
class Block:
    """The text between `<!-- figures: NAME -->` and `<!-- end -->` in a page."""

    page: Path
    name: str
    text: str

    def write(self) -> None:
        """Replace the block in its page. Raises CannotRun if the page lacks its marks."""
        mark = f"<!-- figures: {self.name} -->"
        before, _, rest = self.page.read_text(encoding="utf-8").partition(mark)
        _, end, after = rest.partition("<!-- end -->")
        if not end:
            raise CannotRun(f"{self.page} has no block `{self.name}`; add the lines {mark} and <!-- end -->")
        self.page.write_text(f"{before}{mark}\n\n{self.text}\n\n{end}{after}", encoding="utf-8")


def headlines() -> Block:
    """Return the README's table: the rows of the page of figures whose names are bold."""
    rows = _BOLD_ROW.findall(FIGURES.read_text(encoding="utf-8"))
    return Block(README, "headlines", table(("measure", "result"), rows))
