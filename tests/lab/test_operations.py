"""What operators do to a service that is in use: upgrade it, go back, replace its certificates, and restore it when all
data is lost."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.ansible.playbook import play
from tests.lab.conftest import Deployed
from tests.lab.release_file import release_file
from tests.lab.service import DATA, FEW, HOSTS, SLAVE, Failed, Inside, Service, run

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

UNIT = f"/etc/systemd/system/{SLAVE}.service"
PATIENT = ("-e", "upgrade_budget_ms=60000")  # how long it takes is for benches


@pytest.fixture(scope="module")
def service(deployed_on_the_lab: Deployed) -> Iterator[Service]:
    """As it stands in this tree, before and after."""
    run("lab/hosts", "up")
    with Inside() as inside:
        deployed_on_the_lab.under("available")
        policy, deployed_on_the_lab.policy = deployed_on_the_lab.policy, ""
        yield Service(inside)
    deployed_on_the_lab.policy = policy


@pytest.fixture(scope="module")
def upgrade(service: Service, tmp_path_factory: pytest.TempPathFactory) -> tuple[str, ...]:
    """The playbook with a release file that has the releases of the hosts under other names."""
    path = tmp_path_factory.mktemp("release") / "renamed.zip"
    return "playbooks/upgrade.yml", "-e", f"release_file={release_file(path, suffix='b')}"


def releases(service: Service) -> list[str]:
    """What the slave of each host runs."""
    command = f"sudo cat /proc/$(systemctl show -P MainPID {SLAVE})/environ | tr '\\0' '\\n' | grep ^PYTHONPATH="
    return [service.on(host, command).strip() for host in HOSTS]


def test_an_upgrade_with_too_much_downtime_is_rolled_back(service: Service, upgrade: tuple[str, ...]) -> None:
    service.healthy()
    leader, before = service.leader(), releases(service)
    pid = service.look().slave(leader).pid
    outcome = play(*upgrade, "-e", "upgrade_budget_ms=0")
    assert outcome.status != 0
    assert "The upgrade was rolled back, and the service runs as before" in outcome.prose
    assert "a client waited for" in outcome.prose
    assert releases(service) == before
    assert service.look().slave(leader).pid == pid  # it stopped at the first standby
    service.healthy()


def test_an_upgrade_and_a_rollback_work_under_load(service: Service, upgrade: tuple[str, ...]) -> None:
    before = releases(service)
    with service.load(posts_per_second=FEW) as load:
        outcome = play(*upgrade, *PATIENT).succeeded()
        assert "waited for" in outcome.prose
        assert [new.replace("b/site", "/site") for new in releases(service)] == before
        assert releases(service) != before
        load.goes_on()
        play("playbooks/rollback.yml").succeeded()
        assert releases(service) == before


def test_all_certificates_are_replaced_while_clients_go_on(service: Service) -> None:
    authority = "/etc/tinysns/tls/ca.pem"
    service.on("h2", f"cp --force {authority} old.pem")
    with service.load(posts_per_second=FEW):
        play("playbooks/rotate_certificates.yml").succeeded()
    assert service.on("h2", f"grep -c BEGIN {authority}").strip() == "1"
    assert service.on("h2", "sns login rotated").strip() == "Login Successful!"
    with pytest.raises(Failed):  # the old one is not believed any more
        service.on("h2", "SNS_CA=old.pem sns login rotated")


def test_a_backup_brings_everything_back_when_all_data_is_lost(service: Service, tmp_path: Path) -> None:
    with service.clients() as load:
        acknowledged = load.traffic().acknowledged
        play("playbooks/backup.yml", "-e", f"backup_folder={tmp_path}").succeeded()
        everything = load.end().acknowledged
    (backup,) = tmp_path.iterdir()
    assert backup.stat().st_mode & 0o777 == 0o600
    refused = play("playbooks/restore.yml", "-e", f"restore_from={backup}")
    assert "These hosts hold a cluster that has users, and nothing was changed" in refused.prose
    assert refused.changed == {}
    service.on_all(f"sudo systemctl stop {SLAVE}; sudo find {DATA}/tinysns -mindepth 1 -delete")
    play("playbooks/restore.yml", "-e", f"restore_from={backup}").succeeded()
    service.healthy()
    for host in HOSTS:
        restored = service.history(host, load)  # the follow is there, too
        assert restored[: len(acknowledged)] == acknowledged
        assert restored == everything[: len(restored)]
    with service.load(posts_per_second=FEW):
        pass  # and life goes on
