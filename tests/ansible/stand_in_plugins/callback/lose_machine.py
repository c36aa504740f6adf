"""Tries the loss of a machine before each play, in one run. ../../stand_ins.py describes the files.

Before a play, Ansible forks. The child loses the machine and runs to its end. The parent then continues with all
machines. Separate runs would repeat all earlier plays, and take several times as long.
"""

import json
import multiprocessing.util
import os
import shutil
import sys
from pathlib import Path
from typing import Any

from ansible.plugins.callback import CallbackBase


class CallbackModule(CallbackBase):
    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "lose_machine"

    def __init__(self) -> None:
        super().__init__()
        self._folder = Path(os.environ["STAND_IN_FOLDER"])
        self._loss = json.loads((self._folder / "world.json").read_text())["loss"]
        self._plays, self._contacts = 0, -1

    def v2_playbook_on_play_start(self, play: Any) -> None:
        if not self._loss or "STAND_IN_LOST" in os.environ:
            return
        sys.stdout.flush()
        self._plays += 1
        commands = [json.loads(line) for line in (self._folder / "commands").read_text().splitlines()]
        if any(self._loss["until"] in text for _, text in commands):
            os._exit(0)
        contacts = sum(machine == self._loss["machine"] for machine, _ in commands)
        if contacts > self._contacts:  # otherwise, the previous child has tried the same
            self._contacts = contacts
            self._fork(self._folder.with_name(f"lost-{self._plays:02} {play.name}"))

    def v2_playbook_on_stats(self, stats: Any) -> None:
        if "STAND_IN_LOST" in os.environ:
            sys.stdout.flush()
            multiprocessing.util._run_finalizers()  # or the thread of the queue can end with a lock of the parent
            os._exit(bool(stats.failures or stats.dark))  # the parent still needs Ansible's temporary files

    def _fork(self, folder: Path) -> None:
        shutil.copytree(self._folder, folder)
        if child := os.fork():
            (folder / "status").write_text(str(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])))
            return
        multiprocessing.util._run_after_forkers()  # older versions of Ansible keep one queue for all plays
        if rpc := sys.modules.get("ansible._internal._rpc_host"):  # from 2.22 on, workers call a thread of the parent
            rpc._server_ready.clear()
            rpc.LocalManager._shared_instance = None
            rpc.LocalManager.shared_instance()
        os.environ.update(STAND_IN_FOLDER=str(folder), STAND_IN_LOST=self._loss["machine"])
        with (folder / "output").open("w") as output:
            for stream in (sys.stdout, sys.stderr):
                os.dup2(output.fileno(), stream.fileno())
