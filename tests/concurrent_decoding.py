"""Decodes a type in one thread while another thread is analysing it for the first time.

    python tests/concurrent_decoding.py KIND

msgspec evaluates the annotations of a nested type halfway through its analysis of the outer type.
One such annotation waits here for a second thread, which forces the switch that is otherwise rare.
Prints the results of both threads as a line of JSON for each way to decode.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import make_dataclass
from functools import partial
from types import new_class
from typing import Generic, NamedTuple, TypedDict, TypeVar

import msgspec

T = TypeVar("T")
INNER = {"count": 1}
OUTER = {"type": "Outer", "inner": INNER}

_interruptions: list[Callable[[], None]] = []


def interrupted(annotation):
    while _interruptions:
        _interruptions.pop()()
    return annotation


def struct(inner, **options):
    return msgspec.defstruct("Outer", [("inner", inner)], **options)


def generic_struct(inner):
    annotations = {"__annotations__": {"inner": T}}
    bases = (msgspec.Struct, Generic[T])
    return new_class("Outer", bases, exec_body=lambda body: body.update(annotations))[inner]


def tagged_union(inner):
    return struct(inner, tag=True) | msgspec.defstruct("Other", [], tag=True)


KINDS = {
    "struct": (struct, OUTER),
    "generic_struct": (generic_struct, OUTER),
    "tagged_union": (tagged_union, OUTER),
    "dataclass": (lambda inner: make_dataclass("Outer", [("inner", inner)]), OUTER),
    "typed_dict": (lambda inner: TypedDict("Outer", {"inner": inner}), OUTER),
    "named_tuple": (lambda inner: NamedTuple("Outer", [("inner", inner)]), [INNER]),
}
DECODERS = (
    msgspec.convert,
    lambda value, kind: msgspec.json.decode(msgspec.json.encode(value), type=kind),
    lambda value, kind: msgspec.json.Decoder(kind).decode(msgspec.json.encode(value)),
    lambda value, kind: msgspec.msgpack.decode(msgspec.msgpack.encode(value), type=kind),
    lambda value, kind: msgspec.msgpack.Decoder(kind).decode(msgspec.msgpack.encode(value)),
)


def in_two_threads(decode):
    results = []
    with ThreadPoolExecutor(1) as pool:
        _interruptions.append(lambda: results.append(pool.submit(decode).result()))
        results.append(decode())
    return results


def main(kind):
    define_outer, value = KINDS[kind]
    for decoder in DECODERS:
        inner = msgspec.defstruct("Inner", [("count", "interrupted(int)")], module=__name__)
        results = in_two_threads(partial(decoder, value, define_outer(inner)))
        print(msgspec.json.encode(results).decode())


if __name__ == "__main__":
    main(sys.argv[1])
