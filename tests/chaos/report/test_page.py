"""The report's page does what people open it for: in a browser, from disk."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from chaos.report import build
from tests.chaos.report.browser import Page
from tests.chaos.runs import unpack

pytestmark = pytest.mark.browser


@pytest.fixture(scope="module")
def page(reported: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Page]:
    if not shutil.which("chromium"):
        pytest.skip("there is no chromium on this machine, and scripts/setup found no package of it")
    with Page(reported / "report.html", tmp_path_factory.mktemp("chromium")) as page:
        yield page


@pytest.mark.parametrize(("width", "scheme"), [(1200, "light"), (1200, "dark"), (390, "light")])
def test_the_verdict_can_be_read_and_the_plot_tells_its_values(page: Page, width: int, scheme: str) -> None:
    page.load(width=width, scheme=scheme)
    verdict = page.value("document.querySelector('.verdict strong').innerText")
    assert verdict == "Passed: 2 faults, and no acknowledged post was lost."
    paper, ink = (page.value(f"getComputedStyle(document.body).{it}") for it in ("backgroundColor", "color"))
    assert (brightness(paper) > brightness(ink)) == (scheme == "light")
    assert page.value("document.documentElement.scrollWidth") <= width  # only the chart scrolls sideways
    page.point_at(".picture", 0.2)
    said = page.value("document.querySelector('output').innerText")
    assert "400 posts/s, write latency 1 ms, delivery latency 2 ms" in said
    assert "kill of leader on h1" in said
    assert (page.errors, page.requests) == ([], [])


@pytest.mark.usefixtures("page")  # skips without a browser
def test_no_table_hides_a_figure_on_a_narrow_screen(tmp_path: Path) -> None:
    folder = unpack("current", tmp_path)
    build(folder)
    with Page(folder / "report.html", tmp_path) as page:
        for width in (320, 390, 700):
            page.load(width=width, scheme="light")
            page.value("document.querySelectorAll('details').forEach(e => e.open = true)")
            boxes = "[...document.querySelectorAll('.scroll:has(table), td')]"
            assert page.value(f"{boxes}.filter(e => e.scrollWidth > e.clientWidth).map(e => e.innerText)") == [], width
            assert page.value("document.documentElement.scrollWidth") <= width
            chart = "document.querySelector('.picture').parentNode"
            scrolls = page.value(f"{chart}.scrollWidth > {chart}.clientWidth")
            assert ("Scroll the chart" in page.value("document.body.innerText")) == scrolls


def brightness(colour: str) -> int:
    """Of "rgb(20, 24, 28)"."""
    return sum(int(part) for part in colour.removeprefix("rgb(").removesuffix(")").split(","))
