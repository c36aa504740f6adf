"""`sns` loses no token and sends none to another cluster, and an operator can repair names and delete spam."""

import asyncio
import shutil
import subprocess
import sys
from collections.abc import Callable
from contextlib import aclosing
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from tests import certificates
from tinysns.cli import client_config, token_files
from tinysns.cli.__main__ import main
from tinysns.cli.token_files import Cluster
from tinysns.cli.tokens import Tokens
from tinysns.client import Client, Definite, Indefinite, User
from tinysns.local.local_cluster import HOWEVER_SLOW, LocalCluster

pytestmark = [pytest.mark.cluster, pytest.mark.tier("main")]

CLUSTER = {"hosts": 1}


class Terminal:
    """Runs `sns` with the settings of a local cluster. `sent`: the tokens that the last command gave to the library."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, home: Path) -> None:
        self._monkeypatch, self.folder, self.sent = monkeypatch, home / "tinysns/tokens", set[str]()
        for name in ("SNS_ROUTERS", "SNS_CA", "SNS_TOKEN"):
            monkeypatch.delenv(name, raising=False)
        monkeypatch.setenv("XDG_CONFIG_HOME", str(home))
        monkeypatch.setattr("tinysns.client.client.Limits", lambda: HOWEVER_SLOW)
        monkeypatch.setattr(Client, "_check_token", lambda _, token: token and self.sent.add(token))

    def use(self, config: Path) -> None:
        self._monkeypatch.setattr(client_config, "CONFIG", config)
        self._monkeypatch.setenv("SNS_CONFIG", str(config))

    async def __call__(self, *arguments: str, status: int = 0, input: str | bytes = "", **env: str) -> Result:
        self.sent.clear()
        result = await asyncio.to_thread(CliRunner().invoke, main, arguments, input, env, catch_exceptions=False)
        assert result.exit_code == status, result.output
        return result

    async def register(self, *arguments: str, **env: str) -> str:
        """Return the token in the file that the command names."""
        return token_files.read(Path((await self("register", *arguments, **env)).stdout.split()[-1]))

    def stored(self) -> set[str]:
        return {file.read_text() for file in self.folder.rglob("*.token")}


@pytest.fixture
def sns(service: LocalCluster, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Terminal:
    terminal = Terminal(monkeypatch, tmp_path / "home")
    terminal.use(service.folder / "h1/client.toml")
    return terminal


@pytest.fixture
def old_ca(tmp_path: Path) -> Path:
    certificates.make(tmp_path / "old", "h1.master")
    return tmp_path / "old/ca.pem"


def joined(first: Path, second: Path) -> str:
    """Return a file with both CAs."""
    (both := first.with_name("both.pem")).write_bytes(first.read_bytes() + second.read_bytes())
    return str(both)


async def set_token(service: LocalCluster, user: str, token: str) -> None:
    async with Client([service.router], to_master=service.to_master, limits=HOWEVER_SLOW) as operator:
        await operator.user(user).register(token)


async def test_a_token_works_from_its_file_or_the_variable(service: LocalCluster, sns: Terminal, tag: str) -> None:
    first = await sns.register(tag)
    with pytest.MonkeyPatch.context() as patch:
        patch.delattr(Tokens, "_admits")  # a single token costs no round trip
        await sns("post", tag, "hello")
    second = await sns.register(tag)
    assert (await sns("post", tag, "hello")).stderr == ""
    assert sns.sent == {second} != {first}
    shutil.rmtree(sns.folder)
    assert "--operator" in (await sns("post", tag, "-", input="hello", status=1)).stderr
    assert "SNS_TOKEN" in (await sns("register", tag, status=1, SNS_TOKEN=first)).stderr
    assert not sns.stored(), "a token that the cluster has rejected"
    await sns("revoke", tag, SNS_TOKEN=second)
    await sns("post", tag, "hello")
    written = [file for file in service.folder.rglob("*") if file.is_file()]  # process logs, the Raft log, the state
    assert written
    assert not [file for file in written if any(token.encode() in file.read_bytes() for token in (first, second))]


async def test_two_clusters_get_only_their_own_tokens(
    service: LocalCluster, make_service: Callable[..., LocalCluster], sns: Terminal, tag: str
) -> None:
    other, earlier = make_service(1), f"{tag}earlier"
    other.start()
    first = await sns.register(tag)
    await set_token(service, earlier, "of 0.9.0")
    (sns.folder / f"{earlier}.token").write_text("of 0.9.0")
    await sns("login", earlier)
    await other.ready()
    sns.use(other.folder / "h1/client.toml")
    second = await sns.register(tag)
    await sns("revoke", tag)
    assert sns.sent == {second}
    await set_token(other, earlier, "of a stranger")
    await sns("login", earlier, status=1)
    assert not sns.sent
    await sns("login", earlier, status=1, SNS_CA=joined(other.ca, service.ca))
    assert not sns.sent
    sns.use(service.folder / "h1/client.toml")
    await sns("post", tag, "hello")
    assert sns.sent == {first}


@pytest.mark.parametrize("valid", ["token", "next"])
async def test_a_token_of_an_unknown_cluster_is_sent_only_if_needed(
    service: LocalCluster, sns: Terminal, tag: str, valid: str
) -> None:
    sns.folder.mkdir(parents=True)
    for suffix in ("token", "next"):
        (sns.folder / f"{tag}.{suffix}").write_text(suffix)
    for _ in ("unknown", "not registered"):
        await sns("login", tag)
        assert not sns.sent
    await set_token(service, tag, valid)
    await sns("shell", tag, input="LIST\n")
    await sns("post", tag, "hello")
    assert sns.sent == {valid}
    await sns.register(tag)
    assert [(sns.folder / f"{tag}.{suffix}").read_text() for suffix in ("token", "next")] == ["token", "next"]


async def test_a_replaced_or_revoked_token_works_after_a_restore(
    service: LocalCluster, sns: Terminal, tag: str
) -> None:
    first, _ = await sns.register(tag), await sns.register(tag)
    assert str(sns.folder) in (await sns("revoke", tag)).stdout
    await set_token(service, tag, first)
    assert f"`sns register {tag}`" in (await sns("post", tag, "-", input="hello")).stderr
    await sns.register(tag)
    assert (await sns("post", tag, "hello")).stderr == ""


@pytest.mark.parametrize("takes_effect", [False, True])
async def test_an_indefinite_registration_locks_nobody_out(sns: Terminal, tag: str, takes_effect: bool) -> None:
    await sns.register(tag)
    real = User.register

    async def register(user: User, token: str) -> None:
        if takes_effect:
            await real(user, token)
        raise Indefinite("no response")

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(User, "register", register)
        assert str(sns.folder) in (await sns("register", tag, status=3)).stderr
    await sns("post", tag, "hello")


async def test_concurrent_registrations_lock_nobody_out(sns: Terminal, tag: str) -> None:
    command = (sys.executable, "-m", "tinysns.cli", "register", tag)
    for process in [await asyncio.create_subprocess_exec(*command) for _ in range(3)]:
        await process.wait()
    await sns("post", tag, "hello")
    assert sns.sent


async def test_a_token_follows_the_steps_of_a_rotation(
    service: LocalCluster, sns: Terminal, tag: str, old_ca: Path
) -> None:
    await set_token(service, tag, "token")
    token_files.store(Cluster.at(service.client_routers, old_ca), tag, "token")
    await sns("post", tag, "during the rotation", SNS_CA=joined(old_ca, service.ca))
    await sns("post", tag, "after it")


async def test_a_token_follows_the_ca_of_a_host(service: LocalCluster, sns: Terminal, tag: str, old_ca: Path) -> None:
    config = old_ca.parent
    (config / "tls").mkdir()
    (config / "slave.toml").touch()
    ca = shutil.copy(old_ca, config / "tls/ca.pem")
    (config / "client.toml").write_text(f'routers = "{service.client_routers[0]}"\nca = "{ca}"')
    sns.use(config / "client.toml")
    await set_token(service, tag, "token")
    token_files.store(Cluster.at(["10.0.0.1:3016"], ca), tag, "token")
    shutil.copy(service.ca, ca)
    await sns("post", tag, "hello")


async def test_the_error_after_a_move_has_the_command_that_fixes_it(
    service: LocalCluster, sns: Terminal, tag: str, old_ca: Path
) -> None:
    await set_token(service, tag, "token")
    file = token_files.store(Cluster.at(service.client_routers, old_ca), tag, "token")
    error = (await sns("timeline", tag, status=1)).stderr
    assert str(file) in error
    assert not sns.sent, "a new playground has the same routers, too"
    token_files.store(Cluster.at(service.client_routers, service.ca), tag, "of an interrupted registration")
    assert str(file) in (await sns("timeline", tag, status=1)).stderr
    await asyncio.to_thread(subprocess.run, ("sh", "-c", error.splitlines()[-1]), check=True)
    await sns("timeline", tag)


async def test_an_operator_replaces_a_token_and_frees_a_name(service: LocalCluster, sns: Terminal, tag: str) -> None:
    for command in ("register", "revoke"):
        assert tag in (await sns(command, tag, "--operator", status=1)).stderr, "a mistyped name"
    async with service.client() as client:
        user, author = client.user(tag), client.user(f"{tag}author")
        await author.login()
        await user.register("lost")
        await user.follow(author.name)
        await author.post("hello")
        async with aclosing(user.timeline()) as timeline:
            await anext(timeline)
            token = await sns.register(tag, "--operator")
            for refused in (anext(timeline), user.post("banned")):
                with pytest.raises(Definite, match="is registered"):
                    await refused
        assert await client.user(tag, token=token).verify_token()
        await sns("revoke", tag, "--operator", XDG_CONFIG_HOME=str(sns.folder / "empty"))
        assert not await client.user(tag).verify_token()


async def test_many_posts_are_deleted_in_one_command(service: LocalCluster, sns: Terminal, tag: str) -> None:
    async with service.client() as client:
        user = client.user(tag)
        await user.register("secret")
        await user.post_all(['"position": 1, ' + "ü" * 30_000, *map(str, range(299))])
        lines = (await sns("posts", tag, "--json")).stdout
        a, b, c, d = (str(post.position) for post in (await user.author_page(limit=4)).posts)
        assert "is registered" in (await sns("delete", tag, "-", input=lines, status=1)).stderr
        assert (await sns("delete", tag, a, b, a, SNS_TOKEN="secret")).stdout == "deleted: 2, not found: 1\n"
        saved = f"{c}\r\n\r\noops\r\n{d}\r\n".encode("utf-16")
        error = (await sns("delete", tag, "-", "--operator", input=saved, status=1)).stderr
        assert "line 3" in error
        assert "deleted: 1, not found: 0" in error
        assert (await sns("delete", tag, "-", "--operator", input=lines)).stdout == "deleted: 297, not found: 3\n"
        assert not (await user.author_page()).posts
    assert "not found: 300" in (await sns("delete", tag, "-", "--operator", input=lines, status=1)).stderr
