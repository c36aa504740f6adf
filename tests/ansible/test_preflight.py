"""A mistake is one sentence that says what to change: in the inventory, in the settings, and on the hosts.

Here preflight is asked as roles/cluster/tasks/check.yml asks it, without Ansible; test_playbooks.py shows that it is.
"""

import json
from collections.abc import Mapping
from pathlib import Path

import pytest
from preflight import check
from preflight.hosts import schema_version

from tests import certificates
from tests.ansible.specs import SET_ALONE, specifications

ALL = "abcd"
ADDRESSES = {host: f"192.0.2.{n}" for n, host in enumerate("abcde", 1)}
MEMBERS = "a=1,b=2,c=3,d=4"
FINE = {
    "python": "3.11", "machine": "x86_64", "init": "systemd", "blocked": "", "free_mb": "2000",
    "addresses": "10.0.0.1 192.0.2.1 192.0.2.2 192.0.2.3 192.0.2.4", "closed": "", "taken": "",
    "members": "", "founded": "", "cluster": "", "owner": "", "stranded": "", "listens": "", "tls": "", "schema": "",
    "runs": "inactive", "authorities": "", "tinysns_config_holds": "", "tinysns_data_holds": "",
}  # fmt: skip
"""What look.sh.j2 prints of a fresh host."""
FOUNDED = FINE | {"members": MEMBERS, "founded": "founded", "cluster": "c1", "owner": "tinysns"}


def preflight(
    groups: Mapping[str, str] | None = None,
    settings: Mapping[str, object] | None = None,
    only: Mapping[str, Mapping[str, object]] | None = None,
    looks: Mapping[str, Mapping[str, str]] | None = None,
    ca: Path | None = None,
    purpose: str = "deploy",
) -> str:
    """What it says. `only`: settings of one host. `looks`: what was seen, if the hosts were looked at."""
    members = {"router": "a", "masters": ALL, "slaves": ALL} | dict(groups or {})
    hosts = sorted({*members["router"], *members["masters"]})
    lines: list[object] = [{group: list(names) for group, names in members.items()}]
    for host in hosts:
        given = {"service_ip": ADDRESSES[host], **(settings or {}), **(only or {}).get(host, {})}
        lines += [[host, name, value] for name, value in given.items()]
    for host, look in (looks or {}).items():
        lines.append([host, "looked", "\r\n".join(("welcome", *(f"{name}={value}" for name, value in look.items())))])
    if ca:
        lines.append(["a", "ca", str(ca)])
    return "\n".join(check(map(json.dumps, lines), purpose))


@pytest.mark.parametrize(
    ("groups", "sentence"),
    [
        ({"router": ""}, "The inventory needs one host in the group `router`; it has none."),
        ({"router": "ab"}, "The inventory needs one host in the group `router`; it has a, b."),
        ({"masters": "ab", "slaves": "ab"}, "needs three or four hosts in the group `masters`; it has a, b."),
        ({"masters": "abcde", "slaves": "abcde"}, "three or four hosts in the group `masters`; it has a, b, c, d, e."),
        ({"slaves": "abc"}, "must hold the same hosts, since every master has a slave; these are in one only: d."),
    ],
)  # fmt: skip
def test_wrong_groups(groups: dict[str, str], sentence: str) -> None:
    assert sentence in preflight(groups)


