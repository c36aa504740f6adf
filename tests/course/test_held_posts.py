"""Posts that were read from a stream are stored, also when their client has gone; how many are held has a limit."""

import asyncio
import gc
import tracemalloc
from collections.abc import AsyncIterator

import pytest

from tests.waiting import until
from tinysns.course import held_posts
from tinysns.course.held_posts import MAX_HELD_BYTES, MAX_HELD_POSTS, HeldPosts, PostPool
from tinysns.domain.writes import Answer, Outcome, Post, check_write
from tinysns.rpc.failures import CallFailed, denied
from tinysns.runtime.tasks import Tasks

LONG = "x" * 60_000


class Service:
    """Answers no write before it is told to."""

    def __init__(self) -> None:
        self.answers = asyncio.Event()
        self.error: CallFailed | None = None
        self.outcome = Outcome.DONE
        self.denied = ""  # an author
        self.writes: list[Post] = []

    def session(self) -> "Service":
        return self

    async def write(self, write: Post, seconds: float | None = None) -> Answer:
        check_write(write)
        await self.answers.wait()
        if self.error is not None:
            error, self.error = self.error, None
            raise error
        self.writes.append(write)
        return Answer(Outcome.DENIED if write.author == self.denied else self.outcome)

    @property
    def stored(self) -> list[str]:
        return [text for write in self.writes for text in write.texts]


@pytest.fixture
def service() -> Service:
    return Service()


@pytest.fixture
async def shared(service: Service) -> AsyncIterator[PostPool]:
    crashes: list[BaseException] = []
    tasks = Tasks(crashes.append)
    shared = PostPool(service.session, tasks)
    yield shared
    await tasks.stop()
    assert not crashes


async def typing(posts: HeldPosts, *texts: str) -> asyncio.Task[None]:
    """A client that posts these; returned when it has to wait, or has posted all."""

    async def type_all() -> None:
        for text in texts:
            await posts.add(text)

    task = asyncio.create_task(type_all())
    for _ in range(3):
        await asyncio.sleep(0)
    return task


