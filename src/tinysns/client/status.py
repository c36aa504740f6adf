"""Another name of `tinysns.operators.status`, for programs that import it from here."""

from tinysns.operators.status import *  # noqa: F403
