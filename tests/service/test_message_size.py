"""Messages of timelines are short on a slow line, and long on a fast one."""

import pytest

from tests.service.support import Member, NativeTimeline
from tinysns.service.timelines import message_size
from tinysns.service.timelines.message_size import MAX_BYTES, MIN_BYTES, MessageSize


@pytest.mark.parametrize(("kbit", "expected_bytes"), [(256, MIN_BYTES), (2_000, 39_000), (100_000, MAX_BYTES)])
def test_the_limit_follows_the_line_and_starts_again_after_a_pause(kbit: int, expected_bytes: int) -> None:
    now = 0.0
    size = MessageSize(lambda: now)
    for _ in range(500):
        sent_bytes = size.limit_bytes
        size.note_sent(sent_bytes)
        now += 8 * sent_bytes / (1000 * kbit)
    assert size.limit_bytes == pytest.approx(expected_bytes, rel=0.05)
    now += 60
    assert size.limit_bytes == MIN_BYTES


async def message_sizes(timeline: NativeTimeline, posts: int) -> list[int]:
    sizes = []
    while posts:
        message = await timeline.call.read()
        posts -= len(message.posts)
        sizes.append(message.ByteSize())
    return sizes


@pytest.mark.parametrize("text", ["x" * 4000, "\N{GRINNING FACE}" * 1000], ids=["ascii", "wide"])
async def test_live_and_stored_posts_begin_in_short_messages(master: Member, text: str) -> None:
    await master.login("ann", "bob")
    await master.follow("bob", "ann")
    async with NativeTimeline(master, "bob") as live:
        await master.post("ann", *[text] * 100)
        assert max(await message_sizes(live, 100)) <= MIN_BYTES
    async with NativeTimeline(master, "bob") as stored:
        assert max(await message_sizes(stored, 100)) <= MIN_BYTES


async def test_messages_grow_while_a_stream_takes_them(master: Member, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(message_size, "_RECENT_SECONDS", 3600.0)  # a busy machine is like a slow line
    await master.login("ann", "bob")
    await master.follow("bob", "ann")
    async with NativeTimeline(master, "bob") as live:
        for _ in range(2):
            await master.post("ann", *["x" * 4000] * 200)
        assert max(await message_sizes(live, 400)) > MIN_BYTES
    async with NativeTimeline(master, "bob") as stored:
        assert max(await message_sizes(stored, 400)) > MIN_BYTES
