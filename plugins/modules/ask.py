#!/usr/bin/python3
"""Runs a shell command that changes no host, also with --check, and returns its output.

    ask: {command: ..., input: ...}

The result has `rc`, `stdout` and `stderr`, like that of `ansible.builtin.shell`, which takes three times as long (see
put_files.py). The task fails if the command fails, unless `failed_when` is set.
"""

import json
import subprocess

# Ansible puts the arguments here, as JSON. It never has three quotes in a row, so it cannot end this raw string.
ARGUMENTS = r"""<<INCLUDE_ANSIBLE_MODULE_JSON_ARGS>>"""


def main() -> None:
    arguments = json.loads(ARGUMENTS)
    command, given = arguments["command"], arguments.get("input", "").encode()
    done = subprocess.run(["/bin/sh", "-c", command], input=given, capture_output=True, check=False)
    outcome = {
        "rc": done.returncode,
        "stdout": done.stdout.decode(errors="replace").rstrip("\n"),
        "stderr": done.stderr.decode(errors="replace").rstrip("\n"),
    }
    if done.returncode:
        outcome["failed"] = True
        outcome["msg"] = f"`{command}` ended with status {done.returncode}: {outcome['stderr']}"
    print(json.dumps(outcome))


if __name__ == "__main__":
    main()
