"""Posts that were read from a stream are stored, also when their client has gone; how many are held has a limit."""

import asyncio
from collections.abc import AsyncIterator

import pytest

from tinysns.course import held_posts
from tinysns.course.held_posts import MAX_HELD_BYTES, MAX_HELD_POSTS, HeldPosts, PostPool
from tinysns.domain.writes import Answer, Outcome, Post, check_write
from tinysns.rpc.failures import CallFailed, denied
from tinysns.runtime.tasks import Tasks


class Service:
    """Answers no write before it is told to."""

    def __init__(self) -> None:
        self.answers = asyncio.Event()
        self.error: CallFailed | None = None
        self.outcome = Outcome.DONE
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
        return Answer(self.outcome)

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


async def test_all_streams_together_are_bounded_and_none_waits_for_others(
    service: Service, shared: PostPool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(held_posts, "MAX_TOTAL_HELD_BYTES", 10)
    one, other = HeldPosts("ann", shared), HeldPosts("bob", shared)
    assert (await typing(one, "12345678")).done()
    waiting = await typing(one, "123")
    assert not waiting.done()
    assert (await typing(other, "123")).done(), "it holds nothing"
    service.answers.set()
    await waiting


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


async def test_posts_continue_after_one_with_an_unknown_outcome(
    service: Service, shared: PostPool, caplog: pytest.LogCaptureFixture
) -> None:
    service.error = CallFailed(denied("ann").code, "GONE", "the session is forgotten", definite=False)
    posts = HeldPosts("ann", shared)
    for text in ("1", "2"):
        await typing(posts, text)
    service.answers.set()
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
