"""Runs Ansible's programs, from version 2.14 on, and reads the reason of a failure from their output."""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import msgspec

from chaos.errors import CannotRun

_QUERY_SECONDS = 120
# The answer to a query can hold passwords. It must reach no log and no callback of the user.
_ONLY_TO_RUNNER = {
    "ANSIBLE_LOG_PATH": os.devnull,
    "ANSIBLE_LOAD_CALLBACK_PLUGINS": "0",
    "ANSIBLE_CALLBACK_RESULT_FORMAT": "json",
    "ANSIBLE_DEBUG": "0",
    "ANSIBLE_VERBOSITY": "0",
    "ANSIBLE_NO_LOG": "0",
    "ANSIBLE_NOCOLOR": "1",
    "ANSIBLE_FORCE_COLOR": "0",  # it would override ANSIBLE_NOCOLOR
    "ANSIBLE_DEPRECATION_WARNINGS": "0",
    "PYTHONWARNINGS": "ignore",
    "ANSIBLE_HOST_PATTERN_MISMATCH": "ignore",  # the group `readers` is optional
    "ANSIBLE_INVENTORY_UNPARSED_FAILED": "1",
}
_MESSAGE_START = re.compile(r"^(?:\[WARNING\]:|\[ERROR\]:|ERROR[!:])", re.MULTILINE)
_QUOTED_LINES = re.compile(r"^ *(?:\d+(?: .*)?|\^.*)$", re.MULTILINE)  # from version 2.19 on
_QUOTED_TEXT = re.compile(
    r"(, but may be elsewhere|The offending line|, got: |\. String: ).*|(?<=templating) '.*'(?=\. Error)"
)
_PASSWORD = re.compile(r"(ansible_\w*pass(?:word)?(?:=|: )).*?(?=': |$)")


class Setting(msgspec.Struct, frozen=True):
    """One entry of `ansible-config dump`. The entry for Galaxy's servers has none of these fields."""

    name: str = ""
    value: Any = None
    origin: str | None = None  # "default", a file, or an environment variable


def beside_python(command: str) -> str:
    """Return the path of a program in this virtual environment, even if that is not activated."""
    beside = Path(sys.executable).parent / command
    return str(beside) if beside.exists() else shutil.which(command) or command


def query(program: str, *arguments: str, variables: Mapping[str, str] = {}) -> "subprocess.CompletedProcess[str]":
    """Run a program that contacts no host, with more environment variables. It may fail. Raises CannotRun."""
    command, environment = (beside_python(program), *arguments), {**os.environ, **_ONLY_TO_RUNNER, **variables}
    try:
        return subprocess.run(
            command,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            errors="replace",
            timeout=_QUERY_SECONDS,
            env=environment,
        )
    except OSError as e:
        raise CannotRun(f"cannot execute {command[0]}: {e.strerror}; `make setup` installs it") from e
    except subprocess.TimeoutExpired as e:
        raise CannotRun(f"{program} did not end within {_QUERY_SECONDS} s; check it with `ansible-inventory`") from e


def read_settings() -> dict[str, Setting]:
    """Return Ansible's settings by name. Raises CannotRun."""
    done = query("ansible-config", "dump", "--format=json")
    if done.returncode:
        raise CannotRun(f"ansible cannot read its configuration: {reason(done.stderr)}")
    return {setting.name: setting for setting in msgspec.json.decode(done.stdout, type=list[Setting])}


def reason(errors: str) -> str:
    """Return Ansible's messages, one a line. Drop the parts that quote a file, because they can hold a password."""
    messages = []
    for message in _MESSAGE_START.split(errors):
        if "Origin: " in message:
            message = _QUOTED_LINES.sub("", message)
        text = " ".join(message.rpartition("<<< caused by >>>")[2].split())
        messages.append(_PASSWORD.sub(r"\1...", _QUOTED_TEXT.sub("", text)).strip(" *"))
    return "\n  ".join(dict.fromkeys(filter(None, messages))) or "it gave no reason"
