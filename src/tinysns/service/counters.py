"""Counters of a master's service, for its status and for routing by load."""

from collections.abc import Callable
from dataclasses import dataclass, field

from tinysns.service.requests import Requests
from tinysns.service.saturation import Saturation


@dataclass(slots=True)
class Counters:
    """Totals since the process started, except for `open_streams`."""

    open_streams: int = 0
    """open timelines"""
    posts_delivered: int = 0
    """posts sent to timelines, counted once for each timeline"""
    local_reads: int = 0
    """reads of any kind that have passed the read barrier"""
    requests: Requests = field(default_factory=Requests)
    saturation: Saturation = field(default_factory=Saturation)
    on_streams: Callable[[], None] = field(default=lambda: None, repr=False, compare=False)
    """called after each change of `open_streams`; must return quickly"""

    def add_streams(self, count: int) -> None:
        self.open_streams += count
        self.on_streams()
