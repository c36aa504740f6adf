"""The commands of the docs work when they are pasted into a shell. A local cluster takes the place of the lab."""

import asyncio
import os
import re
import signal
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import pytest

from tests.docs.pages import ROOT, blocks, inline_code
from tests.integration.dying import UNDISTURBED
from tinysns.local.local_cluster import LocalCluster

PRELUDE = """
set -aeo pipefail
[ ! -e variables ] || . ./variables
trap 'export -p >variables' EXIT
sudo() { "$@"; }
sleep() { :; }
pkill() { # only the master of one host: the real command would find all masters on this machine
  local pid=$(<"${SNS_CONFIG%/*}/run/master.lock")
  [ "$2 $3" = "-x $(</proc/$pid/comm)" ] && kill "$1" "$pid"
}
lab/hosts() {
  case $1 in
    exec) "${@:2}" ;;
    ssh) SNS_CONFIG=$CLUSTER/$2/client.toml "${@:3}" ;;
    *) return 1 ;;
  esac
}
"""


class Terminal:
    """A shell in an empty home folder. Variables last from one block of commands to the next."""

    def __init__(self, cluster: LocalCluster, home: Path) -> None:
        self.cluster, self.home = cluster, home

    async def paste(self, block: str) -> str:
        """Run the commands, which must succeed, and return their output."""
        async with self.running(block) as process:
            output, _ = await process.communicate()
        assert process.returncode == 0, block
        return output.decode()

    @asynccontextmanager
    async def running(self, block: str) -> AsyncIterator[asyncio.subprocess.Process]:
        cluster = self.cluster
        await cluster.ready()
        routers = {"3010": cluster.routers, "3016": cluster.client_routers}
        block = re.sub(r"10\.67\.0\.1(\d):(\d+)", lambda lab: routers[lab[2]][int(lab[1]) - 1], block)
        block = re.sub(r"SNS_CA=\S+", f"SNS_CA={cluster.ca}", block)
        environment = {
            "PATH": f"{Path(sys.executable).parent}:/usr/bin:/bin",
            "HOME": str(self.home),
            "CLUSTER": str(cluster.folder),
            "SNS_CONFIG": str(self.home / "missing.toml"),  # never use another cluster of this machine
        }
        streams = {"stdin": asyncio.subprocess.DEVNULL, "stdout": asyncio.subprocess.PIPE}
        process = await asyncio.create_subprocess_exec(
            "bash", "-c", PRELUDE + block, cwd=self.home, env=environment, start_new_session=True, **streams
        )
        try:
            yield process
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            await process.communicate()


@pytest.fixture
def terminal(tmp_path: Path) -> Iterator[Terminal]:
    settings = {"master": {"consensus": UNDISTURBED}, "router": {"silence_seconds": 60.0}}
    with LocalCluster(tmp_path / "c", hosts=3, settings=settings) as cluster:
        cluster.start()
        yield Terminal(cluster, tmp_path)


def sns_blocks(page: str) -> list[str]:
    """Return the blocks that use `sns` and end without Ctrl-C."""
    return [block for block in blocks(page) if re.search(r"\bsns |SNS_ROUTERS", block) and "--follow" not in block]


async def test_the_readme_shows_a_post_and_the_leader(terminal: Terminal) -> None:
    output = "".join([await terminal.paste(block) for block in sns_blocks("README.md")])
    assert "ann: hello, world\n" in output
    assert " leader " in output


async def test_the_tutorial_kills_the_leader_and_loses_no_post(terminal: Terminal) -> None:
    outputs = [await terminal.paste(block) for block in sns_blocks("docs/tutorial.md")]
    assert "600\n" in outputs
    assert "killed by SIGKILL" in outputs[-1]


async def test_the_user_guide_works_over_tls(terminal: Terminal) -> None:
    page = "docs/using.md"
    examples = [code for code in inline_code(page) if re.match(r"sns \w+ (ann|bob|bash)", code)]
    output = await terminal.paste("\n".join([*sns_blocks(page), "sns unfollow bob ann", *dict.fromkeys(examples)]))
    assert f"the token is in {terminal.home}/.config/tinysns/tokens/ann.token" in output
    assert "followers: bob\n" in output


async def test_the_cpp_client_compiles_posts_and_reads_through_a_failover(terminal: Terminal) -> None:
    generate, compile_and_run = blocks("docs/grpc.md")
    (source,) = blocks("docs/grpc.md", ("cpp",))
    (terminal.home / "proto").symlink_to(ROOT / "proto")
    await terminal.paste(re.sub(r"apt-get .*", "", generate))  # `make setup-test` installs these packages
    (terminal.home / "sns-client/client.cc").write_text(source)
    async with terminal.running(compile_and_run) as client:
        assert (await client.stdout.readline()).startswith(b"posted at ")
        assert await client.stdout.readline() == b"ann: hello from C++\n"
        terminal.cluster.kill_master(await terminal.cluster.leader())
        async with terminal.cluster.client() as second:
            await second.session().post("ann", ["after the kill"])
        assert await client.stdout.readline() == b"ann: after the kill\n"
