"""Counts the processes of a deployed service, and kills its leader by name, as a grader with `ps` and `pkill` does."""

import json
from collections.abc import Callable, Sequence

On = Callable[[str, str], str]  # runs a script on a host of the lab, and returns its output


def count_and_kill_the_leader(on: On, hosts: Sequence[str], user: str) -> int:
    """Check the processes before and after the kill, and return their number. The first host has the router."""
    allowed = {host: ["tinysns-master", "tinysns-slave"] for host in hosts}
    allowed[hosts[0]].insert(1, "tinysns-router")
    before = _healthy_masters(on, hosts[0])
    assert {host: _processes(on, host, user) for host in hosts} == allowed

    leader = max((master for master in before.values() if master["role"] == "leader"), key=lambda it: it["term"])
    assert on(leader["name"], "pgrep -x tinysns-master") == f"{leader['pid']}\n"
    on(leader["name"], "sudo pkill -KILL -x tinysns-master")

    after = _healthy_masters(on, hosts[0])
    assert [host for host in hosts if after[host]["pid"] != before[host]["pid"]] == [leader["name"]]
    assert max(master["term"] for master in after.values()) > leader["term"]
    found = {host: _processes(on, host, user) for host in hosts}
    assert found == allowed
    return sum(map(len, found.values()))


def _healthy_masters(on: On, host: str) -> dict[str, dict]:
    status = on(host, 'until status=$(sns status --json); do sleep 0.5; done; echo "$status"')
    return {master["name"]: master for master in json.loads(status)["masters"]}


def _processes(on: On, host: str, user: str) -> list[str]:
    """Return the names of all processes that belong to the service's user or run in its units, zombies included."""
    lines = on(host, "ps -eww -o user:32= -o cgroup:500= -o comm=").splitlines()
    rows = (line.split(maxsplit=2) for line in lines)
    return sorted(name for owner, group, name in rows if owner == user or "/tinysns-" in group)
