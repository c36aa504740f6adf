"""How a process reports that it needs an operator, and how long the next start of a master waits.

A process uses this module when its libraries cannot be loaded, so it imports nothing.
"""

USAGE_STATUS = 2  # the exit status of a process that cannot start before an operator changes something
# The delays after that exit status. The first retry is quick: the process that was just killed may still hold the port.
OPERATOR_BACK_OFF_SECONDS = (0.1, 1.0, 5.0, 10.0, 30.0)
