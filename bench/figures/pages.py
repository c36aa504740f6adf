"""Reads and rewrites the marked blocks of pages, and leaves other text alone. Paths are relative to the checkout."""

from dataclasses import dataclass
from pathlib import Path

from chaos.errors import CannotRun

README, FIGURES, CHAOS = Path("README.md"), Path("docs/figures.md"), Path("docs/chaos.md")
_END = "<!-- end -->"


@dataclass(frozen=True, slots=True)
class Block:
    """The text between `<!-- figures: NAME -->` and `<!-- end -->` in a page."""

    page: Path
    name: str
    text: str

    def write(self) -> None:
        """Replace the block in its page. Raises CannotRun if the page lacks its marks."""
        before, _, after = _split(self.page, self.name)
        self.page.write_text(f"{before}\n\n{self.text}\n\n{after}", encoding="utf-8")


def read_block(page: Path, name: str) -> str:
    """Raises CannotRun if the page lacks the marks of this block."""
    _, text, _ = _split(page, name)
    return text.strip("\n")


def _split(page: Path, name: str) -> tuple[str, str, str]:
    """Return a page up to a block, the block, and the rest. The marks belong to the outer two."""
    begin = f"<!-- figures: {name} -->"
    before, _, rest = page.read_text(encoding="utf-8").partition(begin)
    text, end, after = rest.partition(_END)
    if not end:
        raise CannotRun(f"{page} has no block `{name}`; add the lines {begin} and {_END}")
    return before + begin, text, end + after
