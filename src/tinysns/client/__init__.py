"""The client library: writes that take effect once, timelines that resume, and errors that say what took effect."""

from tinysns.client.blocking import BlockingClient
from tinysns.client.blocking_user import BlockingUser
from tinysns.client.client import Client
from tinysns.client.errors import (
    CursorAhead,
    Definite,
    Forgotten,
    Indefinite,
    Reason,
    Refusal,
    SnsError,
    UnknownOutcome,
    Unreachable,
    UpgradeNeeded,
)
from tinysns.client.limits import Limits
from tinysns.client.results import DeletedPost, Listing, PostPage, TimelinePost, UserPage
from tinysns.client.route import Route
from tinysns.client.session import Session
from tinysns.client.timeline import BlockingTimeline, Timeline
from tinysns.client.user import User
from tinysns.client.waits import Wait
from tinysns.domain.addresses import BadAddress
from tinysns.domain.writes import Answer, Follow, Login, Outcome, Post, Register, Unfollow
from tinysns.runtime.discovery import NotConfigured

__all__ = [
    "Answer",
    "BadAddress",
    "BlockingClient",
    "BlockingTimeline",
    "BlockingUser",
    "Client",
    "CursorAhead",
    "Definite",
    "DeletedPost",
    "Follow",
    "Forgotten",
    "Indefinite",
    "Limits",
    "Listing",
    "Login",
    "NotConfigured",
    "Outcome",
    "Post",
    "PostPage",
    "Reason",
    "Refusal",
    "Register",
    "Route",
    "Session",
    "SnsError",
    "Timeline",
    "TimelinePost",
    "Unfollow",
    "UnknownOutcome",
    "Unreachable",
    "UpgradeNeeded",
    "User",
    "UserPage",
    "Wait",
]
