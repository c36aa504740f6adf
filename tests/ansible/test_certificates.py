"""What scripts/make_certificates makes, once."""

from pathlib import Path

import pytest
from cryptography import x509

from tests import certificates

pytestmark = pytest.mark.seconds


def contents(folder: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in folder.iterdir()}


def test_existing_certificates_stay_and_missing_ones_are_created(tmp_path: Path) -> None:
    certificates.make(tmp_path / "pki", "h1.master", "h2.master")
    before = contents(tmp_path / "pki")
    certificates.make(tmp_path / "pki", "h1.master", "h2.master", "h3.master")
    after = contents(tmp_path / "pki")
    assert after.keys() - before.keys() == {"h3.master.pem"}
    assert {name: after[name] for name in before} == before


def test_only_its_owner_can_read_the_folder(tmp_path: Path) -> None:
    certificates.make(tmp_path / "pki", "h1.master")
    assert (tmp_path / "pki").stat().st_mode & 0o777 == 0o700
    assert all(path.stat().st_mode & 0o077 == 0 for path in (tmp_path / "pki").iterdir())


def test_a_new_ca_replaces_all_certificates(tmp_path: Path) -> None:
    certificates.make(tmp_path, "h1.master")
    (tmp_path / "ca.pem").unlink()
    certificates.make(tmp_path, "h1.master")
    authority, own = (
        x509.load_pem_x509_certificate((tmp_path / name).read_bytes()) for name in ("ca.pem", "h1.master.pem")
    )
    own.verify_directly_issued_by(authority)
    names = own.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert names.get_values_for_type(x509.DNSName) == ["h1.master.tinysns", "master.tinysns"]


def test_all_hosts_trust_each_other_at_every_step_of_a_ca_rotation(tmp_path: Path) -> None:
    """Whoever has taken a step and whoever has not; and each step can be repeated, as after an interruption."""

    def take(*step: str) -> tuple[list[x509.Certificate], x509.Certificate]:
        certificates.make(tmp_path, *step, "h1.master")
        believed = x509.load_pem_x509_certificates((tmp_path / "ca.pem").read_bytes())
        return believed, x509.load_pem_x509_certificate((tmp_path / "h1.master.pem").read_bytes())

    def believes(authorities: list[x509.Certificate], own: x509.Certificate) -> bool:
        return any(a.extensions.get_extension_for_class(x509.SubjectKeyIdentifier).value.digest
                   == own.extensions.get_extension_for_class(x509.AuthorityKeyIdentifier).value.key_identifier
                   for a in authorities)  # fmt: skip

    for _ in range(2):  # it can be done again
        before = first = take()
        for step in ("introduce", "change", "retire"):
            now = take("--step", step)
            assert all(believes(a, own) for a, _ in (before, now) for _, own in (before, now)), step
            assert len({one.subject for one in now[0]}) == len(now[0]), "grpc-java trusts one CA for each subject"
            assert take("--step", step) == take() == now, step
            before = now
        assert len(now[0]) == 1
        assert not believes(now[0], first[1])
        assert not believes(first[0], now[1])
