"""Open timelines: the way of a post from the log to the streams of its author's followers.

    applied entries                           SQLite
          |                                      |
       hub.py  <-- audience.py              opening.py  <-- read_queue.py
          |        who follows                   |          admits the queries
       fan_out.py: in turns                      |
          |                                      |
       subscription.py: a queue for each         |
          |                                      |
          | live items                           | stored items, in pages
          v                                      v
       timeline.py: joins both, without a gap or a duplicate (progress.py, framing.py)
          |
          | news (news.py)
          v
       feed.py: the timelines of one stream, in turns (message_size.py)
          |
          v
       shared_stream.py, ../v1.py or ../course_backend.py: writes the stream

All timelines share the items (batches.py), and the delivery of a live one.
gaps.py ends a timeline whose deletions are not all known.
budget.py limits the memory of all that waits on this way.
"""
