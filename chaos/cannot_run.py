"""The error that ends a command with a message for its user."""


class CannotRun(Exception):
    """The command cannot start or finish. str() is a sentence that says what to do."""
