"""Random messages: valid Protobuf encodings, and arbitrary bytes."""

from collections.abc import Iterable

from hypothesis import strategies as st


def varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)


def encode(fields: Iterable[tuple[int, int | bytes]]) -> bytes:
    """Encode pairs of a field number and a value."""
    return b"".join(
        varint(number << 3) + varint(value)
        if isinstance(value, int)
        else varint(number << 3 | 2) + varint(len(value)) + value
        for number, value in fields
    )


def fields_of(values: st.SearchStrategy[int | bytes]) -> st.SearchStrategy[list[tuple[int, int | bytes]]]:
    return st.lists(st.tuples(st.integers(1, 12), values), max_size=8)


VALUES = st.one_of(st.integers(0, (1 << 64) - 1), st.text(max_size=80).map(str.encode), st.binary(max_size=80))
NESTED = st.recursive(VALUES, lambda inner: fields_of(inner).map(encode), max_leaves=20)


MESSAGES = st.one_of(fields_of(NESTED).map(encode), st.binary(max_size=200))
