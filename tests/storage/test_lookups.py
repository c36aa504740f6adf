"""Timelines from a cursor and lists are read at one position of the log."""

import threading
from pathlib import Path

import pytest

from tests.storage.logs import Log, entry
from tests.storage.shell import read_with_sqlite3
from tests.storage.steps import Steps
from tinysns.domain.names import MAX_TEXT_BYTES
from tinysns.domain.positions import end_of
from tinysns.domain.writes import Command, Login, Post, Unfollow
from tinysns.storage.lookups import Lookups, Neighbours, Page
from tinysns.storage.pages import PAGE_CHARACTERS
from tinysns.storage.state import StateMachine


def texts(page: Page) -> list[str]:
    positions = [post.position for post in page.posts]
    assert positions == sorted(set(positions))
    return [post.text for post in page.posts]


@pytest.fixture
def users(log: Log) -> Log:
    log.login("ann", "bob", "cid")
    return log


@pytest.mark.parametrize("text", ["\0", "a\0b", "😀", "'; DROP TABLE posts; --", "two\nlines", "ü" * 32 * 1024])
def test_every_text_comes_back_as_it_was_posted(users: Log, lookups: Lookups, text: str) -> None:
    users.follow("ann", "bob")
    position = users.post("bob", text, text)
    page = lookups.timeline("ann", 0, 10)
    assert [(p.position, p.author, p.time_unix_ns, p.text) for p in page.posts] == [
        (position, "bob", 7, text),
        (position + 1, "bob", 7, text),
    ]


def test_a_batch_larger_than_a_statement_is_stored_whole_and_in_order(users: Log, lookups: Lookups) -> None:
    users.follow("ann", "bob")
    batch = [str(i) for i in range(1000)]
    users.post("bob", *batch)
    assert texts(lookups.timeline("ann", 0, 5000)) == batch


def test_a_timeline_shows_the_posts_between_follow_and_unfollow(users: Log, lookups: Lookups) -> None:
    users.post("bob", "before")
    users.follow("ann", "bob")
    users.post("bob", "first")
    users.unfollow("ann", "bob")
    users.post("bob", "not seen")
    users.follow("ann", "bob")
    users.post("bob", "second")
    users.post("ann", "own")
    users.post("cid", "a stranger's")
    assert texts(lookups.timeline("ann", 0, 10)) == ["first", "second"]


def test_an_unfollow_leaves_no_gap_for_an_earlier_cursor(users: Log, lookups: Lookups) -> None:
    users.follow("ann", "bob")
    cursor = users.post("bob", "read")
    users.post("bob", "posted while followed")
    users.unfollow("ann", "bob")
    assert texts(lookups.timeline("ann", cursor, 10)) == ["posted while followed"]
    assert texts(lookups.newest("ann", 10)) == ["read", "posted while followed"]


def test_an_unfollow_in_the_entry_of_the_post_counts_by_position(
    machine: StateMachine, users: Log, lookups: Lookups
) -> None:
    users.follow("ann", "bob")
    index = machine.applied_index + 1
    machine.apply(
        [
            entry(
                index,
                Command(2, 1, Post("bob", ("seen",))),
                Command(2, 2, Unfollow("ann", "bob")),
                Command(2, 3, Post("bob", ("not seen",))),
            )
        ],
        index,
    )
    assert texts(lookups.timeline("ann", 0, 10)) == ["seen"]


@pytest.mark.parametrize("limit", [1, 2, 3, 7, 100])
def test_pages_of_any_size_join_to_the_same_timeline(users: Log, lookups: Lookups, limit: int) -> None:
    users.follow("ann", "bob")
    users.follow("ann", "cid")
    expected = []
    for i in range(30):
        author = "bob" if i % 3 else "cid"
        users.post(author, *(batch := [f"{i}/{n}" for n in range(i % 4 + 1)]))
        expected += batch
    seen: list[str] = []
    cursor = 0
    while page := lookups.timeline("ann", cursor, limit).posts:
        seen += [post.text for post in page]
        cursor = page[-1].position
    assert seen == expected
    assert texts(lookups.newest("ann", limit)) == expected[-limit:]


