"""Errors that clients import as well as servers. This module must import nothing that only Linux has."""


class CannotStart(Exception):
    """An operator must change something before this process can start.

    str() is the problem, a semicolon, and the remedy. `sns why` prints the remedy as the next step.
    """
