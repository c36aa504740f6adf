"""Makes the certificates of a cluster: its certificate authority (CA), and a certificate for each host and role.

    scripts/make_certificates [--step STEP] FOLDER h1.master h2.master ...

FOLDER gets the CA, ca.pem and ca.key, and for each name a NAME.pem with key and certificate. Files that exist stay as
they are, except for certificates of another CA. Prints {"made": [names]}.

Three steps replace everything. Each must have reached all processes before the next one, which
playbooks/rotate_certificates.yml ensures. The first CA in ca.pem signs, and all in it are trusted:

    introduce   a new CA is trusted as well
    change      the new CA signs, and all certificates are made again; the old CA is still trusted
    retire      only the new CA is trusted

A step that was taken already changes nothing.

A certificate names `h1.master.tinysns`, and `master.tinysns` for clients of any master. It names no address. It never
expires, because clocks are for display (ARCHITECTURE.md, G6): a host that wakes up in 1970 must be trusted, and no
cluster may stop because a year has passed. A new CA ends a certificate.

It runs with the Python of the user's Ansible, so it uses only what Python 3.9 and cryptography 3.4 have.
"""

from __future__ import annotations

import argparse
import datetime
import json
import os
import secrets
import sys
from collections.abc import Sequence
from pathlib import Path

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

BEGIN = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc)
NEVER = datetime.datetime(9999, 12, 31, 23, 59, 59, tzinfo=datetime.timezone.utc)  # RFC 5280, 4.1.2.5: no end


def main() -> int | str:
    """Return the exit status."""
    try:
        _make()
    except (OSError, ValueError) as e:  # for example a folder of another user, a damaged file, or too long a name
        return f"make_certificates: {e}"
    return 0


def _make() -> None:
    parser = argparse.ArgumentParser(
        "make_certificates", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--step", choices=("introduce", "change", "retire"), help="take one step of a rotation")
    parser.add_argument("folder", type=Path)
    parser.add_argument("names", nargs="+", metavar="host.role")
    arguments = parser.parse_args()
    folder: Path = arguments.folder
    os.umask(0o077)
    folder.mkdir(parents=True, exist_ok=True)
    made = []
    if not ((folder / "ca.key").exists() and (folder / "ca.pem").exists()):
        _create_ca(folder)
        made.append("ca")
    if arguments.step and _take(arguments.step, folder):
        made.append("ca")
    authority = x509.load_pem_x509_certificate((folder / "ca.pem").read_bytes())
    for name in arguments.names:
        if not _fits(name, authority, folder / f"{name}.pem"):
            _make_certificate(folder, name, authority)
            made.append(name)
    print(json.dumps({"made": made}))


def _take(step: str, folder: Path) -> bool:
    """Return whether there was anything to do. ca.pem changes last, so the folder can be used after an interruption."""
    first, *others = authorities = _read_authorities(folder)
    new_one_signs = not _is_of(folder / "ca.key", first)
    if step == "introduce" and not others:
        if new_one_signs:  # the last retirement was interrupted
            (folder / "next.key").replace(folder / "ca.key")
        authorities.append(_new_ca(folder / "next.key"))
    elif step == "change" and others and not new_one_signs:
        authorities.reverse()
    elif step == "retire" and new_one_signs:
        authorities = [first]
    else:
        return False
    _write_authorities(folder, authorities)
    if step == "retire":
        (folder / "next.key").replace(folder / "ca.key")
    return True


def _fits(name: str, authority: x509.Certificate, path: Path) -> bool:
    signer = authority.public_key()
    assert isinstance(signer, ec.EllipticCurvePublicKey), "made here"
    try:
        certificate = x509.load_pem_x509_certificate(path.read_bytes())
        signer.verify(certificate.signature, certificate.tbs_certificate_bytes, ec.ECDSA(hashes.SHA256()))
    except (FileNotFoundError, ValueError, InvalidSignature):
        return False
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    return names == _names(name)  # certificates of earlier releases lack a name


def _create_ca(folder: Path) -> None:
    (folder / "ca.pem").unlink(missing_ok=True)  # it comes last: without it, the next run creates both again
    _write_authorities(folder, [_new_ca(folder / "ca.key")])


def _new_ca(path: Path) -> x509.Certificate:
    key = ec.generate_private_key(ec.SECP256R1())
    name = _name(f"Tiny SNS CA {secrets.token_hex(4)}")  # of two trusted CAs with one subject, grpc-java keeps only one
    _write(path, _pem(key))
    return _builder(name, name, key.public_key(), signs=True).sign(key, hashes.SHA256())


def _read_authorities(folder: Path) -> list[x509.Certificate]:
    start = b"-----BEGIN"
    return [x509.load_pem_x509_certificate(start + pem) for pem in (folder / "ca.pem").read_bytes().split(start)[1:]]


def _write_authorities(folder: Path, authorities: Sequence[x509.Certificate]) -> None:
    _write(folder / "ca.pem", b"".join(one.public_bytes(serialization.Encoding.PEM) for one in authorities))


def _read_key(path: Path) -> ec.EllipticCurvePrivateKey:
    key = serialization.load_pem_private_key(path.read_bytes(), None)
    assert isinstance(key, ec.EllipticCurvePrivateKey), "made here"
    return key


def _is_of(path: Path, authority: x509.Certificate) -> bool:
    """Whether the key in this file belongs to this CA."""
    form = (serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
    return _read_key(path).public_key().public_bytes(*form) == authority.public_key().public_bytes(*form)


def _make_certificate(folder: Path, name: str, authority: x509.Certificate) -> None:
    signer = _read_key(next(path for path in (folder / "ca.key", folder / "next.key") if _is_of(path, authority)))
    key = ec.generate_private_key(ec.SECP256R1())
    both = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
    issuer = x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key())
    builder = (
        _builder(authority.subject, _name(name), key.public_key(), signs=False)
        .add_extension(_names(name), critical=False)
        .add_extension(x509.ExtendedKeyUsage(both), critical=False)
        .add_extension(issuer, critical=False)
    )
    certificate = builder.sign(signer, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)
    _write(folder / f"{name}.pem", _pem(key) + certificate)


def _builder(
    issuer: x509.Name, subject: x509.Name, key: ec.EllipticCurvePublicKey, *, signs: bool
) -> x509.CertificateBuilder:
    return (
        x509.CertificateBuilder(issuer, subject, key, x509.random_serial_number(), BEGIN, NEVER)
        .add_extension(x509.BasicConstraints(ca=signs, path_length=None), critical=True)
        .add_extension(_usage(signs=signs), critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key), critical=False)
    )


def _name(text: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, text)])


def _names(name: str) -> x509.SubjectAlternativeName:
    role = name.rpartition(".")[2]
    return x509.SubjectAlternativeName([x509.DNSName(f"{name}.tinysns"), x509.DNSName(f"{role}.tinysns")])


def _pem(key: ec.EllipticCurvePrivateKey) -> bytes:
    plain = serialization.NoEncryption()
    return key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, plain)


def _usage(*, signs: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=not signs,
        key_cert_sign=signs,
        crl_sign=signs,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )


def _write(path: Path, data: bytes) -> None:
    draft = path.with_suffix(".new")
    with draft.open("wb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())
    draft.replace(path)


if __name__ == "__main__":
    sys.exit(main())
