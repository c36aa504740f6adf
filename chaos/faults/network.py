"""Faults of the service network on one host. SSH keeps working, even if it uses the same network."""

import ipaddress
from abc import abstractmethod
from collections.abc import Sequence
from dataclasses import replace
from typing import ClassVar

from chaos.cluster import ClusterView
from chaos.faults.base import Victim, pick
from chaos.faults.lasting import Lasting, Place
from chaos.inventory import InventoryHost

_LOST_PERCENT = 10  # of the packets in each direction

_FILTER = """\
nft -f - <<'RULES'
table inet sns_chaos {{
  chain incoming {{
    type filter hook input priority -200;
    tcp dport 22 accept
    {incoming}
  }}
  chain outgoing {{
    type filter hook output priority -200;
    tcp sport 22 accept
    {outgoing}
  }}
}}
RULES
"""
_DROPPED = """\
nft list table inet sns_chaos | sed -nE 's/.* packets ([1-9][0-9]*) .* drop$/\\1 packets dropped/p' | grep .
"""


class Filtered(Lasting):
    """Some packets of the host are dropped, as `rules` defines."""

    @abstractmethod
    def rules(self, host: InventoryHost, others: Sequence[InventoryHost]) -> tuple[str, str]:
        """Return the nft rules for incoming and for outgoing packets."""

    def possible(self, host: InventoryHost) -> str:
        # Tries the rules in a temporary network namespace, so nothing on the host changes.
        return f"""command -v nft >/dev/null || {{ echo "nft is missing (package nftables)" >&2; exit 1; }}
unshare --net sh -eu <<'ALONE'
{self._filter(host, (host,))}
ALONE"""

    def do(self, place: Place) -> str:
        return f"nft delete table inet sns_chaos 2>/dev/null || true\n{self._filter(place.host, place.others)}"

    def proof(self, place: Place) -> str:
        return _DROPPED

    def undo(self, place: Place) -> str:
        return "nft delete table inet sns_chaos 2>/dev/null || true"

    def _filter(self, host: InventoryHost, others: Sequence[InventoryHost]) -> str:
        incoming, outgoing = self.rules(host, others)
        return _FILTER.format(incoming=incoming, outgoing=outgoing)


class Partition(Filtered):
    """The host cannot exchange packets with other hosts. Clients still reach it."""

    kind = "partition"

    def rules(self, host: InventoryHost, others: Sequence[InventoryHost]) -> tuple[str, str]:
        return _drop("saddr", others), _drop("daddr", others)


class Deaf(Filtered):
    """The host receives nothing from other hosts. They still receive its packets."""

    kind = "deaf"

    def rules(self, host: InventoryHost, others: Sequence[InventoryHost]) -> tuple[str, str]:
        return _drop("saddr", others), ""


class Mute(Filtered):
    """Other hosts receive nothing from the host. It still receives their packets."""

    kind = "mute"

    def rules(self, host: InventoryHost, others: Sequence[InventoryHost]) -> tuple[str, str]:
        return "", _drop("daddr", others)


class Partial(Partition):
    """The host and one standby cannot exchange packets. Both still reach all others."""

    kind = "partial"

    def choose(self, cluster: ClusterView, choice: float) -> Victim:
        victim = super().choose(cluster, choice)
        leader = cluster.available
        others = [m.name for m in cluster.masters if m != leader and m.name != victim.host]
        return replace(victim, apart_from=(pick(others, choice),))


class Split(Partition):
    """Half of the hosts cannot reach the other half. With four hosts, neither half is a quorum."""

    kind = "split"

    def choose(self, cluster: ClusterView, choice: float) -> Victim:
        victim = super().choose(cluster, choice)
        others = [m.name for m in cluster.masters if m.name != victim.host]
        half = len(cluster.masters) // 2
        return replace(victim, together_with=tuple(others[: half - 1]), apart_from=tuple(others[half - 1 :]))


