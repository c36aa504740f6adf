"""A plugin of pytest that derives all random cases from `--hypothesis-seed`, which pyproject.toml sets to 0.

The seed also applies to the module `random`. The cases of a test depend neither on earlier runs nor on the other
selected tests, so the command that a failure prints draws them again. The long tests pass a fresh seed.
"""

import importlib
import pkgutil
import random
import shlex
from collections.abc import Generator
from unittest import mock

import hypothesis
import pytest

from tinysns import domain

# The parent is explicit, because with CI=true the default ignores the seed. A busy machine can miss any deadline.
hypothesis.settings.register_profile(
    "seeded",
    hypothesis.settings.get_profile("default"),
    database=None,
    deadline=None,
    suppress_health_check=[hypothesis.HealthCheck.too_slow],
)
hypothesis.settings.load_profile("seeded")

# Hypothesis also draws the constants of all our imported modules, which vary with the tests that a worker has run.
# It has no setting for that, so this limits them to a fixed set of modules.
_DOMAIN_FILES = {
    importlib.import_module(module.name).__file__
    for module in pkgutil.iter_modules(domain.__path__, f"{domain.__name__}.")
}
mock.patch("hypothesis.internal.conjecture.providers.is_local_module_file", _DOMAIN_FILES.__contains__).start()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    random.seed(f"{item.config.getoption('hypothesis_seed')} {item.nodeid}")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed and (seed := item.config.getoption("hypothesis_seed")) != "0":
        command = shlex.join(("pytest", f"--hypothesis-seed={seed}", item.nodeid))
        report.sections.append(("seed", f"To draw the same cases again, run: {command}"))
    return report
