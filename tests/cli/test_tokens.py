"""The token of a registered name is whole, or there is none. tests/integration/test_account_commands.py uses them."""

import resource
from pathlib import Path

import click
import pytest

from tinysns.cli import token_files

CLUSTER = token_files.Cluster(frozenset(["ca"]), frozenset(["localhost:3016"]), frozenset())


@pytest.fixture(autouse=True)
def _home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))


def test_a_token_that_could_not_be_stored_leaves_no_file() -> None:
    first = token_files.store(CLUSTER, "ada", "first")
    soft, hard = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (2, hard))  # as on a full disk
    try:
        with pytest.raises(click.ClickException, match="cannot store the token"):
            token_files.store(CLUSTER, "ada", "partial")
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, (soft, hard))
    assert token_files.of_clusters("ada") == [first]
    assert (first.read_text(), first.stat().st_mode & 0o777) == ("first", 0o600)


def test_similar_names_share_no_file_even_on_a_case_insensitive_file_system() -> None:
    names = ("alice", "Alice", "alice.1", "alice.1.x", ".", "..")
    files = {name: [token_files.store(CLUSTER, name, name) for _ in range(11)] for name in names}
    assert len({str(file).lower() for own in files.values() for file in own}) == 11 * len(names)
    assert all(token_files.of_clusters(name) == own[::-1] for name, own in files.items())


def test_a_user_without_a_home_folder_has_no_tokens(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("XDG_CONFIG_HOME", "HOME"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr("os.getuid", lambda: 2_000_000_001)
    assert token_files.of_clusters("ada") == token_files.of_unknown_cluster("ada") == []
    with pytest.raises(click.ClickException, match="set XDG_CONFIG_HOME"):
        token_files.store(CLUSTER, "ada", "token")
