"""The sentences of release 0.5.0 get the codes that this release sends for the same problems."""

import pytest

from tinysns.domain.advice import Place, next_step
from tinysns.domain.problems import Code
from tinysns.operators import older

DEPLOY = "run ansible-playbook deploy.yml"
UNUSABLE = "the data in /playbooks/data cannot be used, and must not vote"
UNREADABLE = (
    f"{UNUSABLE}: /playbooks/data/state/0/sns.db is damaged or its disk cannot read it (file is not a database)"
)
DISK_FIRST = "if `sudo dmesg` shows read errors, repair the disk first. Otherwise,"
REPLACE = (
    "to rebuild this master from the others, run ansible-playbook playbooks/replace.yml"
    " -e replace_host=h2 -e replace_discard=yes"
)
RESTORE = "no other master has the data, so restore a backup: see 'Restore' in docs/operations.md"

REFUSALS = {
    "starting": Code.STARTING,
    "h2 is stopping": Code.STOPPING,
    "h2 has just started and has not found a leader yet": Code.NO_LEADER,
    "h2 has no contact with a leader": Code.NO_LEADER,
    "h2 is too far behind and is fetching a snapshot": Code.FETCHING_SNAPSHOT,
    f"h2 waits to be added to the cluster; if this lasts, {DEPLOY}": Code.NOT_ADDED,
    "h2 was removed from the cluster; see 'Change the hosts' in docs/deploying.md": Code.REMOVED,
    "h2: a write to /data has not returned": Code.DISK_STALLED,
    "the disks of h2, h3 are nearly full; see 'Full disks' in docs/operations.md": Code.QUORUM_LACKS_SPACE,
    "h2: the disk of /data is nearly full (30 MiB free); keep 48 MiB free, or this master cannot lead": Code.REFUSING,
}
FAILED_STARTS = [
    (UNREADABLE, f"{DISK_FIRST} {REPLACE}", Code.DATA_DAMAGED),
    (UNREADABLE, f"{DISK_FIRST} {RESTORE}", Code.ONLY_COPY_DAMAGED),
    (f"{UNUSABLE}: it is an older copy, as member 1 has seen newer data", REPLACE, Code.DATA_OUTDATED),
    ("/data/cluster.json is damaged", "restore it from a backup of this host", Code.MEMBERSHIP_DAMAGED),
    (
        "/data holds no member: the first deploy is incomplete, or the disk was lost",
        f"{DEPLOY}, which prints the next step",
        Code.DATA_FOLDER_EMPTY,
    ),
    (
        "/data belongs to node 3, but the settings have node 2",
        f"check that no disks were exchanged, then {DEPLOY}",
        Code.DATA_OF_OTHER_MEMBER,
    ),
    (
        "cannot access /data/log: Read-only file system",
        "run `mount -o remount,rw /data`, and see `dmesg` if that fails",
        Code.DISK_READ_ONLY,
    ),
    (
        "cannot read /master.toml: No such file or directory",
        "it is written by ansible-playbook deploy.yml",
        Code.SETTINGS_UNUSABLE,
    ),
    ("/ca.pem and /h2.pem cannot be used for TLS ([SSL] PEM lib)", DEPLOY, Code.CERTIFICATES_UNUSABLE),
    ("this release is damaged, or does not fit python (Python 3.12): No module", DEPLOY, Code.RELEASE_DAMAGED),
]
KEPT_REMEDIES = [
    ("cannot listen on 10.0.0.2:3011: another process uses that port", "end what `sudo ss -ltnp sport = :3011` lists"),
    ("the data folder /data is missing", "mount its disk, or restore the folder"),
    ("the disk of /data is full (4 MiB and 900 files free)", "make room on it"),
    ("cannot access /{a}/log: Permission denied", "run `chown -R sns: '/{a}'` and `chmod -R u+rwX '/{a}'`"),
]


@pytest.mark.parametrize(("text", "code"), REFUSALS.items())
def test_a_refusal_keeps_its_whole_text(text: str, code: Code) -> None:
    found = older.problem_in(text, Code.REFUSING)
    assert (found.code, found.sentence) == (code, text)


@pytest.mark.parametrize(("sentence", "remedy", "code"), FAILED_STARTS)
def test_a_failed_start_gets_a_step_for_each_place(sentence: str, remedy: str, code: Code) -> None:
    found = older.problem_in(f"{sentence}; {remedy}", Code.START_FAILED)
    assert (found.code, found.sentence) == (code, sentence)
    assert "playbook" not in next_step(found, Place.PLAYGROUND)
    step = next_step(found, Place.DEPLOYED)
    assert "?" not in step
    assert ("replace_host=h2" in step) == ("replace_host=h2" in remedy)


@pytest.mark.parametrize(("sentence", "remedy"), KEPT_REMEDIES)
def test_a_remedy_that_works_everywhere_is_kept(sentence: str, remedy: str) -> None:
    found = older.problem_in(f"{sentence}; {remedy}", Code.START_FAILED)
    assert found.sentence == sentence
    assert all(next_step(found, place).startswith(remedy) for place in Place)


def test_a_failed_start_without_a_remedy_keeps_its_whole_text() -> None:
    text = "another master runs on this host already (pid 7, lock /run/master.lock)"
    found = older.problem_in(text, Code.START_FAILED)
    assert (found.code, found.sentence) == (Code.START_FAILED, text)


def test_no_text_is_no_problem() -> None:
    assert older.problem_in("", Code.START_FAILED) is None
