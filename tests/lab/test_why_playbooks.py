"""The problems whose advice is a playbook. Each test runs the playbook that `sns why` prints."""

import json
import shlex
from pathlib import Path

import pytest
import yaml

from tests.ansible.playbook import REPOSITORY, play
from tests.lab.advice import diagnosed, playbook_in
from tests.lab.inventories import inventory, write
from tests.lab.service import DATA, ROUTER, SLAVE, Service, run, ssh_to, wait_until
from tinysns.domain.advice import Place, next_step
from tinysns.domain.problems import Code
from tinysns.operators.health import findings_of

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

CONFIG, FOLDER, TARGET = "/etc/tinysns", f"{DATA}/tinysns", "/srv/larger/tinysns"
STOP, START = f"systemctl stop {SLAVE}", f"systemctl start --no-block {SLAVE}"
LINK = f"mkdir -m 755 /srv/larger; mv {FOLDER} {TARGET}; ln -s {TARGET} {FOLDER}; touch /srv/larger/neighbour"
DAMAGE = f"find {FOLDER}/state/ -name '*.db' -exec shred --iterations=1 {{}} +; find {FOLDER}/ -name '*.db-*' -delete"
DAMAGE_OF_LOG = f"shred --iterations=1 {FOLDER}/log/*.raftlog"  # a master would repair its database by itself


def assert_has_the_post(service: Service, host: str) -> None:
    wait_until(
        lambda: "remember me" in service.on(host, "sudo /usr/local/bin/sns-sql 'SELECT * FROM posts'"),
        lambda: f"{host} has the post",
        seconds=30,
    )


def test_one_deploy_repairs_the_files_of_all_hosts(disposable: Service) -> None:
    service = disposable
    service.on("h1", "sns login ann && sns post ann 'remember me'")
    service.as_root("h1", f"cat {CONFIG}/tls/operator.pem > {CONFIG}/tls/router.pem", f"systemctl restart {ROUTER}")
    steps = [diagnosed("h2", Code.ROUTER_REFUSES)]

    other_node = f"""sed -i.own 's/"node": 3/"node": 2/' {FOLDER}/cluster.json"""
    with service.changed("h3", f"{STOP}; {other_node}; {START}", f"mv {FOLDER}/cluster.json.own {FOLDER}/cluster.json"):
        steps.append(diagnosed("h3", Code.DATA_OF_OTHER_MEMBER))

    # The unit's file is in /etc, so only a link in its place can mask it.
    mask = f"ln -sf /dev/null /etc/systemd/system/{ROUTER}.service; systemctl daemon-reload"
    service.as_root("h1", f"systemctl stop {ROUTER}", mask, STOP, LINK, START)
    service.as_root("h2", STOP, f"echo damaged > {CONFIG}/tls/master.pem", START)
    service.as_root("h3", STOP, f"sed -i '1i reserve = 1' {CONFIG}/master.toml", START)
    # Another Python ignores the libraries that were compiled for this one.
    service.as_root("h4", STOP, "find /opt -name '*.cpython-*.so' -exec mv {} {}.aside \\;", START)
    steps += [
        diagnosed("h1", Code.UNIT_MASKED),
        diagnosed("h1", Code.DATA_FOLDER_MOVED, TARGET),
        diagnosed("h2", Code.CERTIFICATES_UNUSABLE, "master.pem"),
        diagnosed("h3", Code.SETTINGS_UNUSABLE, "master.toml: .*unknown field `reserve`"),
        diagnosed("h4", Code.RELEASE_DAMAGED, r"does not fit /usr/bin/python3 \(Python 3"),
    ]
    for step in steps:
        assert playbook_in(step.text) == ["deploy.yml"]
        step.repair()
    steps[0].play().succeeded()
    service.healthy(seconds=30)
    assert_has_the_post(service, "h1")


def test_damaged_data_behind_a_link_is_rebuilt_on_the_same_disk(disposable: Service) -> None:
    service = disposable
    service.on("h1", "sns login ann && sns post ann 'remember me'")
    service.as_root("h4", STOP, DAMAGE, DAMAGE_OF_LOG, START)
    step = diagnosed("h4", Code.DATA_DAMAGED)
    service.as_root("h4", STOP, LINK, START)
    step.look()
    step.play().succeeded()
    service.healthy(seconds=30)
    service.as_root("h4", f"test -L {FOLDER}", f"test -f {TARGET}/cluster.json")
    assert_has_the_post(service, "h4")

    service.as_root("h4", f"/usr/local/bin/sns backup {DATA}/copy.db", f"grep -q 'remember me' {DATA}/copy.db")
    play("playbooks/destroy.yml", "-e", "destroy_confirm=yes").succeeded()
    left = service.on("h4", f"test -L {FOLDER} && sudo find /srv/larger -mindepth 1 | sort")
    assert left.split() == ["/srv/larger/neighbour", TARGET]


