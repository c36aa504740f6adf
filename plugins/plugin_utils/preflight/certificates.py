"""Finds deploys that would give hosts different certificate authorities (CAs). Such hosts cannot connect."""

from collections.abc import Mapping
from pathlib import Path

from .folders import Facts


def problems(groups: Mapping[str, list[str]], facts: Mapping[str, Facts], folder: Path) -> list[str]:
    """Return a sentence if this deploy must not install the CA in `folder`, or create one there.

    `facts`: only of the hosts that take part. They may get another CA only together, while their masters are stopped.
    """
    ours = _ca_certificates(folder)
    trusted = {host: found["authorities"] for host, found in facts.items() if found["authorities"]}
    others = [host for host, lines in trusted.items() if not any(line in ours for line in lines)]
    running = [host for host in others if facts[host]["runs"]]
    limited = {*groups["router"], *groups["masters"], *groups.get("readers", ())} - {
        *facts,
        *groups.get("left_out", ()),
    }
    copy = "Copy the CA folder from the machine that deployed the cluster, or set pki_folder."
    problem = f"{', '.join(others)}: the CA that is trusted there is not in {folder}, or ca.key is missing."
    if limited and not ours:
        return [f"There is no CA in {folder}, and a deploy with --limit cannot create one. {copy}"]
    if limited and others:
        return [f"{problem} {copy} If the folder is right, deploy without --limit."]
    if not running:
        return []
    agreeing = [host for host in groups["masters"] if host in trusted and host not in others]
    if 2 * len(agreeing) > len(groups["masters"]):
        return [
            f"{', '.join(running)}: its master trusts another CA than the other masters. Run `ansible-playbook"
            f" playbooks/stop.yml --limit {','.join(running)}` and then `ansible-playbook deploy.yml`."
            " The other masters keep serving."
        ]
    return [
        f"{problem} {copy} Only if no copy is left, create a new CA with an outage: run playbooks/stop.yml and then"
        " deploy.yml."
    ]


def _ca_certificates(folder: Path) -> str:
    """Return the text of ca.pem. It is empty without ca.key, because scripts/make_certificates then creates a CA."""
    try:
        return (folder / "ca.pem").read_text() if (folder / "ca.key").exists() else ""
    except FileNotFoundError:
        return ""
