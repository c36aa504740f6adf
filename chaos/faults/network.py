"""Faults of the service network on one host.

They affect only the service: filters match its ports, and faults of a network card need a card of its own.
"""

import ipaddress
import shlex
from abc import abstractmethod
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import ClassVar

from chaos.faults.base import Victim, pick
from chaos.faults.lasting import Lasting, Place
from chaos.hosts.inventory import InventoryHost
from chaos.hosts.remotes import Remotes
from chaos.hosts.status import ClusterView
from chaos.records.kinds import Target
from tinysns.local.cuts import Cuts

_LOST_PERCENT = 10  # of the packets in each direction

_HANDLE = "5c5:"  # marks the runner's own queueing discipline

_FILTER = """\
nft -f - <<'RULES'
table inet sns_chaos {{
  chain incoming {{
    type filter hook input priority -200;
    tcp dport != {ports} tcp sport != {ports} accept
    meta l4proto != tcp accept
    {incoming}
  }}
  chain outgoing {{
    type filter hook output priority -200;
    tcp dport != {ports} tcp sport != {ports} accept
    meta l4proto != tcp accept
    {outgoing}
  }}
}}
RULES
"""
_DROPPED = """\
nft list table inet sns_chaos | sed -nE 's/.* packets ([1-9][0-9]*) .* drop$/\\1 packets dropped/p' | grep .
"""
# sshd reports the addresses that it really uses. The inventory may have a DNS name, or the outer address of a NAT.
_OWN_CARD = """\
refuse() { echo "$1; use the fault partition or loss instead" >&2; exit 1; }
test -n "$card" || refuse "no network card has the address $address"
set -- ${SSH_CONNECTION:-}
test $# = 4 || refuse "sshd does not set SSH_CONNECTION, so the network card of SSH is unknown"
ssh_card=$(ip -o route get "$1" from "$3" | sed -n 's/.* dev \\([^ ]*\\).*/\\1/p')
test "$3" != "$address" && test "$ssh_card" != "$card" || refuse "SSH uses the same network card, $card"
ip -o link show dev "$ssh_card" | grep -q link/ether || refuse "SSH comes through a tunnel, which may use $card"
! { ip -4 route show default; ip -6 route show default; } | grep -qwF "dev $card" ||
  refuse "$card has the default route of the host"
test "$(ip -o address show dev "$card" scope global | wc -l)" -le 1 || refuse "$card has other addresses"
! ls "/sys/class/net/$card" | grep -q '^upper_' || refuse "other network interfaces depend on $card\""""


class Filtered(Lasting):
    """Some packets of the service are dropped, as `rules` defines."""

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
        ports = ", ".join(map(str, sorted({port for one in (host, *others) for port in one.service_ports})))
        return _FILTER.format(ports=f"{{ {ports} }}", incoming=incoming, outgoing=outgoing)


class _BetweenHosts(Filtered):
    def available(self, remotes: Remotes) -> str:
        return "the cluster has only one host" if len(remotes.inventory.hosts) == 1 else super().available(remotes)


class Partition(_BetweenHosts):
    kind = "partition"
    needs_real_host = False

    def possible(self, host: InventoryHost) -> str:
        return "" if host.playground else super().possible(host)

    def do(self, place: Place) -> str:
        # The playground writes to the file, and may run as another user.
        return f"umask 0; : >> {_cut_file(place)}" if place.host.playground else super().do(place)

    def proof(self, place: Place) -> str:
        if not place.host.playground:
            return super().proof(place)
        return f'stopped=$(grep -c . {_cut_file(place)})\necho "$stopped connections stopped"'

    def undo(self, place: Place) -> str:
        return f"rm -f {_cut_file(place)}" if place.host.playground else super().undo(place)

    def rules(self, host: InventoryHost, others: Sequence[InventoryHost]) -> tuple[str, str]:
        return _drop("saddr", others), _drop("daddr", others)


class DropIncoming(_BetweenHosts):
    kind = "drop-incoming"

    def rules(self, host: InventoryHost, others: Sequence[InventoryHost]) -> tuple[str, str]:
        return _drop("saddr", others), ""


class DropOutgoing(_BetweenHosts):
    kind = "drop-outgoing"

    def rules(self, host: InventoryHost, others: Sequence[InventoryHost]) -> tuple[str, str]:
        return "", _drop("daddr", others)


