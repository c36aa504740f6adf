"""Finds mistakes in the groups, names and addresses of an inventory."""

import re
from collections.abc import Iterator, Mapping

from ..members.model import MAX_HOSTS, VOTER_COUNTS
from .settings import Values, is_false, is_ipv4, listed

MAX_HOST_NAME = 64 - len(".operator")  # X.509 limits the common name of a certificate to 64 characters


def problems(groups: Mapping[str, list[str]], hosts: Mapping[str, Values]) -> list[str]:
    """Return a sentence for each mistake. Addresses are checked only if the groups are right."""
    return list(_groups(groups)) or [*_addresses(hosts), *_certificate_names(hosts)]


def _groups(groups: Mapping[str, list[str]]) -> Iterator[str]:
    router, masters, readers, slaves = (groups.get(name, []) for name in ("router", "masters", "readers", "slaves"))
    if len(router) != 1:
        yield f"The inventory needs one host in the group `router`; it has {listed(router)}."
    if len(masters) not in VOTER_COUNTS:
        why = _why(masters)
        yield f"The inventory needs 1, 3, 4, 5 or 7 hosts in the group `masters`; it has {listed(masters)}.{why}"
    if both := [host for host in readers if host in masters]:
        yield f"A host is in the group `masters` or in `readers`; these are in both: {listed(both)}."
    if (total := len({*masters, *readers})) > MAX_HOSTS:
        yield (
            f"The groups `masters` and `readers` have {total} hosts, and a cluster has {MAX_HOSTS} at most: the leader"
            " sends every post to each of them, and larger clusters are not tested."
        )
    if odd := sorted((set(masters) ^ set(slaves)) - set(readers)):
        yield (
            "The groups `slaves` and `masters` must hold the same hosts, since every master has a slave;"
            f" these are in one only: {listed(odd)}."
        )
    if strange := sorted(host for host in {*router, *masters, *readers} if not re.fullmatch(r"[\w.@+-]+", host)):
        yield f"Host names may contain only letters, digits, dots and dashes; rename: {listed(strange)}."


def _why(masters: list[str]) -> str:
    if len(masters) > max(VOTER_COUNTS):
        return " Each write waits for a majority of them: put the other hosts into the group `readers`."
    if masters:
        return f" {len(masters)} survive no more failures than {len(masters) - 1}: put one into the group `readers`."
    return ""


def _addresses(hosts: Mapping[str, Values]) -> Iterator[str]:
    addresses = {host: str(values.get("service_ip", "")) for host, values in hosts.items()}
    if wrong := [host for host, address in addresses.items() if not is_ipv4(address) or address == "0.0.0.0"]:
        yield (
            "service_ip (or ansible_host, which it defaults to) must be a literal IPv4 address, and is not for"
            f" {listed(wrong)}."
        )
    elif len(set(addresses.values())) < len(addresses):
        yield f"Two hosts of the inventory have the same service_ip; they are {listed(list(addresses.values()))}."
    public = [str(values["service_public_ip"]) for values in hosts.values() if values.get("service_public_ip")]
    if len(set(public)) < len(public):
        yield f"Each host needs a service_public_ip of its own, because ports are the same; they are {listed(public)}."


def _certificate_names(hosts: Mapping[str, Values]) -> Iterator[str]:
    for host, values in hosts.items():
        if not is_false(values.get("tinysns_mutual_tls")) and (len(host) > MAX_HOST_NAME or not host.isascii()):
            yield (
                f"{host}: certificates allow host names of at most {MAX_HOST_NAME} ASCII characters; use a short name"
                " in the inventory, and put this one into ansible_host."
            )
