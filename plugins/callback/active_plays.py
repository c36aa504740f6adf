"""The callback `active_plays`."""

from __future__ import annotations

from typing import Any

from ansible.plugins.callback import CallbackBase, default

DOCUMENTATION = """
name: active_plays
type: aggregate
short_description: Omit the plays that skip all their tasks from Ansible's default output
description:
  - Ansible names such a play even without C(display_skipped_hosts), so it seems to restart or remove something.
  - This callback adapts the default one instead of replacing it, because Ansible refuses to run any playbook if it
    cannot find its C(stdout_callback), for example when E(ANSIBLE_COLLECTIONS_PATH) hides this collection.
"""

_OUTPUT = default.CallbackModule
_print_play, _print_task = _OUTPUT.v2_playbook_on_play_start, _OUTPUT._print_task_banner
_print_no_hosts = _OUTPUT.v2_playbook_on_no_hosts_matched
_unprinted_plays: list[Any] = []  # the running play, until one of its tasks is printed


def v2_playbook_on_play_start(output: Any, play: Any) -> None:
    if output.get_option("display_skipped_hosts"):
        _print_play(output, play)
    else:
        output._play = play
        _unprinted_plays[:] = [play]


def v2_playbook_on_no_hosts_matched(output: Any) -> None:
    if not _unprinted_plays:
        _print_no_hosts(output)


def _print_task_banner(output: Any, task: Any) -> None:
    if _unprinted_plays:
        _print_play(output, _unprinted_plays.pop())
    _print_task(output, task)


class CallbackModule(CallbackBase):
    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "tinysns.cluster.active_plays"
    CALLBACK_NEEDS_ENABLED = True

    def __init__(self) -> None:
        super().__init__()
        for method in (v2_playbook_on_play_start, v2_playbook_on_no_hosts_matched, _print_task_banner):
            setattr(_OUTPUT, method.__name__, method)
