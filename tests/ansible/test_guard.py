"""No playbook costs the quorum, the right data or unconfirmed posts."""

import json
import re
import shutil
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from plugins.plugin_utils.members.guard import NO_LIMIT, Change, Consent, Contents, Health, check
from plugins.plugin_utils.members.intentions import verdict
from plugins.plugin_utils.members.model import Refused
from tests.ansible.playbook import REPOSITORY
from tests.ansible.stand_ins import DELETION, SOURCE_CHECK, Run, StandIns
from tests.storage.edits import run_script
from tests.storage.logs import CLUSTER, empty_backup
from tinysns.domain.positions import MAX_EXACT_INDEX, RESTORE_GAP_ENTRIES

POSTS = Contents(3, 500)


def change(before: str, after: str, **hosts: str) -> Change:
    """Each letter is a host."""
    return Change(frozenset(before), frozenset(after), **{role: frozenset(names) for role, names in hosts.items()})


def refusal(change: Change, health: Health, contents: Contents = POSTS, consent: Consent | None = None) -> str:
    try:
        check(change, health, contents, consent or Consent())
    except Refused as e:
        return str(e)
    return ""


@pytest.mark.parametrize(
    ("intended", "working", "wrong", "advice"),
    [
        (change("abcd", "abcd", wiped="d"), "abcd", "", ""),
        (change("abcd", "abcd", wiped="cd"), "abcd", "", "remove_hosts=c,d"),
        (change("abcd", "abcd", wiped="d"), "abd", "", "Start or replace c"),
        (change("abcd", "abcd", wiped="d"), "abc", "", ""),
        (change("abc", "abc", wiped="r"), "ar", "", "Start or replace b, c"),  # the replica can have the best copy
        (change("abcd", "abcd", wiped="d"), "abcd", "c", "replace_host=c"),
        (change("abcd", "abcd", wiped="d"), "abcd", "d", ""),
        (change("abc", "c"), "abc", "c", "replace_host=c"),
        (change("a", "r"), "ar", "r", "replace_host=r"),
        (change("abcd", "bcd"), "abcd", "d", ""),
        (change("abc", "abc", rebuilt="c"), "abc", "c", ""),
        (change("abcde", "abcde", rebuilt="de"), "abc", "", ""),
        (change("abc", "abc"), "", "a", ""),
    ],
)
def test_a_majority_with_the_right_data_remains(intended: Change, working: str, wrong: str, advice: str) -> None:
    said = refusal(intended, Health(frozenset(working), frozenset(wrong)))
    assert (advice in said, bool(said)) == (True, bool(advice))


@pytest.mark.parametrize(
    ("intended", "is_refused"),
    [
        (change("abcd", "abc"), True),
        (change("abcd", "abcdr"), True),
        (replace(change("abcd", "abcd"), gains_voters=True), True),
        (change("abcd", "abcd", rebuilt="d"), True),
        (change("abcd", "abcd", wiped="r"), True),
        (change("a", "r"), True),
        (change("a", "a", rebuilt="r"), False),
        (change("abcd", "abcd"), False),
    ],
)
def test_a_dispute_freezes_the_members_except_the_replica_of_an_only_voter(intended: Change, is_refused: bool) -> None:
    assert ("dispute" in refusal(intended, Health(frozenset("abcdr"), dispute="they differ"))) == is_refused


def limits(text: str) -> dict[str, float]:
    """The limits of a, b and c. - is none, and ? is unknown."""
    words = zip("abc", text.split(), strict=False)
    return {name: NO_LIMIT if word == "-" else int(word) for name, word in words if word != "?"}


@pytest.mark.parametrize(
    ("installed", "wanted", "contents", "limit"),
    [
        ("- - -", "10 10 10", POSTS, 10),
        ("400 400 400", "300 300 300", POSTS, 300),
        ("300 300 300", "300 300 300", POSTS, None),
        ("300 300 300", "400 400 400", POSTS, None),
        ("- - -", "500 500 500", POSTS, None),
        ("- - -", "500 500 500", Contents(), 500),
        ("- - -", "10 10 -", POSTS, None),
        ("- 10 10", "10 - 10", POSTS, 10),  # if a restarts first, all run with 10
        ("10 10 -", "10 10", POSTS, 10),  # c leaves
        ("10 10 -", "- -", POSTS, 10),  # c leaves before the others restart
        ("10 10 ?", "10 10", replace(POSTS, limit_posts=NO_LIMIT), 10),
        ("300 300 ?", "300 300", replace(POSTS, limit_posts=300), None),
        ("10 10 10", "- - -", replace(POSTS, limit_posts=NO_LIMIT), None),  # an interrupted deploy is taken back
        ("", "10 10 10", replace(POSTS, limit_posts=NO_LIMIT), 10),  # a restore
        ("", "300 300 300", replace(POSTS, limit_posts=300), None),
    ],
)
def test_a_limit_that_deletes_posts_needs_its_own_number(
    installed: str, wanted: str, contents: Contents, limit: int | None
) -> None:
    intended = change("abc", "".join(limits(wanted)))
    intended = replace(intended, installed_limits=limits(installed), wanted_limits=limits(wanted))
    health = Health(frozenset("abc"))
    said = refusal(intended, health, contents, Consent(limit_posts="1"))
    assert re.findall(r"retention_confirm=(\d+)", said) == ([str(limit)] if limit else [])
    if limit and contents.posts:
        (loss,) = check(intended, health, contents, Consent(limit_posts=str(limit)))
        assert all(f"{500 - limit} of 500 posts" in text for text in (said, loss))


