"""The order that the keys of a dict have once Py4J and Scala have copied it. Pure.

It is the order of the columns of `agg({...})`, on which `toDF`, `union` and `insertInto` rely.
"""
from __future__ import annotations

import struct
from collections.abc import Iterable

WORD = 0xFFFFFFFF
# Scala's maps keep so many entries in the order in which they came.
SMALL_MAP = 4
TRIE_BITS = 5


def scala_order(keys: Iterable[str], is_scala_2_12: bool) -> list[str]:
    ordered = java_order(list(keys))
    return ordered if len(ordered) <= SMALL_MAP else trie_order(ordered, 0, is_scala_2_12)


def java_order(keys: list[str]) -> list[str]:
    """That of a `HashMap`, which grows when it is three quarters full."""
    buckets = 16
    while len(keys) > buckets * 3 // 4:
        buckets *= 2
    return sorted(keys, key=lambda key: (java_hash(key) ^ java_hash(key) >> 16) % buckets)


def trie_order(keys: list[str], shift: int, is_scala_2_12: bool) -> list[str]:
    """From Scala 2.13 on, a node lists its own entries before those of its children."""
    if len(keys) == 1 or shift >= 32:
        return keys
    slots: dict[int, list[str]] = {}
    for key in keys:
        slots.setdefault((scala_hash(key) >> shift) % (1 << TRIE_BITS), []).append(key)
    places = sorted(slots, key=lambda slot: (not is_scala_2_12 and len(slots[slot]) > 1, slot))
    return [key for slot in places for key in trie_order(slots[slot], shift + TRIE_BITS, is_scala_2_12)]


def java_hash(string: str) -> int:
    code = 0
    for (unit,) in struct.iter_unpack("<H", string.encode("utf-16-le", "surrogatepass")):
        code = (31 * code + unit) & WORD
    return code


def scala_hash(string: str) -> int:
    code = java_hash(string)
    code = (code + ~(code << 9)) & WORD
    code ^= code >> 14
    code = (code + (code << 4)) & WORD
    return code ^ code >> 10
