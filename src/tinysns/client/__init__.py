"""The client library: writes that take effect once, timelines that resume, and errors that say what took effect."""

from tinysns.client.blocking import BlockingClient
from tinysns.client.client import Client
from tinysns.client.errors import CursorAhead, Definite, Indefinite, Refusal, SnsError, Unreachable
from tinysns.client.limits import Limits
from tinysns.client.pages import UpgradeNeeded
from tinysns.client.results import Listing, PostPage, TimelinePost, UserPage
from tinysns.client.routes import Route
from tinysns.client.session import Session
from tinysns.client.waits import Wait

__all__ = [
    "BlockingClient",
    "Client",
    "CursorAhead",
    "Definite",
    "Indefinite",
    "Limits",
    "Listing",
    "PostPage",
    "Refusal",
    "Route",
    "Session",
    "SnsError",
    "TimelinePost",
    "Unreachable",
    "UpgradeNeeded",
    "UserPage",
    "Wait",
]