def test_one_loud_author_among_quiet_ones_is_read_to_the_end_of_the_page(users: Log, lookups: Lookups) -> None:
    quiet = [f"q{i}" for i in range(9)]
    users.login(*quiet)
    for author in (*quiet, "bob"):
        users.follow("ann", author)
    for author in quiet:
        users.post(author, author)
    loud = [str(i) for i in range(200)]
    users.post("bob", *loud)
    assert texts(lookups.timeline("ann", 0, 150)) == (quiet + loud)[:150]
    assert texts(lookups.newest("ann", 205)) == (quiet + loud)[-205:]


def test_a_page_of_long_posts_ends_early_and_is_marked_so(users: Log, lookups: Lookups) -> None:
    users.follow("ann", "bob")
    for _ in range(3):
        users.post("bob", *("x" * MAX_TEXT_BYTES,) * 15)
    pages = [lookups.timeline("ann", 0, 100)]
    while not pages[-1].complete:
        pages.append(lookups.timeline("ann", pages[-1].posts[-1].position, 100))
    assert all(sum(map(len, texts(page))) <= PAGE_CHARACTERS + MAX_TEXT_BYTES for page in pages)
    assert sum(len(page.posts) for page in pages) == 45


def test_only_authors_that_can_be_on_the_page_are_read(users: Log, lookups: Lookups) -> None:
    authors = [f"a{i}" for i in range(50)]
    users.login(*authors)
    for author in authors:
        users.follow("ann", author)
    for author in authors:
        users.post(author, *(f"{author}/{number}" for number in range(100)))
    steps = Steps(lookups)
    assert texts(lookups.timeline("ann", 0, 40)) == [f"a0/{number}" for number in range(40)]
    assert texts(lookups.newest("ann", 40)) == [f"a49/{number}" for number in range(60, 100)]
    assert lookups.start_of_newest("ann", 40) == lookups.newest("ann", 40).posts[0].position
    assert steps.taken() < 4 * 80, "a few dozen steps for each follow and each post on the page, not for 40 of each"


def test_newest_starts_with_the_follow(users: Log, lookups: Lookups) -> None:
    users.post("bob", "before")
    users.follow("ann", "bob")
    users.post("bob", "1", "2", "3")
    users.post("ann", "own")
    assert texts(lookups.newest("ann", 10)) == ["1", "2", "3"]
    assert texts(lookups.newest("ann", 2)) == ["2", "3"]


def test_even_an_empty_page_has_a_cursor(users: Log, lookups: Lookups, machine: StateMachine) -> None:
    assert lookups.timeline("ann", 0, 10) == Page(machine.applied_index, ())
    assert lookups.timeline("nobody", (1 << 64) - 1, 10) == Page(machine.applied_index, ())


def test_lists_are_sorted_and_a_user_follows_itself_by_rule(users: Log, lookups: Lookups) -> None:
    users.follow("bob", "ann")
    users.follow("bob", "cid")
    users.follow("cid", "bob")
    users.unfollow("cid", "bob")
    lists = lookups.lists("bob", 6)
    assert lists is not None
    assert lookups.lists("bob", 5) is lookups.lists("ann", 2) is None
    assert (lists.followers, lists.following) == (("bob",), ("ann", "cid"))
    assert lookups.users(9) == ("ann", "bob", "cid")
    assert lookups.users(8) is None
    lists = lookups.lists("ann", 3)
    assert lists is not None
    assert lists.followers == ("ann", "bob")
    assert lookups.following("bob")[1] == {"ann", "cid"}


def test_only_users_that_logged_in_are_known(users: Log, lookups: Lookups) -> None:
    assert [lookups.token_of(name)[1] for name in ("ann", "Ann", "")] == [b"", None, None]


