"""The callback `active_plays`."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from ansible.plugins.callback import CallbackBase, default

DOCUMENTATION = """
name: active_plays
type: aggregate
short_description: Omit the plays of the project's playbooks/ from Ansible's default output if they skip all tasks
description:
  - Ansible names such a play even without C(display_skipped_hosts), so it seems to restart or remove something.
  - This callback adapts the default one instead of replacing it, because Ansible refuses to run any playbook if it
    cannot find its C(stdout_callback), for example when E(ANSIBLE_COLLECTIONS_PATH) hides this collection.
"""

_OWN_PLAYBOOKS = Path(__file__).resolve().parents[2] / "playbooks"
_OUTPUT = default.CallbackModule
_print_play = _OUTPUT.v2_playbook_on_play_start
_print_no_hosts = _OUTPUT.v2_playbook_on_no_hosts_matched
_print_task = _OUTPUT._print_task_banner
_print_retry = _OUTPUT.v2_runner_retry
_unprinted_plays: list[Any] = []  # the running play, until one of its tasks prints something


def v2_playbook_on_play_start(output: Any, play: Any) -> None:
    output._play = play
    _unprinted_plays[:] = [play]
    is_ours = _OWN_PLAYBOOKS in Path(play.get_path()).resolve().parents
    is_subclass = type(output) is not _OUTPUT  # it may print its tasks without the methods below
    if is_subclass or not is_ours or output.get_option("display_skipped_hosts"):
        _reveal_play(output)


def v2_playbook_on_no_hosts_matched(output: Any) -> None:
    if not _unprinted_plays:
        _print_no_hosts(output)


def _print_task_banner(output: Any, task: Any) -> None:
    _reveal_play(output)
    _print_task(output, task)


def v2_runner_retry(output: Any, result: Any) -> None:
    _reveal_play(output)
    _print_retry(output, result)


def _reveal_play(output: Any) -> None:
    if _unprinted_plays:
        _print_play(output, _unprinted_plays.pop())


class CallbackModule(CallbackBase):
    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "tinysns.cluster.active_plays"
    CALLBACK_NEEDS_ENABLED = True

    def __init__(self) -> None:
        super().__init__()
        for method in (v2_playbook_on_play_start, v2_playbook_on_no_hosts_matched, _print_task_banner, v2_runner_retry):
            setattr(_OUTPUT, method.__name__, method)