@pytest.mark.parametrize(
    ("settings", "sentence"),
    [
        ({"slave_restart_delay_seconds": "soon"}, "slave_restart_delay_seconds is soon; it must be a number"),
        ({"slave_restart_delay_seconds": 26}, "slave_restart_delay_seconds is 26; it must be between 0 and 25, or"),
        ({"slave_restart_delay_seconds": -1}, "slave_restart_delay_seconds is -1; it must be a number between 0 and"),
        ({"slave_stuck_seconds": 1}, "slave_stuck_seconds is 1; it must be a number between 5 and 3600."),
        ({"master_reserve_mb": -64}, "master_reserve_mb is -64; it must be a whole number between 16 and"),
        ({"master_keep_entries": 1.5}, "master_keep_entries is 1.5; it must be a whole number"),
        ({"master_heartbeat_ms": 200}, "must be at most a third of master_election_ms, which is 400."),
        ({"master_single_login": "perhaps"}, "master_single_login is 'perhaps'; it must be true or false."),
        ({"router_policy": "random"}, "router_policy is 'random'; it must be available or balanced."),
        ({"slave_restart_delay": 3}, "is not a setting; did you mean slave_restart_delay_seconds?"),
        ({"router_port": 80}, "router_port is 80; it must be a whole number between 1024 and 65535."),
        ({"slave_port": 3011}, "must be different ports; they are 3010, 3011, 3011, 3013, 3014, 3015, 3016, 3017."),
        ({"slave_port": 3022}, "tinysns_metrics_port is 3020; metrics use it and the next two, and 3022 is"),
        ({"tinysns_plaintext": "no", "tinysns_mutual_tls": False}, "are both false: no client could connect"),
        ({"tinysns_metrics_ip": "here"}, "tinysns_metrics_ip is 'here'; it must be a literal IPv4 address, or empty"),
        ({"tinysns_config": "sns"}, "tinysns_config is 'sns'; it must be an absolute path"),
        ({"tinysns_config": "/etc"}, "tinysns_config is /etc; it must be a folder of its own"),
        ({"tinysns_data": "/home/data"}, "below /home it must be one folder deeper, as /home/sns/data does."),
        ({"tinysns_python": "/root/bin/python3"}, "nothing below /root can be used"),
        ({"release_root": "/etc/tinysns/releases"}, "it must not be in tinysns_config, /etc/tinysns."),
        ({"tinysns_user": "a b"}, "tinysns_user is 'a b'; it must be a name"),
        ({"base_packages": "sqlite3"}, 'base_packages is sqlite3; it must be a list like ["sqlite3"]'),
        ({"router_zookeeper": "zk://a b"}, "router_zookeeper is 'zk://a b'; write it as host:port"),
        ({"router_zookeeper": "zk:2181", "tinysns_plaintext": False}, "need tinysns_plaintext: true"),
        ({"service_ip": "beta.example"}, "must be a literal IPv4 address, and is not for a, b, c, d."),
        ({"service_ip": "192.0.2.1"}, "Two hosts of the inventory have the same service_ip"),
    ],
)  # fmt: skip
def test_settings_that_cannot_work(settings: dict[str, object], sentence: str) -> None:
    assert sentence in preflight(settings=settings)


def test_a_setting_of_one_host_names_the_host() -> None:
    said = preflight(only={"b": {"master_port": 4011, "slave_stuck_seconds": 1}})
    assert "b: slave_stuck_seconds is 1" in said
    assert "master_port must be the same on all hosts; it is a 3011, b 4011, c 3011, d 3011." in said
    said = preflight(only={"c": {"tinysns_mutual_tls": False}})
    assert said == "tinysns_mutual_tls must be the same on all hosts; it is a true, b true, c false, d true."


def test_obsolete_settings_are_ignored() -> None:
    assert preflight(settings={"base_min_python": "3.9", "base_min_data_mb": 1}) == ""


def test_the_longest_accepted_host_name_gets_certificates(tmp_path: Path) -> None:
    def problems(name: str) -> list[str]:
        hosts = [name, "b", "c"]
        lines = [{"router": ["b"], "masters": hosts, "slaves": hosts}]
        addresses = [[host, "service_ip", f"192.0.2.{n}"] for n, host in enumerate(hosts, 1)]
        return check(map(json.dumps, [*lines, *addresses]))

    assert problems("a" * 55) == []
    certificates.make(tmp_path, f"{'a' * 55}.operator")
    for name in ("a" * 56, "bär"):
        assert "host names of at most 55 ASCII characters; use a short name" in problems(name)[0]


