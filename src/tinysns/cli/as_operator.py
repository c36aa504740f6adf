"""Connect with the operator's certificate of this host, or of the playground's first host."""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import click
import msgspec

from tinysns.cli import client_config
from tinysns.client import Client, Reason, Refusal, Unreachable
from tinysns.client.waits import ignore_wait
from tinysns.rpc.channels import Opener, open_channel
from tinysns.rpc.tls import MASTER, OPERATOR, opener_to_members
from tinysns.runtime.errors import CannotStart
from tinysns.runtime.settings import MasterSettings, SettingsError, load

_WHERE = "run it as root on a host that has a master, with `sudo /usr/local/bin/sns`, or beside your `sns play`"


def to_masters() -> Opener:
    """Return an opener with this host's operator certificate, which only root can read. Raise click.ClickException."""
    try:
        return _opener(_settings())
    except SettingsError:
        return open_channel  # not a host of the service: the master rejects the call if it needs a certificate


def ca() -> Path:
    """Return the CA of the cluster that this machine can operate. Raise click.ClickException."""
    if (tls := _required_settings().tls) is None:
        raise click.ClickException("this cluster has no TLS, and so no operators and no tokens; see tinysns_mutual_tls")
    return tls.ca


@asynccontextmanager
async def client(routers: tuple[str, ...]) -> AsyncIterator[Client]:
    """Yield a connected client whose deletions and registrations need no token. Raise click.ClickException."""
    here = _required_settings()
    to_master, endpoints = _opener(here), client_config.endpoints(routers)
    try:
        async with Client(endpoints.routers, ca=endpoints.ca, on_wait=ignore_wait, to_master=to_master) as connected:
            yield connected
    except Unreachable as e:
        if {*endpoints.routers}.isdisjoint((*here.routers, *here.tls_routers)):
            remedy = "so omit --router and unset SNS_ROUTERS, or run this on a host of the other cluster"
            e.args = (f"{e}; --operator works only for the cluster of {client_config.CONFIG}, {remedy}",)
        raise
    except Refusal as e:
        if e.reason is Reason.DENIED and here.tls:  # only a master of release 0.9.0 denies an operator
            e.args = (
                "a master of an earlier release ignores --operator; deploy, and run playbooks/finish_upgrade.yml",
            )
        raise


def _settings() -> MasterSettings:
    return load(client_config.CONFIG.parent / "master.toml", MasterSettings)


def _required_settings() -> MasterSettings:
    try:
        return _settings()
    except SettingsError as e:
        raise click.ClickException(f"this needs an operator: {_WHERE}: {e}") from None


def _opener(here: MasterSettings) -> Opener:
    if here.tls is None:
        return open_channel
    host = here.tls.certificate.name.removesuffix(f"{MASTER}.pem")  # "h1." in a local cluster, and empty on a host
    own = here.tls.certificate.with_name(f"{host}{OPERATOR}.pem")
    if not os.access(own, os.R_OK):
        raise click.ClickException(f"this needs an operator: {_WHERE}: cannot read {own}")
    try:
        return opener_to_members(msgspec.structs.replace(here.tls, certificate=own, key=own), here.members)
    except CannotStart as e:
        raise click.ClickException(f"this needs an operator: {e}") from None
