"""One playground with all that a visitor does there: the experiments on two screens, and programs that connect.

To look at the page, run this with --basetemp: each experiment leaves screenshots in its folder there.
"""

import http.client
import json
import os
import re
import shutil
import signal
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TypeAlias

import pytest

from tests.integration.course_clients import SNS, User
from tests.play.running import Playground, watch
from tests.play.visitor import Visitor
from tinysns.lessons.log_tail import MAX_ROWS

pytestmark = [pytest.mark.cluster, pytest.mark.browser]

LAPTOP, PHONE = (1366, 768, "light"), (390, 844, "dark")
MARKUP = "<img src=x onerror=document.title='run'>"
ROWS = "#steps tbody tr"
Look: TypeAlias = Callable[[str], None]


@pytest.fixture(scope="module")
def playground() -> Iterator[Playground]:
    with Playground("--readers", "1", "--dialect", "fall2023", undisturbed=True) as playground:
        yield playground


@pytest.fixture(scope="module")
def browser(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Visitor]:
    if not shutil.which("chromium"):
        pytest.skip("there is no chromium on this machine")
    with Visitor(tmp_path_factory.mktemp("browser")) as browser:
        yield browser


@pytest.fixture
def page(playground: Playground, browser: Visitor, request: pytest.FixtureRequest) -> Iterator[Visitor]:
    browser.open(playground.address, *getattr(request, "param", LAPTOP))
    browser.wait_until_healthy()
    yield browser
    errors, browser.errors = browser.errors, []
    assert errors == []


@pytest.fixture
def look(page: Visitor, tmp_path: Path) -> Look:
    """Save a screenshot under a name, and check that the page fits the width of the screen."""

    def look(name: str) -> None:
        (tmp_path / f"{name}.png").write_bytes(page.screenshot())
        assert page.value("document.documentElement.scrollWidth <= innerWidth")
        assert page.requests == []

    return look


def card(host: str) -> str:
    return f".host[data-host={host}]"


def term_of(page: Visitor, host: str) -> int:
    return int(page.see(f"{card(host)} dl div:first-child dd", r"\d+"))


def last_post(page: Visitor) -> int:
    return int(page.value("view.traffic.posts.at(-1)?.position ?? 0") or 0)


def see_arrival(page: Visitor, text: str, after_position: int) -> None:
    page.wait_for(f"view.traffic.posts.some(post => post.position > {after_position}) && !view.traffic.waiting.length")
    page.see("#posts li:first-child", f"{text}.*after [\\d.]+\\sm?s$")


def see_replay(page: Visitor, old_leader: str, term: int) -> None:
    page.see(ROWS, f"{old_leader} leads in term {term}$")
    page.see(ROWS, "the waiting client has its answer")


def test_after_a_kill_of_the_leader_the_post_arrives_and_the_replay_tells_how(page: Visitor, look: Look) -> None:
    look("start")
    leader, position = page.wait_until_healthy(), last_post(page)
    term = term_of(page, leader)
    page.click("#try-kill")
    see_arrival(page, "sent after the kill", position)
    see_replay(page, leader, term)
    page.see(ROWS, f"{leader} is killed")
    page.see(ROWS, "is elected for term")
    page.see("#legend", "leader.*standby.*reader.*killed")
    assert term_of(page, page.wait_until_healthy()) > term

    page.click(f"{ROWS}:first-child")
    page.click("#forward")
    assert page.texts("[aria-current] td:last-child") == [f"{leader} is killed"]
    page.wait_until_healthy()  # the cards go on showing the present
    look("replay")
    page.click("#back")
    assert page.texts("#spoken") == [f"{leader} leads in term {term}"]
    if page.value("innerWidth") == LAPTOP[0]:
        assert (
            page.value("document.querySelector('[data-what=answered]').getBoundingClientRect().bottom + scrollY") < 768
        )


