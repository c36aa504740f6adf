"""One cluster from its first deploy to its removal, while clients post and read.

This is the only deployed service of `.ci/run`. A check that needs a deploy of its own belongs in another file.
"""

import json
import re
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.ansible import collection
from tests.ansible.control_machines import programs_of
from tests.ansible.playbook import play
from tests.ansible.test_variables import NAMES, USED, from_facts
from tests.lab import census, chaos_run
from tests.lab.inventories import inventory, write
from tests.lab.own_lab import Lab
from tests.lab.release_file import release_file, releases
from tests.lab.service import DATA, FEW, HOSTS, SLAVE, Load, Service
from tinysns.domain.positions import index_after_restore
from tinysns.storage import backups

pytestmark = [pytest.mark.lab, pytest.mark.tier("ci"), pytest.mark.timeout(3600)]


def test_a_cluster_loses_no_post_in_its_whole_life(lab: Lab, tmp_path: Path, step: Callable[[str], None]) -> None:
    step("deploy to three hosts")
    lab.create(len(HOSTS))
    deploy_with_the_collection(tmp_path)
    with Service() as service, service.clients(posts_per_second=FEW) as load:
        hosts = write(tmp_path, inventory("123"))
        assert play("deploy.yml", "-i", hosts).succeeded().changed == {}  # a checkout has the same release
        facts = json.loads(service.on("h1", "/etc/ansible/facts.d/tinysns.fact"))
        assert facts["units"] == ["tinysns-router", "tinysns-slave"]

        step("add the fourth host")
        with load.undisturbed():
            play("deploy.yml", "-i", write(tmp_path, inventory("1234"))).succeeded()
        assert json.loads(service.on("h4", "sns members --json"))["voters"] == [1, 2, 3, 4]

        step("kill processes")
        assert logged(service, "err") == []
        assert [line for line in logged(service, "warning") if re.search("is stopping|server stop", line)] == []
        assert census.count_and_kill_the_leader(service.on, HOSTS, "tinysns") == 9
        warnings = "\n".join(logged(service, "warning"))
        assert [words for words in ("by SIGKILL", " leads in term ", "started a master") if words not in warnings] == []
        assert "serving on" not in warnings
        chaos_run.passes(lab, hosts, tmp_path / "chaos", "kill:leader", "kill:slave", "kill:router")

        step("break the settings of a master")
        explain_a_failed_start(service)

        step("cut the power of all hosts")
        with service.load():  # more posts, so that some are on their way to the disks
            service.power_cut(*HOSTS)
            service.boot(*HOSTS)
        load.goes_on()

        step("repair a release of empty files")
        repair_a_release(service, hosts)

        step("upgrade, and roll back")
        upgrade_and_roll_back(service, load, hosts, release_file(tmp_path / "newer.zip", suffix="b"))

        step("back up")
        acknowledged = load.traffic().acknowledged
        with load.undisturbed():
            given = {"backup_folder": str(tmp_path / "my backups")} | from_facts(
                NAMES - USED["backup"] | {"backup_room"}
            )
            play("playbooks/backup.yml", "-i", hosts, "-e", json.dumps(given)).succeeded()
        service.nothing_is_lost(load)

        step("lose all data, and restore it")
        (backup,) = (tmp_path / "my backups").iterdir()
        assert backup.stat().st_mode & 0o777 == 0o600
        restore(service, hosts, backup)
        for host in HOSTS:
            restored = service.history(host, load)
            assert restored[: len(acknowledged)] == acknowledged
            assert restored == load.traffic().acknowledged[: len(restored)]
        with service.load(posts_per_second=FEW):
            pass  # the new cluster accepts posts

        step("destroy")
        service.as_root("h3", f"touch {DATA}/tinysns/thesis")  # test_other_files.py has all folders and playbooks
        destroyed = play("playbooks/destroy.yml", "-i", hosts, "-e", "destroy_confirm=yes").succeeded()
        assert f"kept {DATA}/tinysns/thesis" in destroyed.prose
        service.as_root("h3", f"rm {DATA}/tinysns/thesis", f"rmdir {DATA}/tinysns")
        left = f"pgrep -l tinysns; find {DATA} /etc /opt /usr/local -name 'tinysns*' -o -name 'sns*' 2>/dev/null; true"
        assert {service.on(host, left) for host in HOSTS} == {"/etc/systemd/system/tinysns-.service.d\n"}  # the lab's


