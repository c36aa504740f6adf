"""Create TLS credentials: mutual ones between processes of the cluster, and one-sided ones for clients.

Certificates (scripts/make_certificates) contain a host's inventory name and a role, but no IP address or DNS name. A
caller checks only the role of a server: `master.tinysns` is any master of this cluster. A server reads the caller's
host and role from its common name, such as `h1.master`.
"""

import contextlib
import ssl
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Any

import grpc

from tinysns.domain.problems import Code, problem
from tinysns.rpc.channels import RARE_PINGS, Opener, Options, open_channel
from tinysns.runtime.errors import CannotStart
from tinysns.runtime.settings import Member, Tls
from tinysns.runtime.text_files import read_certificates

# Roles in a certificate. In its common name, the role follows the name of the host.
MASTER, ROUTER, OPERATOR = "master", "router", "operator"


def opener(tls: Tls | None, role: str, options: Options = ()) -> Opener:
    """Return an opener of channels to processes of this role, with certificates on both sides.

    Without `tls`, the channels are not encrypted. Raise CannotStart if the certificates cannot be used.
    """
    if tls is None:
        return partial(open_channel, options=options)
    ca, key, certificate = _read(tls)
    return _opener(role, grpc.ssl_channel_credentials(ca, key, certificate), options)


def opener_to_members(tls: Tls | None, members: Sequence[Member], options: Options = ()) -> Opener:
    """Return an opener of channels to masters that takes the addresses known to clients.

    With `tls`, it connects to the ports for processes of the cluster instead. Raise CannotStart if the certificates
    cannot be used.
    """
    open_inner = opener(tls, MASTER, options)
    inner = {address: m.inner for m in members for address in (m.address, m.tls) if tls is not None and m.inner}
    return lambda address: open_inner(inner.get(address, address))


def opener_for_clients(ca: str | Path | None, role: str) -> Opener:
    """Return an opener of channels for clients, which have no certificate.

    `ca`: file with the CA certificate. Without it, the channels are not encrypted.
    Raise OSError if the file is missing or holds no certificate.
    """
    if ca is None:
        return partial(open_channel, options=RARE_PINGS)
    credentials = client_credentials(ca)

    def open_trusting(address: str) -> grpc.aio.Channel:
        # Read the file for each channel: it changes while clients run, when all certificates are replaced.
        nonlocal credentials
        with contextlib.suppress(OSError):  # unreadable: use the last certificate
            credentials = client_credentials(ca)
        return _opener(role, credentials, RARE_PINGS)(address)

    return open_trusting


def client_credentials(ca: str | Path) -> grpc.ChannelCredentials:
    """Return a client's credentials, for channels with the option `named`. Raise OSError if `ca` cannot be used."""
    return grpc.ssl_channel_credentials(read_certificates(Path(ca)))


def named(role: str) -> tuple[str, str]:
    """Return the channel option that accepts only servers with this role."""
    return "grpc.ssl_target_name_override", f"{role}.tinysns"


def server_credentials(tls: Tls, *, for_clients: bool = False) -> grpc.ServerCredentials:
    """Return the credentials of a port. Callers need a certificate of this cluster, unless it is `for_clients`.

    Raise CannotStart if the certificates cannot be used.
    """
    ca, key, certificate = _read(tls)
    if for_clients:
        return grpc.ssl_server_credentials([(key, certificate)])
    return grpc.ssl_server_credentials([(key, certificate)], ca, require_client_auth=True)


def came_over_tls(context: "grpc.aio.ServicerContext[Any, Any]") -> bool:
    return context.auth_context().get("transport_security_type") == [b"ssl"]


def holder(context: "grpc.aio.ServicerContext[Any, Any]") -> tuple[str, str]:
    """Return (host, role) from the caller's certificate, or ("", "") if it has none."""
    for name in context.auth_context().get("x509_common_name", ()):
        host, _, role = name.decode().rpartition(".")
        return host, role
    return "", ""


def _opener(role: str, credentials: grpc.ChannelCredentials, options: Options) -> Opener:
    return partial(open_channel, options=(named(role), *options), credentials=credentials)


def _read(tls: Tls) -> tuple[bytes, bytes, bytes]:
    try:
        checked = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)  # gRPC would only report that it cannot listen
        checked.load_verify_locations(tls.ca)
        checked.load_cert_chain(tls.certificate, tls.key)
        return tls.ca.read_bytes(), tls.key.read_bytes(), tls.certificate.read_bytes()
    except (OSError, ssl.SSLError) as e:
        sentence = f"{tls.ca} and {tls.certificate} cannot be used for TLS ({e})"
        raise CannotStart(problem(Code.CERTIFICATES_UNUSABLE, sentence)) from e
