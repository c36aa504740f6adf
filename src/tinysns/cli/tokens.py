"""The tokens of registered names: $SNS_TOKEN, or a file for each name that only its owner can read.

There is no option for a token, because all users of a machine can read command lines.
"""

import contextlib
import os
from pathlib import Path
from urllib.parse import quote

import click

from tinysns.cli.client_config import SettingsMissing
from tinysns.rpc.bearer import check_token
from tinysns.runtime.text_files import BYTE_ORDER_MARK, read_text

_BITS = 256


class _NoHome(click.ClickException):
    """There is no folder for tokens."""


def find(user: str) -> str:
    """Return the token of this name, or an empty string. Raise SettingsMissing if it cannot be used."""
    where, token = "SNS_TOKEN", os.environ.get("SNS_TOKEN", "")
    try:
        if not token:
            where = str(_path(user))
            token = read_text(_path(user))
        token = token.removeprefix(BYTE_ORDER_MARK).strip()
        check_token(token)
    except OSError as e:
        if not os.path.isfile(where):  # also if its folder is closed: most names need no token
            return ""
        raise SettingsMissing(f"cannot read the token in {where}: {e.strerror}") from None
    except _NoHome:
        return ""
    except ValueError as e:
        raise SettingsMissing(f"{where}: {e}") from None
    return token


def prepare(user: str) -> str:
    """Store a new token before it is sent, and return it. Raise click.ClickException.

    Until `keep`, each call returns the same token, because an earlier attempt may have registered it.
    """
    import secrets  # slow to import, and needed only here
    import tempfile

    draft = _path(user).with_suffix(".next")
    try:
        draft.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        # Link the file only when it is complete: an empty or partial token would not protect the name.
        with tempfile.NamedTemporaryFile("w", dir=draft.parent) as file:
            file.write(secrets.token_urlsafe(_BITS // 8))
            file.flush()
            with contextlib.suppress(FileExistsError):
                os.link(file.name, draft)
        return draft.read_text()
    except OSError as e:
        raise click.ClickException(
            f"cannot store the token in {draft.parent} ({e.strerror}); set XDG_CONFIG_HOME to another folder"
        ) from None


def keep(user: str) -> Path:
    """Make the prepared token the current one, and return its file."""
    return _path(user).with_suffix(".next").replace(_path(user))


def delete(user: str) -> None:
    with contextlib.suppress(_NoHome):
        _path(user).unlink(missing_ok=True)


def _path(user: str) -> Path:
    try:
        home = os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config"
    except RuntimeError:  # a user id without an entry in /etc/passwd, as in containers
        raise _NoHome("this user has no home folder for tokens; set XDG_CONFIG_HOME to a folder") from None
    return Path(home, "tinysns", "tokens", f"{quote(user, safe='')}.token")
