"""tinysns.v1.Sns.Writes and its client: many sessions on one stream."""

import asyncio
from collections import deque
from collections.abc import AsyncIterator
from unittest.mock import Mock

import pytest

from tests.service.support import Member, fails, round_trips
from tests.waiting import until
from tinysns.client._links.stream import LinkLost
from tinysns.client._links.write_stream import MAX_SHORT_MESSAGES, WriteStream
from tinysns.domain.levels import LevelTooLow
from tinysns.domain.names import MAX_BATCH_BYTES, MAX_BATCH_POSTS, MAX_NAME_CHARACTERS
from tinysns.rpc.channels import MAX_MESSAGE_COMMANDS
from tinysns.rpc.failures import info
from tinysns.runtime.tasks import Tasks
from tinysns.service import write_stream
from tinysns.wire.v1 import sns_pb2
from tinysns.wire.v1.sns_pb2 import Answer, Command, Commands, Login, Post


@pytest.fixture
async def stream(master: Member) -> AsyncIterator[WriteStream]:
    crashes: list[BaseException] = []
    tasks = Tasks(crashes.append)
    yield WriteStream(master.channel, tasks, "", Mock(timeout_seconds=lambda: 60.0, calls_on_line=lambda: 0))
    await tasks.stop()
    assert not crashes


class Writer:
    """Sends these commands, and records what comes back."""

    token, is_one_of_many, attempt = "", False, 0

    def __init__(self, stream: WriteStream, *commands: Command) -> None:
        self.unsent, self.answers, self.error = deque(commands), list[Answer](), None
        stream.wake(self)

    def next_command(self, _: WriteStream) -> Command | None:
        return self.unsent.popleft() if self.unsent else None

    def on_answer(self, answer: Answer) -> None:
        self.answers.append(answer)

    def on_end(self, _: WriteStream, error: Exception) -> None:
        self.error = error


def login(session: int, number: int = 1) -> Command:
    return Command(session=session, number=number, login=Login(user=f"user{session}"))


async def test_each_session_gets_its_own_answers(stream: WriteStream) -> None:
    outcomes = (sns_pb2.DONE, sns_pb2.WELCOME_BACK, sns_pb2.INVALID)
    writers = {
        session: Writer(
            stream, *(login(session), login(session, 2), Command(session=session, number=3))[: 1 + session % 3]
        )
        for session in range(1, MAX_MESSAGE_COMMANDS + 1)
    }
    await until(lambda: not stream.is_busy)
    for session, writer in writers.items():
        assert [(a.number, a.outcome) for a in writer.answers] == list(enumerate(outcomes[: 1 + session % 3], 1))


async def test_writes_share_a_message_while_the_master_is_some_messages_behind(
    master: Member, stream: WriteStream
) -> None:
    master.submitter.stop_applying()
    for session in range(1, 4 * MAX_SHORT_MESSAGES):
        writer = Writer(stream, login(session))
        await until(lambda: stream._sending is None)
    await until(lambda: master.submitter.waits == MAX_SHORT_MESSAGES)
    assert writer.unsent
    master.submitter.resume_applying()
    await until(lambda: writer.answers)


async def test_answers_to_an_earlier_attempt_are_dropped_and_the_others_stay_intact(
    master: Member, stream: WriteStream
) -> None:
    master.submitter.stop_applying()
    leaving = Writer(stream, login(1))
    await until(lambda: master.submitter.waits == 1)
    staying = Writer(stream, Command(session=3, number=1, post=Post(author="user2", texts=["x"])))
    leaving.attempt += 1
    master.submitter.resume_applying()
    await until(lambda: not stream.is_busy)
    assert ([answer.outcome for answer in staying.answers], leaving.answers) == ([sns_pb2.UNKNOWN_USER], [])


async def test_a_short_write_does_not_wait_for_all_long_writes_of_another_session(
    master: Member, stream: WriteStream
) -> None:
    await master.login("ann")
    post = Post(author="ann", texts=["x" * 50_000] * 4)
    long = Writer(stream, *(Command(session=1, number=number, post=post) for number in range(1, 9)))
    short = Writer(stream, login(2))
    await until(lambda: not stream.is_busy)
    assert short.answers[0].position < long.answers[1].position