def test_without_a_quorum_no_host_leads_and_the_post_waits_until_one_returns(page: Visitor, look: Look) -> None:
    position = last_post(page)
    page.click("#try-quorum")
    page.see("#headline", "^2 of 4: no quorum, 1 post waits$")
    page.see("#posts li:first-child", "sent without a quorumwaits")
    page.wait_for("document.querySelectorAll('.host[data-role=off] .process:not(.down)').length === 0")
    assert page.texts(".host[data-role=leader], #status[data-role=leader]") == []
    off = page.texts(".host[data-role=off] h2")
    assert len(off) == 2
    first, *others = page.texts(".host:not([data-role=off]) h2")
    assert page.texts(f"{card(first)} .network span") == [f"reaches {' '.join(others)}"]
    look("no-quorum")
    page.click("#try-quorum")
    page.see("#headline", r"^3 of 4: h\d leads$")
    see_arrival(page, "sent without a quorum", position)
    assert page.texts(".host[data-role=off] h2") == off[1:]
    look("quorum")
    page.click(f"{card(off[1])} [role=switch]")
    page.wait_until_healthy()


def test_a_paused_leader_is_replaced_and_returns_as_a_standby(page: Visitor, look: Look) -> None:
    leader, position = page.wait_until_healthy(), last_post(page)
    term, pid = term_of(page, leader), page.see(f"{card(leader)} .master small")
    page.click("#try-pause")
    see_arrival(page, "sent during the pause", position)
    successor = page.see(".host[data-role=leader] h2", f"^(?!{leader}).+")
    assert page.texts(f"{card(leader)} .role") == ["paused"]
    assert term_of(page, successor) > term_of(page, leader) == term
    look("paused")
    page.click("#try-pause")
    page.see(f"{card(leader)} .role", "standby")
    assert term_of(page, leader) > term
    assert page.see(f"{card(leader)} .master small") == pid
    see_replay(page, leader, term)
    page.see(ROWS, f"{leader} is paused")
    page.see(ROWS, f"{leader} is resumed, and {leader} still calls itself leader")
    assert "starting" not in page.value(f"replay.failover.steps.map(step => step.roles.{leader})")
    look("resumed")


def test_a_leader_that_is_cut_off_is_one_of_two_and_only_the_other_commits(page: Visitor, look: Look) -> None:
    leader, position = page.wait_until_healthy(), last_post(page)
    term, pid = term_of(page, leader), page.see(f"{card(leader)} .master small")
    page.click("#try-cut")
    see_arrival(page, "sent during the cut", position)
    successor = page.see(".host[data-role=leader] h2", f"^(?!{leader}).+")
    page.see(f"{card(leader)} .role", "cut off")
    page.see("#headline", r"^3 of 4: h\d leads$")
    others = [host for host in page.texts(".host h2") if host not in (leader, successor)]
    assert page.texts(f"{card(leader)} .network span") == ["reaches none"]
    assert page.texts(f"{card(successor)} .network span") == [f"reaches {' '.join(others)}"]
    assert term_of(page, successor) > term_of(page, leader) == term
    see_replay(page, leader, term)
    page.see(ROWS, f"{leader} notices that it has no quorum, and steps down")
    page.wait_for("replay.failover.steps.some(step => step.what === 'durable')")  # steps become known one by one
    # The old leader can step down before or after these steps. test_slow_motion.py checks its role in each.
    as_old_leader = f"step => sentence({{...step, roles: {{...step.roles, {leader}: 'old_leader'}}}}, replay.failover)"
    sentences = "\n".join(page.value(f"replay.failover.steps.map({as_old_leader})"))
    assert re.search(rf"is elected for term \d+; {leader} still calls itself leader of term {term}\n", sentences)
    assert f"commits an entry on a quorum; {leader} cannot\n" in sentences
    page.click(f"{ROWS}:last-child")
    look("cut")
    page.click(f"{card(leader)} .cut")
    page.wait_until_healthy()
    assert page.texts(".network span") == ["reaches all"] * 5
    assert page.see(f"{card(leader)} .master small") == pid


