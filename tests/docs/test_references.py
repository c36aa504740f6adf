"""The links, files, make targets, commands and options that the docs name exist, and the manual stays short."""

import re
import subprocess
from itertools import pairwise
from pathlib import Path

import pytest

import chaos.cli
import tinysns.cli.__main__
from tests.docs.pages import PAGES, ROOT, blocks, inline_code, tokens
from tinysns import client

MANUAL = [page for page in PAGES if page != "CHANGELOG.md"]  # the changelog also names things that were removed
PROGRAMS = {"sns": tinysns.cli.__main__.main, "sns-chaos": chaos.cli.cli}
CREATED_BY_THE_USER = {"chaos/faults/route.py"}
MAX_WORDS = 30_000


def links(page: str) -> list[str]:
    targets = (token.attrs.get("href") or token.attrs.get("src") for token in tokens(page))
    return [str(target) for target in targets if target and "://" not in str(target)]


def anchors(page: Path) -> set[str]:
    headings = (text.content for start, text in pairwise(tokens(page)) if start.type == "heading_open")
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def sources(*patterns: str) -> str:
    """Return the text of all files in git that match these patterns."""
    return subprocess.check_output(("git", "grep", "-hI", "", "--", *patterns), cwd=ROOT, text=True)


def code(page: str) -> str:
    return re.sub(r" #.*", "", "\n".join(blocks(page, ("", "sh", "console")) + inline_code(page)))


@pytest.mark.parametrize("page", PAGES)
def test_links_lead_to_a_file_and_a_heading(page: str) -> None:
    for link in links(page):
        file, _, anchor = link.partition("#")
        target = (ROOT / page).parent / file if file else ROOT / page
        assert target.exists(), link
        assert not anchor or anchor in anchors(target), link


def test_the_readme_links_to_every_page() -> None:
    assert set(PAGES) - set(links("README.md")) == {"README.md"}


def test_the_manual_is_short_enough_to_read() -> None:
    words = {page: len((ROOT / page).read_text().split()) for page in PAGES}
    assert sum(words.values()) <= MAX_WORDS, f"cut repetition and rare detail before you add more: {words}"


@pytest.mark.parametrize("page", MANUAL)
def test_source_files_scripts_and_playbooks_exist(page: str) -> None:
    pattern = r"(?<![\w/.-])((?:\w+/)+\w+\.(?:py|rs|proto|j2)|(?:playbooks|roles|scripts|monitoring)/[\w/.]+)"
    bases = [ROOT / folder for folder in ("", "src/tinysns", "chaos", "proto", "proto/tinysns/wire")]
    named = set(re.findall(pattern, code(page))) - CREATED_BY_THE_USER
    assert [name for name in sorted(named) if not any((base / name).exists() for base in bases)] == []


@pytest.mark.parametrize("page", MANUAL)
def test_make_targets_commands_and_options_exist(page: str) -> None:
    targets = re.findall(r"(?m)^([\w-]+):", (ROOT / "Makefile").read_text())
    assert set(re.findall(r"(?m)^make ([a-z][\w-]*)", code(page))) <= set(targets)
    for program, name, arguments in re.findall(r"(?<![\w-])(sns|sns-chaos) ([a-z]+)([^|&;\n]*)", code(page)):
        assert name in PROGRAMS[program].commands, f"{program} {name}"
        known = {flag for p in PROGRAMS[program].commands[name].params for flag in (*p.opts, *p.secondary_opts)}
        assert set(re.findall(r" (--?[a-z][\w-]*)", arguments)) <= known | {"--help"}, f"{program} {name}{arguments}"


@pytest.mark.git
def test_messages_and_comments_name_pages_and_sections_that_exist() -> None:
    named = set(re.findall(r"""(?:['"]([A-Z][\w ]+)\\?['"] (?:in|of) )?(docs/[\w-]+\.md)""", sources(":!*.md")))
    assert ("Full disks", "docs/recovery.md") in named
    assert [page for _, page in named if page not in PAGES] == []
    assert [name for name, page in named if name and f"# {name}\n" not in (ROOT / page).read_text()] == []


def test_the_client_has_no_public_method_that_the_manual_lacks() -> None:
    """The next release must keep whatever the manual shows, and users take any public method for a promise."""
    shown = set(re.findall(r"[.`](\w+)[(`]", (ROOT / "docs/using.md").read_text()))
    shown |= {"aclose", "session"}  # for `aclosing`; the manual of 0.9.0 shows the other
    classes = [getattr(client, name) for name in client.__all__ if re.search("(Client|User|Session|Timeline)$", name)]
    assert {name for one in classes for name in dir(one) if not name.startswith("_")} <= shown


@pytest.mark.git
def test_the_reference_has_every_variable_that_a_user_can_set() -> None:
    """Such a variable is read with a fallback, but nothing sets it. Or a text tells the user to pass it with `-e`."""
    text = sources("playbooks/*.yml", "roles/*.yml", "roles/*.j2", "chaos/hosts/inventory.py")
    optional = set(re.findall(r"(?<![\w.])([a-z]+_\w+) *(?:\| *default\(|is (?:not )?(?:un)?defined)", text))
    defined = {*re.findall(r"(?m)^[ -]*(\w+):", text), *re.findall(r"(?:register: |vars: \{)(\w+)", text)}
    passed = set(re.findall(r" -e ([a-z]\w+)=", sources("*.md", "playbooks", "roles", "plugins", "src")))
    variables = {name for name in (optional - defined) | passed if not name.startswith("ansible_")}
    assert {"backup_folder", "chaos_cluster", "remove_hosts"} <= variables
    assert variables - set(inline_code("docs/reference.md")) == set()
