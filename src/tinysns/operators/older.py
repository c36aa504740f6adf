"""What servers up to release 0.5.0 report only in words, or not at all. No other module knows their sentences."""

import os
import re
from collections.abc import Sequence
from pathlib import Path

from tinysns.domain.advice import Place
from tinysns.domain.problems import Code, Problem, problem

SLAVE_PORT = 3012

# Masters up to release 0.4.0 end these sentences with a duration that never grows.
_FROZEN_DURATION = re.compile(r"(with a leader|fetching a snapshot|has not returned) for [\d.]+ s$")
_REFUSALS = {
    r"^starting$": Code.STARTING,
    r" is stopping$": Code.STOPPING,
    r"(no contact with a leader|has not found a leader yet)$": Code.NO_LEADER,
    r" is fetching a snapshot$": Code.FETCHING_SNAPSHOT,
    r"^\S+ waits to be added": Code.NOT_ADDED,
    r"^\S+ was removed from the cluster": Code.REMOVED,
    r"^\S+ is slower than the others": Code.SLOW,
    r" has not returned$": Code.DISK_STALLED,
    r"^the disks of .* are nearly full": Code.QUORUM_LACKS_SPACE,
}
# The remedies that need another step, at least in a playground. Their groups are fields.
_REMEDIES = {
    r"read errors.*replace_host=(?P<host>\S+)": Code.DATA_DAMAGED,
    r"replace_host=(?P<host>\S+)": Code.DATA_OUTDATED,
    r"restore a backup": Code.ONLY_COPY_DAMAGED,
    r"restore it from a backup": Code.MEMBERSHIP_DAMAGED,
    r"remount,rw (?P<mount>[^`]+)": Code.DISK_READ_ONLY,
    r"^it is written by ansible-playbook": Code.SETTINGS_UNUSABLE,
    r"^run ansible-playbook deploy.yml, which prints": Code.DATA_FOLDER_EMPTY,
    r"^check that no disks were exchanged": Code.DATA_OF_OTHER_MEMBER,
}


def problem_in(text: str, otherwise: Code) -> Problem | None:
    """Convert the text of a server that has sent no code. Return None if it is empty.

    `otherwise`: the code of an unknown text. START_FAILED also stands for the message that a unit writes from a shell.
    """
    if not text:
        return None
    for pattern, code in _REFUSALS.items():
        if re.search(pattern, text):
            return Problem(code, text)
    sentence, has_remedy, remedy = text.rpartition("; ")
    if otherwise is not Code.START_FAILED or not has_remedy:
        return Problem(otherwise, text)
    for pattern, code in _REMEDIES.items():
        if found := re.search(pattern, remedy):
            return problem(code, sentence, **found.groupdict())
    if remedy == "run ansible-playbook deploy.yml":
        return Problem(Code.CERTIFICATES_UNUSABLE if "for TLS" in sentence else Code.RELEASE_DAMAGED, sentence)
    return problem(Code.OLDER_RELEASE, sentence, remedy=remedy)


def without_duration(text: str) -> str:
    return _FROZEN_DURATION.sub(r"\1", text)


def place_of(slaves: Sequence[str]) -> Place:
    """Guess the place if no client.toml names it. A playground has its slaves on loopback, at unusual ports."""
    is_local = all(slave.startswith("127.0.0.1:") and slave != usual_slave(slave) for slave in slaves)
    return Place.PLAYGROUND if slaves and is_local else Place.DEPLOYED


def place_of_folder(config: Path) -> Place:
    """Guess the place from the folder with the settings of a host, if these cannot be read."""
    return Place.PLAYGROUND if os.path.isdir(config.parent / "cuts") else Place.DEPLOYED


def usual_slave(master: str) -> str:
    """Return the address of the slave on the same host, for a master that has not named it."""
    return f"{master.rpartition(':')[0]}:{SLAVE_PORT}"
