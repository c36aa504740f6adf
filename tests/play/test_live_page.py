"""The page kills the leader, shows what follows, and obeys no other site."""

import http.client
import json
import shutil
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, cast

import pytest

from tests.chaos.browser import Page
from tests.play.running import Playground, watch

MARKUP = "<img src=x onerror=document.title='run'>"


class Address(str):
    """Of a page on a server, where `Page` expects a file."""

    def as_uri(self) -> str:
        return self


@pytest.fixture(scope="module")
def playground() -> Iterator[Playground]:
    with Playground("--hosts", "3") as playground:
        yield playground


@pytest.fixture
def page(playground: Playground, tmp_path: Path) -> Iterator[Page]:
    if not shutil.which("chromium"):
        pytest.skip("there is no chromium on this machine")
    with Page(cast(Path, Address(playground.address)), tmp_path) as page:
        page.load(width=390, scheme="dark")
        yield page


def wait_for(page: Page, expression: str) -> Any:
    """Return its value once that is true."""
    deadline = time.monotonic() + 120
    while not (value := page.value(expression)):
        assert time.monotonic() < deadline, (expression, page.errors, page.value("document.body.innerText"))
        time.sleep(0.05)
    return value


def post(page: Page, text: str) -> None:
    """Return once it has arrived."""
    page.value(
        f"document.getElementById('text').value = {json.dumps(text)}; document.querySelector('form button').click()"
    )
    wait_for(page, f"[...document.querySelectorAll('#posts li')].some(e => e.innerText.includes({json.dumps(text)}))")


def test_posts_arrive_before_and_after_the_kill_of_the_leader(page: Page, tmp_path: Path) -> None:
    leader = wait_for(page, "document.querySelector('.leader b')?.innerText")
    post(page, MARKUP)
    page.value("document.getElementById('kill-leader').click()")
    post(page, "after the kill")
    steps = wait_for(page, "film && Object.fromEntries(film.steps.map(step => [step.what, step.ms]))")
    assert 0 == steps["killed"] <= steps["lost"] < steps["elected"] < steps["durable"]
    assert steps["elected"] < steps["answered"] < 60_000
    assert page.value("film.steps[0].host") == leader
    assert "is elected" in page.value("document.getElementById('steps').innerText")
    assert page.value("document.querySelectorAll('#posts img').length") == 0
    assert page.value("document.title") == "Tiny SNS playground"
    assert page.value("document.documentElement.scrollWidth") <= 390
    assert (page.errors, page.requests) == ([], [])

    saved = tmp_path / "failover.html"
    page.value("fetch('failover.html').then(answer => answer.text()).then(text => { window.saved_page = text })")
    saved.write_text(wait_for(page, "window.saved_page"))
    page.ask("Page.navigate", url=saved.as_uri())
    assert "is elected" in wait_for(page, "document.getElementById('steps')?.innerText")
    assert page.errors == []


def test_a_watcher_shows_the_leader_and_can_change_nothing(playground: Playground, tmp_path: Path) -> None:
    if not shutil.which("chromium"):
        pytest.skip("there is no chromium on this machine")
    pid = (playground.folder / "leader.pid").read_text()
    with watch(playground) as address, Page(cast(Path, Address(address)), tmp_path) as page:
        page.load(width=390, scheme="light")
        leader = wait_for(page, "document.querySelector('.leader b')?.innerText")
        assert page.value("document.querySelectorAll('article').length") == 3
        assert page.value("document.querySelectorAll('button, form, input').length") == 0
        assert (page.errors, page.requests) == ([], [])
        order = json.dumps({"host": leader, "kind": "master"})
        page.value(
            f"fetch('kill', {{method: 'POST', body: {json.dumps(order)}}}).then(a => {{ window.answer = a.status }})"
        )
        assert wait_for(page, "window.answer") == 404
    assert (playground.folder / "leader.pid").read_text() == pid


def test_another_site_can_neither_kill_nor_read(playground: Playground) -> None:
    host, _, token = playground.address.removeprefix("http://").rstrip("/").partition("/")
    own = {"Host": host, "Origin": f"http://{host}"}
    pid = (playground.folder / "leader.pid").read_text()

    def status(method: str, path: str, headers: dict[str, str]) -> int:
        connection = http.client.HTTPConnection(host)
        connection.request(method, path, json.dumps({"host": "h9", "kind": "master"}), headers)
        return connection.getresponse().status

    assert status("POST", f"/{token}/kill", own) == 409  # allowed, but there is no such host
    for wrong in ({"Origin": "http://other.example"}, {"Origin": "null"}, {"Host": "other.example:80"}):
        assert status("POST", f"/{token}/kill", own | wrong) == 403
        assert status("GET", f"/{token}/live", own | wrong) == 403
    assert status("POST", f"/{token}/kill", {"Host": host}) == 403
    assert status("GET", "/live", own) == 403
    assert status("GET", "/", {"Host": host}) == 403
    assert (playground.folder / "leader.pid").read_text() == pid
