"""Let a few timelines cost a master as much as a large audience. Servers import this module, so it imports little."""

import time
from collections.abc import Callable

from tests.chaos.planted.planting import bug

OFFER_SECONDS = 0.1


@bug("master", "tinysns.service.timelines.subscription:Subscription.offer")
def compute_at_each_offer(offer: Callable[..., bool], *arguments: object) -> bool:
    end = time.monotonic() + OFFER_SECONDS
    while time.monotonic() < end:
        pass
    return offer(*arguments)
