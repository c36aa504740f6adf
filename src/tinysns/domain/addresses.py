"""Addresses that processes send to each other: "address:port" with a literal IP address, which needs no DNS."""

import ipaddress


class BadAddress(ValueError):
    """The text is not an address. str() is a sentence for users."""


def check_address(text: str) -> None:
    """Raise BadAddress unless `text` is a literal IP address (IPv6 in brackets) and a port."""
    host, _, port = text.rpartition(":")
    bracketed = host.startswith("[") and host.endswith("]")
    try:
        literal = ipaddress.ip_address(host[1:-1] if bracketed else host).version == (6 if bracketed else 4)
    except ValueError:
        literal = False
    good_port = port.isascii() and port.isdecimal() and 0 < int(port[:6]) < 1 << 16 and port == str(int(port[:6]))
    if not (literal and good_port):
        raise BadAddress(f"expected an IP address and a port like 10.0.0.1:3010 or [fd00::1]:3010, not {text[:80]!r}")
