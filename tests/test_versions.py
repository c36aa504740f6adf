"""Every place that names a version of Python, ansible-core or Debian agrees with requirements/supported.sh."""

import importlib
import inspect
import pkgutil
import re
import subprocess
import warnings
from collections.abc import Iterator

import pytest
from packaging.requirements import Requirement
from tinylab import image

import chaos
import tinysns
from releases import pinned_python, release_file
from tests.docs.pages import PAGES, ROOT
from tests.pythons import NEWEST, OLDEST, SUPPORTED, environment
from tests.setup.systems import SUITES

PYTHONS, FOR_PIP, (BOOTSTRAP,) = (SUPPORTED[name] for name in ("pythons", "pythons_for_pip", "bootstrap_python"))
OLDEST_ANSIBLE, NEWEST_ANSIBLE = SUPPORTED["ansibles"]
FOR_LAB = SUPPORTED["debians_for_lab"]
MINORS = [int(version.removeprefix("3.")) for version in PYTHONS]
# These files cannot read the list: they run on hosts or in the installed collection, or others read them.
COPIES = [
    ("pyproject.toml", f'requires-python = ">={OLDEST}"'),
    ("pyproject.toml", f'target-version = "py3{MINORS[0]}"'),
    ("pyproject.toml", f'python_version = "{OLDEST}"'),
    ("pyproject.toml", f'**" = "py{BOOTSTRAP.replace(".", "")}"'),
    ("setup.py", f'"cp3{MINORS[0]}"'),
    ("native/raftnode/Cargo.toml", f'"abi3-py3{MINORS[0]}"'),
    ("plugins/plugin_utils/preflight/hosts.py", f'MIN_PYTHON = "{OLDEST}"'),
    ("plugins/plugin_utils/preflight/hosts.py", f'MIN_PYTHON_TO_INSPECT = "{BOOTSTRAP}"'),
    ("roles/cluster/files/describe_host.py", f"for minor in {tuple(reversed(MINORS))}"),
    ("roles/cluster/files/describe_host.py", f'(3, {MINORS[0]}, 0, "final") <= sys.version_info'),
    ("roles/cluster/files/describe_host.py", f"sys.version_info < (3, {MINORS[-1] + 1})"),
    ("scripts/releases/pinned_python.py", f"Python {OLDEST} to {NEWEST}"),
    ("roles/cluster/meta/argument_specs.yml", f"hosts, {OLDEST} to {NEWEST}."),
    ("docs/start.md", f"`make`, and Python {BOOTSTRAP} to {FOR_PIP[-1]}"),
    ("docs/start.md", f"need only Python {OLDEST} to {FOR_PIP[-1]}"),
    ("docs/deploying.md", f"The service runs with Python {OLDEST} to {NEWEST}"),
    ("docs/deploying.md", f"Python {BOOTSTRAP} as `/usr/bin/python3`"),
    ("meta/runtime.yml", f'requires_ansible: ">={OLDEST_ANSIBLE}.0"'),
    ("playbooks/parts/lookup_plugins/tinysns_collection.py", f"_ANSIBLE = ({OLDEST_ANSIBLE.replace('.', ', ')})"),
    ("requirements/control/oldest-ansible.txt", f"ansible-core=={OLDEST_ANSIBLE}.0 "),
    ("requirements/control/newest-ansible.txt", f"ansible-core=={NEWEST_ANSIBLE}."),
    *((f"requirements/pythons/{version}.txt", f"/python-{version}.") for version in PYTHONS + FOR_PIP),
]
RANGES = {
    "Python": {f"{OLDEST} to {NEWEST}", f"{OLDEST} to {FOR_PIP[-1]}", f"{BOOTSTRAP} to {FOR_PIP[-1]}"},
    "ansible-core": {f"{OLDEST_ANSIBLE} to {NEWEST_ANSIBLE}"},
    "Debian": {" or ".join(FOR_LAB), f"{SUPPORTED['debians'][0]} to {SUPPORTED['debians'][-1]}"},
}


