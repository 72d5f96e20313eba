"""The fuzzer mutates valid input at random and keeps input that gives a new response.

It is guided by the parser's messages instead of coverage. Input that produces a new message,
ignoring numbers and quoted words, is added to the corpus. The parsers have a message for nearly
every branch, so this finds most of what coverage guidance would, without its overhead.
"""

from __future__ import annotations

import random
import re
import time
import unicodedata
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any, Final

import msgpack
from tests.fuzz.target import Target, attempt

from passby.protocol.codec import encode

CORPUS_MAX: Final = 4096
_NUMBERS: Final = (0, 1, -1, 2, 127, 128, 255, 256, 65535, 2**31, 2**32 - 1, 2**32, 2**48)
_MORE: Final = (2**53 - 1, 2**53, 2**63 - 1, 2**63, 2**64 - 1, -(2**63), True, False, None)
_PLAIN: Final = """0 00 1 -1 +1 1e9 1e999 nan inf 9999999999999999999999 0.1 ,1 1, 1,000 1.000,00
    null true {} [] [[[[[[[[ {"a": \\ " ' ; , : = # today tomorrow 24:00 23:59:60 99:99 P1Y P999999W
    9999-12-31 0000-01-01 2026-02-30 T Z +14:00 +99:99 EUR JPY BHD XAU per by to then from"""
_ODD: Final = """\\t \\n \\r\\n \\x00 \\x1f \\x7f \\xa0 \\xbd \\xb2 \\u0663 \\uff11 \\u2028 \\ufeff
    \\u202e \\udc80 \\U0001f4a9 e\\u0301 \\u212a \\xdf \\u0130 \\u0131 \\ufb01 \\u20ac \\xa3"""
_WORDS: Final = (
    *_PLAIN.split(),
    *(word.encode("ascii").decode("unicode_escape") for word in _ODD.split()),
)


class Finding(Exception):  # noqa: N818  # the usual fuzzing term
    """An input for which a parser raised an unexpected exception."""

    def __init__(self, target: str, data: bytes, cause: BaseException) -> None:
        super().__init__(f"{target}: {cause!r} on {data[:200]!r} ({len(data)} bytes)")
        self.target = target
        self.data = data


@dataclass
class FuzzStats:
    """The results of a fuzzing run."""

    runs: int = 0
    answers: set[str] = field(default_factory=set)
    corpus: list[bytes] = field(default_factory=list)


def fuzz(
    target: Target, seed: int, goes_on: Callable[[FuzzStats], bool], seeds: tuple[bytes, ...] = ()
) -> FuzzStats:
    """Try mutated input while `goes_on` returns true.

    Raises:
        Finding: the parser raised something other than its declared refusal.
    """
    dice = random.Random(seed)  # seeded for reproducibility, not for security
    tally = FuzzStats(corpus=[*target.cases, *seeds])
    for case in tally.corpus:
        tally.answers.add(normalised_response(target, case))
    while goes_on(tally):
        case = dice.choice(tally.corpus)
        for _ in range(1 + int(dice.expovariate(0.7))):
            case = mutate(case, target, tally.corpus, dice)[: target.length_max]
        said = normalised_response(target, case)
        tally.runs += 1
        if said not in tally.answers:
            tally.answers.add(said)
            if len(tally.corpus) < CORPUS_MAX:
                tally.corpus.append(case)
        elif said.startswith("ok") and dice.random() < 0.01 and len(tally.corpus) < CORPUS_MAX:
            tally.corpus.append(case)
    return tally


def time_limit(seconds: float) -> Callable[[FuzzStats], bool]:
    """Return a predicate that keeps the fuzzer running for this many seconds."""
    until_s = time.monotonic() + seconds
    return lambda tally: tally.runs % 16 != 0 or time.monotonic() < until_s


def normalised_response(target: Target, data: bytes) -> str:
    """Return the parser's response without the parts that vary between inputs."""
    try:
        value, said = attempt(target, data)
    except Exception as error:
        raise Finding(target.name, data, error) from error
    if said:
        return "no " + _bare(said)
    return "ok " + "/".join(sorted(set(map(_named, _members(value)))))


def _members(value: Any) -> Iterator[Any]:
    yield value
    if isinstance(value, list | tuple):
        yield from value[:8]


def _named(value: Any) -> str:
    return type(value).__name__ + _bare(str(getattr(value, "reason", "")))


