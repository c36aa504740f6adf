"""tinysns.v1.Slave: status and recent log, for operators."""

import asyncio
import os
from dataclasses import asdict

import grpc

from tinysns import __version__
from tinysns.runtime import recent_log
from tinysns.runtime.settings import SlaveSettings
from tinysns.slave.watcher import Watcher
from tinysns.wire.v1 import slave_pb2 as pb
from tinysns.wire.v1 import slave_pb2_grpc


class SlaveService(slave_pb2_grpc.SlaveServicer):
    """The handlers of tinysns.v1.Slave."""

    def __init__(self, settings: SlaveSettings, started_unix_ns: int, watcher: Watcher) -> None:
        self._settings, self._started_unix_ns, self._watcher = settings, started_unix_ns, watcher

    async def GetStatus(
        self, request: pb.SlaveStatusRequest, context: "grpc.aio.ServicerContext[pb.SlaveStatusRequest, pb.SlaveStatus]"
    ) -> pb.SlaveStatus:
        return self.status()

    async def GetDiary(
        self, request: pb.DiaryRequest, context: "grpc.aio.ServicerContext[pb.DiaryRequest, pb.Diary]"
    ) -> pb.Diary:
        entries = await asyncio.to_thread(recent_log.read, self._settings.runtime)
        return pb.Diary(entries=[pb.DiaryEntry(**asdict(entry)) for entry in entries])

    def status(self) -> pb.SlaveStatus:
        """Return the status of the slave and of its master."""
        watch = self._watcher.watch
        return pb.SlaveStatus(
            name=self._settings.name,
            pid=os.getpid(),
            state=watch.state,
            master_pid=watch.pid,
            master_incarnation=watch.incarnation if watch.pid else 0,
            adopted=watch.adopted and watch.pid != 0,
            restarts=watch.restarts,
            last_exit=watch.last_ending,
            next_start_in_seconds=self._watcher.next_start_in_seconds,
            started_unix_ns=self._started_unix_ns,
            release=__version__,
            master_problem=self._watcher.problem,
        )
