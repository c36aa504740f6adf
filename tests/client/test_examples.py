"""Run the Python examples of docs/using.md, with only the address and `print` replaced."""

import asyncio
import re
from pathlib import Path

from tests.client.double import Cluster
from tests.waiting import until
from tinysns.domain.writes import Follow, Login

PAGE = Path(__file__).parents[2] / "docs" / "using.md"
SERVICE = '["10.67.0.11:3016"], ca="/var/lib/tinysns-lab/pki/ca.pem"'


async def test_the_examples_do_what_the_page_says() -> None:
    in_asyncio, blocking = re.findall(r"```python\n(.*?)```", PAGE.read_text(), re.DOTALL)
    printed: list[tuple[object, ...]] = []
    names = {"print": lambda *words: printed.append(words)}
    async with Cluster() as cluster:
        cluster.write(Login("ann"), Login("bob"), Follow("bob", "ann"))
        in_asyncio, blocking = (
            source.replace(SERVICE, repr(cluster.router_addresses)) for source in (in_asyncio, blocking)
        )
        assert "asyncio.run(main())" in in_asyncio
        exec(in_asyncio.replace("asyncio.run(main())", ""), names)
        running = asyncio.create_task(names["main"]())
        await until(lambda: len(printed) >= 1000 or running.done())
        assert not running.done(), running.result()
        running.cancel()
        await asyncio.wait((running,))
        assert [words[1:] for words in printed] == [("ann", f"post {n}") for n in range(1000)]
        printed.clear()
        await asyncio.to_thread(exec, blocking, names)
        assert printed[-2:] == [("ann", "hello"), ("ann", "again")]


def test_the_first_example_has_ten_lines() -> None:
    first = re.findall(r"```python\n(.*?)```", PAGE.read_text(), re.DOTALL)[0]
    assert len([line for line in first.splitlines() if line.strip()]) == 10
