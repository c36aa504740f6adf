"""The default options of the clusters in this folder, and changes to them that several files make."""

from collections.abc import Mapping
from typing import Any

from tests.integration.forgiving_slave import FORGIVING
from tests.integration.patient_master import PATIENT_MASTER

UNDISTURBED = {"disk_stall_ms": 60_000, "election_ms": 1500}
"""Consensus settings. On a busy machine a disk may stall for a second, and a leader may have to wait for a processor.
With the usual settings, leadership then moves by itself."""

QUICK_ELECTIONS = {"consensus": None}
"""Settings of a master: the timeouts of a deploy. The test must allow a new leader at any moment."""

UNPATCHED = {"run_master": None, "run_slave": None}
"""Options: the master and the slave of a deploy."""

_DEFAULTS = {"settings": {"master": {"consensus": UNDISTURBED}}, "run_master": PATIENT_MASTER, "run_slave": FORGIVING}


def with_defaults(options: Mapping[str, Any]) -> dict[str, Any]:
    """Merge options of a LocalCluster into the defaults, at any depth. The value None removes a default."""
    return _merge(_DEFAULTS, options)


def _merge(defaults: Mapping[str, Any], changes: Mapping[str, Any]) -> dict[str, Any]:
    merged = dict(defaults)
    for key, value in changes.items():
        if value is None:
            del merged[key]
        elif isinstance(value, Mapping):
            merged[key] = _merge(defaults.get(key, {}), value)
        else:
            merged[key] = value
    return merged