def _bare(said: str) -> str:
    return re.sub(r"[\"'“].*[\"'”]|\S*[0-9]\S*", "_", said, flags=re.DOTALL)[:80]


def mutate(case: bytes, target: Target, corpus: list[bytes], dice: random.Random) -> bytes:
    """Apply one random mutation."""
    if target.packed_at is not None and dice.random() < 0.6:
        return _repacked(case, target.packed_at, dice)
    if target.text and dice.random() < 0.6:
        return _reworded(case, corpus, dice)
    at = dice.randrange(len(case) + 1)
    match dice.randrange(8):
        case 0:
            return case[:at] + bytes([dice.randrange(256)]) + case[at + 1 :]
        case 1:
            return case[:at] + dice.randbytes(dice.randrange(1, 9)) + case[at:]
        case 2:
            return case[:at] + case[at + dice.randrange(1, 33) :]
        case 3:
            return case[:at]
        case 4:
            start = dice.randrange(at + 1)
            return case[:at] + case[start:at] * dice.choice((1, 1, 2, 16)) + case[at:]
        case 5:
            other = dice.choice(corpus)
            return case[:at] + other[dice.randrange(len(other) + 1) :]
        case 6:
            number = dice.choice(_NUMBERS) & 2**64 - 1
            packed = number.to_bytes(8, "big")[dice.choice((0, 4, 6, 7)) :]
            return case[:at] + packed + case[at + len(packed) :]
        case _:
            if not case:
                return b"\x00"
            at = dice.randrange(len(case))
            return case[:at] + bytes([case[at] ^ 1 << dice.randrange(8)]) + case[at + 1 :]


def _reworded(case: bytes, corpus: list[bytes], dice: random.Random) -> bytes:
    text = case.decode("utf-8", "surrogateescape")
    parts = re.findall(r"\w+|\s+|[^\w\s]", text) or [""]
    at = dice.randrange(len(parts))
    word = dice.choice(_WORDS)
    match dice.randrange(7):
        case 0:
            parts[at] = word
        case 1:
            parts.insert(at, word)
        case 2:
            del parts[at]
        case 3:
            parts[at] = parts[at] * dice.choice((2, 3, 40, 400))
        case 4:
            parts[at] = unicodedata.normalize(dice.choice(("NFD", "NFKC")), parts[at]).swapcase()
        case 5:
            other = dice.choice(corpus).decode("utf-8", "surrogateescape")
            parts[at] = dice.choice(re.findall(r"\w+|\s+|[^\w\s]", other) or [""])
        case _:
            parts[at] = str(dice.choice((*_NUMBERS, *_MORE, dice.getrandbits(40))))
    return "".join(parts).encode("utf-8", "surrogateescape")


def _repacked(case: bytes, at: int, dice: random.Random) -> bytes:
    """Mutate a value and re-encode it as canonical msgpack, so that it reaches validation."""
    try:
        tree = msgpack.unpackb(case[at:], strict_map_key=False, raw=False)
        return case[:at] + encode(_swapped(tree, dice))
    except Exception:  # noqa: BLE001  # invalid msgpack, or a value that cannot be encoded
        return case + bytes([dice.randrange(256)])


def _swapped(value: Any, dice: random.Random) -> Any:
    members = value if isinstance(value, list | dict) else ()
    if members and dice.random() < 0.85:
        key = dice.choice(range(len(value)) if isinstance(value, list) else sorted(value))
        match dice.randrange(8):
            case 0:
                del value[key]
            case 1 if isinstance(value, list):
                value.insert(key, value[key])
            case 1:
                value[dice.choice(("zz", "text", "name", "at_ms", ""))] = value[key]
            case _:
                value[key] = _swapped(value[key], dice)
        return value
    match value:
        case bool() | None:
            return dice.choice((True, False, None, 0))
        case int():
            near = value + dice.choice((-1, 1, 2, -2))
            return dice.choice((*_NUMBERS, *_MORE, near, near))
        case bytes():
            return dice.choice(
                (value[:-1], value + b"\0", b"", value * 3, dice.randbytes(len(value)), "b")
            )
        case str():
            return dice.choice(
                (value + dice.choice(_WORDS), value[:-1], value * 40, "", dice.choice(_WORDS), 7)
            )
        case _:
            return dice.choice((*_NUMBERS, [], {}, "x", b"x", None))
