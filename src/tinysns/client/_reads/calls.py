"""Make a call with one answer, such as a page, on one master after the other."""

from collections.abc import Callable

from tinysns.client._links.link import A, Method, Q
from tinysns.client._links.masters import Masters
from tinysns.client._links.retrying import Tries, raise_if_final
from tinysns.client._links.stream import FAILURES
from tinysns.client.waits import Waiting


async def read(
    masters: Masters,
    waiting: Waiting,
    method: "Method[Q, A]",
    request: Q,
    try_seconds: float,
    token: str = "",
    on_error: Callable[[BaseException], None] = lambda _: None,
) -> A:
    """Return the first answer. This never gives up, so the caller must set a deadline.

    Raise Definite if all masters would return the same error; its cause is the error of the master. `on_error` gets
    the error of each failed try, and may raise.
    """
    tries = Tries(masters, waiting)
    while True:
        link = await masters.pick_for_read(tries.avoid)
        try:
            return await link.call(method, request, try_seconds, token)
        except FAILURES as e:
            on_error(e)
            raise_if_final(e)
            await tries.failed(link, e)
