"""Errors that clients import as well as servers. This module must import nothing that only Linux has."""

from tinysns.domain.advice import with_remedy
from tinysns.domain.problems import Code, Problem


class CannotStart(Exception):
    """An operator must change something before this process can start. str() says what.

    A server passes a Problem, which `sns status` and `sns why` show. A command can pass its whole message.
    """

    def __init__(self, why: Problem | str) -> None:
        self.problem = why if isinstance(why, Problem) else Problem(Code.START_FAILED, why)
        super().__init__(with_remedy(why) if isinstance(why, Problem) else why)