def test_the_limit_of_a_voter_does_not_count_while_it_is_rebuilt() -> None:
    intended = change("abc", "abc", rebuilt="c")
    intended = replace(intended, installed_limits=limits("10 10 -"), wanted_limits=limits("- - -"))
    assert "first deploy the highest" in refusal(intended, Health(frozenset("ab")))
    same = replace(intended, installed_limits=limits("10 10 ?"), wanted_limits=limits("10 10 10"))
    assert refusal(same, Health(frozenset("ab")), replace(POSTS, limit_posts=10)) == ""


def destroy(hosts: str, inventory: str, lists: dict[str, str], *, serving: str = "", fresh: str = "") -> str:
    """`lists`: the members that each reachable host with data lists. `fresh`: the reachable hosts without data."""

    def entries(names: str) -> dict[str, dict[str, object]]:
        return {name: {"name": name, "node": ord(name), "votes": True} for name in names}

    group = {"voters": [*map(ord, serving)], "learners": [], "listed": [*entries(serving).values()]}
    masters = [one | group | {"cluster_id": "c1", "serving": True, "role": "leader"} for one in group["listed"]]
    empty = {"status": {"masters": masters}, "data": {}, "limit_posts": None, "members": {}}
    facts = {name: empty | {"founded": "", "cluster": "", "node": None} for name in fresh}
    for name, members in lists.items():
        facts[name] = empty | {"founded": "founded", "cluster": "c1", "node": ord(name), "members": entries(members)}
    results = [{"item": name, "stdout": json.dumps(facts[name])} for name in inventory if name in facts]
    hostvars = {name: {"cluster_seen": facts[name]} if name in facts else {} for name in hosts}
    intention = {"playbook": "destroy", "hosts": [*hosts], "destroy_confirm": "yes"}
    return verdict(intention, hostvars, {"slaves": [*inventory]}, results).get("refused", "")


def test_a_whole_cluster_or_a_former_member_can_always_be_uninstalled() -> None:
    four = dict.fromkeys("abcd", "abcd")
    assert destroy("abcd", "abcd", four, serving="abcd") == destroy("abcd", "abcd", four) == ""
    assert destroy("abcd", "abcd", {"a": "abcd"}) == "", "the others are lost"
    assert destroy("a", "a", {"a": "abcd"}) == "", "the inventory has dropped the lost ones"
    assert destroy("a", "abcd", {"a": "abcd"}, fresh="bcd") == "", "an earlier run has missed this host"
    removed = dict.fromkeys("abc", "abc") | {"d": "abcd"}
    assert destroy("d", "abcd", removed) == destroy("d", "d", removed, serving="abc") == ""
    assert destroy("r", "abcd", four, fresh="r") == "", "it has only the router"


def test_members_count_although_they_are_stopped_unreachable_or_not_in_the_inventory() -> None:
    four = dict.fromkeys("abcd", "abcd")
    assert "0 of 4 voters" in destroy("d", "abcd", four)
    assert "0 of 4 voters" in destroy("d", "abcd", {"d": "abcd"})
    assert "2 of 4 voters" in destroy("cd", "cd", four, serving="abcd")
    assert "cannot check the data" in destroy("d", "d", four, serving="abcd")


