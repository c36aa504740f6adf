"""The four lessons. The steps of each are the same with and without its rule: only the masters differ (broken.py)."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import aclosing
from dataclasses import dataclass

from tinysns.client import Client, TimelinePost
from tinysns.client.low_level import timeline_batches
from tinysns.lessons.scene import ANN, BOB, LEADER, STANDBYS, Scene, is_answered
from tinysns.wire.v1 import master_pb2


@dataclass(frozen=True, slots=True)
class Lesson:
    question: str
    rule: str
    steps: Callable[[Scene], Awaitable[None]]
    why: str


async def _kill_leader_that_alone_has_the_post(scene: Scene) -> None:
    before = await scene.status(LEADER)
    scene.cut_off_leader()
    scene.say(f"The network between {LEADER} and the standbys is cut.")
    posting = scene.start_post()
    await scene.logs.wait_for_post(LEADER)
    if not await is_answered(posting):
        scene.say(f"{LEADER} has it in its log, and does not answer.")
    await scene.draw_logs()
    scene.kill_leader()
    await _let_client_retry(scene, posting)
    await scene.logs.wait_until_equal(*STANDBYS, after_term=before.term)
    scene.cluster.revive_host(LEADER)
    await scene.logs.wait_until_equal(LEADER, *STANDBYS)
    scene.say(f"{LEADER} returns, and takes over the log of the new leader.")
    await scene.draw_logs()
    await scene.read_all()


async def _kill_leader_before_its_answer(scene: Scene) -> None:
    scene.cut_off_leader(is_one_way=True)
    scene.say(f"The network drops all messages from the standbys to {LEADER}.")
    posting = scene.start_post()
    for host in (LEADER, *STANDBYS):
        await scene.logs.wait_for_post(host)
    scene.say(f"All three hosts have it in their logs. {LEADER} does not know that, and cannot answer.")
    await scene.draw_logs()
    scene.kill_leader()
    await _let_client_retry(scene, posting)
    await scene.logs.wait_until_equal(*STANDBYS)
    if await scene.logs.count_posts(STANDBYS[0]) > 1:
        scene.say("The second copy counts as a new post.")
    else:
        scene.say("The second copy has a known number, and no effect.")
    await scene.draw_logs()
    await scene.read_all()


async def _let_client_retry(scene: Scene, posting: "asyncio.Task[None]") -> None:
    if not posting.done():
        scene.say(f"{ANN}'s client sends the post again.")
    await posting


async def _post_while_bob_is_away(scene: Scene) -> None:
    bob = await scene.client(LEADER)
    async with bob.timeline(BOB, newest=1) as timeline:
        await scene.post()
        scene.receive(f"{BOB} has his timeline open on {LEADER}, and receives", [await anext(timeline)])
        await scene.logs.wait_until_equal(LEADER, *STANDBYS)
        scene.kill_leader()
    # An open timeline would resume at once. This one must be away during both posts.
    await scene.post()
    await scene.post()
    await scene.logs.wait_until_equal(*STANDBYS)
    await scene.draw_logs()
    async with bob.timeline(BOB, timeline.cursor) as timeline:
        posts = [await anext(timeline)]
        while not posts[-1].text.endswith("/3"):
            posts.append(await anext(timeline))
        scene.receive(f"{BOB}'s client opens the timeline on another host, and receives", posts)


async def _read_from_replaced_leader(scene: Scene) -> None:
    bob = await scene.client(LEADER)
    await scene.post()
    await scene.logs.wait_until_equal(LEADER, *STANDBYS)
    scene.cut_off_leader()
    scene.say(f"The network between {LEADER} and the standbys is cut.")
    new = await scene.new_leader()
    await scene.connect_ann(new)
    of_old, of_new = await scene.status(LEADER), await scene.status(new)
    still = f" {LEADER} still calls itself leader, in term {of_old.term}." if of_old.role == master_pb2.LEADER else ""
    scene.say(f"{new} is elected for term {of_new.term}.{still}")
    await scene.post()
    await scene.logs.wait_until_equal(*STANDBYS)
    await scene.draw_logs()
    scene.say(f"{BOB} opens his timeline on {LEADER}.")
    reading = scene.start(_first_posts(bob, scene.cluster.masters[LEADER]))
    await scene.status(LEADER, lambda status: status.open_streams or reading.done())
    if not await is_answered(reading):
        scene.cluster.cuts.remove_all()
        scene.say(f"{LEADER} does not answer. The cut ends.")
    scene.receive(f"{LEADER} answers", await reading)


async def _first_posts(bob: Client, master: str) -> list[TimelinePost]:
    """Return the posts that this master has for bob when it opens his timeline."""
    async with aclosing(timeline_batches(bob, BOB, only=[master])) as batches:
        return await anext(batches)


LESSONS = {
    "quorum": Lesson(
        "Why wait for other hosts?",
        "answer only after a quorum has the post",
        _kill_leader_that_alone_has_the_post,
        "A post that only the leader has is lost with the leader. Any two quorums share a host, and that host votes"
        " only for a candidate that has the post. So the acknowledgement waits for a quorum, and until then the client"
        " keeps the post.",
    ),
    "numbers": Lesson(
        "Why number each write?",
        "number each write",
        _kill_leader_before_its_answer,
        "A client without an answer cannot know whether its post is stored, so it must send it again. Each write has a"
        " session and a number, and all masters record which numbers they have applied. They answer a repeated write"
        " from that record, and store nothing.",
    ),
    "cursor": Lesson(
        "Why does a timeline need a cursor?",
        "resume from a cursor",
        _post_while_bob_is_away,
        "Others go on posting while a client changes its master, and the next master cannot know what the client has."
        " A post has the same position on all masters. So the client sends the position of its last post, the cursor,"
        " and the timeline continues after it.",
    ),
    "reads": Lesson(
        "Why can't a leader just answer a read?",
        "confirm leadership before a read",
        _read_from_replaced_leader,
        "A leader that is cut off does not notice at once that it was replaced; this lesson lengthens that moment. The"
        " post is stored, but the old leader's answer lacks it. So a quorum must confirm the leader before each read:"
        " no answer is better than an old one.",
    ),
}
"""By name, which is also that of the broken variant."""
