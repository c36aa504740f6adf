"""Reads a whole timeline from one master, with a new client."""

from collections.abc import Sequence

from chaos.history import Recorder
from chaos.loop import complete
from tinysns.client import Client, Limits, SnsError

# For each part of a timeline. After an hour of follows and unfollows, a busy machine can need more than the default of
# ten seconds.
_DEADLINE_SECONDS = 120.0


def reread(routers: Sequence[str], user: str, master: str, recorder: Recorder) -> str:
    """Record all posts that `master` ("address:port") shows to `user`. Return "", or why it could not be read."""
    recorder.write("reread", user=user, master=master)
    problem = ""
    try:
        complete(_reread(routers, user, master, recorder))
    except SnsError as e:
        problem = str(e)
    recorder.write("end", problem=problem)
    recorder.close()
    return problem


async def _reread(routers: Sequence[str], user: str, master: str, recorder: Recorder) -> None:
    async with Client(routers, limits=Limits(deadline_seconds=_DEADLINE_SECONDS)) as client:
        for post in await client.history(user, only=(master,)):
            recorder.write("got", p=post.position, a=post.author, x=post.text)