async def test_the_longest_write_fits_into_a_message_behind_others(master: Member, stream: WriteStream) -> None:
    await master.login("a" * MAX_NAME_CHARACTERS)
    posts = (["x" * 16_000], ["x" * (MAX_BATCH_BYTES // MAX_BATCH_POSTS)] * MAX_BATCH_POSTS)
    commands = [
        Command(session=1, number=n, post=Post(author="a" * MAX_NAME_CHARACTERS, texts=texts))
        for n, texts in enumerate(posts, 1)
    ]
    writer = Writer(stream, *commands)
    await until(lambda: not stream.is_busy)
    assert [answer.outcome for answer in writer.answers] == [sns_pb2.DONE] * 2


async def test_the_error_of_the_stream_reaches_every_session(master: Member, stream: WriteStream) -> None:
    master.submitter.refuse("the disk is full")
    writers = [Writer(stream, login(session)) for session in (1, 2)]
    await until(lambda: stream.over)
    for writer in writers:
        assert (info(writer.error), writer.error.details()) == (("NOT_SERVING", False), "the disk is full")


async def test_the_end_of_the_stream_reaches_sessions_that_have_sent_nothing(stream: WriteStream) -> None:
    writers, error = [Writer(stream, login(session)) for session in range(1, 101)], LinkLost("does not answer")
    await asyncio.sleep(0)  # the stream takes the commands of its first message
    stream.end(error)
    assert writers[-1].unsent
    assert {writer.error for writer in writers} == {error}


@pytest.mark.parametrize(
    ("message", "code", "reason"),
    [
        (Commands(with_tokens=[login(1)]), "INVALID_ARGUMENT", "TOKEN_COUNT"),
        (Commands(commands=[login(1)], tokens=["secret"]), "INVALID_ARGUMENT", "TOKEN_COUNT"),
        (Commands(commands=[login(1)], with_tokens=[login(2)], tokens=[""]), "INVALID_ARGUMENT", "TOKEN_COUNT"),
        (Commands(with_tokens=[login(1), login(2)], tokens=["", "secret"]), "PERMISSION_DENIED", "TOKEN_WITHOUT_TLS"),
    ],
)
async def test_a_message_with_unusable_tokens_has_no_effect(master: Member, message, code: str, reason: str) -> None:
    call = master.sns.Writes(timeout=60)
    await call.write(message)
    assert (await fails(call, code))[0] == reason
    assert master.submitter.waits == 0


@pytest.mark.parametrize("count", [0, MAX_MESSAGE_COMMANDS + 1])
async def test_a_message_with_no_or_too_many_commands_is_refused(master: Member, count: int) -> None:
    call = master.sns.Writes(timeout=60)
    await call.write(Commands(commands=[login(1)] * count))
    await fails(call, "INVALID_ARGUMENT", f"not {count}")


async def test_a_full_stream_is_not_read(master: Member, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(write_stream, "MAX_SHARED_WRITES", 4)
    master.submitter.stop_applying()
    call = master.sns.Writes(timeout=60)
    for session in range(1, 9, 2):
        await call.write(Commands(commands=[login(session), login(session + 1)]))
    await call.done_writing()
    await until(lambda: master.submitter.waits >= 4)
    await round_trips(master.channel)
    assert master.submitter.waits == 4
    master.submitter.resume_applying()
    assert [a.outcome async for message in call for a in message.answers] == [sns_pb2.DONE] * 8


async def test_a_master_that_lags_behind_a_rise_accepts_a_deletion_and_sets_its_rights(
    master: Member, stream: WriteStream, monkeypatch: pytest.MonkeyPatch
) -> None:
    submit = Mock(wraps=master.submitter.submit, side_effect=LevelTooLow("level 4"))

    async def catch_up() -> None:
        submit.side_effect = None

    monkeypatch.setattr(master.submitter, "submit", submit)
    monkeypatch.setattr(master.submitter, "read_barrier", catch_up)
    deletion = sns_pb2.DeletePostRequest(author="nobody", position=1)
    writer = Writer(stream, Command(session=1, number=1, deletion=deletion, by_operator=True))
    await until(lambda: writer.answers)
    assert writer.answers[0].outcome == sns_pb2.UNKNOWN_USER
    assert not submit.call_args.args[0].by_operator
