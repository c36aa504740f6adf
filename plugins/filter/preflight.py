"""The filters `problems`, `warnings` and `local_path`, which pass Ansible's variables to plugin_utils/preflight."""

import json
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any

from ..plugin_utils import preflight
from ..plugin_utils.members.variables import names
from ..plugin_utils.preflight import access, local_paths

HostVars = Mapping[str, Mapping[str, Any]]


def problems(hostvars: HostVars, groups: Mapping[str, list[str]], purpose: str = "deploy", ca: str = "") -> list[str]:
    hosts = _hosts(groups)
    if purpose == "invocation":
        return _invocation_problems(hostvars, hosts)
    if purpose == "release":
        return preflight.hosts.old_release_problems(_release_facts(hostvars, hosts))
    used = preflight.settings.OF_DESTROY if purpose == "destroy" else preflight.settings.specifications()
    given = {host: _settings(host, hostvars[host], used) for host in hosts}
    facts = {host: hostvars[host]["cluster_seen"] for host in hosts if "cluster_seen" in hostvars[host]}
    if purpose == "destroy":
        return preflight.destroy_problems(given, facts)
    replaced = {name for host in hosts for name in names(hostvars[host].get("replace_host"))}
    inaccessible = {host: found for host in hosts if (found := access.problem(host, hostvars[host]))}
    ca_folder = Path(ca) if ca else None
    is_deploy = purpose == "deploy"
    return preflight.deploy_problems(groups, given, facts, inaccessible, replaced, ca_folder, is_deploy=is_deploy)


def warnings(hostvars: HostVars, groups: Mapping[str, list[str]], of_play: Iterable[str] = ()) -> list[str]:
    return preflight.settings.warnings({*of_play, *(name for host in _hosts(groups) for name in hostvars[host])})


def local_path(path: object) -> str:
    return str(local_paths.resolve(path).resolve())


def _invocation_problems(hostvars: HostVars, hosts: list[str]) -> list[str]:
    """Merge the results of the action `evaluate_settings`."""
    found: dict[str, list[str]] = {}
    for host in hosts:
        found |= hostvars[host].get("invocation_evaluated", {}).get("problems", {})
    return preflight.settings.with_hosts({host: dict.fromkeys(found[host]) for host in found}, of_all=hosts)


def _release_facts(hostvars: HostVars, hosts: list[str]) -> dict[str, dict[str, Any]]:
    """Return what each host has printed in roles/cluster/tasks/require_release.yml."""
    lines = {host: hostvars[host].get("cluster_releases", {}).get("stdout_lines", ()) for host in hosts}
    return {host: json.loads(line) for host in hosts for line in lines[host] if '"oldest_neighbour": ' in line}


def _hosts(groups: Mapping[str, list[str]]) -> list[str]:
    return list(dict.fromkeys(host for group in ("router", "masters", "readers") for host in groups.get(group, ())))


def _settings(host: str, variables: Mapping[str, Any], used: Iterable[str]) -> dict[str, object]:
    """Return the settings that were set. Other variables are not evaluated: they may need facts that we lack."""
    given = {name: variables[name] for name in used if name in variables and name not in local_paths.SETTINGS}
    return {"service_ip": variables.get("ansible_host", host)} | given


class FilterModule:
    def filters(self) -> dict[str, Callable[..., object]]:
        return {"local_path": local_path, "problems": problems, "warnings": warnings}
