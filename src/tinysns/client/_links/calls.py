"""Make a call with one answer, such as a page, on one master after the other."""

from collections.abc import Callable
from contextlib import closing

from tinysns.client._links.link import A, Link, Method, Q
from tinysns.client._links.picker import Picker
from tinysns.client._links.retry import Work, raise_if_final
from tinysns.client._links.stream import FAILURES
from tinysns.client._links.timeout import sent_seconds
from tinysns.client.waits import Waiting
from tinysns.runtime.limiter import Deadline


async def read(
    picker: Picker,
    waiting: Waiting,
    method: "Method[Q, A]",
    request: Q,
    token: str = "",
    on_error: Callable[[BaseException], None] = lambda _: None,
    work: Work = Work.READ,
    deadline: Deadline | None = None,
) -> A:
    """Return the first answer. This never gives up, so the caller must set a time limit.

    `deadline`: the end of that limit, for the master. If it is finite, raise Shed when all masters shed load.

    Raise Definite if all masters would return the same error; its cause is the error of the master. `on_error` gets
    the error of each failed try, and may raise.
    """
    rerouted: Link | None = None
    while True:
        link = rerouted or await picker.pick_for_read(work, waiting)
        limit_seconds = sent_seconds(deadline)
        try:
            with closing(picker.balancer.begin(link.load)) as attempt:
                answer = await link.call(method, request, token, limit_seconds)
                attempt.note_response()
        except FAILURES as e:
            on_error(e)
            raise_if_final(e)
            waiting.reason = link.describe(e)
            rerouted = await picker.reroute(work, link, e, has_deadline=limit_seconds is not None)
        else:
            link.pauses.note_success(work)
            return answer
