"""The links to the masters. Each link has one stream for writes and one for timelines.

read_limit.py                         limits the reads in flight
calls.py                              repeats a read on one link after the other
picker.py                             chooses the link for a call, and queues callers (resends.py: abandoned writes)
balancer.py                           chooses the least loaded master for a read
hedges.py                             sends a late read to a further master
pool.py                               opens and closes links; homes.py says which ones, and moves timelines
link.py                               the states of one connection
write_stream.py, timeline_stream.py   its two streams, on stream.py
watchdog.py, timeout.py               notice a silent master
retry.py                              decides whether and when failed work is tried again
timing.py                             the durations, except those shared with the servers (domain/pace.py)
"""
