"""A plugin of pytest that gives each event loop an eager task factory, as a user's program or its framework may.

It needs Python 3.12 or newer: `python -m pytest -p tests.eager_tasks tests/client`.
"""

import asyncio

_init = asyncio.BaseEventLoop.__init__


def _init_eager(loop: asyncio.BaseEventLoop) -> None:
    _init(loop)
    loop.set_task_factory(asyncio.eager_task_factory)


def pytest_configure() -> None:
    asyncio.BaseEventLoop.__init__ = _init_eager
