"""The lookup `chaos_command`."""

import os
import shlex
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from ansible import context
from ansible.plugins.lookup import LookupBase

DOCUMENTATION = """
name: chaos_command
short_description: Return the command that runs a chaos test on this cluster, and logs in as this run did
description:
  - The command works in the current folder. It has no password.
options:
  _terms: {description: The id of the cluster.}
"""
RETURN = """
_raw:
  description: One line for a shell. A note comes first if this run had variables that the command lacks.
"""

_ROOT = Path(__file__).resolve().parents[2]
_NOTE = "(It reads only this inventory. First move logins, ports and folders there from -e and other inventories.)"
# Options of ansible-playbook, and how sns-chaos gets them.
_FLAGS = {"ask_pass": "-k", "become_ask_pass": "-K"}
_VARIABLES = {
    "remote_user": "ANSIBLE_REMOTE_USER",
    "private_key_file": "ANSIBLE_PRIVATE_KEY_FILE",
    "ssh_common_args": "ANSIBLE_SSH_COMMON_ARGS",
    "ssh_extra_args": "ANSIBLE_SSH_EXTRA_ARGS",
    "become_password_file": "ANSIBLE_BECOME_PASSWORD_FILE",
    "connection_password_file": "ANSIBLE_CONNECTION_PASSWORD_FILE",
    "ask_vault_pass": "ANSIBLE_ASK_VAULT_PASS",
}


class LookupModule(LookupBase):
    def run(self, terms: list[str], variables: Any = None, **kwargs: Any) -> list[str]:
        options, sources = context.CLIARGS, context.CLIARGS["inventory"]
        with_hosts = next((one for one in sources if Path(variables["inventory_file"]).is_relative_to(one)), sources[0])
        line = command(terms[0], {**options, "inventory": with_hosts}, _ROOT, in_lab="lab_prefix" in variables)
        return [f"{_NOTE}\n{line}" if len(sources) > 1 or options["extra_vars"] else line]


def command(cluster: str, options: Mapping[str, Any], root: Path, *, in_lab: bool) -> str:
    """`options`: those of ansible-playbook. `root`: the checkout, or the installed collection, which has no runner."""
    is_checkout, runner = (root / "chaos").is_dir(), root / ".venv/bin/sns-chaos"
    words = [_short(runner) if is_checkout else runner.name, "run", "-i", _short(Path(options["inventory"]))]
    words += ["--allow", cluster, *(flag for name, flag in _FLAGS.items() if options.get(name))]
    if assignments := list(_assignments(options)):
        words = ["env", *assignments, *words]
    if in_lab and is_checkout:
        sudo = ["sudo"] if "SUDO_USER" in os.environ else []
        words = [*sudo, _short(root / "lab/hosts"), "exec", *words]
    if is_checkout and not runner.exists():  # a deploy of a release file sets up nothing
        return f"{shlex.quote(_short(root / 'scripts/setup'))} runner && {shlex.join(words)}"
    return shlex.join(words)


def _assignments(options: Mapping[str, Any]) -> Iterator[str]:
    for name, variable in _VARIABLES.items():
        if options.get(name):
            yield f"{variable}={options[name]}"
    if vaults := (*options.get("vault_ids", ()), *options.get("vault_password_files", ())):
        yield f"ANSIBLE_VAULT_IDENTITY_LIST={','.join(vaults)}"


def _short(path: Path) -> str:
    return str(path).removeprefix(os.getcwd() + "/")
