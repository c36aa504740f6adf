"""The inventory is read by Ansible itself, templates and defaults included."""

import subprocess
from pathlib import Path

import pytest
import yaml

from chaos.errors import CannotRun
from chaos.hosts.ansible_cli import beside_python
from chaos.hosts.inventory import read_inventory

pytestmark = pytest.mark.ansible

ROOT = Path(__file__).resolve().parents[3]


@pytest.mark.parametrize(("name", "nodes"), [("lab.yml", (1, 2, 3, 4)), ("lab-three.yml", (1, 2, 3))])
def test_the_lab_has_its_hosts_in_the_order_of_the_inventory(name: str, nodes: tuple[int, ...]) -> None:
    inventory = read_inventory(ROOT / "inventory" / name)
    assert [(host.name, host.rank, host.master) for host in inventory.masters] == [
        (f"h{n}", n, f"10.67.0.1{n}:3011") for n in nodes
    ]
    assert inventory.router_addresses == tuple(f"10.67.0.1{n}:3010" for n in nodes)
    assert inventory.host("h1").service_user == "tinysns"


def test_readers_have_a_master_but_neither_a_vote_nor_a_backup_router(tmp_path: Path) -> None:
    (tmp_path / "hosts.ini").write_text("[readers]\nc tinysns_python=/opt/python\n[masters]\nb\na\n[router]\nb\n")
    inventory = read_inventory(tmp_path / "hosts.ini")
    assert [(host.name, host.rank) for host in inventory.masters] == [("b", 1), ("a", 2), ("c", 3)]
    assert (inventory.readers, inventory.router_addresses) == ((inventory.host("c"),), ("b:3010", "a:3010"))
    assert [host.python for host in inventory.masters] == ["/usr/bin/python3", "/usr/bin/python3", "/opt/python"]


@pytest.mark.parametrize(
    ("environment", "ssh_config"),
    [
        ({}, "/var/lib/tinysns-lab/ssh_config"),
        ({"LAB_PREFIX": "other"}, "/var/lib/other/ssh_config"),
        ({"LAB_PREFIX": "other", "LAB_STATE": "/srv/lab"}, "/srv/lab/ssh_config"),
    ],
    ids=["the usual lab", "a second lab", "a second lab in a folder of its own"],
)
def test_the_same_variables_name_another_lab_here_as_for_the_lab_itself(
    monkeypatch: pytest.MonkeyPatch, environment: dict[str, str], ssh_config: str
) -> None:
    for name in ("LAB_PREFIX", "LAB_STATE"):
        monkeypatch.delenv(name, raising=False)
    for name, value in environment.items():
        monkeypatch.setenv(name, value)
    assert read_inventory(ROOT / "inventory/lab-three.yml").host("h1").ssh_arguments[-2:] == ("-F", ssh_config)


def test_the_service_network_defaults_to_the_one_of_ansible(tmp_path: Path) -> None:
    (tmp_path / "hosts.ini").write_text("[masters]\na ansible_host=10.0.0.1\nb ansible_host=10.0.0.2\n[router]\nb\n")
    inventory = read_inventory(tmp_path / "hosts.ini")
    assert [host.master for host in inventory.masters] == ["10.0.0.1:3011", "10.0.0.2:3011"]
    assert inventory.router_addresses == (
        "10.0.0.2:3010",
        "10.0.0.1:3010",
    )  # the router's first, then its backup router


def test_the_runner_knows_every_port_of_the_service_except_those_for_metrics(tmp_path: Path) -> None:
    defaults = yaml.safe_load((ROOT / "roles/cluster/defaults/main.yml").read_text())
    ports = {name: port for name, port in defaults.items() if name.endswith("_port") and "metrics" not in name}
    moved = " ".join(f"{name}={port + 1000}" for name, port in ports.items())
    (tmp_path / "hosts.ini").write_text(f"[masters]\na\nb {moved}\n[router]\na\n")
    a, b = read_inventory(tmp_path / "hosts.ini").hosts
    assert sorted(a.service_ports) == sorted(port - 1000 for port in b.service_ports) == sorted(ports.values())


