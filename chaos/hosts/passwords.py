"""Gets the passwords that the inventory lacks as Ansible does, from a prompt or a file, and passes them to programs.

A program receives a password in its environment, never in its command line or in a file.
"""

import contextlib
import getpass
import os
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import asdict, dataclass
from pathlib import Path

from chaos.errors import CannotRun
from chaos.hosts.ansible_cli import read_settings

_NO_PROMPTS = {"ANSIBLE_ASK_PASS": "0", "ANSIBLE_BECOME_ASK_PASS": "0", "ANSIBLE_ASK_VAULT_PASS": "0"}


@dataclass(frozen=True, slots=True, repr=False)
class Passwords:
    """The passwords for all hosts, named as in Ansible's options. Empty: none."""

    connection: str = ""
    become: str = ""
    vault: str = ""  # only from a prompt, because Ansible reads its vault files itself

    @contextlib.contextmanager
    def for_ansible(self) -> Iterator[tuple[list[str], dict[str, str]]]:
        """Provide the options and the environment variables with which Ansible needs no prompt."""
        options, variables = [], dict(_NO_PROMPTS)
        with tempfile.TemporaryDirectory(prefix="sns-chaos-") as folder:
            for name, password in asdict(self).items():
                if password:
                    variables |= write_printer(Path(folder, name), password)
                    options.append(f"--{name}-password-file={folder}/{name}")
            yield options, variables


def write_printer(path: Path, password: str) -> dict[str, str]:
    """Write a program that prints the password, and return the environment variable that it needs.

    ssh passes its question as an argument. The program refuses other questions, such as that about a new host key.
    """
    variable = f"SNS_CHAOS_{path.name.upper()}_PASSWORD"
    answer = f'printf "%s\\n" "${variable}"'
    path.write_text(f"#!/bin/sh\ncase ${{1:-password}} in *[Pp]assword*) {answer};; *) exit 1;; esac\n")
    path.chmod(0o700)
    return {variable: password}


def get_passwords(ask_pass: bool, ask_become_pass: bool) -> Passwords:
    """Get the passwords that these options, ansible.cfg or Ansible's environment variables name. Raises CannotRun."""
    settings = {name: setting.value for name, setting in read_settings().items()}
    ask_pass |= settings["DEFAULT_ASK_PASS"]
    ask_become_pass |= settings["DEFAULT_BECOME_ASK_PASS"]
    connection = _ask("SSH password", "CONNECTION") if ask_pass else _read(settings["CONNECTION_PASSWORD_FILE"])
    if ask_become_pass and ask_pass:
        become = _ask("BECOME password[defaults to SSH password]", "BECOME") or connection
    else:
        become = _ask("BECOME password", "BECOME") if ask_become_pass else _read(settings["BECOME_PASSWORD_FILE"])
    vault = _ask("Vault password", "VAULT") if settings["DEFAULT_ASK_VAULT_PASS"] else ""
    return Passwords(connection, become, vault)


def _ask(prompt: str, kind: str) -> str:
    try:
        return getpass.getpass(f"{prompt}: ")
    except EOFError:
        raise CannotRun(f"no password was typed; without a terminal, set ANSIBLE_{kind}_PASSWORD_FILE") from None


def _read(path: str | None) -> str:
    """Return the content of a password file, or its output if it is a program."""
    if not path:
        return ""
    try:
        if os.access(path, os.X_OK):
            return subprocess.check_output((path,), text=True).strip("\r\n")
        return Path(path).read_text().strip()
    except (OSError, subprocess.CalledProcessError) as e:
        raise CannotRun(f"cannot read the password file {path}: {e}; correct it, or use -K or -k") from e
