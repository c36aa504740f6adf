"""No playbook deletes or changes a file of another user, on the hosts or on the control machine."""

import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.ansible.playbook import REPOSITORY, Outcome, play
from tests.lab.inventories import inventory, write
from tests.lab.own_lab import Lab
from tests.lab.release_file import release_file
from tests.lab.service import DATA, HOSTS, SLAVE, Service

pytestmark = [pytest.mark.lab, pytest.mark.minutes, pytest.mark.timeout(3600)]

# The folders of the service, all folders that it has in them, and those that playbooks use beside them.
FOLDERS = f"""{DATA} {DATA}/tinysns/ {DATA}/tinysns/log {DATA}/tinysns/state {DATA}/tinysns/state/0
    /etc/tinysns /etc/tinysns/tls /opt /opt/tinysns /opt/tinysns/*/ /run /run/tinysns /var/tmp /dev/shm
    /etc/ansible/facts.d /etc/systemd/system /usr/local/bin""".replace("\n", "")
PLANT = """for folder in {}; do
    mkdir -p "$folder/mine.d" && echo mine | tee "$folder/mine.d/mine.jpg" "$folder/mine.tex" >/dev/null
    chmod 700 "$folder/mine.d" && chmod 600 "$folder/mine.tex" && chown -R nobody "$folder"/mine.*
done"""
# A restore moves the old log and state to another folder, with all that is in them.
DESCRIBE = r"""find {} \( -name 'mine.*' -o -name backup.db \) -printf '%p %u:%g %m %s %T@\n' |
    sed 's|/replaced-[^/]*||' | sort -u"""
ON_HOST = DESCRIBE.format(f"{DATA} /etc /opt /run /var/tmp /dev/shm /usr/local")
BIG = f"{DATA}/big"


def here(script: str) -> str:
    return subprocess.run(("sh", "-ec", script), capture_output=True, text=True, check=True).stdout


def test_every_playbook_leaves_the_files_of_others(lab: Lab, tmp_path: Path, step: Callable[[str], None]) -> None:
    folders = {name: tmp_path / name for name in ("pki_folder", "backup_folder", "collect_logs_folder")}
    settings = {name: str(folder) for name, folder in folders.items()} | {"release_keep": 1}
    hosts = write(tmp_path, inventory("123", readers="4", **settings))
    unplayed = {path.stem for path in REPOSITORY.glob("playbooks/*.yml")}

    def run(playbook: str, *variables: str) -> Outcome:
        step(playbook)
        unplayed.discard(playbook)
        return play(f"playbooks/{playbook}.yml", "-i", hosts, *(f"-e{one}" for one in variables))

    lab.create(len(HOSTS), alike=True)
    here(PLANT.format(" ".join(map(str, (tmp_path, *folders.values())))))
    here(f"chmod 711 {' '.join(map(str, folders.values()))}")
    own_folders = f"stat -c '%n %U %a' {' '.join(map(str, folders.values()))}; {DESCRIBE.format(tmp_path)}"
    on_this_machine = here(own_folders)
    with Service() as service:
        service.as_root("h3", PLANT.format(BIG), f"chown nobody {BIG}", f"ln -s {BIG} {DATA}/tinysns")
        refused = run("deploy")
        assert (refused.status, refused.changed) == (2, {})
        assert f"{BIG} belongs to nobody, and has other files (mine.d): link to {BIG}/tinysns" in refused.errors
        service.as_root("h3", f"mkdir {BIG}/tinysns", f"ln -sfn {BIG}/tinysns {DATA}/tinysns")
        run("deploy").succeeded()

        for host in HOSTS:
            service.as_root(host, PLANT.format(FOLDERS), f"sns backup {DATA}/tinysns/backup.db")
        share = ("usermod -aG users tinysns", f"chown nobody:users {DATA}/tinysns", f"chmod 770 {DATA}/tinysns")
        service.as_root("h2", f"systemctl stop {SLAVE}", *share, f"systemctl start {SLAVE}")

        def on_hosts() -> dict[str, set[str]]:
            script = f"sudo stat -Lc '%n %U:%G %a' {DATA}/tinysns; sudo {ON_HOST}"
            return {host: set(service.on(host, script).splitlines()) for host in HOSTS}

        before = on_hosts()
        assert run("deploy").succeeded().changed == {}
        service.as_root("h4", f"systemctl stop {SLAVE}", "rm /opt/tinysns/*/site/tinysns/__init__.py")  # damage
        run("deploy").succeeded()
        for playbook in ("preflight", "status", "verify", "restart", "stop", "start", "rotate_certificates"):
            run(playbook).succeeded()
        run("upgrade", f"release_file={release_file(tmp_path / 'newer.zip', suffix='b')}").succeeded()
        run("rollback").succeeded()
        for playbook in ("finish_upgrade", "collect_logs", "backup"):
            run(playbook).succeeded()
        replaced = run("replace", "replace_host=h2", "replace_discard=yes").succeeded()
        assert f"kept {DATA}/tinysns/backup.db" in replaced.prose
        run("restore", f"restore_from={next(folders['backup_folder'].glob('*.db'))}").succeeded()
        write(tmp_path, inventory("123", **settings))
        run("deploy", "remove_hosts=h4").succeeded()
        assert "stay on h1, h2, h3, this machine" in run("destroy", "destroy_confirm=yes").succeeded().prose
        own_files = f"sudo find {DATA} /etc/tinysns /opt /run/tinysns -type f ! -name 'mine.*' ! -name backup.db"
        assert {service.on(host, own_files) for host in HOSTS} == {""}
        run("deploy").succeeded()
        assert on_hosts() == before
    assert here(own_folders) == on_this_machine
    assert unplayed == set()
