"""`sns` reads files and standard input as people save them. Otherwise, its message names the file and the cause."""

import asyncio
import io
import os
import ssl
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests import certificates
from tests.cli.conftest import Sns
from tests.cli.terminal import errors
from tests.client.double import Service
from tinysns.cli import client_config, lines
from tinysns.cli.token_files import Cluster, store
from tinysns.cli.tokens import Tokens
from tinysns.domain.writes import Login
from tinysns.runtime.text_files import read_certificates

SAVED = [  # byte order mark, encoding and line end
    ("", "utf-8", "\r"),
    ("\ufeff", "utf-8", "\r\n"),
    ("\ufeff", "utf-16-le", "\r\n"),
    ("\ufeff", "utf-16-be", "\r"),
]
NEED_A_NAME = [("", "utf-16-le", "\n"), ("\ufeff", "utf-32-le", "\n"), ("\ufeff", "utf-32-be", "\r\n")]
as_saved = pytest.mark.parametrize("form", SAVED, ids=repr)
Form = tuple[str, str, str]


def saved(text: str, form: Form) -> bytes:
    mark, encoding, end = form
    return (mark + text.replace("\n", end)).encode(encoding)


@pytest.mark.parametrize("form", SAVED + NEED_A_NAME, ids=repr)
async def test_lines_are_the_same_however_their_bytes_arrive(form: Form, monkeypatch: pytest.MonkeyPatch) -> None:
    async def byte_by_byte(stream: io.BytesIO) -> AsyncIterator[bytes]:
        while byte := stream.read(1):
            yield byte

    raw = saved("café\n\n東京 \U0001f600\nlast", form)
    for chunks in (lines._chunks, byte_by_byte):
        monkeypatch.setattr(lines, "_chunks", chunks)
        batches = lines.lines(io.BytesIO(raw), None if form in SAVED else form[1])
        read = [(line.number, line.text()) async for batch in batches for line in batch]
        assert read == [(1, "café"), (2, ""), (3, "東京 \U0001f600"), (4, "last")]


@pytest.mark.parametrize("is_blocking", [True, False])
@pytest.mark.parametrize("end", [b"\n", b"\r"])
async def test_a_line_that_is_shorter_than_a_mark_arrives_at_once(end: bytes, is_blocking: bool) -> None:
    read_end, writer = os.pipe()
    os.set_blocking(read_end, is_blocking)
    with os.fdopen(read_end, "rb") as pipe:
        batches = lines.lines(pipe)
        for text in ("a", "b"):
            asyncio.get_running_loop().call_later(0.01, os.write, writer, text.encode() + end)
            assert [line.text() for line in await asyncio.wait_for(anext(batches), 60)] == [text]
        os.close(writer)
        assert [batch async for batch in batches] == []


def test_blank_lines_are_skipped_and_other_encodings_can_be_named(service: Service, sns: Sns) -> None:
    service.write(Login("ada"))
    result = sns("post", "ada", "-", "--encoding", "cp1252", input=" \t\r\n5 €\r\n".encode("cp1252"))
    assert result.output == "posted 1 line\n"
    assert "--encoding" in sns("post", "ada", "-", "--encoding", "utf-16", input="東京".encode("utf-16-le")).stderr
    shell = sns("shell", "ada", input="help\r\nTIMELINE\r\n \r\nçà\r\n".encode("utf-16"))
    assert (shell.exit_code, errors(shell.stderr)) == (0, "")
    assert "Cmd> commands: LIST" in shell.stdout
    assert service.cluster.posted == ["5 €", "çà"]


def test_input_that_may_be_utf_16_without_a_mark_is_refused(service: Service, sns: Sns) -> None:
    service.write(Login("ada"))
    texts = ("hello\r\n", "“hi”", "привет\n", "上海\n", "上海 2")  # as UTF-8, most have only ASCII
    texts += ("สวัสดี\n", "नमस्ते\n", "தமிழ்\n", "世界\n", "東京\n")
    unmarked = [text.encode(encoding) for text in texts for encoding in ("utf-16-le", "utf-16-be", "utf-32-le")]
    for raw in (b"7\0ann\0hello\n", b"x\0y\0\n", *unmarked):
        result = sns("post", "ada", "-", input=raw)
        assert (result.exit_code, "--encoding utf-16-le" in result.stderr) == (1, True), raw
    shell = sns("shell", "ada", input="TIMELINE\nhello\n".encode("utf-16-le"))
    assert (shell.exit_code, "--encoding utf-16-le" in shell.stderr) == (1, True)
    assert service.cluster.posted == []


@pytest.mark.parametrize("named", [None, "utf-8", "cp1252", "utf-16", "utf-16-le"])
@pytest.mark.parametrize("encoding", ["utf-32-le", "utf-32-be"])
def test_utf_32_with_a_mark_is_refused_unless_it_is_named(service: Service, sns: Sns, encoding: str, named) -> None:
    service.write(Login("ada"))
    raw = "\ufeff東京\ncafé\n".encode(encoding)
    result = sns("post", "ada", "-", *(("--encoding", named) if named else ()), input=raw)
    assert (result.exit_code, "--encoding" in result.stderr, service.cluster.posted) == (1, True, [])
    sns("post", "ada", "-", "--encoding", "utf-32", input=raw)
    assert service.cluster.posted == ["東京", "café"]


