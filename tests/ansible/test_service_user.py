"""The role `base` prepares hosts whatever their users and groups are. It runs here, with a private copy of /etc."""

import os
import subprocess
from pathlib import Path

import pytest
import yaml

from tests.ansible.playbook import BIN, OTHER_ANSIBLE, REPOSITORY
from tests.namespaces import unshare

pytestmark = [pytest.mark.ansible, pytest.mark.root]

# Each host is named after its service user. A host with `USERGROUPS_ENAB no` creates no group with a user.
HOSTS = ("sns-new", "sns-exists", "sns-group", "sns-deployed")
SCRIPT = """
mkdir layers; mount -t tmpfs none layers; mkdir layers/upper layers/work
mount -t overlay none -o lowerdir=/etc,upperdir=layers/upper,workdir=layers/work /etc
mount -t tmpfs none /var/log
sed -i '/^USERGROUPS_ENAB/d' /etc/login.defs; echo 'USERGROUPS_ENAB no' >>/etc/login.defs
useradd --system --gid users sns-exists
groupadd sns-group
useradd --system --user-group sns-deployed
install --directory --mode=750 --owner=sns-deployed --group=sns-deployed sns-deployed/data
"$0" --inventory=hosts.yml --forks=1 -e '{"cluster_system_folders": []}' site.yml >&2
for user; do echo "$(id -gn "$user") $(stat -c '%U:%G %a' "$user/data")"; done
"""


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give files to other users")
def test_the_data_folder_belongs_to_the_service_user_and_to_no_shared_group(tmp_path: Path) -> None:
    own = f"{tmp_path}/{{{{ inventory_hostname }}}}"
    settings = {"tinysns_data": f"{own}/data", "tinysns_config": f"{own}/config", "release_root": f"{own}/opt"}
    settings |= {"tinysns_user": "{{ inventory_hostname }}", "ansible_connection": "local", "service_ip": "127.0.0.1"}
    settings |= {"ansible_remote_tmp": str(tmp_path / "modules")}
    groups = {"router": {}, "masters": {"hosts": dict.fromkeys(HOSTS), "vars": settings}, "slaves": {}}
    (tmp_path / "hosts.yml").write_text(yaml.safe_dump(groups))
    inspect = {"import_role": {"name": "tinysns.cluster.cluster", "tasks_from": "inspect.yml"}}
    base = {"import_role": {"name": "tinysns.cluster.base"}}
    play = {"hosts": "all", "gather_facts": False, "tasks": [inspect, base]}
    (tmp_path / "site.yml").write_text(yaml.safe_dump([play | {"name": "first"}, play | {"name": "second"}]))

    playbook = Path(os.environ.get(OTHER_ANSIBLE, BIN), "ansible-playbook")
    environment = os.environ | {"ANSIBLE_CONFIG": str(REPOSITORY / "ansible.cfg"), "ANSIBLE_NOCOLOR": "1"}
    command = (*unshare("--mount"), "sh", "-ec", SCRIPT, playbook, *HOSTS)
    done = subprocess.run(
        command, cwd=tmp_path, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )

    assert done.stdout.splitlines() == [
        "sns-new sns-new:root 750",
        "users sns-exists:root 750",
        "sns-group sns-group:root 750",
        "sns-deployed sns-deployed:sns-deployed 750",
    ], done.stderr
    assert "changed:" not in done.stderr.split("PLAY [second]")[1]
