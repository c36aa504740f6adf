"""Find the routers for the `sns` command: --router, else SNS_ROUTERS, else client.toml of a deploy or a playground.

TLS is used if SNS_CA is set, or if client.toml has a CA certificate and lists these routers.
"""

import os
import tomllib
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple, TypeVar

import click

from tinysns.domain.addresses import BadAddress, check_address
from tinysns.play import registration

T = TypeVar("T")

_DEPLOYED = Path("/etc/tinysns/client.toml")


def _config() -> Path:
    if given := os.environ.get("SNS_CONFIG"):  # deployment may have put it elsewhere
        return Path(given)
    return _DEPLOYED if _DEPLOYED.exists() else registration.find() or _DEPLOYED


CONFIG = _config()


class SettingsMissing(click.ClickException):
    """No routers are configured, or the configuration is invalid."""

    exit_code = 2


class Endpoints(NamedTuple):
    """The routers and the CA certificate, as `Client` takes them."""

    routers: tuple[str, ...]
    ca: Path | None  # None: without TLS


def endpoints(given: Sequence[str]) -> Endpoints:
    """Return the routers from the first source that has any. Raise SettingsMissing."""
    named = [address.strip() for address in os.environ.get("SNS_ROUTERS", "").split(",") if address.strip()]
    written = _read_config()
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
        return Endpoints(routers, _checked_ca(Path(ca)))
    return Endpoints(routers, written.ca if written and set(routers) <= set(written.routers) else None)


def check_tls(context: click.Context, _: click.Parameter, given: Sequence[str]) -> Sequence[str]:
    """Check --router of a command that sends a token. Raise click.UsageError if no CA certificate is configured."""
    if not context.resilient_parsing and endpoints(given).ca is None:
        raise click.UsageError("tokens need TLS: set SNS_CA to the file with the service's CA certificate")
    return given


def host_settings(file: Path, kind: type[T], advice: str = "") -> T:
    """Read the settings of a process on this host. Raise click.ClickException, with `advice` for other machines."""
    from tinysns.runtime.settings import SettingsError, load  # slow to import

    try:
        return load(file, kind)
    except SettingsError as e:
        raise click.ClickException(f"run this on a host of the service{advice and f', or {advice}'}: {e}") from None


def _read_config() -> Endpoints | None:
    """Read client.toml. Return None if it does not exist."""
    try:
        read = tomllib.loads(CONFIG.read_text())
    except FileNotFoundError:
        return None
    except (OSError, tomllib.TOMLDecodeError, UnicodeDecodeError) as e:
        raise SettingsMissing(f"cannot read {CONFIG}: {e}") from None
    routers, ca = read.get("routers"), read.get("ca")
    if not isinstance(routers, list) or not routers or not all(isinstance(address, str) for address in routers):
        raise SettingsMissing(f'{CONFIG} must hold a line like routers = ["10.0.0.1:3010"]')
    return Endpoints(_checked(routers, str(CONFIG)), _checked_ca(Path(ca)) if ca else None)


def _checked_ca(ca: Path) -> Path:
    import ssl  # slow to import, and needed only for TLS

    try:
        ssl.create_default_context(cafile=ca)
    except OSError as e:  # includes ssl.SSLError
        raise SettingsMissing(f"{ca} does not contain a CA certificate: {e.strerror or e}") from None
    return ca


def _checked(addresses: Sequence[str], where: str) -> tuple[str, ...]:
    for address in addresses:
        try:
            check_address(address)
        except BadAddress as e:
            raise SettingsMissing(f"{where}: {e}") from None
    return tuple(dict.fromkeys(addresses))
