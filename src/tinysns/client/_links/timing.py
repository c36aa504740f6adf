"""All durations of the client. Programs can set only those in limits.py; the servers' are in domain/pace.py."""

# -- retries (retry.py): the first pause, and the longest one outside a crowd ----------------------------------------

CALL_PAUSES_SECONDS = 0.005, 0.2  # of a link whose master has failed a call or a health check
ROUTER_PAUSES_SECONDS = 0.02, 0.5  # after each router has failed
DIAL_PAUSES_SECONDS = 0.05, 2.0  # after a link has ended
MOVE_PAUSES_SECONDS = 0.1, 30.0  # before timelines move to their home; it grows while that refuses them

# -- the timeout (timeout.py) ------------------------------------------------------------------------------------------

MAX_ANSWER_SECONDS = 5.0  # neither slow masters nor a crowd raise the timeout further
LEARNED_SECONDS = 3.0  # a raised timeout falls back if no answer has needed it for so long, plus twice its length
PROCESSING_SECONDS = 0.005  # the part of a round trip that the two processes may need, and not the line
PACKET_SECONDS = 0.0002, 0.034  # the shortest and the longest time for 1 KiB: 40 Mbit/s and 240 kbit/s
MAX_PATIENCE_SECONDS = 3.0  # a read on a master that is known to be slow triggers a health check after this time
PROMPT_BATCH_SECONDS = 1.0  # `post_all` puts more bytes in flight while its batches are answered within this time

# -- load balancing (balancer.py, hedges.py) ---------------------------------------------------------------------------

LATENCY_DECAY_SECONDS = 2.0  # the time constant with which a client forgets latencies, and its own load
FAILURE_PENALTY_SECONDS = 1.0  # a failed read counts as a response with this latency
TOLERATED_LATENCY_SECONDS = 0.05  # a client that is not busy treats all lower latencies as equal
MIN_LATENCY_SECONDS = 0.001  # the same for a busy client, so that outstanding reads also count on a new link
RECENT_SECONDS = 5.0  # for so long, a slow response keeps hedges away from its master
SECONDS_PER_HEDGE = 10.0  # in this time, a client earns one hedge without a read

# -- masters -----------------------------------------------------------------------------------------------------------

PREFERRED_MASTER_SECONDS = 0.02  # how long a new client waits for the preferred master once another one is connected
SILENT_LINK_SECONDS = 2.0  # a connection is replaced if it stays silent for so long after the timeout of a health check
IDLE_LINK_SECONDS = 10.0  # a third link is closed after so long without calls
IDLE_STREAM_SECONDS = 10.0  # without writes, their stream is closed: it takes 30 KiB on each side, and opens in 1 ms
KEPT_WRITES_SECONDS = 10.0  # between two health checks of a slow master that has only abandoned writes (resends.py)
DEADLINE_SLACK_SECONDS = 0.02  # a master gets so much more time than a read has, so that the client's timer ends first
MAX_SENT_DEADLINE_SECONDS = 86_400.0  # the wire cannot carry every number; a read is tried again after this time
AVOID_SECONDS = 10.0  # for so long, work prefers other masters to one that has failed it, unless the term changes

# -- routers -----------------------------------------------------------------------------------------------------------

ROUTER_ANSWER_SECONDS = 1.0
MAX_TIMEOUT_FACTOR = 16  # that time doubles with each failure up to this factor, for routers that are busy or far away
# Delay before one more router is asked. On the same network, a router answers in 5 ms. Each router that is asked counts
# this client in its load balancing, so ask few.
NEXT_ROUTER_SECONDS = 0.01
LOOKOUT_PAUSES_SECONDS = 0.5, 30.0  # after no second router has answered: a firewall may block them for good
LOWER_TERM_SECONDS = 3.0  # if only lower terms arrive for so long, the cluster is a new one
LEADERLESS_SECONDS = 5.0  # a client leaves a router that names no leader for so long: its host may have been removed