def test_all_mistakes_are_told_at_once() -> None:
    assert len(preflight(settings={"router_policy": "none", "slave_por": 1}).splitlines()) == 2


def test_every_default_and_every_example_is_accepted() -> None:
    specs = {name: spec for name, spec in specifications().items() if name not in ("service_ip", *SET_ALONE)}
    assert preflight(settings={name: specifications()[name]["example"] for name in SET_ALONE}) == ""
    assert preflight(settings={name: spec["default"] for name, spec in specs.items() if "default" in spec}) == ""
    assert preflight(settings={name: spec["example"] for name, spec in specs.items()}) == ""
    assert (
        preflight(settings={name: str(spec["example"]) for name, spec in specs.items() if spec["type"] != "list"}) == ""
    )


@pytest.mark.parametrize("look", [FINE, FOUNDED], ids=["fresh", "deployed"])
def test_good_hosts(look: dict[str, str]) -> None:
    assert preflight(looks=dict.fromkeys(ALL, look)) == ""


@pytest.mark.parametrize(
    ("seen", "sentence"),
    [
        ({"init": "bash"}, "b: its first process is bash, and the service needs systemd."),
        ({"python": ""}, "b: /usr/bin/python3 is missing, and the service needs 3.11 or newer: install one, and name"),
        ({"python": "3.9"}, "b: /usr/bin/python3 is 3.9, and the service needs 3.11 or newer: install one, and name"),
        ({"addresses": "10.0.0.2"}, "is 192.0.2.2, and the host's addresses are 10.0.0.2: set it to the one at which"),
        ({"free_mb": ""}, "b: /srv/data is missing: mount a disk for the data there, or create the folder."),
        ({"tinysns_runtime_holds": "units"}, "b: tinysns_runtime is tinysns, which contains other files (units)"),
        ({"blocked": "192.0.2.1:3015 192.0.2.1:3013 192.0.2.9:3010"}, "a: b cannot reach its TCP ports 3013, 3015:"),
        ({"members": "a=1,b=2,c=3,x=4"}, "keep all posts, run playbooks/backup.yml and playbooks/destroy.yml with the"),
        ({"taken": "3010 (by nginx, pid 7)"}, "b: another program uses a port of the service: 3010 (by nginx, pid 7)"),
        ({"closed": "/srv"}, "b: the service's user cannot enter /srv: run `chmod o+x /srv` there."),
        ({"tinysns_config_holds": "passwd"}, "b: tinysns_config is /etc/tinysns, which contains other files (passwd)"),
        ({"members": "a=1"}, "b: the cluster was created with the masters a, and the inventory has a, b, c, d."),
        ({"founded": "", "owner": ""}, "playbooks/replace.yml -e replace_host=b; --limit 'all:!b' deploys"),
        ({"cluster": "c2"}, "The data folders belong to different clusters: mount the right disks"),
        ({"cluster": ""}, "b: cluster.json in tinysns_data is damaged: put it back"),
        ({"founded": "", "owner": "", "stranded": "/srv/old"}, "the data is in /srv/old: run playbooks/stop.yml, move"),
        ({"owner": "root"}, "b: the data in /srv/data/tinysns belongs to root, and tinysns_user is tinysns"),
    ],
)  # fmt: skip
def test_hosts_that_cannot_be_used(seen: dict[str, str], sentence: str) -> None:
    assert sentence in preflight(looks=dict.fromkeys(ALL, FOUNDED) | {"b": FOUNDED | seen})


