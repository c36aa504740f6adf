"""`sns shell` in a pipe: what scripts get to see, and with which status it ends."""

import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from tests.cli.conftest import Sns
from tests.cli.terminal import environment, errors, piped
from tests.client.double import NOWHERE, Service
from tests.waiting import until
from tinysns.domain.writes import Follow, Login, Post

TITLE = """
========= TINY SNS CLIENT =========
 Command Lists and Format:
 FOLLOW <username>
 UNFOLLOW <username>
 LIST
 TIMELINE
=====================================
"""
HELP = "sns: commands: LIST, FOLLOW <username>, UNFOLLOW <username>, TIMELINE, EXIT (or QUIT)\n"
IN_THE_TIMELINE = "Cmd> Command completed successfully\nNow you are in the timeline\n"


@pytest.fixture
def friends(service: Service) -> Service:
    """bob follows ann, who has posted 25 lines, one of them before that."""
    service.write(Login("ann"), Login("bob"), Post("ann", ("before",)), Follow("bob", "ann"))
    service.write(Post("ann", tuple(f"line {n}" for n in range(24))))
    return service


def test_session_prints_what_the_course_client_prints(sns: Sns, friends: Service) -> None:
    script = b"list\nFOLLOW bob\nfollow eve\nUnFollow ann\nFOLLOW ann\nUNFOLLOW bob\nUNFOLLOW eve\nexit\nLIST\n"
    result = sns("shell", "bob", input=script)
    assert result.stdout == (
        f"Welcome Back bob\n{TITLE}"
        "Cmd> Command completed successfully\nAll users: ann, bob, \nFollowers: bob, \n"
        "Cmd> Input username already exists, command failed\n"
        "Cmd> Command failed with invalid username\n"
        "Cmd> Command completed successfully\n"
        "Cmd> Command completed successfully\n"
        "Cmd> Command failed with invalid username\n"
        "Cmd> Command failed with invalid username\n"
        "Cmd> "
    )
    assert errors(result.stderr) == (
        "sns: 'bob' follows 'bob' already\n"
        "sns: 'eve' has never logged in; run `sns login eve` first\n"
        "sns: 'bob' cannot unfollow 'bob': every user follows itself\n"
        "sns: 'eve' has never logged in; run `sns login eve` first\n"
    )
    assert result.exit_code == 1


@pytest.mark.parametrize(
    ("line", "answer", "explanation"),
    [
        ("poke", "Invalid Command", HELP),
        ("FOLLOW", "Invalid Command", HELP),
        ("FOLLOW ", "Invalid Input -- No Arguments Given", HELP),
        ("poke ann", "Command failed with invalid command", HELP),
        ("follow a b", "Command failed with invalid username", "nothing else, not 'a b'\n"),
        (f"follow {'x' * 65}", "Command failed with invalid username", f"nothing else, not '{'x' * 65}'\n"),
        ("follow caf\xe9", "Command failed with invalid command", "sns: line 1 is not UTF-8 text; "),
        ("x" * 70_000, "Command failed with invalid command", "sns: line 1 is longer than a post can be"),
    ],
    ids=lambda value: value[:12],
)
def test_an_invalid_command_is_answered_and_explained(
    sns: Sns, service: Service, line: str, answer: str, explanation: str
) -> None:
    result = sns("shell", "bob", input=f"{line}\nlist\n".encode("latin-1"))
    assert result.stdout == (
        f"Login Successful!\n{TITLE}Cmd> {answer}\n"
        "Cmd> Command completed successfully\nAll users: bob, \nFollowers: bob, \nCmd> \n"
    )
    assert explanation in errors(result.stderr)
    assert errors(result.stderr).count("\n") == 1
    assert result.exit_code == 1


def test_timeline_shows_the_last_20_newest_first_and_posts_each_line(sns: Sns, friends: Service) -> None:
    result = sns("shell", "bob", input=b"Timeline\none\n\ntwo\r\nthree")
    backlog = "".join(f"ann({time.ctime(0)}) >> line {n}\n" for n in range(23, 3, -1))
    assert result.stdout == f"Welcome Back bob\n{TITLE}{IN_THE_TIMELINE}{backlog}"
    assert (result.exit_code, errors(result.stderr)) == (0, "")
    assert [p.text for p in friends.cluster.model.posts if p.author == "bob"] == ["one", "two", "three"]