# Each acts on h4 of four voters, or lowers the limit to 2 of 7 posts: (arguments, the inventory, its first change).
DESTRUCTIVE = {
    "destroy": (("playbooks/destroy.yml", "-edestroy_confirm=yes", "--limit=h4"), {}, DELETION),
    "remove": (("deploy.yml", "-eremove_hosts=h4"), {"masters": "123", "machines": {"h4": 4}}, "--remove 4"),
    "demote": (("deploy.yml", "-emove_hosts=h4"), {"masters": "123", "readers": "4"}, "--reader 4"),
    "replace": (("playbooks/replace.yml", "-ereplace_host=h4 replace_discard=yes"), {}, "--remove 4"),
    "limit": (("deploy.yml", "-emaster_retention_posts=2"), {}, "install --directory"),
    "upgrade": (("playbooks/upgrade.yml", "-emaster_retention_posts=2"), {}, "previous.tar.new"),
    "rollback": (("playbooks/rollback.yml",), {"saved_limit_posts": 2}, "tar --extract"),
    "restore": (("playbooks/restore.yml",), {"users": 3}, "sns restore prepare"),
}
STATES = {"voter down": {"down": ("h3",)}, "dispute": {"is_disputed": True}, "replica": {"replicas": 1}}


@pytest.mark.ansible
@pytest.mark.tier("ci")
@pytest.mark.parametrize("state", STATES)
@pytest.mark.parametrize("name", DESTRUCTIVE)
def test_each_destructive_playbook_in_each_state(tmp_path: Path, name: str, state: str) -> None:
    arguments, inventory, first_change = DESTRUCTIVE[name]
    hosts = StandIns(tmp_path, **{"voters": 4, "masters": "1234"} | inventory | STATES[state])
    hosts.readers += "5" * hosts.replicas
    hosts.lost_at = {f"m{n}": first_change for n in range(1, 6)}  # the run ends where it would change something
    backup = [f"-erestore_from={empty_backup(tmp_path)}"] * (name == "restore")
    run = hosts.run(*arguments, *backup)
    if name == "restore":
        advice = "-e restore_replaces=c1"
    elif name in ("limit", "upgrade", "rollback"):
        advice = "5 of 7 posts. Correct the setting, or confirm the deletion with -e retention_confirm=2"
    else:
        advice = {"voter down": "h3", "dispute": "End the dispute first", "replica": ""}[state]
    assert (tmp_path / "run/missed").exists() == (not advice), run.outcome.output
    assert advice in run.outcome.errors
    assert bool(run.machines(SOURCE_CHECK)) == (not advice and name != "demote")


@pytest.mark.ansible
@pytest.mark.usefixtures("each_ansible")
def test_a_replica_is_no_substitute_for_a_voter_also_in_a_dry_run(tmp_path: Path) -> None:
    hosts = StandIns(tmp_path, voters=3, masters="123", readers="4", replicas=1, lost_at={"m2": ""})
    hosts.down = ("h2",)
    run = hosts.run("playbooks/destroy.yml", "-edestroy_confirm=yes", "--limit=h3", "--check")
    assert (run.outcome.status, "1 of 3 voters would serve" in run.outcome.errors) == (2, True)


@pytest.mark.ansible
@pytest.mark.tier("ci")
def test_a_restore_asks_before_its_posts_expire_and_begins_beyond_the_last_restore(tmp_path: Path) -> None:
    backup = empty_backup(tmp_path)
    run_script(
        backup, "INSERT INTO posts(author, position, time_unix_ns, text) VALUES ('a', 1, 1, ''), ('a', 2, 1, '')"
    )

    def restore(*options: str) -> Run:
        shutil.rmtree(tmp_path / "run", ignore_errors=True)
        hosts = StandIns(tmp_path, voters=1, masters="1", limit_posts=1)
        return hosts.run("playbooks/restore.yml", f"-erestore_from={backup}", *options)

    assert "1 of 2 posts" in restore().outcome.errors
    runs = [restore("-eretention_confirm=1") for _ in range(2)]
    first, second = (int(re.search(r"--begin (\d+)", str(run.commands))[1]) for run in runs)
    assert second == first + RESTORE_GAP_ENTRIES


@pytest.mark.seconds
def test_restores_through_another_inventory_count_unless_they_would_use_up_the_positions(tmp_path: Path) -> None:
    def begin(*lines: str) -> tuple[int, bool]:
        (log := tmp_path / "restores.log").write_text("".join(f"{line}\r\n" for line in lines))
        command = (sys.executable, REPOSITORY / "scripts/check_backup", "--json", f"--restores={log}")
        found = json.loads(subprocess.check_output((*command, "--inventory=my hosts.yml", backup)))
        return found["first_index"] - RESTORE_GAP_ENTRIES, found["is_exact"]

    backup = empty_backup(tmp_path)
    assert begin("5 other my hosts.yml", "9 other drill.yml") == (5, True)
    assert begin(f"7 {CLUSTER} moved.yml", f"{MAX_EXACT_INDEX} {CLUSTER} drill.yml") == (7, True)
    assert begin(f"{MAX_EXACT_INDEX} other my hosts.yml") == (MAX_EXACT_INDEX, False)
