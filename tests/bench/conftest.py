"""Fixtures that the tests of the chaos runner share with these."""

from tests.chaos.conftest import empty_picture

__all__ = ["empty_picture"]
