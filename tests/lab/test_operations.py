"""What operators do to a service that is in use, beyond test_life.py: a failed upgrade, and new certificates."""

from pathlib import Path

import pytest

from tests.ansible.playbook import play
from tests.lab.release_file import release_file, releases
from tests.lab.service import FEW, HOSTS, Failed, Service

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]


def test_an_upgrade_with_too_much_downtime_is_rolled_back(disposable: Service, tmp_path: Path) -> None:
    disposable.keep_the_leader()
    seen, before = disposable.healthy(), releases()
    newer = release_file(tmp_path / "newer.zip", suffix="b")
    outcome = play("playbooks/upgrade.yml", "-e", f"release_file={newer} upgrade_budget_ms=0")
    assert outcome.status != 0
    assert "rolled back" in outcome.errors
    assert "upgrade_budget_ms is 0" in outcome.errors
    assert releases() == before
    after = disposable.healthy()
    restarted = [host for host in HOSTS if after.slave(host).pid != seen.slave(host).pid]
    assert restarted == [host for host in HOSTS if host != seen.leader][:1]  # it stopped at the first standby


def test_all_certificates_are_replaced_while_clients_go_on(disposable: Service) -> None:
    authority = "/etc/tinysns/tls/ca.pem"
    disposable.on("h2", f"cp {authority} old.pem")
    with disposable.load(posts_per_second=FEW) as load, load.undisturbed():
        play("playbooks/rotate_certificates.yml").succeeded()
    assert disposable.on("h2", f"grep -c BEGIN {authority}").strip() == "1"
    assert disposable.on("h2", "sns login rotated").strip() == "Login Successful!"
    with pytest.raises(Failed):
        disposable.on("h2", "SNS_CA=old.pem sns login rotated")