def test_a_host_that_would_listen_elsewhere_is_stopped_first() -> None:
    plain = (
        'address = "192.0.2.{0}:3011", slave = "192.0.2.{0}:3012", peers = "192.0.2.{0}:3013", tls = "192.0.2.{0}:3017"'
    )
    looks = {host: FOUNDED | {"runs": "active", "listens": plain.format(n)} for n, host in enumerate(ALL, 1)}
    assert preflight(looks=looks) == ""
    assert preflight(settings={"slave_port": 4012}, looks=looks) == ""
    moved = {host: look | {"addresses": "192.0.2.9 192.0.2.2"} for host, look in looks.items()}
    said = preflight(only={"b": {"service_ip": "192.0.2.9"}}, looks={"b": moved["b"]})
    assert said.startswith("b would listen elsewhere")
    assert "run playbooks/stop.yml --limit b and then deploy again." in said
    assert "stop.yml, which is an outage," in preflight(settings={"master_port": 4011}, looks={"b": looks["b"]})
    said = preflight(settings={"master_port": 4011}, looks=looks)
    assert "a, b, c, d would listen elsewhere" in said
    assert "run playbooks/stop.yml, which is an outage, and then deploy again." in said
    stopped = {host: look | {"runs": "inactive"} for host, look in looks.items()}
    assert preflight(settings={"master_port": 4011}, looks=stopped) == ""


def test_a_release_that_does_not_speak_with_the_one_that_runs_is_not_rolled_out() -> None:
    now = schema_version()
    old = FOUNDED | {"runs": "active", "schema": str(now - 1), "listens": 'address = "192.0.2.9:1"'}
    said = preflight(looks=dict.fromkeys(ALL, old))
    assert said.startswith("a, b, c, d: the masters run an older, incompatible release")
    assert "Run `ansible-playbook playbooks/stop.yml` and then `ansible-playbook deploy.yml`" in said
    assert preflight(looks=dict.fromkeys(ALL, old | {"runs": "inactive"})) == ""
    left_behind = dict.fromkeys(ALL, FOUNDED | {"schema": str(now)}) | {"b": old}
    assert "Run `ansible-playbook playbooks/stop.yml --limit b` and then" in preflight(looks=left_behind)
    newer = FOUNDED | {"schema": str(now + 1)}
    assert "b: its data is from a newer release than this checkout" in preflight(looks=left_behind | {"b": newer})


def test_a_host_that_is_replaced_may_be_empty_and_ids_may_be_any() -> None:
    replaced = FOUNDED | {"members": "a=1,b=7,c=3,d=4"}
    lines = [{"router": ["a"], "masters": [*ALL], "slaves": [*ALL]}, ["b", "replaced", True]]
    for host in ALL:
        look = FINE if host == "b" else replaced
        looked = "\n".join(f"{name}={value}" for name, value in look.items())
        lines += [[host, "service_ip", ADDRESSES[host]], [host, "looked", looked]]
    assert check(map(json.dumps, lines)) == []


def test_where_too_few_have_their_data_no_host_can_be_replaced() -> None:
    said = preflight(looks=dict.fromkeys("ab", FINE) | dict.fromkeys("cd", FOUNDED))
    assert said.startswith(
        "a, b have lost their data, and replace.yml needs more than half of the masters with theirs."
    )
    assert "replace_host" not in said


def test_founding_needs_all_hosts_and_a_change_does_not() -> None:
    assert "Creating the cluster needs all masters, and this deploy leaves a, c, d out" in preflight(looks={"b": FINE})
    assert preflight(looks={"b": FOUNDED}) == ""


def test_at_most_a_minority_is_left_out() -> None:
    assert preflight({"left_out": "d"}, looks=dict.fromkeys("abc", FOUNDED)) == ""
    said = preflight({"left_out": "cd"}, looks=dict.fromkeys("ab", FOUNDED))
    assert said == "c, d cannot be reached, and the service needs more than half of its masters."


def test_only_a_new_member_needs_free_space() -> None:
    full = {"free_mb": "52"}
    assert "b: /srv/data has 52 MB free" in preflight(looks=dict.fromkeys(ALL, FINE) | {"b": FINE | full})
    assert preflight(looks=dict.fromkeys(ALL, FOUNDED | full)) == ""


UNMOUNTED = FINE | {"members": MEMBERS}
INVITED = FINE | {"founded": "invited", "cluster": "c1"}


