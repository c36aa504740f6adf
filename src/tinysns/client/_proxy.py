"""The inner parts of the client that the course gateway of a router uses (router/proxy.py).

The gateway gets its route from the router's own table, and forwards messages without parsing them. So it cannot use
`Client`. The router imports no other private module of this package, and `make lint` checks that.
"""

from tinysns.client._links.calls import read
from tinysns.client._links.link import Link
from tinysns.client._links.picker import Picker
from tinysns.client._links.pool import Pool
from tinysns.client._links.stream import FAILURES
from tinysns.client._reads.cursor import Cursor
from tinysns.client._reads.timeline import State, Subscription
from tinysns.client._writes.outbox import Outbox

__all__ = ["FAILURES", "Cursor", "Link", "Outbox", "Picker", "Pool", "State", "Subscription", "read"]