@pytest.mark.parametrize(("content", "sentence"), [("[masters]\na\n", "both groups"), ("all: [", "cannot")])
def test_a_wrong_inventory_is_refused(tmp_path: Path, content: str, sentence: str) -> None:
    (tmp_path / "hosts.ini").write_text(content)
    with pytest.raises(CannotRun, match=sentence):
        read_inventory(tmp_path / "hosts.ini")


def test_a_missing_inventory_is_refused(tmp_path: Path) -> None:
    with pytest.raises(CannotRun, match="there is no inventory"):
        read_inventory(tmp_path / "nowhere.yml")


def test_ssh_settings_come_from_all_places_that_ansible_reads(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ANSIBLE_REMOTE_USER", "admin")
    (tmp_path / "hosts.ini").write_text(
        "[masters]\na ansible_ssh_host=192.0.2.1 ansible_ssh_port=2200 ansible_ssh_user=lin ansible_ssh_args=-4"
        " ansible_private_key_file=/keys/{{inventory_hostname}} ansible_host_key_checking=false\n[router]\nb\n"
        "c ansible_host=192.0.2.3 ansible_user=kim ansible_port=23\n"
    )
    a, b, c = read_inventory(tmp_path / "hosts.ini").hosts
    assert (a.address, a.port, a.user, a.key_file) == ("192.0.2.1", 2200, "lin", "/keys/a")
    assert a.ssh_arguments == ("-o", "StrictHostKeyChecking=no", "-4")
    assert (b.address, b.port, b.user, b.key_file) == ("b", 0, "admin", "")
    assert (c.address, c.port, c.user) == ("192.0.2.3", 23, "kim")


def test_passwords_come_from_vault_prompt_and_file_and_reach_no_log(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "key").write_text("typed Vault\n")
    (tmp_path / "ssh").write_text("from a file\n")
    encrypt = (beside_python("ansible-vault"), "encrypt_string", f"--vault-password-file={tmp_path}/key", "[1,  2]")
    vaulted = subprocess.run(encrypt, input="", capture_output=True, text=True, check=True).stdout
    (tmp_path / "host_vars").mkdir()
    (tmp_path / "host_vars/a.yml").write_text(f"ansible_become_password: {vaulted}")
    (tmp_path / "hosts.ini").write_text(
        "[masters]\na ansible_ssh_pass=1234 service_public_ip=192.0.2.1\n[router]\nb ansible_connection=local\n"
    )
    (tmp_path / "ansible.cfg").write_text("[defaults]\nask_vault_pass = yes\nlog_path = ./log\n")
    monkeypatch.setenv("ANSIBLE_CONFIG", f"{tmp_path}/ansible.cfg")
    monkeypatch.setenv("ANSIBLE_CONNECTION_PASSWORD_FILE", f"{tmp_path}/ssh")
    monkeypatch.setattr("getpass.getpass", lambda prompt: f"typed {prompt.split()[0]}")
    inventory = read_inventory(tmp_path / "hosts.ini", ask_become_pass=True, allow="c1")
    assert [(h.password, h.become_password, h.public_ip, h.is_local, h.allowed_cluster) for h in inventory.hosts] == [
        ("1234", "[1,  2]", "192.0.2.1", False, "c1"),
        ("from a file", "typed BECOME", "", True, "c1"),
    ]
    assert inventory.options == ("--allow=c1", "-K")
    assert "typed" not in repr(inventory)
    assert not (tmp_path / "log").exists()


@pytest.mark.parametrize(
    ("name", "content", "reason"),
    [
        ("hosts.yml", "all:\n  vars:\n    mine: SECRET\n    other: a: b\n", r"hosts.yml(:|': line )4"),
        ("hosts.ini", "[masters]\na ansible_password=SECRET'x\n", "No closing quotation"),
    ],
    ids=["yaml", "ini"],
)
def test_ansibles_reason_is_passed_on_without_passwords(tmp_path: Path, name: str, content: str, reason: str) -> None:
    (tmp_path / name).write_text(content)
    with pytest.raises(CannotRun, match=reason) as refusal:
        read_inventory(tmp_path / name)
    assert "SECRET" not in str(refusal.value)
