"""Read the Markdown pages of this repository."""

from collections.abc import Iterator
from pathlib import Path

from markdown_it import MarkdownIt
from markdown_it.token import Token

ROOT = Path(__file__).parents[2]
PAGES = sorted(str(path.relative_to(ROOT)) for folder in (ROOT, ROOT / "docs") for path in folder.glob("*.md"))


def tokens(page: str | Path) -> Iterator[Token]:
    for token in MarkdownIt().enable("table").parse((ROOT / page).read_text()):
        yield token
        yield from token.children or ()


def blocks(page: str, languages: tuple[str, ...] = ("", "sh")) -> list[str]:
    """Return the code blocks in these languages. By default, they are the shell commands."""
    return [t.content for t in tokens(page) if t.type in ("code_block", "fence") and t.info in languages]


def inline_code(page: str) -> list[str]:
    return [token.content for token in tokens(page) if token.type == "code_inline"]