@pytest.mark.parametrize(
    "looks",
    [
        dict.fromkeys(ALL, UNMOUNTED),
        {"b": UNMOUNTED},
        dict.fromkeys(ALL, FINE) | {"c": UNMOUNTED},
        dict.fromkeys(ALL, INVITED | {"members": MEMBERS}) | {"d": UNMOUNTED},
    ],
    ids=["all hosts", "with --limit", "beside new machines", "during a restore"],
)
def test_no_cluster_is_created_while_data_disks_are_not_mounted(looks: dict[str, dict[str, str]]) -> None:
    said = preflight(looks=looks)
    assert "Mount the data disks" in said
    assert "playbooks/destroy.yml" in said


def test_an_interrupted_first_deploy_continues() -> None:
    confirmed = FOUNDED | {"members": ""}
    for first, rest in ((INVITED, FINE), (confirmed, INVITED), (FOUNDED, confirmed)):
        assert preflight(looks=dict.fromkeys(ALL, rest) | {"a": first}) == ""


RUNNING = FOUNDED | {"runs": "active", "authorities": "ours"}
STOPPED = RUNNING | {"runs": "inactive"}


@pytest.fixture
def ca(tmp_path: Path) -> Path:
    (tmp_path / "ca.pem").write_text("ours")
    (tmp_path / "ca.key").touch()
    return tmp_path


def test_a_deploy_with_limit_gives_no_host_another_ca(ca: Path) -> None:
    assert preflight(looks={"b": STOPPED}, ca=ca) == ""
    for look in (STOPPED, FOUNDED):
        said = preflight(looks={"b": look}, ca=ca / "missing")
        assert "Copy the CA folder" in said
        assert "stop.yml" not in said
    assert "deploy without --limit" in preflight(looks={"b": STOPPED | {"authorities": "other"}}, ca=ca)


@pytest.mark.parametrize("lost", ["ca.pem", "ca.key"])
def test_a_lost_ca_is_replaced_only_while_all_masters_are_stopped(ca: Path, lost: str) -> None:
    (ca / lost).unlink()
    assert "Copy the CA folder" in preflight(looks=dict.fromkeys(ALL, STOPPED) | {"b": RUNNING}, ca=ca)
    assert preflight(looks=dict.fromkeys(ALL, STOPPED), ca=ca) == ""
    assert preflight({"left_out": "d"}, looks=dict.fromkeys("abc", STOPPED), ca=ca) == ""


def test_one_host_with_another_ca_is_repaired_without_an_outage(ca: Path) -> None:
    looks, other = dict.fromkeys(ALL, RUNNING), {"authorities": "other"}
    assert "playbooks/stop.yml --limit b`" in preflight(looks=looks | {"b": RUNNING | other}, ca=ca)
    assert preflight(looks=looks | {"b": STOPPED | other}, ca=ca) == ""


@pytest.mark.parametrize(
    ("name", "value"),
    [("tinysns_data", "/var"), ("tinysns_config", "/etc/"), ("tinysns_runtime", ""), ("release_root", "/opt /usr")],
)
def test_destroy_checks_the_settings_that_name_folders(name: str, value: str) -> None:
    assert preflight(settings={name: value}, purpose="destroy").startswith(f"{name} is")


def test_destroy_accepts_what_only_an_earlier_release_would_deploy() -> None:
    settings = {"tinysns_data": "/data", "base_url": "x", "slave_stuck_seconds": 1}
    assert preflight(settings=settings, looks={"b": FOUNDED | {"python": ""}}, purpose="destroy") == ""


@pytest.mark.parametrize("seen", [{"tinysns_data_holds": "dpkg"}, {"tinysns_config_holds": "x"}, {"stranded": "/a/b"}])
def test_destroy_refuses_folders_that_are_not_those_of_the_service(seen: dict[str, str]) -> None:
    said = preflight(looks=dict.fromkeys(ALL, FOUNDED) | {"b": FOUNDED | seen}, purpose="destroy")
    assert said.startswith("b: ")
    assert "Nothing was removed" in said