@pytest.mark.parametrize(("size", "most"), [(3, MAX_HELD_POSTS), (60_000, MAX_HELD_BYTES // 60_000)])
async def test_a_client_waits_while_there_is_no_room_for_its_next_post(
    service: Service, shared: PostPool, size: int, most: int
) -> None:
    texts = [str(n).ljust(size, "x") for n in range(2 * most)]
    posts = HeldPosts("ann", shared)
    client = await typing(posts, *texts)
    assert (posts.count, client.done()) == (most, False)
    service.answers.set()
    await client
    await posts.stored()
    assert service.stored == texts
    assert (posts.count, posts.size_bytes, shared.held_bytes) == (0, 0, 0)


@pytest.mark.parametrize("size", [3, 60_000])
async def test_a_post_that_waits_for_room_is_stored_although_its_client_hangs_up(
    service: Service, shared: PostPool, size: int
) -> None:
    texts = [str(n).ljust(size, "x") for n in range(MAX_HELD_POSTS + 1)]
    posts = HeldPosts("ann", shared)
    client = await typing(posts, *texts)
    held = posts.count
    client.cancel()
    await asyncio.wait((client,))
    service.answers.set()
    await posts.stored()
    assert service.stored == texts[: held + 1], "it was read, and the next ones were not"


async def test_streams_that_hold_posts_leave_room_for_the_others(
    service: Service, shared: PostPool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(held_posts, "MAX_TOTAL_HELD_BYTES", 200_000)
    one, other = HeldPosts("ann", shared), HeldPosts("bob", shared)
    assert (await typing(one, LONG)).done()
    waiting = await typing(one, LONG)
    assert not waiting.done()
    assert (await typing(other, LONG)).done(), "it holds nothing"
    service.answers.set()
    await waiting


async def test_clients_that_stay_wait_at_the_total_and_lose_no_post(
    service: Service, shared: PostPool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(held_posts, "MAX_TOTAL_HELD_BYTES", 200_000)
    texts = [f"{n}{LONG}" for n in range(20)]
    clients = [await typing(HeldPosts("ann", shared), text) for text in texts]
    assert len(LONG) < shared.held_bytes <= 200_000
    service.answers.set()
    await asyncio.gather(*clients)
    await until(lambda: not shared.writers)
    assert service.stored == texts


@pytest.mark.parametrize("text", ["x", LONG], ids=["short", "long"])
async def test_clients_that_hang_up_leave_no_more_than_the_total_in_memory(
    service: Service, shared: PostPool, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture, text: str
) -> None:
    total_bytes = 300_000
    monkeypatch.setattr(held_posts, "MAX_TOTAL_HELD_BYTES", total_bytes)
    service.outcome = Outcome.NO_SPACE
    service.answers.set()
    tracemalloc.start()
    try:
        for n in range(300):
            client = await typing(HeldPosts("ann", shared), f"{n}{text}")
            client.cancel()
            await asyncio.wait((client,))
        service.writes.clear()
        gc.collect()
        used_bytes, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert used_bytes < 1.5 * total_bytes
    assert "a post of ann is dropped" in caplog.text


async def test_no_post_after_a_refused_one_is_stored(service: Service, shared: PostPool) -> None:
    posts = HeldPosts("ann", shared)
    for text in ("1", "2"):  # each in a write of its own
        await typing(posts, text)
    service.outcome = Outcome.DENIED
    service.answers.set()
    for use in (posts.stored(), posts.add("3")):
        with pytest.raises(CallFailed, match=str(denied("ann"))):
            await use
    assert service.stored == ["1"]
    assert shared.held_bytes == 0


async def test_an_unknown_outcome_is_raised_once_the_held_posts_are_stored(
    service: Service, shared: PostPool, caplog: pytest.LogCaptureFixture
) -> None:
    service.error = CallFailed(denied("ann").code, "GONE", "the session is forgotten", definite=False)
    posts = HeldPosts("ann", shared)
    for text in ("1", "2"):
        await typing(posts, text)
    service.answers.set()
    with pytest.raises(CallFailed, match="forgotten"):
        await posts.stored()
    assert service.stored == ["2"]
    assert "1 posts of ann may be missing: the session is forgotten" in caplog.text


async def test_a_process_that_ends_reports_what_it_has_not_stored(
    service: Service, shared: PostPool, caplog: pytest.LogCaptureFixture
) -> None:
    posts = HeldPosts("ann", shared)
    for text in ("1", "2"):
        await typing(posts, text)
    await shared.tasks.stop()
    assert "2 posts of ann may be missing: the process has stopped" in caplog.text


async def test_posts_wait_while_the_disks_are_full(
    service: Service, shared: PostPool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(held_posts, "NO_SPACE_PAUSE_SECONDS", 0)
    service.outcome = Outcome.NO_SPACE
    service.answers.set()
    posts = HeldPosts("ann", shared)
    await posts.add("one")
    for _ in range(10):
        await asyncio.sleep(0)
    service.outcome = Outcome.DONE
    service.writes.clear()
    await posts.stored()
    assert service.stored == ["one"]


async def test_one_writer_tries_for_all_while_the_disks_are_full(
    service: Service, shared: PostPool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each try adds an item to the log."""
    monkeypatch.setattr(held_posts, "NO_SPACE_PAUSE_SECONDS", 0)
    service.outcome = Outcome.NO_SPACE
    service.answers.set()
    texts = [str(n) for n in range(20)]
    for text in texts:
        await typing(HeldPosts("ann", shared), text)
    await until(lambda: len(service.writes) > 100)
    assert set(service.stored) == {"0"}
    service.outcome = Outcome.DONE
    service.writes.clear()
    await until(lambda: not shared.writers)
    assert service.stored == texts


async def test_the_next_writer_tries_if_a_post_is_denied_while_the_disks_are_full(
    service: Service, shared: PostPool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(held_posts, "NO_SPACE_PAUSE_SECONDS", 0)
    service.outcome = Outcome.NO_SPACE
    service.answers.set()
    for user in ("ann", "bob", "cora"):
        await typing(HeldPosts(user, shared), user)
    service.denied = "ann"
    await until(lambda: service.stored.count("bob") > 10)
    assert "cora" not in service.stored