@pytest.mark.parametrize(("file", "text"), COPIES)
def test_a_copy_has_the_supported_versions(file: str, text: str) -> None:
    assert text in (ROOT / file).read_text()


def test_a_release_file_and_the_lab_have_the_supported_versions() -> None:
    assert (*PYTHONS, pinned_python.NAME) == release_file.PYTHONS
    assert pinned_python.VERSION in PYTHONS
    assert {int(version): SUITES[version] for version in FOR_LAB} == image.SUITES


def test_the_checkout_gets_the_newest_ansible_wherever_that_can_be_installed() -> None:
    pins = map(Requirement, re.findall(r"(?m)^ansible-core==[^\\\n]+", (ROOT / "requirements/all.txt").read_text()))
    (newest,) = (pin for pin in pins if str(pin.specifier).startswith(f"=={NEWEST_ANSIBLE}."))
    assert str(newest.marker) == 'python_full_version >= "3.13"'  # its Requires-Python


@pytest.mark.parametrize("page", [page for page in PAGES if page != "CHANGELOG.md"])
def test_the_docs_name_only_ranges_that_tests_run(page: str) -> None:
    """A range without an end, such as "3.11 or newer", claims versions that do not exist yet."""
    text = " ".join((ROOT / page).read_text().split())
    named = re.findall(r"(Python|ansible-core|Debian) ([\d.]+ (?:to|or|and) (?:[\d.]*\d|newer|later))", text)
    assert [f"{name} {versions}" for name, versions in named if versions not in RANGES[name]] == []


def test_the_table_of_systems_calls_the_supported_versions_tested() -> None:
    rows = re.findall(r"(?m)^\| (.+?) \| (.+) \|$", (ROOT / "CONTRIBUTING.md").read_text())

    def tested(wanted_use: str, version: str) -> set[str]:
        return {found for use, system in rows if use == wanted_use for found in re.findall(version, system)}

    assert tested("Python", r"3\.\d+") == {*PYTHONS, *FOR_PIP}
    assert tested("ansible-core", r"2\.\d+") >= {OLDEST_ANSIBLE, NEWEST_ANSIBLE}
    assert tested("your machine", r" (1\d)\b") == tested("hosts", r" (1\d)\b") == set(SUPPORTED["debians"])


def _annotated(package) -> Iterator[object]:
    for found in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
        if not found.name.endswith("__main__"):
            module = importlib.import_module(found.name)
            for value in vars(module).values():
                if getattr(value, "__module__", "") == found.name:
                    members = vars(value).values() if inspect.isclass(value) else ()
                    yield from (one for one in (value, *members) if inspect.isfunction(one) or inspect.isclass(one))


@pytest.mark.programs  # the newest Python
@pytest.mark.parametrize("package", [tinysns, chaos])
def test_every_module_imports_and_its_annotations_can_be_read(package) -> None:
    """From Python 3.14 on, an annotation is evaluated at its first use, and sees all names of its class."""
    assert sum(len(inspect.get_annotations(one)) for one in _annotated(package)) > 100


@pytest.mark.parametrize(("module", "fails"), [("tinysns.client.reads", True), ("chaos", True), ("grpc", False)])
def test_only_a_deprecation_warning_of_our_code_fails_a_test(module: str, fails: bool) -> None:
    with warnings.catch_warnings(record=True) as shown:
        try:
            warnings.warn_explicit("planted", DeprecationWarning, "planted.py", 1, module)
        except DeprecationWarning:
            assert fails
    assert len(shown) == (not fails)


@pytest.mark.programs  # the newest Python
def test_a_deprecation_warning_ends_a_server_with_the_newest_python() -> None:
    planted = "__name__ = 'tinysns.planted'; import asyncio; asyncio.get_event_loop_policy()"
    done = subprocess.run((environment(NEWEST) / "python", "-c", planted), capture_output=True, text=True)
    assert (done.returncode, "DeprecationWarning" in done.stderr) == (1, True)
