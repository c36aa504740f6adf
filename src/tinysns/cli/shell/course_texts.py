"""The exact output of the course's starter client, so that scripts can compare the two programs.

That client also prints a NUL character after the time and an empty line after each post. This shell omits both.
"""

import time

from tinysns.cli.reading import printable
from tinysns.client import Listing, TimelinePost
from tinysns.domain.writes import Outcome

TITLE = """
========= TINY SNS CLIENT =========
 Command Lists and Format:
 FOLLOW <username>
 UNFOLLOW <username>
 LIST
 TIMELINE
====================================="""
PROMPT = "Cmd> "
COMPLETED = "Command completed successfully"
IN_THE_TIMELINE = "Now you are in the timeline"
NO_SUCH_COMMAND = "Invalid Command"
NO_ARGUMENT = "Invalid Input -- No Arguments Given"
INVALID_COMMAND = "Command failed with invalid command"
INVALID_USERNAME = "Command failed with invalid username"
ALREADY_EXISTS = "Input username already exists, command failed"
UNKNOWN_REASON = "Command failed with unknown reason"
BACKLOG_POSTS = 20  # shown before new posts


def welcome(user: str, outcome: Outcome) -> str:
    """Return the reply text for a login."""
    return f"Welcome Back {user}" if outcome is Outcome.WELCOME_BACK else "Login Successful!"


def listing(found: Listing) -> str:
    """Format the answer to LIST. A comma follows each name, even the last."""
    users, followers = ("".join(f"{name}, " for name in names) for names in (found.users, found.followers))
    return f"All users: {users}\nFollowers: {followers}"


def post(found: TimelinePost) -> str:
    """Format a post on one line, with local time and without control characters."""
    return f"{found.author}({time.ctime(found.time_unix_ns / 1e9)}) >> {printable(found.text)}"