def test_neighbours_are_sorted_and_each_user_is_its_own(users: Log, lookups: Lookups) -> None:
    users.follow("cid", "bob")
    users.follow("cid", "ann")
    users.follow("ann", "bob")
    users.unfollow("ann", "bob")
    names = 3 * 3 * 3 + 2 * 2 * 3  # each user thrice, two names to a follow
    assert lookups.neighbours(names) == {
        "ann": Neighbours(("ann", "cid"), ("ann",)),
        "bob": Neighbours(("bob", "cid"), ("bob",)),
        "cid": Neighbours(("cid",), ("ann", "bob", "cid")),
    }
    assert lookups.neighbours(names - 1) is None


def test_an_unknown_user_has_no_neighbours(lookups: Lookups) -> None:
    assert lookups.neighbours(0) == {}


def test_the_digest_sees_every_kind_of_change(users: Log, lookups: Lookups) -> None:
    seen = {lookups.digest()[1]}
    for change in (
        lambda: users.follow("ann", "bob"),
        lambda: users.post("bob", "x"),
        lambda: users.unfollow("ann", "bob"),
        lambda: users.do(Login("ann")),  # changes the session only
    ):
        change()
        seen.add(lookups.digest()[1])
    assert len(seen) == 5


def test_follows_that_ended_cost_a_query_nothing(users: Log, lookups: Lookups) -> None:
    """cid leaves ann again and again, and ann posts each time; bob left an author who is silent."""
    users.follow("cid", "ann")
    for number in range(300):
        users.post("ann", str(number))
        users.unfollow("cid", "ann")
        users.follow("cid", "ann")
        users.follow("cid", "bob")
        users.unfollow("cid", "bob")
    end = users.post("ann", "300")
    steps = Steps(lookups)
    assert texts(lookups.timeline("cid", end - 1, 10)) == ["300"]
    assert lookups.following("cid")[1] == {"ann"}
    assert steps.taken() < 10
    assert texts(lookups.newest("cid", 10)) == list(map(str, range(291, 301)))
    assert steps.taken() < 40, "it reads the intervals that it shows"
    cursor, pages = 0, list[str]()
    while page := texts(found := lookups.timeline("cid", cursor, 10)):
        pages += page
        cursor = found.posts[-1].position
    assert pages == list(map(str, range(301)))
    assert steps.taken() < 1000, "each page reads the intervals that it shows"


def test_a_query_near_the_end_does_not_read_earlier_posts(users: Log, lookups: Lookups) -> None:
    users.follow("ann", "bob")
    for _ in range(20):
        end = users.post("bob", *("x" * 40,) * 4000)
    steps = Steps(lookups)
    assert len(lookups.timeline("ann", end_of(end >> 16) - 1, 10).posts) == 0
    assert len(lookups.newest("ann", 10).posts) == 10
    assert len(lookups.timeline("ann", 0, 10).posts) == 10
    assert steps.taken() < 10  # hundreds of steps of SQLite's machine, not hundred thousands


def test_each_answer_is_one_view_while_entries_are_applied(users: Log, machine: StateMachine, lookups: Lookups) -> None:
    users.follow("ann", "bob")
    first = machine.applied_index
    done = threading.Event()
    torn: list[Page] = []

    def read() -> None:
        while not done.is_set():
            page = lookups.timeline("ann", 0, 10_000)
            if len(page.posts) != 3 * (page.applied_index - first):
                torn.append(page)

    threads = [threading.Thread(target=read, name=f"query {i}") for i in range(2)]
    for thread in threads:
        thread.start()
    try:
        for _ in range(200):
            users.post("bob", "a", "b", "c")
    finally:
        done.set()
        for thread in threads:
            thread.join()
    assert torn == []


def test_the_file_can_be_read_with_the_shell_while_it_is_in_use(users: Log, machine: StateMachine) -> None:
    users.post("bob", "hello")
    assert read_with_sqlite3("SELECT author, text FROM posts", machine.database()) == [[["bob", "hello"]]]


def test_all_queries_inside_a_view_see_the_same_state(tmp_path: Path) -> None:
    state = StateMachine.create(tmp_path, "test")
    lookups = Lookups(state)
    with lookups.view():
        state.apply([entry(1, Command(1, 1, Login("ann")))], 1)
        assert lookups.token_of("ann") == (0, None)
    assert lookups.token_of("ann") == (1, b"")
    lookups.close()
    state.close()
