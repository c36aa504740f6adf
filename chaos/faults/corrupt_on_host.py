"""Flips bits in a master's database, in place, and prints the time and the evidence. Runs on a host as root:

    PYTHON -c "$(cat corrupt_on_host.py)" DATABASE SEED

It flips at most one bit in a page, because two could cancel out in the checksum, and takes many pages, because a
checkpoint may overwrite a page before the master has read it. The script needs nothing but Python 3.9 or newer.
"""

import os
import random
import re
import sys
import time

PAGE_BYTES = 4096
MAX_PAGES = 16  # with a flip in the text of a post, and as many with a flip anywhere
_MAX_SEARCHED_PAGES = 20_000
_TEXT = re.compile(rb"chaos-\d{8}-\d{6}/")  # the start of each post of a run


def main(database: str, seed: str) -> None:
    chance = random.Random(seed)
    with open(database, "r+b", buffering=0) as file:
        descriptor = file.fileno()
        count = os.fstat(descriptor).st_size // PAGE_BYTES
        pages = chance.sample(range(count), min(count, _MAX_SEARCHED_PAGES))
        in_texts = bits_in_texts(descriptor, pages, chance)
        others = [page for page in pages if page not in in_texts][:MAX_PAGES]
        bits = in_texts | {page: chance.randrange(8 * PAGE_BYTES) for page in others}
        print(f"{time.time():.9f}")
        for page, bit in bits.items():
            offset = page * PAGE_BYTES + bit // 8
            os.pwrite(descriptor, bytes([os.pread(descriptor, 1, offset)[0] ^ 1 << bit % 8]), offset)
        os.fsync(descriptor)
    print(f"flipped one bit in each of {len(bits)} of the {count} pages of {database}, {len(in_texts)} in posts")


def bits_in_texts(descriptor: int, pages: list[int], chance: random.Random) -> dict[int, int]:
    """Return a bit in the text of a post, by page. Flipped, it leaves valid UTF-8, which only a checksum can reject."""
    bits: dict[int, int] = {}
    for page in pages:
        if len(bits) == MAX_PAGES:
            break
        if texts := list(_TEXT.finditer(os.pread(descriptor, PAGE_BYTES, page * PAGE_BYTES))):
            bits[page] = 8 * chance.randrange(*chance.choice(texts).span())
    return bits


if __name__ == "__main__":
    main(*sys.argv[1:])
