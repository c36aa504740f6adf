"""The assignment's fault "network interface off", for hosts with any number of network cards.

Most hosts have one card, which SSH needs. So the kernel drops the packets of the service, by the policies of
ip-xfrm(8). They need only iproute2, whereas stock hosts may lack nft. Like a card, they do not affect loopback.
"""

from collections.abc import Iterable

from chaos.faults.lasting import Lasting, Place
from chaos.hosts.inventory import InventoryHost

_TCP = 6  # `ip` knows the name only on hosts that have /etc/protocols


class LinkDown(Lasting):
    kind = "link"
    note = "link drops all packets of the service on a host; its network card and SSH stay up"

    def possible(self, host: InventoryHost) -> str:
        # Tries a policy in a temporary network namespace, so nothing on the host changes.
        return f"""command -v ip >/dev/null || {{ echo "ip is missing (package iproute2)" >&2; exit 1; }}
unshare --net ip xfrm policy add {_selectors((host,))[0]} action block && exit
echo "the kernel refuses ip xfrm; load its module xfrm_user, or use the fault partition" >&2
exit 1"""

    def do(self, place: Place) -> str:
        return _for_each(place, "update {} action block")

    def proof(self, place: Place) -> str:
        # The kernel records when a policy has last matched a packet.
        return f"""policies=$({_for_each(place, "get {}")})
echo "$policies" | grep -q ' use [0-9]' || {{ echo "no packet was dropped" >&2; exit 1; }}
echo 'all packets of the service are dropped, and SSH stays up'"""

    def undo(self, place: Place) -> str:
        return f"{_for_each(place, 'delete {}')} 2>/dev/null || true"


def _for_each(place: Place, command: str) -> str:
    """Return one run of `ip` for all policies, so that they change together."""
    lines = " ".join(f"'{command.format(selector)}'" for selector in _selectors((place.host, *place.others)))
    return f"printf 'xfrm policy %s\\n' {lines} | ip -statistics -force -batch -"


def _selectors(hosts: Iterable[InventoryHost]) -> list[str]:
    found = {
        f"src {anywhere} dst {anywhere} proto {_TCP} {side} {port} dir {direction}"
        for host in hosts
        for anywhere in ["::/0" if ":" in host.service_ip else "0.0.0.0/0"]
        for port in host.service_ports
        for side in ("sport", "dport")
        for direction in ("in", "out")
    }
    return sorted(found)
