"""examples/web under gunicorn with two workers, in two browsers. Screenshots stay in the folder of each test."""

import asyncio
import html
import os
import re
import runpy
import shutil
import subprocess
import sys
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from unittest import mock

import pytest
from flask.testing import FlaskClient
from markupsafe import escape

from tests.play.visitor import Visitor
from tests.waiting import wait_until
from tinysns.client import BlockingClient, BlockingTimeline, BlockingUser, ReloadNeeded, Unreachable
from tinysns.local.local_cluster import LocalCluster
from tinysns.local.ports import free_ports

pytestmark = [pytest.mark.cluster, pytest.mark.browser]

SITE = Path(__file__).parents[2] / "examples/web"
MARKUP = "<img src=x onerror=document.title='run'>"
THREADS = 8  # of each worker: far fewer than the tabs that are closed
TABS_AT_ONCE = 5  # a browser has six connections to a server


def status_of(address: str, cookie: str = "", **form: str) -> int:
    data = urllib.parse.urlencode(form).encode() if form else None
    request = urllib.request.Request(address, data, {"Cookie": f"account={cookie}"})
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
            return response.status
    except urllib.error.HTTPError as e:
        return e.code


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalCluster]:
    with LocalCluster(tmp_path_factory.mktemp("site"), hosts=3) as cluster:
        cluster.start()
        asyncio.run(cluster.ready())
        yield cluster


@pytest.fixture(scope="module")
def site(cluster: LocalCluster) -> Iterator[str]:
    def answers() -> bool:
        assert server.poll() is None
        with suppress(OSError):
            return status_of(f"http://{address}/sign-up") == 200
        return False

    address = f"127.0.0.1:{free_ports(1)[0]}"
    options = ("--config", SITE / "gunicorn.conf.py", "--chdir", SITE, "--bind", address, "--threads", str(THREADS))
    environment = os.environ | {"SNS_ROUTERS": ",".join(cluster.client_routers), "SNS_CA": str(cluster.ca)}
    with subprocess.Popen((sys.executable, "-m", "gunicorn", *options, "app:app"), env=environment) as server:
        try:
            wait_until(answers, "the site answers", pause_seconds=0.05)
            yield f"http://{address}"
        finally:
            server.terminate()


@pytest.fixture(scope="module")
def browsers(site: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Visitor, Visitor]]:
    """Those of ann and of bob, who follows her."""
    if not shutil.which("chromium"):
        pytest.skip("there is no chromium on this machine")
    with Visitor(tmp_path_factory.mktemp("ann")) as ann, Visitor(tmp_path_factory.mktemp("bob")) as bob:
        for visitor, name in ((ann, "ann"), (bob, "bob")):
            visitor.open(site, 760, 560, "light")
            send(visitor, name)
            visitor.see("nav", f"@{name}")
        bob.click("a[href='/@ann']")
        bob.see("#counts", "0 followers")
        bob.click("main button")
        bob.see("#counts", "1 follower ")
        yield ann, bob


@pytest.fixture
def new_browser(cluster: LocalCluster, monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[[], FlaskClient]]:
    """Makes visitors with cookies, for a site in this process."""
    monkeypatch.setenv("SNS_ROUTERS", ",".join(cluster.client_routers))
    monkeypatch.setenv("SNS_CA", str(cluster.ca))
    module = runpy.run_path(str(SITE / "app.py"))
    yield module["app"].test_client
    module["client"].close()


def hidden_fields(page: str) -> dict[str, str]:
    return dict(re.findall(r'name="(\w+)" type="hidden" value="(.*?)"', page))


def sign_up_form(browser: FlaskClient, name: str) -> dict[str, str]:
    page = browser.get("/", follow_redirects=True).text
    assert "<h1>Sign up" in page
    return hidden_fields(page) | {"name": name}


def signed_up(browser: FlaskClient, name: str) -> FlaskClient:
    assert browser.post("/sign-up", data=sign_up_form(browser, name)).status_code == 303
    return browser


def is_at_home(browser: FlaskClient, name: str) -> bool:
    page = browser.get("/")
    return page.status_code == 200 and f"@{name}<" in page.text.partition("</nav>")[0]