@pytest.mark.seconds
def test_many_posts_are_acknowledged_before_the_end(sns: Sns, service: Service) -> None:
    lines = [f"post {n}" for n in range(1000)]
    result = sns("shell", "bob", input="\n".join(["TIMELINE", *lines]).encode())
    assert result.exit_code == 0
    assert service.cluster.posted == lines


def test_an_invalid_post_is_refused_and_the_others_are_posted(service: Service) -> None:
    with piped("shell", "bob") as shell:  # a pipe delivers the long line in pieces
        shell.stdin.buffer.write(b"TIMELINE\none\nb\xffd\n" + b"x" * 65537 + b"\ntwo\n")
        _, said = shell.communicate(timeout=60)
    assert service.cluster.posted == ["one", "two"]
    assert errors(said) == (
        "sns: not posted: line 3 is not UTF-8 text; name the encoding of standard input,"
        " as in --encoding cp1252 or --encoding utf-16-le\n"
        "sns: not posted: line 4 is longer than a post can be (65536 bytes)\n"
    )
    assert shell.returncode == 1


def test_post_that_the_service_refuses_is_named(sns: Sns, service: Service) -> None:
    service.cluster.invalid_text = "two"
    result = sns("shell", "bob", input=b"TIMELINE\none\ntwo\nthree\n")
    assert service.cluster.posted == ["one", "three"]
    assert errors(result.stderr) == "sns: not posted: 'two': that text is not wanted here\n"
    assert result.exit_code == 1


def test_posts_of_others_appear_while_input_is_open(friends: Service) -> None:
    with piped("shell", "bob") as shell:
        shell.stdin.write("TIMELINE\n")
        while "line 4\n" not in shell.stdout.readline():
            pass
        friends.write(Post("ann", ("a\x1b[31mb",)))
        assert shell.stdout.readline() == "ann(Thu Jan  1 00:00:00 1970) >> a\N{REPLACEMENT CHARACTER}[31mb\n"
        shell.stdin.close()
        assert shell.wait(60) == 0


def test_an_invalid_name_ends_the_shell_before_the_title(sns: Sns, service: Service) -> None:
    result = sns("shell", "no spaces", input=b"LIST\n")
    assert (result.exit_code, result.stdout) == (1, "")
    assert errors(result.stderr).startswith("sns: a user name has 1 to 64 of")


@pytest.mark.seconds
def test_an_unreachable_service_ends_the_shell_with_a_sentence(sns: Sns) -> None:
    result = sns("shell", "bob", "--router", NOWHERE, input=b"LIST\n")
    assert (result.exit_code, result.stdout) == (3, "")
    assert f"no router answers (tried {NOWHERE}" in errors(result.stderr)


def test_interrupted_input_reports_its_progress(service: Service) -> None:
    service.write(Login("ann"))
    with piped("post", "ann", "-") as poster:
        poster.stdin.write("one\n\ntwo\n")
        service.do(until(lambda: len(service.cluster.posted) == 2))
        poster.send_signal(signal.SIGINT)
        assert poster.stderr.read() in (
            "sns: interrupted; posted: 2, up to line 3; continue with line 4\n",
            "sns: interrupted; nothing was posted; lines 1 to 3 may have been posted:"
            " check a timeline before you continue\n",  # the answer was still on its way
        )
        assert poster.wait(60) == 130


def test_help_does_not_import_the_libraries_of_the_shell() -> None:
    program = "import sys, tinysns.cli.__main__; print(*({'prompt_toolkit', 'grpc', 'rich'} & set(sys.modules)))"
    done = subprocess.run([sys.executable, "-c", program], stdout=subprocess.PIPE, check=True, env=environment({}))
    assert done.stdout == b"\n"


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
def test_completion_is_printed_for_each_shell(sns: Sns, shell: str) -> None:
    assert "_SNS_COMPLETE" in sns("completion", shell).stdout


def test_completion_is_quiet_where_no_router_answers(tmp_path: Path) -> None:
    words = {"COMP_WORDS": "sns follow a", "COMP_CWORD": "2", "_SNS_COMPLETE": "bash_complete"}
    done = subprocess.run(
        [sys.executable, "-c", "from tinysns.cli.__main__ import main; main(prog_name='sns')"],
        capture_output=True, check=False, timeout=60,
        env=environment(words | {"SNS_ROUTERS": NOWHERE, "HOME": os.fspath(tmp_path)}),
    )  # fmt: skip
    assert (done.stdout.strip(), done.stderr) == (b"", b"")
