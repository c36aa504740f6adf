"""Collections skip old objects, and cycles among those are still freed."""

import subprocess
import sys

PROGRAM = """
import asyncio, gc
from tinysns.runtime import garbage

async def main():
    garbage._CHECK_SECONDS = 0.01
    garbage._OBJECTS_PER_TASK = 10**9
    task = asyncio.create_task(garbage.keep_pauses_short())
    await asyncio.sleep(0)
    cycles = [[] for _ in range(500_000)]
    assert len(gc.get_objects()) < 200_000, "a collection would visit all objects"
    for cycle in cycles:
        cycle.append(cycle)
    gc.collect()
    del cycles, cycle
    assert gc.get_freeze_count() > 500_000
    garbage._OBJECTS_PER_TASK = 100
    async with asyncio.timeout(60):
        while gc.get_freeze_count() > 100_000:
            await asyncio.sleep(0.01)

asyncio.run(main())
"""


def test_collections_skip_old_objects_until_cycles_pile_up_among_them() -> None:
    done = subprocess.run([sys.executable, "-c", PROGRAM], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