def send(visitor: Visitor, text: str) -> None:
    visitor.wait_for("document.querySelector('main input')?.focus() ?? document.activeElement.tagName == 'INPUT'")
    visitor.ask("Input.insertText", text=text)
    visitor.click("main button")


def go_home(visitor: Visitor, site: str) -> None:
    visitor.open(f"{site}/", 760, 560, "light")
    visitor.see("#state", "live")


def open_timelines(cluster: LocalCluster) -> int:
    async def count() -> int:
        return sum(status.open_streams for status in await asyncio.gather(*map(cluster.master_status, cluster.names)))

    return asyncio.run(count())


def test_a_follower_sees_each_post_once_through_a_kill_and_a_deleted_one_disappears(
    cluster: LocalCluster, site: str, browsers: tuple[Visitor, Visitor], tmp_path: Path
) -> None:
    ann, bob = browsers
    go_home(bob, site)
    bob.value("window.isSamePage = true")
    texts = ["Hello, world", MARKUP, "The leader is killed as I post this", "And the site is still here"]
    for text in texts:
        go_home(ann, site)
        if "killed" in text:
            cluster.kill_master(asyncio.run(cluster.leader()))
        send(ann, text)
        ann.see("#counts")
    bob.see("article p", texts[-1])
    assert bob.texts("article p") == ann.texts("article p") == texts[::-1]
    (tmp_path / "profile.png").write_bytes(ann.screenshot())

    cluster.kill_master(asyncio.run(cluster.leader()))
    ann.click("article:nth-child(3) button")
    bob.wait_for("document.querySelectorAll('article').length == 3")
    assert bob.texts("article p") == [text for text in texts[::-1] if text != MARKUP]
    (tmp_path / "home.png").write_bytes(bob.screenshot())
    assert bob.value("window.isSamePage && document.title") == "Tiny SNS"
    assert ann.errors == bob.errors == []