def test_a_post_stays_uncommitted_on_a_cut_off_leader_and_is_replaced_at_its_return(page: Visitor, look: Look) -> None:
    def wait_for_probes() -> None:
        page.wait_for(f"writes.at(-1).number > {page.wait_for('writes.at(-1)?.number') + MAX_ROWS}")

    for _ in range(5):  # on a busy machine, the client can avoid a late leader, so the post misses its log
        wait_for_probes()
        leader, position = page.wait_until_healthy(), last_post(page)
        page.click(f"{card(leader)} .cut")
        see_arrival(page, "sent during the cut", position)
        wait_for_probes()
        if stuck := page.texts(f"{card(leader)} .post.uncommitted td"):
            break
        page.click(f"{card(leader)} .cut")
    index, term, content, _ = stuck
    assert content == "post sent during the cut"
    page.wait_for("document.querySelectorAll('.host .post.uncommitted').length === 1")
    page.see("#log-story", f"{leader} has a post in entry {index}")
    look("uncommitted")
    place = "row => [row.cells[0].textContent, row.offsetTop]"
    first, *others = page.value(f"[...document.querySelectorAll('.host tbody')].map(log => [...log.rows].map({place}))")
    assert others == [first] * 4
    page.see(f"{card(leader)} .follows-gap.absent")
    page.click(f"{card(leader)} .cut")
    page.see("#log-story", f"{leader} has replaced entry {index}")
    wait_for_probes()
    assert page.texts(f"{card(leader)} .replaced td")[:3] == [index, term, content]
    page.see(f"{card(leader)} .replaced + .committed td:first-child", f"^{index}$")
    assert int(page.see(f"{card(leader)} .replaced + tr td:nth-child(2)")) > int(term)
    look("replaced")
    assert page.value("$('traffic').lastElementChild.getBoundingClientRect().bottom + scrollY") < LAPTOP[1]
    page.resize(*PHONE[:2])
    look("replaced-phone")


def test_no_half_of_a_split_cluster_leads_and_the_post_waits_until_they_are_joined(
    playground: Playground, page: Visitor, look: Look
) -> None:
    position = last_post(page)
    page.click("#try-split")
    page.see("#headline", "^2 of 4: no quorum, 1 post waits$")
    status = playground.type(f"SNS_CONFIG={playground.folder}/h1/client.toml sns status || true")
    assert f"2 of 4: no quorum. {page.texts('#detail')[0]}" in status  # long before the routers notice the cut
    page.wait_for("!view.cluster.hosts.some(host => host.report.leads)")
    assert page.texts("#posts li:first-child") == ["annsent during the splitwaits"]
    look("split")
    page.click("#try-split")
    see_arrival(page, "sent during the split", position)
    page.wait_until_healthy()
    page.click(f"{ROWS}:last-child")
    look("joined")


def test_readers_do_not_count_for_the_side_of_a_cut(playground: Playground, page: Visitor) -> None:
    (playground.folder / "cuts/h1,h2,h5").touch()  # the larger side, but with only half of the voters
    page.see("#headline", "^2 of 4: no quorum")
    assert page.texts(".host .cut") == ["join"] * 5
    page.click(f"{card('h5')} .cut")
    page.wait_until_healthy()