class Partial(Partition):
    kind = "partial"
    needs_real_host = True
    needs_standbys = True

    def choose(self, cluster: ClusterView, choice: float) -> Victim:
        victim = super().choose(cluster, choice)
        others = [m.name for m in cluster.with_role(Target.STANDBY) if m.name != victim.host]
        return replace(victim, apart_from=(pick(others, choice),))


class Split(Partition):
    kind = "split"
    needs_standbys = True

    def choose(self, cluster: ClusterView, choice: float) -> Victim:
        victim = super().choose(cluster, choice)
        others = [m.name for m in cluster.masters if m.name not in (victim.host, *cluster.readers)]
        half = (len(others) + 1) // 2
        apart_from = (*others[half - 1 :], *cluster.readers)
        return replace(victim, together_with=tuple(others[: half - 1]), apart_from=apart_from)


class Clients(Filtered):
    kind = "clients"

    def rules(self, host: InventoryHost, others: Sequence[InventoryHost]) -> tuple[str, str]:
        family, hosts = _family(host), _addresses((host, *others))
        return (
            f"{family} daddr {host.service_ip} {family} saddr != {hosts} counter drop",
            f"{family} saddr {host.service_ip} {family} daddr != {hosts} counter drop",
        )


class Loss(Filtered):
    kind = "loss"

    def rules(self, host: InventoryHost, others: Sequence[InventoryHost]) -> tuple[str, str]:
        lost = f"numgen random mod 100 < {_LOST_PERCENT} counter drop"
        family = _family(host)
        return (
            f'iifname != "lo" {family} daddr {host.service_ip} {lost}',
            f'oifname != "lo" {family} saddr {host.service_ip} {lost}',
        )


class _OfCard(Lasting):
    """A fault of the whole network card that has the service's address."""

    def prelude(self, host: InventoryHost) -> str:
        return f"""address={host.service_ip}
card=$(ip -o address show to "$address" | awk '{{print $2; exit}}')"""

    def possible(self, host: InventoryHost) -> str:
        return _OWN_CARD


class Delay(_OfCard):
    kind = "delay"
    discipline: ClassVar[str] = "netem delay 100ms 20ms"

    def possible(self, host: InventoryHost) -> str:
        # The kernel's default disciplines have the handle 0:, and return by themselves.
        return f"""{super().possible(host)}
command -v tc >/dev/null || {{ echo "tc is missing (package iproute2)" >&2; exit 1; }}
other=$(tc qdisc show dev "$card" | awk '$3 !~ /^(0:|ffff:|{_HANDLE})$/ {{print $2; exit}}')
test -z "$other" || refuse "$card has a queueing discipline of its own, $other"
unshare --net tc qdisc add dev lo root {self.discipline} 2>/dev/null && exit
echo "the kernel has no {self.discipline.split()[0]}" >&2
exit 1"""

    def do(self, place: Place) -> str:
        return f'tc qdisc add dev "$card" root handle {_HANDLE} {self.discipline}'

    def proof(self, place: Place) -> str:
        return 'tc qdisc show dev "$card" | grep netem'

    def undo(self, place: Place) -> str:
        return f'tc qdisc delete dev "$card" root handle {_HANDLE} 2>/dev/null || true'


class Throttle(Delay):
    kind = "throttle"
    discipline: ClassVar[str] = "tbf rate 1mbit burst 4kb latency 400ms"

    def proof(self, place: Place) -> str:
        return """tc -s qdisc show dev "$card" | tr '\\n' ' ' |
  sed -nE 's/.*qdisc tbf.* overlimits ([1-9][0-9]*).*/\\1 packets delayed/p' | grep . ||
  { echo "no packet was delayed, because the host sends too little; lower --every-ms" >&2; exit 1; }"""


def _cut_file(place: Place) -> str:
    """Return the file that cuts the network of the playground (tinysns/local/cuts.py), quoted for a shell."""
    return shlex.quote(str(Cuts(Path(place.host.playground)).file(host.name for host in place.others)))


def _drop(side: str, hosts: Sequence[InventoryHost]) -> str:
    return f"{_family(hosts[0])} {side} {_addresses(hosts)} counter drop"


def _addresses(hosts: Sequence[InventoryHost]) -> str:
    return f"{{ {', '.join(host.service_ip for host in hosts)} }}"


def _family(host: InventoryHost) -> str:
    return "ip6" if ipaddress.ip_address(host.service_ip).version == 6 else "ip"
