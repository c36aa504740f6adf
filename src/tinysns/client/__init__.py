"""The client library: writes that take effect once, timelines that resume, and errors that say what took effect."""

from tinysns.client.blocking import BlockingClient
from tinysns.client.client import Client
from tinysns.client.errors import (
    CursorAhead,
    Definite,
    Forgotten,
    Indefinite,
    Reason,
    Refusal,
    ReloadNeeded,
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
from tinysns.client.user import BlockingUser, User
from tinysns.client.waits import Wait
from tinysns.domain.addresses import BadAddress
from tinysns.domain.writes import Answer, Outcome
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
    "Forgotten",
    "Indefinite",
    "Limits",
    "Listing",
    "NotConfigured",
    "Outcome",
    "PostPage",
    "Reason",
    "Refusal",
    "ReloadNeeded",
    "Route",
    "Session",
    "SnsError",
    "Timeline",
    "TimelinePost",
    "UnknownOutcome",
    "Unreachable",
    "UpgradeNeeded",
    "User",
    "UserPage",
    "Wait",
]
