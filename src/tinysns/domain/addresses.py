"""Addresses of processes. Among themselves, they use literal IP addresses, so that no failover needs DNS."""

import ipaddress
import re
from collections.abc import Sequence

# The last label must not be a number: "10.0.0.256" is a wrong IP address, and no name.
_HOST_NAME = re.compile(r"([\w-]{1,63}\.)*(?!\d+\.?$)[\w-]{1,63}\.?", re.ASCII)


class BadAddress(ValueError):
    """The text is not an address. str() is a sentence for users."""


def is_literal(text: str) -> bool:
    """Return whether `text` is an IP address (IPv6 in brackets) and a port."""
    host, _, port = text.rpartition(":")
    bracketed = host.startswith("[") and host.endswith("]")
    try:
        version = ipaddress.ip_address(host[1:-1] if bracketed else host).version
    except ValueError:
        return False
    return version == (6 if bracketed else 4) and _is_port(port)


def check_address(text: str) -> None:
    """Raise BadAddress unless `text` is a literal IP address (IPv6 in brackets) and a port."""
    if not is_literal(text):
        raise BadAddress(f"expected an IP address and a port like 10.0.0.1:3010 or [fd00::1]:3010, not {text[:80]!r}")


def router_list(given: str | Sequence[str]) -> tuple[str, ...]:
    """Return each "host:port" that a user has given, once. A string can hold several, with commas. Raise BadAddress."""
    texts = (given,) if isinstance(given, str) else given
    routers = [router for text in texts for part in text.split(",") if (router := part.strip())]
    for router in routers:
        host, _, port = router.rpartition(":")
        if not is_literal(router) and not (_HOST_NAME.fullmatch(host) and _is_port(port)):
            examples = "10.0.0.1:3010, localhost:3010 or [fd00::1]:3010"
            raise BadAddress(f"expected a host and a port like {examples}, not {router[:80]!r}")
    return tuple(dict.fromkeys(routers))


def _is_port(text: str) -> bool:
    return re.fullmatch(r"[1-9][0-9]{0,4}", text) is not None and int(text) < 1 << 16