def test_fifty_closed_tabs_leave_no_thread_or_timeline_behind(
    cluster: LocalCluster, site: str, browsers: tuple[Visitor, Visitor]
) -> None:
    asyncio.run(cluster.ready())
    for visitor in browsers:
        visitor.open(f"{site}/@ann", 760, 560, "light")
    for _ in range(50 // (2 * TABS_AT_ONCE)):
        wait_until(lambda: open_timelines(cluster) == 0, "no timeline is open", pause_seconds=0.05)
        visitors = browsers * TABS_AT_ONCE
        tabs = [(visitor, visitor.ask("Target.createTarget", url=f"{site}/")["targetId"]) for visitor in visitors]
        wait_until(lambda: open_timelines(cluster) >= THREADS - 1, "a worker would be full", pause_seconds=0.05)
        for visitor, tab in tabs:
            visitor.ask("Target.closeTarget", targetId=tab)
    wait_until(lambda: open_timelines(cluster) == 0, "no timeline is open", pause_seconds=0.05)
    assert {status_of(f"{site}/sign-up") for _ in range(4 * THREADS)} == {200}


def test_errors_have_their_status_and_a_form_can_be_sent_twice(cluster: LocalCluster, site: str) -> None:
    for _ in range(2):
        assert status_of(f"{site}/sign-up", name="cem", token="secret") == 200
        assert status_of(f"{site}/post", "cem:secret", text="once", key="k") == 200
    assert status_of(f"{site}/sign-up", name="cem", token="another") == 409
    assert status_of(f"{site}/sign-up", name="<b>", token="secret") == 400
    assert status_of(f"{site}/post", "cem:secret", text="x" * 70_000, key="k") == 400

    async def posts() -> list[tuple[str, int]]:
        async with cluster.client() as client:
            return [(post.text, post.position) for post in (await client.author_page("cem")).posts]

    ((text, position),) = asyncio.run(posts())
    assert (text, status_of(f"{site}/@cem/{position}", "cem:secret")) == ("once", 200)


def test_a_second_tab_cannot_replace_the_account(new_browser: Callable[[], FlaskClient]) -> None:
    browser = new_browser()
    forms = [sign_up_form(browser, name) for name in ("cora", "dora")]
    assert [browser.post("/sign-up", data=form).status_code for form in forms] == [303, 409]
    assert browser.post("/sign-in", data={"name": "dora", "token": "other"}).status_code == 409
    assert "/sign-up" not in browser.get("/@nobody").text
    assert is_at_home(browser, "cora")


def test_sign_ups_whose_answers_are_lost_keep_their_names(new_browser: Callable[[], FlaskClient]) -> None:
    browser = new_browser()
    for name in ("eve", "fay", "eve", "fay"):
        form = sign_up_form(browser, name)
        before = browser.get_cookie("account")
        browser.post("/sign-up", data=form)
        assert is_at_home(browser, name)
        browser.set_cookie("account", before.value if before else "")


def test_a_browser_without_cookies_takes_no_name(new_browser: Callable[[], FlaskClient]) -> None:
    assert new_browser().post("/sign-up", data=sign_up_form(new_browser(), "gus")).status_code == 400
    signed_up(new_browser(), "gus")


def test_a_sign_up_in_a_new_cluster_keeps_the_token_for_the_old_one(new_browser: Callable[[], FlaskClient]) -> None:
    browser = new_browser()
    browser.set_cookie("account", "elsewhere:secret")
    browser.post("/sign-up", data=sign_up_form(browser, "hal"))
    assert browser.get_cookie("account").value == "hal:secret"


def test_a_visit_renews_the_cookie_and_the_saved_token_replaces_it(
    cluster: LocalCluster, new_browser: Callable[[], FlaskClient]
) -> None:
    with BlockingClient(cluster.routers) as client:
        client.login("unregistered")
    browser = new_browser()
    browser.post("/sign-up", data=sign_up_form(browser, "ida"))
    home = browser.get("/")
    assert "Max-Age" in home.headers["Set-Cookie"]
    (token,) = re.findall('id="token">(.*?)<', home.text)
    browser.delete_cookie("account")
    for name, wrong in (("ida", "wrong"), ("ida", "\u00e9"), ("ida", ""), ("unregistered", token), ("<b>", token)):
        assert browser.post("/sign-in", data={"name": name, "token": wrong}).status_code == 403
    browser.post("/sign-in", data={"name": "ida ", "token": f" {token}"})
    assert is_at_home(browser, "ida")


def test_every_route_but_those_to_get_an_account_needs_one(
    cluster: LocalCluster, new_browser: Callable[[], FlaskClient]
) -> None:
    browser = new_browser()
    app = browser.application
    app.add_url_rule("/added-later", "added_later", lambda: "private")
    signed_up(new_browser(), "lea")
    values = {"name": "lea", "position": 1, "action": "follow", "filename": "site.css"}
    urls = app.url_map.bind("localhost")
    with BlockingClient(cluster.routers) as client:
        client.login("open")
        for cookie in ("", "open", "open:x", "lea", "lea:wrong", "nobody:x", "<b>:x"):
            served = set()
            for rule in app.url_map.iter_rules():
                for method in rule.methods:
                    browser.set_cookie("account", cookie)
                    url = urls.build(rule.endpoint, {name: values[name] for name in rule.arguments})
                    response = browser.open(url, method=method, data={"text": "forged", "key": "k"}, buffered=False)
                    response.close()
                    if response.location != "/sign-up":
                        served.add(rule.endpoint)
            assert served == {"static", "sign_up_form", "sign_up", "sign_in"}, cookie
            assert "@" not in browser.get("/sign-up").text.partition("</nav>")[0]
        assert client.author_page("open").posts == client.following_page("open").users == ()


def test_everybody_can_be_found(cluster: LocalCluster, new_browser: Callable[[], FlaskClient]) -> None:
    browser, names = signed_up(new_browser(), "max"), [f"many{n:02}" for n in range(55)]
    with BlockingClient(cluster.routers) as client:
        for name in names:
            client.login(name)
    assert 'href="/people"' in browser.get("/").text
    first = browser.get("/people?prefix=+@many").text
    (more,) = re.findall('href="(.*?)" rel="next"', first)
    assert re.findall(r">@(\w+)<", (first + browser.get(html.unescape(more)).text).replace(">@max<", "")) == names
    assert "<img" not in browser.get("/people", query_string={"prefix": f'">{MARKUP}'}).text


def test_a_form_that_is_sent_again_says_so_and_offers_a_second_post(
    site: str, browsers: tuple[Visitor, Visitor]
) -> None:
    bob = browsers[1]
    go_home(bob, site)
    send(bob, "twice")
    bob.see("#counts")
    bob.value("history.back()")
    bob.see("#state", "live")
    bob.value("document.querySelector('main input').value = ''")
    send(bob, "twice")
    bob.see("#notice")
    assert bob.texts("article p") == ["twice"]


def test_the_form_of_a_deleted_post_says_that_it_stores_nothing(new_browser: Callable[[], FlaskClient]) -> None:
    browser, form = signed_up(new_browser(), "jo"), {"text": "again", "key": "k"}
    (deletion,) = re.findall(r"/delete/\d+", browser.post("/post", data=form, follow_redirects=True).text)
    browser.post(deletion)
    page = browser.post("/post", data=form, follow_redirects=True).text
    assert ("already sent" in page, '<p dir="auto">again' in page) == (True, False)


def test_an_error_is_a_page_of_the_site_that_keeps_what_was_typed(new_browser: Callable[[], FlaskClient]) -> None:
    browser = signed_up(new_browser(), "ned ")
    for url in ("/@nobody", "/@ned/1", "/no-page"):
        page = browser.get(url)
        assert (page.status_code, "@ned<" in page.text, "log in" in page.text) == (404, True, False)
    text = f'">{MARKUP}{"x" * 70_000}'
    page = browser.post("/post", data={"text": text, "key": "k"})
    assert f'value="{escape(text)}"' in page.text
    with mock.patch.object(BlockingUser, "verify_token", side_effect=Unreachable("no quorum")):
        page = browser.post("/post", data={"text": "later", "key": "k"})
    assert (page.status_code, 'value="later"' in page.text, hidden_fields(page.text)) == (503, True, {"key": "k"})
    for url in ("/sign-up", "/sign-in"):
        assert 'value="ned"' in new_browser().post(url, data={"name": "ned", "token": "other"}).text


def test_the_buttons_of_an_older_page_return_to_it(new_browser: Callable[[], FlaskClient]) -> None:
    author, follower = signed_up(new_browser(), "oda"), signed_up(new_browser(), "pia")
    for n in range(22):
        author.post("/post", data={"text": f"number {n}", "key": "k"})
    (older,) = re.findall(r'href="(\?before=\d+)"', author.get("/@oda").text)
    for browser in (author, follower):
        action = re.findall('action="(.*?)"', browser.get(f"/@oda{older}").text)[0]
        assert browser.post(action).location == f"/@oda{older}"


def test_a_home_page_that_may_show_deleted_posts_is_reloaded(new_browser: Callable[[], FlaskClient]) -> None:
    browser = new_browser()
    browser.post("/sign-up", data=sign_up_form(browser, "kim"))
    (events,) = re.findall(r"/events\?after=[1-9]\d*", browser.get("/").text)  # a current cursor, even without posts
    with mock.patch.object(BlockingTimeline, "open", side_effect=ReloadNeeded):
        assert browser.get(events).text.startswith("event: reload\n")
    with mock.patch.object(BlockingTimeline, "get", side_effect=ReloadNeeded):
        assert f"id: {events.partition('=')[2]}\n" in browser.get(events).text, "the stream ends, and is resumed"


def test_the_home_page_is_not_live_without_a_quorum(
    cluster: LocalCluster, site: str, browsers: tuple[Visitor, Visitor]
) -> None:
    bob = browsers[1]
    go_home(bob, site)
    try:
        for name in cluster.names[1:]:
            cluster.kill_host(name)
        bob.see("#state", "waiting")
    finally:
        cluster.start()
    bob.see("#state", "live")


def test_a_wrong_setting_is_the_last_line_of_a_failed_start(tmp_path: Path) -> None:
    options = ("--config", SITE / "gunicorn.conf.py", "--chdir", SITE, "--bind", f"unix:{tmp_path}/s")
    command, environment = (sys.executable, "-m", "gunicorn", *options, "app:app"), {"SNS_ROUTERS": "h1:port"}
    done = subprocess.run(command, env=os.environ | environment, capture_output=True, text=True, timeout=120)
    assert done.returncode != 0
    assert "h1:port" in done.stderr.splitlines()[-1]
