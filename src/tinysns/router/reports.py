"""Check the reports of masters, and find the leader that they agree on.

The settings list all members. A report from anyone else is rejected, and nothing of it is stored. Only the newest
report of a member counts, so its next report corrects a wrong one.
"""

from collections import Counter
from collections.abc import Iterable, Sequence

import grpc

from tinysns.domain.addresses import BadAddress, check_address
from tinysns.rpc.failures import CallFailed
from tinysns.runtime.settings import Member
from tinysns.wire.v1 import router_pb2 as pb

# A higher number counts as this one. No master carries more streams, and all clients would go to other masters.
MAX_OPEN_STREAMS = 100_000
# Further lost masters in a report are ignored. No cluster has more, and a longer list would block the router.
MAX_LOST_PEERS = 100
# A single master that reports a term further ahead of all others is ignored: terms grow by one with each election.
MAX_TERMS_AHEAD = 1_000


class ReportRejected(CallFailed):
    """The router ignores this report; the message says why."""

    def __init__(self, sentence: str) -> None:
        super().__init__(grpc.StatusCode.FAILED_PRECONDITION, "FOREIGN_MASTER", sentence)


def report_of(message: pb.Message) -> pb.KnownMaster:
    """Return the report in a message. Raise CallFailed if its address is not valid."""
    try:
        check_address(message.text)
    except BadAddress as e:
        raise CallFailed(grpc.StatusCode.INVALID_ARGUMENT, "BAD_ADDRESS", str(e)) from None
    report = pb.KnownMaster(address=message.text, state=message.state)
    if not message.HasField("state"):  # a master that sends only its address serves
        report.state.serving = True
    return report


def check_report(report: pb.KnownMaster, members: Sequence[Member], others: Iterable[pb.KnownMaster]) -> None:
    """Raise ReportRejected unless a member sent this report. Set its rank and role, and reduce impossible numbers.

    `others`: the reports of the other connected masters.
    """
    state = report.state
    places = enumerate(members, start=1)
    rank = next((n for n, m in places if m.address == report.address and state.name in ("", m.name)), None)
    if rank is None:
        name = repr(state.name[:80]) if state.name else "a master"
        known = ", ".join(f"{m.name} at {m.address}" for m in members)
        raise ReportRejected(
            f"unknown master {name} at {report.address} (configured: {known});"
            " if it belongs to this cluster, run deploy.yml on all hosts"
        )
    # Only a majority of the voters decides: one master that reports a wrong cluster id first must not exclude others.
    for cluster_id, count in Counter(o.state.cluster_id for o in others if o.state.cluster_id and not o.reader).items():
        if 2 * count > sum(m.votes for m in members) and state.cluster_id not in ("", cluster_id):
            raise ReportRejected(
                f"{report.address} belongs to cluster {state.cluster_id[:80]!r}, but most masters belong to"
                f" {cluster_id!r}; rebuild the wrong one with replace.yml"
            )
    state.rank, state.open_streams = rank, min(state.open_streams, MAX_OPEN_STREAMS)
    state.clients = min(state.clients, MAX_OPEN_STREAMS)
    report.reader = not members[rank - 1].votes
    del state.lost_peers[MAX_LOST_PEERS:]


def agreed_leader(reports: Iterable[pb.KnownMaster]) -> tuple[str, int]:
    """Return the leader of the newest reported term, and that term. The leader is empty if no master knows one, or if
    the leader itself reports that it does not lead."""
    by_term = sorted((r for r in reports if r.state.term), key=lambda r: r.state.term, reverse=True)
    if len(by_term) > 1 and by_term[0].state.term > by_term[1].state.term + MAX_TERMS_AHEAD:
        by_term = by_term[1:]
    newest = next((r.state for r in by_term if r.state.leader), None)
    if newest is None:
        return "", by_term[0].state.term if by_term else 0
    own_states = (r.state for r in by_term if r.address == newest.leader)
    denied = any(state.leader != newest.leader and state.term >= newest.term for state in own_states)
    return "" if denied else newest.leader, newest.term