class Clients(Filtered):
    """Only other hosts reach the host. It keeps running, and its clients must change to another one."""

    kind = "clients"

    def rules(self, host: InventoryHost, others: Sequence[InventoryHost]) -> tuple[str, str]:
        family, hosts = _family(host), _addresses((host, *others))
        return (
            f"{family} daddr {host.service_ip} {family} saddr != {hosts} counter drop",
            f"{family} saddr {host.service_ip} {family} daddr != {hosts} counter drop",
        )


class Loss(Filtered):
    """10 % of all packets from and to the host are lost."""

    kind = "loss"

    def rules(self, host: InventoryHost, others: Sequence[InventoryHost]) -> tuple[str, str]:
        lost = f"numgen random mod 100 < {_LOST_PERCENT} counter drop"
        family = _family(host)
        return (
            f'iifname != "lo" {family} daddr {host.service_ip} {lost}',
            f'oifname != "lo" {family} saddr {host.service_ip} {lost}',
        )


class _OfCard(Lasting):
    def prelude(self, host: InventoryHost) -> str:
        return f"card=$(ip -o address show to {host.service_ip} | awk '{{print $2; exit}}')"


class Delay(_OfCard):
    """All packets from the host are delayed by 80 to 120 ms."""

    kind = "delay"
    discipline: ClassVar[str] = "netem delay 100ms 20ms"

    def possible(self, host: InventoryHost) -> str:
        return f"""command -v tc >/dev/null || {{ echo "tc is missing (package iproute2)" >&2; exit 1; }}
unshare --net tc qdisc add dev lo root {self.discipline} 2>/dev/null && exit
echo "the kernel has no {self.discipline.split()[0]}" >&2
exit 1"""

    def do(self, place: Place) -> str:
        return f'tc qdisc replace dev "$card" root {self.discipline}'

    def proof(self, place: Place) -> str:
        return 'tc qdisc show dev "$card" | grep netem'

    def undo(self, place: Place) -> str:
        return 'tc qdisc delete dev "$card" root 2>/dev/null || true'


class Narrow(Delay):
    """The host sends at most 1 Mbit/s. Packets wait for up to 400 ms, then they are dropped."""

    kind = "narrow"
    discipline: ClassVar[str] = "tbf rate 1mbit burst 4kb latency 400ms"

    def proof(self, place: Place) -> str:
        return """tc -s qdisc show dev "$card" | tr '\\n' ' ' |
  sed -nE 's/.*qdisc tbf.* overlimits ([0-9]+).*/\\1 packets delayed/p' | grep ."""


class LinkDown(_OfCard):
    """The network card is off. Only SSH reaches the host, through another card."""

    kind = "link"

    def possible(self, host: InventoryHost) -> str:
        return f"""test -n "$card" || {{ echo "no network card has the address {host.service_ip}" >&2; exit 1; }}
ip -o address show dev "$card" | grep -qwF {host.address} || exit 0
echo "SSH uses the same network card; use the fault partition instead" >&2
exit 1"""

    def do(self, place: Place) -> str:
        return """ip route show dev "$card" | grep -v 'proto kernel' > /run/sns-chaos/routes || true
ip link set dev "$card" down"""

    def proof(self, place: Place) -> str:
        return 'ip -brief link show dev "$card" | grep -w DOWN'

    def undo(self, place: Place) -> str:
        return """ip link set dev "$card" up
test ! -e /run/sns-chaos/routes || while read -r route; do
  ip route replace $route dev "$card"
done < /run/sns-chaos/routes
rm -f /run/sns-chaos/routes"""


def _drop(side: str, hosts: Sequence[InventoryHost]) -> str:
    return f"{_family(hosts[0])} {side} {_addresses(hosts)} counter drop"


def _addresses(hosts: Sequence[InventoryHost]) -> str:
    return f"{{ {', '.join(host.service_ip for host in hosts)} }}"


def _family(host: InventoryHost) -> str:
    return "ip6" if ipaddress.ip_address(host.service_ip).version == 6 else "ip"