def logged(service: Service, priority: str) -> list[str]:
    """Return the lines of all hosts with this priority or a higher one."""
    command = f"sudo journalctl --quiet --unit='tinysns-*' --priority={priority} || true"
    return [line for host in HOSTS for line in service.on(host, command).splitlines()]


def deploy_with_the_collection(folder: Path) -> None:
    """From a user's folder, with the installed collection and a release file, and without cargo and ansible.cfg."""
    tools = folder / "tools"
    tools.mkdir()
    collection.install(collection.build(tools), folder / "collections")
    for name in ("ssh", "sftp", "scp", "id", "uname", "sh", "sleep", "mkdir", "chmod", "rm"):
        (tools / name).symlink_to(shutil.which(name) or name)
    write(folder, inventory("123", release_file=release_file(folder / "release.zip").name, ansible_pipelining=True))
    (folder / "site.yml").write_text("- name: Deploy Tiny SNS\n  import_playbook: tinysns.cluster.deploy\n")
    environment = collection.environment() | {"PATH": str(tools), "ANSIBLE_TIMEOUT": "60"}
    play("site.yml", "-i", "hosts.yml", folder=folder, environment=environment).succeeded()


def explain_a_failed_start(service: Service) -> None:
    """To an administrator who knows only systemd's tools."""
    service.as_root("h4", "sed -i '1i misspelled = 1' /etc/tinysns/master.toml", "pkill -KILL -x tinysns-master")
    for command in ("journalctl --priority=err", f"systemctl show --property=StatusText {SLAVE}"):
        service.on("h4", f"until sudo {command} | grep -q misspelled; do sleep 0.1; done")
    service.as_root("h4", "sed -i 1d /etc/tinysns/master.toml")
    service.healthy()


def repair_a_release(service: Service, hosts: str) -> None:
    """A power cut leaves files empty that were not flushed. Those of the lab spare /opt."""
    service.on("h2", f"sudo systemctl stop {SLAVE}; sudo find /opt/tinysns -type f -exec truncate --size=0 {{}} +")
    assert "is damaged" in service.on("h2", f"sudo systemctl start --no-block {SLAVE}; ! sns status 2>&1")
    assert play("deploy.yml", "-i", hosts, programs=programs_of("oldest")).succeeded().changed.keys() == {"h2"}


def upgrade_and_roll_back(service: Service, load: Load, hosts: str, newer: Path) -> None:
    """The upgrade fails if a client waits longer than the default of upgrade_budget_ms."""
    before = releases()
    service.healthy()
    with load.undisturbed():
        outcome = play("playbooks/upgrade.yml", "-i", hosts, "-e", f"release_file={newer}").succeeded()
    assert "waited for" in outcome.prose
    assert releases() == [old.replace("/site", "b/site") for old in before]
    with load.undisturbed():
        play("playbooks/rollback.yml", "-i", hosts).succeeded()
    assert releases() == before
    assert "level 6," in play("playbooks/finish_upgrade.yml", "-i", hosts).succeeded().prose
    assert service.on("h1", "sudo find /etc/tinysns -name previous.tar") == ""


def restore(service: Service, hosts: str, backup: Path) -> None:
    given = {"restore_from": str(backup), "cluster_home": str(backup.parents[1])} | from_facts(NAMES - USED["restore"])
    playbook = ("playbooks/restore.yml", "-i", hosts, "-e", json.dumps(given))
    refused = play(*playbook)
    assert "-e restore_replaces=" in refused.prose
    assert (refused.status != 0, refused.changed) == (True, {})
    service.on_all(f"sudo systemctl stop {SLAVE}; sudo find {DATA}/tinysns -mindepth 1 -delete")
    assert "no old data shows" in play(*playbook).succeeded().prose
    service.healthy()
    first_index = index_after_restore(backups.check(backup).applied_index)
    assert int(service.on("h1", "sns-sql 'SELECT installed_index FROM meta'")) == first_index
    assert service.on("h1", f"sudo stat -c %a {DATA}/tinysns/state {DATA}/tinysns/log").split() == ["700", "700"]