@pytest.mark.parametrize(
    ("name", "finding", "difference"),
    [
        ("quorum", 'lost post: "hello/1"', "h2 acknowledges it"),
        ("numbers", 'duplicated post: ann wrote "hello/1"', "counts as a new post"),
        ("cursor", 'skipped post: "hello/2"', "on another host"),
        ("reads", 'stale read: "hello/2"', "h2 answers"),
    ],
    ids=["quorum", "numbers", "cursor", "reads"],
)
def test_a_lesson_has_its_anomaly_only_without_the_rule(
    page: Visitor, look: Look, name: str, finding: str, difference: str
) -> None:
    playground = "JSON.stringify([view.cluster.hosts.map(host => [host.pids, host.cut_from]), view.traffic.posts])"
    before = page.value(playground)
    page.click("#try-lessons")
    page.click(f"#questions [name={name}]")
    page.wait_for(f"view.traffic.lesson?.name === '{name}' && !view.traffic.lesson.is_running")
    look(name)
    page.see("#why.why")
    page.see("#broken", "def _")
    without_rule, with_rule = page.texts("#parts li:has(mark)")
    assert difference in without_rule != with_rule
    assert "position" not in page.texts("#parts")[0]
    assert "hello/1" in page.texts("#parts .log .post bdi")
    assert page.texts("#parts .replaced bdi") == ["hello/1"] * 2 * (name == "quorum")
    assert page.value("$('lessons').scrollHeight <= $('lessons').clientHeight")
    assert page.texts("#parts h3") == ["Without the rule", "With the rule"]
    [wrong] = page.texts("#parts .wrong")
    assert finding in wrong
    assert page.texts("#parts section:first-child .wrong") == [wrong]
    assert len(page.texts("#parts section:last-child .right")) == 1
    page.resize(*PHONE[:2])
    look(f"{name}-phone")
    assert page.value("$('lessons').scrollWidth <= $('lessons').clientWidth")
    page.click("#lessons form button")
    assert page.value(playground) == before


def test_a_post_reaches_the_whole_crowd(page: Visitor, look: Look) -> None:
    page.click("#try-crowd")
    page.see("#crowd", r"500 of 500 timelines got the post in \d")
    look("crowd")
    page.click("#try-crowd")
    page.wait_for("document.getElementById('crowd').hidden && openTimelines(view.cluster) < 50")


def test_the_replay_is_right_after_three_masters_were_down_and_can_be_saved(
    page: Visitor, look: Look, tmp_path: Path
) -> None:
    leader = page.wait_until_healthy()
    term, standbys = term_of(page, leader), page.texts(".host[data-role=standby] h2")[:2]
    # Switched off, because on a busy machine a killed standby can be back before the leader is killed.
    off, on = ([["switch", {"host": host, "on": on}] for host in standbys] for on in (False, True))
    page.value(f"inOrder(...{json.dumps([*off, ['kill', {'host': leader, 'kind': 'master'}], *on])})")
    see_replay(page, leader, term)
    page.wait_until_healthy()
    page.click(f"{ROWS}:last-child")
    look("three-kills")
    steps = page.value("replay.failover.steps")
    assert ["off", "off", "killed"] in [[step["roles"][host] for host in (*standbys, leader)] for step in steps]
    assert "no_quorum" in [step["what"] for step in steps]
    [elected] = [step for step in steps if step["what"] == "elected"]
    assert [host for host, role in elected["roles"].items() if role == "leader"] == elected["hosts"]

    saved = tmp_path / "failover.html"
    page.value("fetch('failover.html').then(answer => answer.text()).then(text => { window.savedPage = text })")
    saved.write_text(page.wait_for("window.savedPage"))
    page.open(saved.as_uri(), *LAPTOP)
    page.see("#intro", "A failover of")
    page.click(f"{ROWS}[data-what=elected]")
    page.see("#spoken", "is elected")
    assert page.texts(".host, form") == []
    look("saved")


def test_a_master_that_cannot_start_is_not_called_killed(playground: Playground, page: Visitor, look: Look) -> None:
    leader = page.wait_until_healthy()
    settings = playground.folder / leader / "master.toml"
    intact = settings.read_text()
    settings.write_text("damaged")
    try:
        os.kill(int(page.see(f"{card(leader)} .master small", r"\d+")), signal.SIGKILL)
        page.see(f"{card(leader)} .role", "cannot start")
        page.see("#notice", f"{leader} cannot start.*sns logs")
        page.see(ROWS, f"{leader} cannot start")
        page.see(f"{ROWS}[data-what=killed]", f"{leader} is killed")
        page.click(f"{ROWS}:last-child")
        look("cannot-start")
        assert len(page.texts(f"{ROWS}[data-what=killed]")) == len(page.texts(f"{ROWS}[data-what=cannot_start]")) == 1
    finally:
        settings.write_text(intact)
    page.click(f"{card(leader)} .slave .kill")  # a new slave starts the master without a back-off
    page.wait_until_healthy()
    assert page.texts("#notice") == [""]


