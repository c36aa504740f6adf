"""The commands, as people and scripts use them: what they print, and with which status they end."""

import json
import re
import subprocess
import sys
import threading
from functools import partial
from typing import IO

import pytest

from tests.cli.conftest import Sns
from tests.cli.terminal import piped
from tests.client.double import NOWHERE, Service
from tinysns import __version__
from tinysns.cli import client_config, running
from tinysns.cli.reading import printable
from tinysns.client import Limits
from tinysns.domain.writes import Follow, Login

FRIENDS = (Login("ada"), Login("bob"), Follow("bob", "ada"))


def test_a_follower_reads_the_post_of_an_author(service: Service, sns: Sns) -> None:
    assert sns("login", "ada").output == "Login Successful!\n"
    assert sns("login", "ada").output == "Welcome Back ada\n"
    assert sns("login", "bob").exit_code == 0
    assert sns("follow", "bob", "ada").output == "bob follows ada\n"
    position = json.loads(sns("post", "ada", "hello", "--json").output)["position"]
    assert sns("timeline", "bob").output.endswith(" ada: hello\n")
    assert json.loads(sns("timeline", "bob", "--json").output) == {
        "position": position, "author": "ada", "text": "hello", "time_unix_ns": 1,
    }  # fmt: skip
    assert sns("timeline", "bob", "--after", str(position)).output == ""
    assert json.loads(sns("list", "ada", "--json").output) == {
        "user": "ada", "users": ["ada", "bob"], "followers": ["ada", "bob"], "following": [],
    }  # fmt: skip
    assert "followers: ada bob" in sns("list", "ada").output
    assert sns("unfollow", "bob", "ada").output == "bob has unfollowed ada\n"


def test_every_line_of_standard_input_is_a_post(service: Service, sns: Sns) -> None:
    service.write(Login("ada"))
    lines = [f"line {n}" for n in range(500)]
    result = sns("post", "ada", "-", input="\n".join([*lines, "", ""]))
    assert result.output == "posted 500 lines\n"
    assert service.cluster.posted == lines


def test_standard_input_from_a_pipe_is_posted_as_it_comes(service: Service, sns: Sns) -> None:
    service.write(*FRIENDS)
    with piped("timeline", "bob", "--follow", "--json") as follower, piped("post", "ada", "-") as poster:
        for text in ("one", "two"):
            poster.stdin.write(f"{text}\n")
            assert json.loads(follower.stdout.readline())["text"] == text
        assert poster.communicate()[0] == "posted 2 lines\n"
        follower.terminate()


def test_limit_ends_a_followed_timeline(service: Service, sns: Sns) -> None:
    service.write(*FRIENDS)
    sns("post", "ada", "-", input="a\nb\nc\n")
    result = sns("timeline", "bob", "--follow", "--limit", "2", "--json")
    assert [json.loads(line)["text"] for line in result.output.splitlines()] == ["a", "b"]


