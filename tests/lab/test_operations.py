"""What operators do to a service that is in use, beyond test_life.py: failed changes, and new certificates."""

import shlex
from pathlib import Path

import pytest

from tests.ansible.playbook import play
from tests.lab.inventories import inventory, write
from tests.lab.release_file import release_file, releases
from tests.lab.service import FEW, HOSTS, SLAVE, Failed, Service

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

EDIT = """
import pathlib, sqlite3
state = pathlib.Path("/srv/data/tinysns/state")
with sqlite3.connect(state / (state / "current").read_text().strip() / "sns.db", timeout=30) as database:
    database.execute("UPDATE posts SET text = 'wrong' WHERE author = 'edited'")
"""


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


def test_no_playbook_takes_the_quorum_or_decides_a_dispute(disposable: Service, tmp_path: Path) -> None:
    def refusal(*words: str) -> str:
        outcome = play(*words)
        assert (outcome.status, outcome.changed) == (2, {}), outcome.output
        return outcome.errors

    destroy = ("playbooks/destroy.yml", "-e", "destroy_confirm=yes", "--limit")
    assert "remove_hosts=h3,h4" in refusal(*destroy, "h3,h4")
    with disposable.changed("h3", f"systemctl stop {SLAVE}", f"systemctl start {SLAVE}"):
        assert "Start or replace h3" in refusal(*destroy, "h4")
    disposable.on("h1", "sns login edited && sns post edited right")
    for host in ("h1", "h2"):
        disposable.on(host, "until sns-sql 'SELECT author FROM posts' | grep -qx edited; do sleep 0.1; done")
        disposable.on(host, shlex.join(("sudo", "-u", "tinysns", "python3", "-c", EDIT)))
    disposable.until(lambda seen: any("no majority" in one for one in seen.status.problems()), "a dispute")
    assert "End the dispute" in refusal(*destroy, "h4")
    demoted = write(tmp_path, inventory("123", "4"))
    assert "End the dispute" in refusal("deploy.yml", "-i", demoted, "-e", "move_hosts=h4")


def test_all_certificates_are_replaced_while_clients_go_on(disposable: Service) -> None:
    authority = "/etc/tinysns/tls/ca.pem"
    disposable.on("h2", f"cp {authority} old.pem")
    with disposable.load(posts_per_second=FEW) as load, load.undisturbed():
        play("playbooks/rotate_certificates.yml").succeeded()
    assert disposable.on("h2", f"grep -c BEGIN {authority}").strip() == "1"
    assert disposable.on("h2", "sns login rotated").strip() == "Login Successful!"
    with pytest.raises(Failed):
        disposable.on("h2", "SNS_CA=old.pem sns login rotated")
