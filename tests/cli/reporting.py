"""A cluster whose processes give operators prepared answers. Real ones need consensus and supervision."""

import time
from typing import Any

import grpc

from tests.client.double import Cluster, Router
from tests.client.hanging import Context, Hanging, Serve
from tests.client.masters import Master
from tests.service.process import Process
from tinysns.domain.problems import Code, Problem
from tinysns.local.ports import free_ports
from tinysns.rpc.failures import abort
from tinysns.rpc.problems import encode_problem
from tinysns.rpc.server import Handlers
from tinysns.wire.v1 import master_pb2, master_pb2_grpc, router_pb2, slave_pb2, slave_pb2_grpc


class _Master(Master, master_pb2_grpc.MasterServicer):
    def add_services(self, server: Handlers) -> None:
        super().add_services(server)
        master_pb2_grpc.add_MasterServicer_to_server(self, server)

    async def GetStatus(self, request: master_pb2.StatusRequest, context: Context) -> master_pb2.MasterStatus:
        leads = self.cluster.leader is self
        return master_pb2.MasterStatus(
            name=self.name, address=self.address, node=int(self.name[1:]), incarnation=self.incarnation, pid=4000,
            serving=not self.refusing, problem=self.refusing, term=self.cluster.term,
            leader_address=self.cluster.leader.address,
            role=master_pb2.LEADER if leads else master_pb2.FOLLOWER, commit_index=self.cluster.model.index, leader=1,
            applied_index=self.cluster.model.index, started_unix_ns=time.time_ns(), voters=self.cluster.voters,
            learners=self.cluster.learners, next_node=max(self.cluster.voters | self.cluster.learners) + 1,
            cause=encode_problem(Problem(Code.REFUSING, self.refusing) if self.refusing else None),
        )  # fmt: skip

    async def GetDigest(self, request: master_pb2.DigestRequest, context: Context) -> master_pb2.StateDigest:
        return master_pb2.StateDigest(applied_index=self.cluster.model.index, sha256="d1")

    async def ChangeMember(
        self, request: master_pb2.ChangeMemberRequest, context: Context
    ) -> master_pb2.ChangeMemberReply:
        if self.refusing:
            await abort(context, grpc.StatusCode.FAILED_PRECONDITION, "UNSAFE", f"nothing was changed: {self.refusing}")
        self.cluster.changes.append((request.node, request.part))
        if len(self.cluster.changes) > 1:  # the first one is lost
            for members, part in ((self.cluster.voters, master_pb2.VOTER), (self.cluster.learners, master_pb2.LEARNER)):
                members.discard(request.node)
                if request.part == part:
                    members.add(request.node)
        return master_pb2.ChangeMemberReply()


class _Router(Router):
    async def surround(self, method: str, request: Any, context: Context, serve: Serve) -> Any:
        if method != "GetMasters":
            return await super().surround(method, request, context, serve)
        known = [
            router_pb2.KnownMaster(
                address=m.address, connected=m.alive, state=router_pb2.MasterState(name=m.name, slave=s.address)
            )
            for m, s in zip(self.cluster.masters, self.cluster.slaves, strict=True)
        ]
        return router_pb2.Masters(masters=known, router_pid=3000, router_started_unix_ns=time.time_ns())


class _Slave(Hanging, slave_pb2_grpc.SlaveServicer):
    def __init__(self, address: str, name: str) -> None:
        super().__init__(address)
        self.name = name

    def add_services(self, server: Handlers) -> None:
        slave_pb2_grpc.add_SlaveServicer_to_server(self, server)

    async def GetStatus(self, request: slave_pb2.SlaveStatusRequest, context: Context) -> slave_pb2.SlaveStatus:
        return slave_pb2.SlaveStatus(
            name=self.name, pid=5000, state="serving", master_pid=4000, restarts=2, started_unix_ns=time.time_ns()
        )


class ReportingCluster(Cluster):
    """It also has a slave for each master."""

    def __init__(self) -> None:
        super().__init__()
        self.voters, self.learners = {1, 2, 3}, set[int]()
        self.changes: list[tuple[int, int]] = []  # of members, as they were asked for
        self.masters = [_Master(master.address, master.name, self) for master in self.masters]
        self.routers = [_Router(router.address, self) for router in self.routers]
        self.leader = self.masters[0]
        (port,) = free_ports(1)
        self.slaves = [_Slave(f"127.0.0.{10 + n}:{port}", f"h{n}") for n in (1, 2, 3)]

    def _processes(self) -> list[Process]:
        return [*super()._processes(), *self.slaves]