@pytest.mark.parametrize("page", [PHONE], indirect=True)
def test_a_post_stays_text_and_inside_its_row(page: Visitor, look: Look) -> None:
    for text in (MARKUP, f"a{chr(0x301) * 120} {'long ' * 60}"):
        position = last_post(page)
        page.value(f"document.getElementById('text').value = {json.dumps(text)}")
        page.click("#form button")
        see_arrival(page, "", position)
        assert page.texts("#posts li:first-child bdi") == ["ann", text]
    page.see(".host .log bdi", MARKUP)
    look("posts")
    assert page.value("[document.querySelectorAll('img').length, document.title]") == [0, "Tiny SNS playground"]
    assert page.value("new Set([...document.querySelectorAll('#posts li')].map(row => row.offsetHeight)).size") == 1
    assert page.value("getComputedStyle(document.querySelector('#posts bdi:not(.author)')).overflow") == "hidden"


def test_a_watcher_shows_the_roles_and_can_change_nothing(playground: Playground, page: Visitor, look: Look) -> None:
    with watch(playground) as address:
        page.open(address, *LAPTOP)
        leader = page.wait_until_healthy()
        page.see("#headline", r"^4 of 4: h\d leads$")
        page.see(f"{card('h5')} .role", "reader")
        look("watch")
        assert page.texts("button:not(#controls *), form") == []
        assert page.errors == []
        order = json.dumps({"host": leader, "kind": "master"})
        page.value(
            f"fetch('kill', {{method: 'POST', body: {json.dumps(order)}}}).then(a => {{ window.answer = a.status }})"
        )
        assert page.wait_for("window.answer") == 404
    page.see("#headline", "This page has ended")
    assert page.texts(".host") == []
    page.open("about:blank", *LAPTOP)
    page.errors.clear()  # the refused order, and the lost connection


async def test_course_clients_get_the_dialect_at_both_printed_addresses(playground: Playground) -> None:
    cat, dan = User(SNS, playground.router, "cat"), User(SNS, playground.master, "dan")
    try:
        assert [await cat.login(), await dan.login(), await dan.follow("cat")] == ["SUCCESS"] * 3
        await cat.post("hello", seen_by=dan)
    finally:
        await cat.close()
        await dan.close()


def test_another_site_can_neither_inject_faults_nor_read(playground: Playground) -> None:
    host, _, token = playground.address.removeprefix("http://").rstrip("/").partition("/")
    own = {"Host": host, "Origin": f"http://{host}"}

    def status(method: str, path: str, headers: dict[str, str]) -> int:
        connection = http.client.HTTPConnection(host)
        order = {"host": "h9", "hosts": ["h9"], "name": "h9", "kind": "master", "on": False, "paused": True}
        connection.request(method, path, json.dumps(order), headers)
        return connection.getresponse().status

    for action in ("kill", "switch", "pause", "cut", "lesson"):
        assert status("POST", f"/{token}/{action}", own) == 409  # allowed, but there is no such host
    assert status("POST", f"/{token}/post", own) == 400
    for wrong in ({"Origin": "http://other.example"}, {"Origin": "null"}, {"Host": "other.example:80"}):
        assert status("POST", f"/{token}/kill", own | wrong) == 403
        assert status("GET", f"/{token}/live", own | wrong) == 403
    assert status("POST", f"/{token}/kill", {"Host": host}) == 403
    assert status("GET", "/live", own) == 403
    assert status("GET", "/", {"Host": host}) == 403
