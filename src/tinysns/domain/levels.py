"""The level of a cluster: which log items all of its members can apply, and by which rules.

A release skips items that it does not know, and would then differ from the other members. So a master uses a feature
only at the level that brings it. The state holds the level, and only a log entry raises it (master/levels.py).

A new cluster starts at the newest level. The data of an earlier release starts at the level of that release. It rises
when the operator gives up the rollback, because earlier releases do not open a state of a higher level. A level that
rose by itself would end the rollback without a warning.
"""

from tinysns.domain.names import Refused

OLDEST = 2
"""Release 0.2.0 and earlier: commands."""
REMOVALS = 3
"""Release 0.3.0: deletions and expiries."""
ONE_LIMIT = 4
"""Release 0.4.0: posts expire by the limit in the state, whichever limit they carry (storage/retention.py)."""
ALL_NUMBERED = 5
"""Release 0.5.0: deletions and writes with keys have numbers in the session of their caller.

Masters accept these at any level, because no rule differs and every release that can run beside this one applies them.
"""
WHOLE_DAY = 6
"""Release 0.10.0: sessions and keys last a day, deletions are kept, and there are sign-ups and operators' tokens.

Each master also adds checksums to the pages of its database (replication/converter.py).
"""
NEWEST = WHOLE_DAY


class LevelTooLow(Refused):
    """A write needs a higher level than this master has applied."""
