"""The token of a registered name is whole, or there is none."""

import resource
from pathlib import Path

import click
import pytest

from tinysns.cli import tokens


def test_a_token_that_could_not_be_stored_is_created_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    soft, hard = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (0, hard))  # as on a full disk
    try:
        with pytest.raises(click.ClickException, match="cannot store the token"):
            tokens.prepare("ada")
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, (soft, hard))
    token = tokens.prepare("ada")
    assert len(token) >= 32
    assert tokens.prepare("ada") == token, "until it is known to be the name's"
    kept = tokens.keep("ada")
    assert (kept.read_text(), kept.stat().st_mode & 0o777) == (token, 0o600)
    assert [path.name for path in kept.parent.iterdir()] == [kept.name]


def test_a_user_without_a_home_folder_has_no_tokens(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("SNS_TOKEN", "XDG_CONFIG_HOME", "HOME"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr("os.getuid", lambda: 2_000_000_001)
    assert tokens.find("ada") == ""
    with pytest.raises(click.ClickException, match="set XDG_CONFIG_HOME"):
        tokens.prepare("ada")