def test_only_a_command_without_a_deadline_warns_of_a_wait(
    service: Service, sns: Sns, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("tinysns.client.waits.WARNING_SECONDS", 0.0)
    monkeypatch.setattr("tinysns.client.client.Limits", partial(Limits, connect_seconds=60.0, notice_seconds=0.0))
    service.write(*FRIENDS)
    sns("post", "ada", "hello")
    assert "has waited" not in caplog.text
    sns("timeline", "bob", "--follow", "--limit", "1")
    assert "has waited" in caplog.text


def test_timeline_of_a_busy_author_ends_where_it_began(service: Service, sns: Sns) -> None:
    service.write(*FRIENDS)
    with piped("post", "ada", "-") as poster:
        stop = threading.Event()
        writer = threading.Thread(target=_post_until, args=(stop, poster.stdin))
        writer.start()
        try:
            assert sns("timeline", "bob").exit_code == 0
        finally:
            stop.set()
            writer.join()
        poster.communicate()


def _post_until(stop: threading.Event, stdin: IO[str]) -> None:
    while not stop.wait(0.02):
        stdin.write("busy\n")


@pytest.mark.parametrize(
    ("arguments", "status", "sentence"),
    [
        (("follow", "ada", "eve"), 1, "sns: 'eve' has never logged in; run `sns login eve`"),
        (("unfollow", "eve", "ada"), 1, "sns: 'eve' has never logged in"),
        (("unfollow", "ada", "ada"), 1, "every user follows itself"),
        (("login", "no spaces"), 1, "a user name has 1 to 64"),
        (("post", "ada", ""), 1, "1 to 65536 bytes"),
        (("timeline", "eve"), 1, "no user 'eve'"),
        (("list", "eve"), 1, "no user 'eve'"),
        (("list", "ada", "--router", "localhost"), 2, "not 'localhost'"),
        (("list", "ada", "--router", "10.0.0.256:3010"), 2, "not '10.0.0.256:3010'"),
        (("register", "ada"), 2, "tokens need TLS"),
        (("revoke", "ada"), 2, "tokens need TLS"),
        (("register", "ada", "--operator"), 1, "as root on a host"),
        (("revoke", "ada", "--operator"), 1, "as root on a host"),
        (("delete", "ada", "1", "--operator"), 1, "as root on a host"),
        (("delete", "ada", "1", "-"), 2, "'-' is not a position"),
        (("delete", "ada", str(1 << 64)), 2, "is not a position"),
        (("why",), 1, "run this on a host of the service, or use `sns status`: cannot read"),
        (("post", "ada"), 2, "Missing argument"),
        (("post", "ada", "-5 degrees today"), 2, "sns post USER -- '-5 degrees'"),
        (("post", "ada", "hello", "world"), 2, "put it in quotes"),
        (("post", "ada", "-", "--encoding", "hex"), 2, "'hex' is no text encoding"),
        (("help", "nothing"), 2, "No such command"),
        (("timeline", "ada", "--after", str(1 << 64)), 2, "is not in the range"),
    ],
)
def test_errors_are_one_sentence_and_a_status(
    service: Service, sns: Sns, arguments: tuple[str, ...], status: int, sentence: str
) -> None:
    service.write(Login("ada"))
    result = sns(*arguments)
    assert result.exit_code == status
    assert sentence in result.stderr
    assert result.stdout == ""


@pytest.mark.seconds
@pytest.mark.parametrize("command", [("list", "ada"), ("status",)])
def test_the_hint_about_the_lab_appears_only_without_a_better_reason(
    service: Service, sns: Sns, command: tuple[str, ...]
) -> None:
    down = sns(*command, "--router", NOWHERE)
    assert (down.exit_code, down.stdout) == (3, "")
    assert f"no router answers (tried {NOWHERE}: nothing listens there)" in down.stderr
    assert "playbooks/status.yml" in down.stderr
    wrong_port = sns(*command, "--router", service.cluster.masters[0].address, "--router", NOWHERE).stderr
    assert "check the port" in wrong_port
    assert "playbooks/status.yml" not in wrong_port


@pytest.mark.parametrize(
    ("bad", "sentence"),
    [
        (
            b"\xff\n",
            "line 5 is not UTF-8 text; name the encoding of standard input,"
            " as in --encoding cp1252 or --encoding utf-16-le",
        ),
        (b"x" * 65537, "line 5 is longer than a post can be (65536 bytes)"),
        (b"x" * 1_000_000 + b"\nnext\n", "line 5 is longer than a post can be (65536 bytes)"),
    ],
    ids=["no text", "too long", "far too long"],
)
def test_failed_input_names_the_line_to_continue_with(service: Service, sns: Sns, bad: bytes, sentence: str) -> None:
    service.write(Login("ada"))
    result = sns("post", "ada", "-", input=b"good\n\ngood\ngood\n" + bad)
    assert result.exit_code == 1
    assert result.stderr == f"sns: {sentence}; posted: 3, up to line 4; continue with line 5\n"
    assert service.cluster.posted == ["good"] * 3


def test_longest_line_is_a_post(service: Service, sns: Sns) -> None:
    service.write(Login("ada"))
    assert sns("post", "ada", "-", input=b"x" * 65536 + b"\r\n").exit_code == 0
    assert [len(p.text) for p in service.cluster.model.posts] == [65536]


def test_input_of_an_unknown_user_is_not_posted(service: Service, sns: Sns) -> None:
    result = sns("post", "eve", "-", input="x\n")
    assert result.exit_code == 1
    assert result.stderr == "sns: 'eve' has never logged in; nothing was posted; continue with line 1\n"


def test_settings_come_from_the_file_last(service: Service, sns: Sns, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("SNS_ROUTERS")
    result = sns("login", "ada")
    assert result.exit_code == 2
    assert "no router is known" in result.stderr
    client_config.CONFIG.write_text("router = 1")
    assert "must hold a line like" in sns("login", "ada").stderr
    client_config.CONFIG.write_text(f"routers = {json.dumps(service.cluster.router_addresses)}")
    assert sns("login", "ada").exit_code == 0


@pytest.mark.parametrize(
    ("streams", "status", "said"),
    [
        ("<&- >&- 2>&-", 0, ""),
        (">/dev/full", running.EXIT_UNKNOWN, "sns: standard output: No space left on device\n"),
    ],
    ids=("closed", "full"),
)
def test_a_post_is_stored_even_if_the_output_cannot_be_written(
    service: Service, sns: Sns, streams: str, status: int, said: str
) -> None:
    """Status 1 would say that it had no effect, and a script would post it twice."""
    service.write(Login("ada"))
    command = ("bash", "-c", f'exec "$0" -m tinysns.cli post ada once {streams}', sys.executable)
    done = subprocess.run(command, stderr=subprocess.PIPE, text=True, timeout=250)
    assert (done.returncode, done.stderr) == (status, said)
    assert service.cluster.posted == ["once"]


@pytest.mark.parametrize(
    "text", ["東京\u3000大阪", "Bonjour\u202f!", "می\u200cخواهم", "👨\u200d👩\u200d👧", "\U0001fae8"]
)
def test_printable_text_is_shown_unchanged(text: str) -> None:
    assert printable(text) == text


@pytest.mark.parametrize("character", ["\x1b", "\r", "\x9b", "\u2028", "\u202e", "\u2066"])
def test_control_characters_in_posts_are_escaped(character: str) -> None:
    assert printable(f"a{character}b\tc\n") == "a\N{REPLACEMENT CHARACTER}b c"


def test_the_version_names_the_build(sns: Sns) -> None:
    said = sns("--version").output
    assert re.fullmatch(rf"sns, version {re.escape(__version__)}, build [0-9a-f]{{12}}\n", said)


def test_help_is_also_a_command(sns: Sns) -> None:
    assert sns("help").stdout == sns("--help").stdout
    assert sns("help", "post").stdout == sns("post", "--help").stdout


def test_surprising_answers_are_explained_on_standard_error(service: Service, sns: Sns) -> None:
    service.write(*FRIENDS)
    assert sns("post", "ada", "--", "-5 degrees").exit_code == 0
    own = sns("timeline", "ada")
    assert (own.exit_code, own.stdout) == (0, "")
    assert "`sns posts ada`" in own.stderr
    assert "its own follower" in sns("list", "bob").stderr
    for arguments in (("timeline", "bob"), ("timeline", "ada", "--json"), ("list", "ada"), ("list", "bob", "--json")):
        assert sns(*arguments).stderr == ""


def test_a_missing_library_is_one_sentence(sns: Sns, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "tinysns.cli.shell.commands", None)
    result = sns("shell", "ada")
    assert (result.exit_code, result.stderr.count("\n")) == (2, 1)
    assert "`sns shell` cannot load a library" in result.stderr