def test_the_lines_before_undecodable_input_are_posted_and_counted(service: Service, sns: Sns) -> None:
    service.write(Login("ada"))
    for wrong in ("café\n".encode("cp1252"), "привет\n".encode("utf-16-le")):
        result = sns("post", "ada", "-", input=b"x" * (lines._READ_BYTES - 1) + b"\n" + wrong)
        assert "--encoding" in result.stderr
        assert result.stderr.endswith("posted: 1, up to line 1; continue with line 2\n")
    assert len(service.cluster.posted) == 2


@pytest.mark.parametrize(
    ("encoding", "text"),
    [("latin-1", "\x80é"), ("cp437", "░é"), ("shift_jis", "〜"), ("utf-8-sig", "é"), ("utf-16", "é")],
)
async def test_encodings_have_the_names_that_python_gives_them(encoding: str, text: str) -> None:
    batches = lines.lines(io.BytesIO(text.encode(encoding)), encoding)
    assert [line.text() async for batch in batches for line in batch] == [text]


@pytest.mark.parametrize(
    "text", ["1\t2\t", "\t1\t2", "a\fb\f\n", "a bell\a", "a\tb\tc", "1\t2\t3\t4\n", "\x1b[1mbold\x1b[0m", "a bell\a\n"]
)
def test_tabs_and_terminal_codes_are_not_taken_for_utf_16(service: Service, sns: Sns, text: str) -> None:
    service.write(Login("ada"))
    sns("post", "ada", "-", input=text.encode())
    assert service.cluster.posted == [text.removesuffix("\n")]


@pytest.mark.parametrize("form", [form for form in SAVED if form[0]], ids=repr)
def test_a_mark_wins_over_a_named_encoding(service: Service, sns: Sns, form: Form) -> None:
    service.write(Login("ada"))
    sns("post", "ada", "-", "--encoding", "cp1252", input=saved("café\n", form))
    sns("shell", "ada", "--encoding", "utf-16-le", input=saved("TIMELINE\nçà\n", form))
    assert service.cluster.posted == ["café", "çà"]


def test_a_named_encoding_wins_over_zero_bytes(service: Service, sns: Sns) -> None:
    service.write(Login("ada"))
    named = {"UTF-8": "7\0ann\0hello", "utf8": "\0a", "latin-1": "aÿþb", "utf-16-be": "Āb", "utf-16-le": "hello"}
    for encoding, text in named.items():
        sns("post", "ada", "-", "--encoding", encoding, input=f"{text}\n".encode(encoding))
    assert service.cluster.posted == list(named.values())


@pytest.fixture(scope="module")
def ca(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("pki")
    certificates.make(folder, "h1.master")
    return folder / "ca.pem"


@pytest.fixture
def config(sns: Sns, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    for name in ("SNS_ROUTERS", "SNS_CA", "SNS_TOKEN", "SNS_CONFIG"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    (tmp_path / "tinysns/tokens").mkdir(parents=True)
    return client_config.CONFIG


@as_saved
def test_settings_certificates_and_tokens_are_read(form: Form, config: Path, ca: Path) -> None:
    copy = config.with_name("ca.pem")
    copy.write_bytes(saved(f"# für Zoë\n{ca.read_text()}", form))
    config.write_bytes(saved(f'# für Zoë\nrouters = ["localhost:3016"]\nca = "{copy}"\n', form))
    store(Cluster.at((), ca), "ada", "").write_bytes(saved("secret\n", form))
    assert client_config.endpoints(()) == (("localhost:3016",), copy)
    assert read_certificates(copy).endswith(ca.read_bytes())
    assert Tokens(client_config.endpoints(()), "ada").likely == "secret"


@pytest.mark.parametrize(
    ("content", "cause"),
    [
        ("\n# für".encode("cp1252"), "line 2 is not UTF-8 text"),
        ("routers = [“10.0.0.1:3010”]".encode(), "is not TOML"),
        (b"routers = 3010", "must hold a line like"),
        (b'routers = ["10.0.0.1:3010"]\nca = true', r"got `bool` - at `\$.ca`"),
        (b"routers = []", "must hold a line like"),
        *((saved('routers = ["10.0.0.1:3010"]', form), "line 1 is not UTF-8 text; save") for form in NEED_A_NAME),
    ],
)
def test_unusable_settings_are_named_with_the_cause(config: Path, content: bytes, cause: str) -> None:
    config.write_bytes(content)
    with pytest.raises(client_config.SettingsMissing, match=f"{config}.*{cause}"):
        client_config.endpoints(())


def test_other_unusable_files_are_named_with_the_cause(config: Path, ca: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SNS_CONFIG", str(config))
    with pytest.raises(client_config.SettingsMissing, match=f"SNS_CONFIG names {config}, which does not exist"):
        client_config.endpoints(())
    binary = config.with_name("ca.cer")
    binary.write_bytes(ssl.PEM_cert_to_DER_cert(ca.read_text()))
    monkeypatch.setenv("SNS_CA", str(binary))
    with pytest.raises(client_config.SettingsMissing, match=f"{binary}.*expected a PEM file"):
        client_config.endpoints(["10.0.0.1:3016"])
    config.with_name("tinysns").joinpath("tokens/ada.token").write_text("two\nlines")
    with pytest.raises(client_config.SettingsMissing, match=r"ada\.token: a token has only printable"):
        Tokens(client_config.Endpoints((), ca), "ada")
