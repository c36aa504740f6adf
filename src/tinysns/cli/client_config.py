"""Where the `sns` command finds its routers: --router, else SNS_ROUTERS, else the file that deployment wrote, else the
running playground (`sns play`).

They are spoken to over TLS if SNS_CA names a file with the certificate of the service's authority, or if the file of
deployment does so and names these routers.
"""

import os
import tomllib
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import click

from tinysns.domain.addresses import BadAddress, check_address
from tinysns.play import registration

_DEPLOYED = Path("/etc/tinysns/client.toml")


def _config() -> Path:
    if given := os.environ.get("SNS_CONFIG"):  # deployment may have put it elsewhere
        return Path(given)
    return _DEPLOYED if _DEPLOYED.exists() else registration.find() or _DEPLOYED


CONFIG = _config()


class SettingsMissing(click.ClickException):
    """Nobody said where the routers are, or not in a usable way."""

    exit_code = 2


class Entrance(NamedTuple):
    """How to get into the service, as the client takes it."""

    routers: tuple[str, ...]
    ca: Path | None  # None: without TLS


def entrance(given: Sequence[str]) -> Entrance:
    """The routers' addresses, from the first place that names any. Raises SettingsMissing."""
    named = [address.strip() for address in os.environ.get("SNS_ROUTERS", "").split(",") if address.strip()]
    written = _written()
    if given:
        routers = _checked(given, "--router")
    elif named:
        routers = _checked(named, "SNS_ROUTERS")
    elif written is not None:
        routers = written.routers
    else:
        raise SettingsMissing(
            "no router is known: give --router ADDRESS:PORT, or set SNS_ROUTERS, or run this on a host of the service;"
            " `sns play` starts a cluster here"
        )
    if ca := os.environ.get("SNS_CA"):
        return Entrance(routers, _authority(Path(ca)))
    return Entrance(routers, written.ca if written and set(routers) <= set(written.routers) else None)


def _written() -> Entrance | None:
    """What deployment wrote on this host; None: it is none of the service's."""
    try:
        read = tomllib.loads(CONFIG.read_text())
    except FileNotFoundError:
        return None
    except (OSError, tomllib.TOMLDecodeError, UnicodeDecodeError) as e:
        raise SettingsMissing(f"cannot read {CONFIG}: {e}") from None
    routers, ca = read.get("routers"), read.get("ca")
    if not isinstance(routers, list) or not routers or not all(isinstance(address, str) for address in routers):
        raise SettingsMissing(f'{CONFIG} must hold a line like routers = ["10.0.0.1:3010"]')
    return Entrance(_checked(routers, str(CONFIG)), _authority(Path(ca)) if ca else None)


def _authority(ca: Path) -> Path:
    import ssl  # takes a while, and not everybody needs it

    try:
        ssl.create_default_context(cafile=ca)
    except OSError as e:  # ssl.SSLError is one
        raise SettingsMissing(f"{ca} does not hold the certificate of an authority: {e.strerror or e}") from None
    return ca


def _checked(addresses: Sequence[str], where: str) -> tuple[str, ...]:
    for address in addresses:
        try:
            check_address(address)
        except BadAddress as e:
            raise SettingsMissing(f"{where}: {e}") from None
    return tuple(dict.fromkeys(addresses))
