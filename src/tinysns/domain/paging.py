"""The limits of pages. The client and the masters check them before they do any work."""

from tinysns.domain.names import Refused, check_name

DEFAULT_LIMIT = 20
# A request for a longer page is rejected. A page of long posts ends early (storage/pages.py).
MAX_PAGE_POSTS = 1_000
MAX_PAGE_USERS = 10_000  # 645 KiB with the longest names


def check_post_page(user: str, cursor: int, limit: int) -> None:
    """Raise Refused unless these arguments describe a page of posts."""
    check_name(user)
    _check_limit(limit, MAX_PAGE_POSTS, "posts")
    if not 0 <= cursor < 1 << 64:
        raise Refused(f"a cursor is the position of a post, or 0 for the first page, not {cursor}")


def check_user_page(user: str | None, cursor: str, limit: int, prefix: str) -> None:
    """Raise Refused unless these arguments describe a page of names. `user` is None for the list of all users."""
    for name in (user, cursor or None, prefix or None):
        if name is not None:
            check_name(name)
    _check_limit(limit, MAX_PAGE_USERS, "users")


def _check_limit(limit: int, max_limit: int, what: str) -> None:
    if not 1 <= limit <= max_limit:
        raise Refused(f"a page has 1 to {max_limit} {what}, not {limit}; use its cursor to read more")
