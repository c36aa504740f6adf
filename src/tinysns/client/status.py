"""The name under which programs import `tinysns.operators.status` since release 0.1.0."""

from tinysns.operators.status import *  # noqa: F403
