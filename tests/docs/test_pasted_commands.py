"""The commands and programs of the docs work as pasted, from `make play` on, without root."""

import http.client
import json
import re
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from itertools import product
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from google.protobuf import descriptor_pool, json_format, message_factory

from tests.docs.newcomer import Newcomer, newcomer
from tests.docs.pages import blocks, inline_code
from tests.waiting import wait_until
from tinysns.rpc import calls  # noqa: F401  # registers the messages

pytestmark = pytest.mark.downloads

README, TUTORIAL, USING, GRPC = "README.md", "docs/start.md", "docs/using.md", "docs/grpc.md"
STEPS = blocks(TUTORIAL)[:9]  # the rest of that page is about the container and pip
ACTIVATE = ". build/play/bin/activate"
# A terminal shows each line of the docs' programs at once, but a test reads them through a pipe. `sns` must flush.
UNBUFFERED_PYTHON = 'python() { command python -u "$@"; }'
# A test is faster than a person, and a busy machine causes elections. So `sns status` waits for a healthy cluster.
PATIENT_STATUS = """
sns() {
  local end=$((SECONDS + 240))
  until command sns "$@"; do [ "$1" = status ] && [ $SECONDS -lt $end ] && sleep 1 || return; done
}"""


@dataclass
class Playground:
    """`page`, `kill`, `cut`: the address and the commands that it has printed."""

    user: Newcomer
    page: str
    kill: str
    cut: str

    def kill_the_leader(self) -> None:
        """The playground rewrites the file with the leader's pid a moment after each election."""
        self.user.paste(f"sns status\nuntil {self.kill}; do sleep 0.5; done")

    def switch(self, host: str, *, on: bool) -> None:
        """Do what the switch on the card of this host does."""
        order = json.dumps({"host": host, "on": on}).encode()
        connection = http.client.HTTPConnection((page := urlsplit(self.page)).netloc)
        with closing(connection):
            connection.request("POST", f"{page.path}switch", order, {"Origin": f"http://{page.netloc}"})
            assert connection.getresponse().status < 300


@pytest.fixture(scope="module")
def _playground() -> Iterator[Playground]:
    start = blocks(README)[-1].strip()
    assert start.partition("#")[0].split() == STEPS[0].split()
    with newcomer() as user:
        with user.running(start) as play:
            printed = "\n".join(play.read_until("Ctrl-C ends everything."))
            router, kill, folder = (
                re.findall(pattern, printed)[0]
                for pattern in (r"other languages +(\S+)", r"kill -9 .*", r"\(cat (.*)/leader.pid")
            )
            user.replacements = {"127.0.0.1:3010": router}
            user.replacements["localhost:3010"] = router.replace("127.0.0.1", "localhost")
            settings = re.findall(r"SNS_CONFIG=\S+", printed)[:1]  # if this user has another cluster
            exports = (f"export {setting}" for setting in settings)
            user.prelude = "\n".join([ACTIVATE, UNBUFFERED_PYTHON, PATIENT_STATUS, *exports])
            yield Playground(user, re.findall(r"http://\S+", printed)[0], kill, re.findall(r"touch .*", printed)[0])
        # It is deleted after the last process, which runs in the home folder.
        wait_until(lambda: not Path(folder).exists(), f"{folder} is deleted")


@pytest.fixture
def playground(_playground: Playground) -> Playground:
    _playground.user.paste("sns status")
    return _playground


def test_the_program_of_the_readme_prints_its_post_and_keeps_reading_through_a_kill(playground: Playground) -> None:
    (source,), (output,) = blocks(README, ("python",)), blocks(README, ("text",))
    assert ACTIVATE in inline_code(README)
    playground.user.save("first.py", source)
    with playground.user.running("python first.py") as program:
        assert program.read_until("world") == output.splitlines()
        playground.kill_the_leader()
        playground.user.paste("sns post ann 'still here?'")
        assert program.read_until("?") == ["ann: still here?"]


