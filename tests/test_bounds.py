"""docs/bounds.md has a table of all bounds: each is what the code says, and none is missing."""

import importlib
import re
from pathlib import Path

from tinysns.rpc.server import MAX_CONNECTIONS

ROOT = Path(__file__).parents[1]
SOURCES = ROOT / "src/tinysns"
NATIVE = ROOT / "native/member/src/limits.rs"

_ROW = re.compile(r"^\| `([\w.]+)` \| ([^|]+) \| [^|]+ \|$", re.MULTILINE)
_NATIVE = re.compile(r"^ +(\w+_bytes): (\d+) << (\d+),$", re.MULTILINE)
_BOUND = re.compile(r"^((?:MAX|MIN)_[A-Z_]+)\b.* = ", re.MULTILINE)


def listed() -> dict[str, str]:
    return dict(_ROW.findall((ROOT / "docs/bounds.md").read_text()))


def value_of(name: str) -> float:
    module, _, constant = name.rpartition(".")
    if module:
        return float(getattr(importlib.import_module(f"tinysns.{module}"), constant))
    (found,) = (int(base) << int(bits) for field, base, bits in _NATIVE.findall(NATIVE.read_text()) if field == name)
    return found


def shown(name: str, value: float) -> str:
    if name.lower().endswith("_bytes"):
        return f"{value / (1 << 20):,g} MiB" if value % (1 << 20) == 0 else f"{int(value) >> 10:,} KiB"
    return f"{value:g} s" if name.endswith("_SECONDS") else f"{int(value):,}"


def test_each_bound_has_the_value_in_the_table() -> None:
    table = listed()
    assert table == {name: shown(name, value_of(name)) for name in table}


def test_no_bound_is_missing_in_the_table() -> None:
    """A bound is a public constant whose name starts with MAX_ or MIN_."""
    files = [path for path in SOURCES.rglob("*.py") if "wire" not in path.parts]
    found = {
        ".".join((*path.relative_to(SOURCES).with_suffix("").parts, constant))
        for path in files
        for constant in _BOUND.findall(path.read_text())
    }
    assert found
    assert found <= listed().keys(), "these are not in the table of docs/bounds.md"


def test_units_have_the_descriptors_for_all_connections() -> None:
    units = [path.read_text() for path in ROOT.glob("roles/*/templates/*.service.j2")]
    limits = [int(limit) for unit in units for limit in re.findall(r"^LimitNOFILE=(\d+)$", unit, re.MULTILINE)]
    assert len(limits) == len(units) > 0
    assert 3 * min(limits) // 4 >= 2 * MAX_CONNECTIONS, "two ports for clients share three quarters"
