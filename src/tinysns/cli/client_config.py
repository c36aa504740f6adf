"""The settings of the `sns` command: its routers (runtime/discovery.py), and the files of a host."""

from collections.abc import Sequence
from pathlib import Path
from typing import TypeVar

import click

from tinysns.runtime import discovery
from tinysns.runtime.discovery import Endpoints as Endpoints

T = TypeVar("T")

CONFIG = discovery.config_file()


class SettingsMissing(click.ClickException):
    """No routers are configured, or the configuration is invalid."""

    exit_code = 2


def endpoints(given: Sequence[str]) -> Endpoints:
    """Return the routers from --router, or else from the first source that has any. Raise SettingsMissing."""
    try:
        return discovery.endpoints(CONFIG, "--router", given)
    except discovery.NotConfigured as e:
        raise SettingsMissing(str(e)) from None


def host_settings(file: Path, kind: type[T], advice: str = "") -> T:
    """Read the settings of a process on this host. Raise click.ClickException, with `advice` for other machines."""
    from tinysns.runtime.settings import SettingsError, load  # slow to import

    try:
        return load(file, kind)
    except SettingsError as e:
        raise click.ClickException(f"run this on a host of the service{advice and f', or {advice}'}: {e}") from None