def test_the_tutorial_kills_the_leader_and_loses_no_post(playground: Playground) -> None:
    user = playground.user
    _, activate, follow, read, post, status, explain, _, _ = STEPS
    assert user.paste(activate + follow).endswith(" ann: hello, eve\n")
    user.save("follower.py", *blocks(TUTORIAL, ("python",)))
    # The test takes the place of `sleep`, and lets each post go.
    with user.running(read) as follower, user.running(f"sleep() {{ read -r; }}\n{post}") as poster:
        print("\n" * 300, end="", file=poster.input, flush=True)
        lines = follower.read_until("post 300")
        playground.kill_the_leader()
        print("\n" * 300, end="", file=poster.input, flush=True)
        lines += follower.read_until("post 600")
        assert poster.read_until("lines") == ["posted 599 lines"]
    assert lines == ["1 ann: hello, eve", *(f"{n} ann: post {n}" for n in range(2, 601))]
    assert {lines[0], lines[-1]} <= set(inline_code(TUTORIAL))
    assert " leader " in user.paste(status)
    assert "SIGKILL" in user.paste(explain)


def test_the_tutorial_loses_the_quorum_and_then_posts_during_a_cut(playground: Playground) -> None:
    user, file = playground.user, playground.cut.removeprefix("touch ")
    for is_on, host in product((False, True), ("h4", "h3")):
        playground.switch(host, on=is_on)
    user.paste("sns status")
    user.paste(playground.cut)
    try:
        user.paste(f"until [ -s {file} ]; do sleep 0.1; done")  # the relay has stopped a connection
        assert "posted at " in user.paste(STEPS[-2])
    finally:
        user.paste(f"rm {file}")


def test_the_lesson_of_the_tutorial_loses_a_post_only_without_the_rule(playground: Playground) -> None:
    without, with_rule = " ".join(playground.user.paste(STEPS[-1]).split()).split("With the rule")
    assert {"a lost post", "nothing wrong"} <= set(inline_code(TUTORIAL))
    assert ("a lost post" in without, "nothing wrong" in without) == (True, False)
    assert ("a lost post" in with_rule, "nothing wrong" in with_rule) == (False, True)


def test_the_commands_of_the_user_guide_work(playground: Playground) -> None:
    examples = [code for code in inline_code(USING) if re.match(r"sns \w+ (ann|bob|cora|bash)", code)]
    commands = [*blocks(USING), "sns unfollow bob ann", *dict.fromkeys(examples), "sns follow bob ann"]
    output = playground.user.paste("\n".join(commands))
    assert re.search(rf"the token is in {playground.user.home}/.config/tinysns/tokens/\w+/cora\.", output)
    assert "followers: bob\n" in output


def test_the_programs_of_the_user_guide_work(playground: Playground) -> None:
    for name, source in zip(("in_asyncio.py", "blocking.py"), blocks(USING, ("python",)), strict=True):
        playground.user.save(name, source)
    with playground.user.running("python in_asyncio.py") as program:
        texts = [line.partition(" ")[2] for line in program.read_until("post 999")]
    assert texts == [f"ann post {n}" for n in range(980, 1000)]
    assert playground.user.paste("python blocking.py") == "ann hello\nann again\n"


@pytest.mark.parametrize(("folder", "language"), [("javascript", "JavaScript"), ("cpp", "C++")])
def test_an_example_posts_and_keeps_reading_through_a_kill(playground: Playground, folder: str, language: str) -> None:
    (command,) = (line for line in "".join(blocks(GRPC)).splitlines() if f"examples/{folder}" in line)
    with playground.user.running(command) as client:
        assert client.read_until(f"ann: hello from {language}")[-2].startswith("posted at ")
        playground.kill_the_leader()
        playground.user.paste("sns post ann 'still here?'")
        assert client.read_until("?") == ["ann: still here?"]


def test_the_requests_for_grpcurl_fit_their_methods(playground: Playground) -> None:
    """Debian has no grpcurl, so a function prints its arguments."""
    (block,) = (block for block in blocks(GRPC) if block.startswith("grpcurl"))
    show = "grpcurl() { python -c 'import json, sys; print(json.dumps(sys.argv[1:]))' \"$@\"; }\n"
    requests = [json.loads(line) for line in playground.user.paste(show + block).splitlines()]
    assert len(requests) == 2
    for *options, _, name in requests:
        request = descriptor_pool.Default().FindMethodByName(name.replace("/", ".")).input_type
        json_format.Parse(options[-1] if "-d" in options else "{}", message_factory.GetMessageClass(request)())
