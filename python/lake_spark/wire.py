"""Protocol Buffers by field number, for the few messages that an installed client may lack. Pure."""
from __future__ import annotations

import struct
from collections.abc import Mapping
from typing import Any


def encode(fields: Mapping[int, object]) -> bytes:
    """A message. None is an absent field, a list a repeated one, a dict a nested message, and a float a double."""
    return b"".join(encode_field(number, value) for number, value in fields.items())


def map_entries(pairs: Mapping[str, str]) -> list[dict[int, str]]:
    return [{1: key, 2: value} for key, value in pairs.items()]


def encode_field(number: int, value: Any) -> bytes:
    if value is None:
        return b""
    if isinstance(value, list):
        return b"".join(encode_field(number, item) for item in value)
    if isinstance(value, int):
        return varint(number << 3) + varint(value % 2**64)
    if isinstance(value, float):
        return varint(number << 3 | 1) + struct.pack("<d", value)
    body = value.encode() if isinstance(value, str) else encode(value) if isinstance(value, dict) else value.SerializeToString()
    return varint(number << 3 | 2) + varint(len(body)) + body


def varint(value: int) -> bytes:
    groups = bytearray()
    while value > 0x7F:
        groups.append(value & 0x7F | 0x80)
        value >>= 7
    return bytes([*groups, value])
