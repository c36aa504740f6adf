"""Make a call with one answer, such as a page, on one master after the other."""

from collections.abc import Callable

from tinysns.client._links.link import A, Method, Q
from tinysns.client._links.picker import Picker
from tinysns.client._links.retry import Work, raise_if_final
from tinysns.client._links.stream import FAILURES
from tinysns.client.waits import Waiting


async def read(
    picker: Picker,
    waiting: Waiting,
    method: "Method[Q, A]",
    request: Q,
    token: str = "",
    on_error: Callable[[BaseException], None] = lambda _: None,
    work: Work = Work.READ,
) -> A:
    """Return the first answer. This never gives up, so the caller must set a deadline.

    Raise Definite if all masters would return the same error; its cause is the error of the master. `on_error` gets
    the error of each failed try, and may raise.
    """
    while True:
        link = await picker.pick_for_read(work, waiting)
        try:
            answer = await link.call(method, request, token)
        except FAILURES as e:
            on_error(e)
            raise_if_final(e)
            waiting.reason = link.describe(e)
            link.note_failure(work, e)
        else:
            link.pauses.note_success(work)
            return answer
