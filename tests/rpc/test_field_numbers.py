"""No field number or enum value is reused, because stored logs and the previous release would misread it."""

from collections.abc import Iterator
from importlib.resources import files
from pathlib import Path

import pytest
from google.protobuf.descriptor_pb2 import DescriptorProto, EnumDescriptorProto, FileDescriptorSet
from grpc_tools import protoc

from tests.integration import previous_release
from tests.pythons import ROOT

RESERVED = "reserved"


def numbered(scope: str, kinds: list[DescriptorProto | EnumDescriptorProto]) -> Iterator[tuple[str, dict[int, object]]]:
    """Yield the full name of each message and enum, with the meaning of each of its numbers."""
    for kind in kinds:
        name, is_enum = f"{scope}.{kind.name}", isinstance(kind, EnumDescriptorProto)
        # Only the reserved ranges of an enum include their end.
        reserved = {n: RESERVED for one in kind.reserved_range for n in range(one.start, one.end + is_enum)}
        if is_enum:
            yield name, reserved | {one.number: one.name for one in kind.value}
        else:
            yield name, reserved | {one.number: (one.name, one.label, one.type, one.type_name) for one in kind.field}
            yield from numbered(name, [*kind.nested_type, *kind.enum_type])


def definitions(folder: Path, output: Path) -> dict[str, dict[int, object]]:
    options = (f"-I{folder}", f"-I{files('grpc_tools') / '_proto'}", f"--descriptor_set_out={output}")
    assert protoc.main(["protoc", *options, *map(str, folder.rglob("*.proto"))]) == 0
    protos = FileDescriptorSet.FromString(output.read_bytes()).file
    return dict(pair for one in protos for pair in numbered(one.package, [*one.message_type, *one.enum_type]))


@pytest.mark.git
def test_each_number_of_the_previous_release_keeps_its_name_and_type_or_is_reserved(tmp_path: Path) -> None:
    previous_release.extract(tmp_path, "proto")
    before, now = (definitions(root / "proto", tmp_path / "descriptors") for root in (tmp_path, ROOT))
    changed = [
        f"{name} = {number}"
        for name in sorted(before.keys() & now.keys())
        for number, meaning in before[name].items()
        if now[name].get(number) not in (meaning, RESERVED)
    ]
    assert not changed, "restore these numbers, or declare them `reserved`"
