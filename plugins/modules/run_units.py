#!/usr/bin/python3
"""Starts, stops and restarts systemd units.

    run_units: {units: [tinysns-slave], state: restarted, enabled: true}

`state` is started, stopped or restarted, and `enabled` is optional. The module first reloads unit files. Without
`units`, it does nothing else.

It has half the overhead of `ansible.builtin.systemd_service` (see put_files.py). Masters restart one at a time, so the
overhead adds up.
"""

from __future__ import annotations  # Ansible may use an older Python on the host than the service

import json
import subprocess
import sys

# Ansible puts the arguments here, as JSON. It never has three quotes in a row, so it cannot end this raw string.
ARGUMENTS = r"""<<INCLUDE_ANSIBLE_MODULE_JSON_ARGS>>"""

VERBS = {"started": "start", "stopped": "stop", "restarted": "restart"}


def main() -> None:
    arguments = json.loads(ARGUMENTS)
    units, state, enabled = arguments.get("units", []), arguments.get("state"), arguments.get("enabled")
    changed = state == "restarted" or differ(units, state, enabled)
    steps = [["daemon-reload"]]
    if enabled is not None:
        steps.append(["--no-reload", "enable" if enabled else "disable", *units])
    if units:
        steps.append([VERBS[state], *units])
    for step in steps if not arguments["_ansible_check_mode"] else []:
        done = systemctl(*step)
        if done.returncode:
            print(json.dumps({"failed": True, "msg": f"`{' '.join(done.args)}` failed: {done.stderr.strip()}"}))
            sys.exit(1)
    print(json.dumps({"changed": changed}))


def differ(units: list[str], state: str, enabled: bool | None) -> bool:
    """Whether a unit is not yet in the requested state."""
    ended = [answer in ("inactive", "failed") for answer in systemctl("is-active", *units).stdout.split()]
    on = [answer == "enabled" for answer in systemctl("is-enabled", *units).stdout.split()]
    return (state == "started") in ended or (enabled is not None and (not enabled) in on)


def systemctl(*words: str) -> subprocess.CompletedProcess[str]:
    command = ["systemctl", *words]
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)


if __name__ == "__main__":
    main()