def test_an_edited_database_is_left_out_of_backups_and_rebuilt(disposable: Service, tmp_path: Path) -> None:
    service = disposable
    service.on("h1", "sns login ann && sns post ann 'remember me'")
    assert_has_the_post(service, "h4")
    edit = "import sqlite3, sys; sqlite3.connect(sys.argv[1], 60, isolation_level=None).execute('DELETE FROM posts')"
    service.on("h4", f"""sudo -u tinysns sh -c 'python3 -c "$0" {FOLDER}/state/*/sns.db' {shlex.quote(edit)}""")
    step = diagnosed("h4", Code.DATA_DIFFERS, "table posts")
    play("playbooks/backup.yml", "-e", f"backup_folder={tmp_path}").succeeded()
    assert [b"remember me" in file.read_bytes() for file in tmp_path.glob("*.db")] == [True]
    step.play().succeeded()
    service.healthy(seconds=30)
    assert_has_the_post(service, "h4")


def test_an_older_copy_is_rebuilt(disposable: Service) -> None:
    service = disposable
    service.as_root("h4", STOP, f"cp -a {FOLDER} /srv/older", START)
    service.healthy()
    service.as_root("h4", f"systemctl restart {SLAVE}")
    service.healthy()
    service.on("h1", "sns login ann && sns post ann 'remember me'")
    service.as_root("h4", STOP, f"rm -r {FOLDER}", f"mv /srv/older {FOLDER}", START)
    diagnosed("h4", Code.DATA_OUTDATED).play().succeeded()
    service.healthy(seconds=30)
    assert_has_the_post(service, "h4")


def test_a_removed_host_is_cleaned_and_an_interrupted_addition_is_completed(
    disposable: Service, tmp_path: Path
) -> None:
    service = disposable
    service.as_root("h1", "/usr/local/bin/sns members --remove 4")
    diagnosed("h4", Code.REMOVED).play("-i", write(tmp_path, inventory("123"))).succeeded()
    with Service(["h1", "h2", "h3"]) as three:
        three.healthy(seconds=30)

    plays = yaml.safe_load((REPOSITORY / "playbooks/deploy.yml").read_text())
    interrupted = plays[: [one["name"] for one in plays].index("Add new members")]
    for one in interrupted:
        if part := one.get("ansible.builtin.import_playbook"):
            one["ansible.builtin.import_playbook"] = str(REPOSITORY / "playbooks" / part)
    (tmp_path / "interrupted.yml").write_text(yaml.safe_dump(interrupted))
    play(str(tmp_path / "interrupted.yml")).succeeded()
    step = diagnosed("h4", Code.NOT_ADDED)
    found = {finding.problem.code: finding.problem for finding in findings_of(service.look().status)}
    assert playbook_in(next_step(found[Code.MEMBERS_DIFFER], Place.DEPLOYED)) == playbook_in(step.text)
    step.play().succeeded()
    service.healthy(seconds=30)


def test_the_old_machine_of_a_replaced_host_is_switched_off(disposable: Service, tmp_path: Path) -> None:
    """h4 leaves the cluster, and its machine replaces h3."""
    service, moved = disposable, inventory("123")
    play("deploy.yml", "-i", write(tmp_path, moved), "-e", "remove_hosts=h4").succeeded()
    service.as_root("h3", STOP)
    moved["all"]["hosts"]["h3"] = moved["all"]["hosts"].pop("h4")
    play("playbooks/replace.yml", "-i", write(tmp_path, moved), "-e", "replace_host=h3").succeeded()
    service.as_root("h3", START)
    diagnosed("h3", Code.REPLACED).repair()

    def status() -> str:
        return run(*ssh_to("h1"), "sns status 2>&1; echo $?", check=False)

    wait_until(lambda: status().endswith("\n0\n"), status, seconds=30)


def test_the_only_copy_is_restored_from_a_backup(disposable: Service, tmp_path: Path) -> None:
    play("playbooks/destroy.yml", "-e", "destroy_confirm=yes").succeeded()
    alone = ("-i", write(tmp_path, inventory("1")))
    play("deploy.yml", *alone).succeeded()
    with Service(["h1"]) as service:
        service.on("h1", "sns login ann && sns post ann 'remember me'")
        play("playbooks/backup.yml", *alone, "-e", f"backup_folder={tmp_path}").succeeded()
        (backup,) = tmp_path.glob("*.db")
        cluster = json.loads(service.on("h1", f"sudo cat {FOLDER}/cluster.json"))["cluster_id"]
        service.as_root("h1", STOP, DAMAGE, START)
        step = diagnosed("h1", Code.ONLY_COPY_DAMAGED)
        assert "see 'Corrupt files'" in step.text
        step.look()
        options = f"restore_from={backup} restore_replaces={cluster} cluster_home={tmp_path}"
        play("playbooks/restore.yml", *alone, "-e", options).succeeded()
        service.healthy(seconds=30)
        assert_has_the_post(service, "h1")
