"""How a typed sentence is held against a phrase: `what is on offer [now/here]`, `give me {thing}`.

A phrase has no accents and no capitals, and fits whatever has, with commas or without. `a/b` is one
of several words, `[now]` may be left out, and `{thing}` is any words. In the gaps of `_SHAPED` only
some words can stand, such as a `{price}`; `{news:price}` is a price that a line takes up as `news`.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from passby.node.parsing import calendar_words
from passby.node.parsing.table_loader import phrases, tables, words

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

# The words by which gaps are filled, in lower case and without accents, in five languages.
_TABLES: Final = tables(__file__)

NUMBERS: Final = words(_TABLES["numbers"])
MEASURES: Final = words(_TABLES["measures"])
OF: Final = words(_TABLES["of"])
OWN: Final = words(_TABLES["own"])
NTH: Final = words(_TABLES["nth"])
MONEY: Final = words(_TABLES["money"])
NO_THING: Final = words(_TABLES["no_thing"])
ARTICLES: Final = words(_TABLES["articles"])
ASKING: Final = words(_TABLES["asking"])
DENIED: Final = words(_TABLES["denied"])
DEEDS: Final = words(_TABLES["deeds"])
NO_PERSON: Final = words(_TABLES["no_person"])
TAKING: Final = words(_TABLES["taking"])
NOT_WORKING: Final = words(_TABLES["not_working"])
FAULTS: Final = words(_TABLES["faults"])
HOURS: Final = words(_TABLES["hours"])
GREETINGS: Final = tuple(phrases(_TABLES["greetings"]))
ABSENT: Final = tuple(phrases(_TABLES["absent"]))

_BARE: Final = str.maketrans("àáâäãåçèéêëìíîïñòóôöõùúûüýÿ’", "aaaaaaceeeeiiiinooooouuuuyy'")
_AROUND: Final = ' ,.;:!?¿¡()"“”„«»'


def plain(word: str) -> str:
    """Return a word without case, accents and what stands around it."""
    return word.casefold().translate(_BARE).strip(_AROUND)


def words_along(line: Sequence[str]) -> str:
    """Return the words of a command line that others read beside its step; empty if none."""
    for at, word in enumerate(line):
        option, is_joined, text = word.partition("=")
        if option in ("--text", "--reason"):
            return text if is_joined else " ".join(line[at + 1 : at + 2])
    return ""


_DAYS_AND_LENGTHS: Final = frozenset().union(
    calendar_words.WEEKDAYS, calendar_words.WEEKENDS, calendar_words.MONTHS, calendar_words.LENGTHS,
    calendar_words.DAYS_ON, calendar_words.HOURS, calendar_words.HOURS_TODAY, calendar_words.OCLOCK,
)  # fmt: skip
TIMES: Final = frozenset(map(plain, _DAYS_AND_LENGTHS)) - words(_TABLES["no_times"])
"""Words of which one makes words a time."""
BESIDE_TIMES: Final = words(_TABLES["beside_times"])


def may_begin(phrase: str, first: str) -> bool:
    """Tell whether a sentence with this first word, as `plain` has it, may fit a phrase."""
    if phrase[0] not in "{[" and first not in phrase:
        return False  # most are passed over here
    for word in phrase.split():
        if word[0] == "{" or first in word.strip("[]").split("/"):
            return True
        if word[0] != "[":
            return False
    return False


def fitted(phrase: str, said: Sequence[str], bare: Sequence[str]) -> dict[str, str] | None:
    """Return what a sentence has in the gaps of a phrase; None if it does not fit.

    Args:
        phrase: see above.
        said: the words of the sentence.
        bare: the same as `plain` has them.
    """
    return _fit(tuple(phrase.split()), said, bare, 0)


def _fit(
    parts: tuple[str, ...], said: Sequence[str], bare: Sequence[str], at: int
) -> dict[str, str] | None:
    if not parts:
        return {} if at == len(said) else None
    first, rest = parts[0], parts[1:]
    if first[0] == "{":
        name, _, kind = first[1:-1].partition(":")
        for taken, end in _gaps(kind or name, said, bare, at):
            found = _fit(rest, said, bare, end)
            if found is not None:
                return {name: " ".join(said[at:taken]), **found}
        return None
    if at < len(said) and bare[at] in first.strip("[]").split("/"):
        found = _fit(rest, said, bare, at + 1)
        if found is not None:
            return found
    return _fit(rest, said, bare, at) if first[0] == "[" else None


def _gaps(
    kind: str, said: Sequence[str], bare: Sequence[str], at: int
) -> Iterator[tuple[int, int]]:
    """Yield where what a gap takes may end that begins at a word, and where the sentence goes on.

    Some gaps take only some words, and as many as they can.
    """
    if at >= len(said):
        return
    if kind == "many":
        yield from _many(bare, at)
    elif kind in {"several", "jars"}:
        yield from _several(bare, at, is_any=kind == "jars")
    elif kind in _SHAPED:
        for end in _SHAPED[kind](bare, at):
            yield end, end
    elif at or kind == "who" or bare[at] not in NO_THING:
        for end in range(at + 1, len(said) + 1):
            if kind in _NAMED and bare[end - 1] in DENIED:
                return  # "I need the drill not any more", "Bo never paid"
            if kind == "thing" and bare[at] in DEEDS:
                return  # "I want to sell"
            if kind != "thing" or bare[end - 1] not in ARTICLES:
                yield end, end


_NAMED: Final = frozenset({"thing", "who"})


def _fault(bare: Sequence[str], at: int) -> Iterable[int]:
    return [len(bare)] if _is_fault(bare[at:]) else []


def _priced(bare: Sequence[str], at: int) -> Iterable[int]:
    """Return the end of a sentence in which a price stands."""
    has_price = any(list(_money(bare, start)) for start in range(at, len(bare)))
    return [len(bare)] if has_price else []


def _deed(bare: Sequence[str], at: int) -> Iterable[int]:
    """Return the end of a sentence that says what somebody is to do: "fix my bike"."""
    return [len(bare)] if len(bare) > at + 1 and bare[at] not in ARTICLES | TAKING else []


def _greeting(bare: Sequence[str], at: int) -> Iterable[int]:
    """Return the end of what people say to somebody whom they meet."""
    return [len(bare)] if " ".join(bare[at:]).startswith(GREETINGS) else []


def _absent(bare: Sequence[str], at: int) -> Iterable[int]:
    """Return the end of a sentence that says that somebody cannot come."""
    return [len(bare)] if " ".join(bare[at:]).startswith(ABSENT) else []


def _nth(bare: Sequence[str], at: int) -> Iterable[int]:
    return [at + 1] if bare[at] in NTH else []


def _whom(bare: Sequence[str], at: int) -> Iterable[int]:
    return [at + 1] if bare[at].isalpha() and bare[at] not in NO_PERSON else []


def _whose(bare: Sequence[str], at: int) -> Iterable[int]:
    """Return the end of whose something is: "Hanna's"."""
    name = bare[at].removesuffix("'s").removesuffix("'")
    return [at + 1] if name != bare[at] and name.isalpha() and name not in NO_PERSON else []


def _is_fault(bare: Sequence[str]) -> bool:
    """Tell whether the rest of a sentence says what is wrong with a thing: "does not work"."""
    first, *rest = bare
    if first in {"doesn't", "don't", "won't", "leaks", "smells", "stinks"}:
        return True
    if first in {"does", "do", "ne", "no", "funktioniert", "geht", "lauft", "werkt", "doet"}:
        return any(word in NOT_WORKING for word in rest)
    return first in {
        "is",
        "are",
        "has",
        "ist",
        "sind",
        "hat",
        "zijn",
        "heeft",
        "est",
        "esta",
    } and any(word in FAULTS for word in rest)


def _many(bare: Sequence[str], at: int) -> Iterator[tuple[int, int]]:
    """Yield how many of a thing are named: "one", "two jars of", "one of my two"."""
    if at >= len(bare) or not _is_number(bare[at]):
        return
    taken = at + 1
    if (bare[at + 2 : at + 3] == ["of"] and bare[at + 1] not in OF) or (
        at + 1 < len(bare) and bare[at + 1] in MEASURES
    ):
        taken += 1
    end = taken
    for joining in (OF, OWN):
        end += end < len(bare) and bare[end] in joining
    if end < len(bare) and end > taken and _is_number(bare[end]):
        end += 1
    yield taken, end
    if end > taken:
        yield taken, taken
    if taken > at + 1:
        yield at + 1, at + 1


def _several(bare: Sequence[str], at: int, *, is_any: bool) -> Iterator[tuple[int, int]]:
    """Yield how many are named of what is on offer: "two", "a jar of the", but not "a".

    "A jar of" is meant so only where `is_any`: others ask whether somebody has one.
    """
    for taken, end in _many(bare, at):
        if bare[taken : taken + 1] and bare[taken] in MONEY:
            return  # "I want 35 euro for the chair"
        is_counted = taken > at + 1 and (is_any or (bare[end - 1] in OWN and end > taken + 1))
        if bare[at] not in ARTICLES or is_counted:
            yield taken, end


def _is_number(word: str) -> bool:
    return word.isdecimal() or word in NUMBERS


def _price(bare: Sequence[str], at: int) -> Iterable[int]:
    """Return where a price ends that begins at a word."""
    signed = bare[at] in _SIGNS
    number = at + signed
    if number >= len(bare) or not bare[number].lstrip("€$£")[:1].isdecimal():
        return []
    has_money = number + 1 < len(bare) and bare[number + 1] in MONEY | _CENTS
    end = number + 1 + (has_money and not signed)
    rest = bare[end : end + 2]
    if rest[:1] and rest[0] in _FOR_EACH:
        return [end + 1, end]
    return [end + 2, end] if rest[1:] and rest[0] in _FOR_ONE else [end]


def _money(bare: Sequence[str], at: int) -> Iterable[int]:
    """Return where a price ends that begins at a word and names its currency."""
    ends = _price(bare, at)
    said = "".join(word for end in ends for word in bare[at:end])
    return ends if any(one in said for one in MONEY) else []


_SIGNS: Final = frozenset({"€", "$", "£"})
_FOR_EACH: Final = frozenset({"each", "apiece", "elk", "jeweils", "chacun", "chacune"})
_FOR_ONE: Final = frozenset(
    {"a", "an", "per", "pro", "par", "por", "das", "het", "la", "le", "cada"}
)
"""What stands between a price and what it is for: "2 euro a jar"."""
_CENTS: Final = frozenset({"cent", "cents"})


def _time(bare: Sequence[str], at: int) -> Iterable[int]:
    """Return where a time may end that begins at a word: "tomorrow at noon", "19 uhr", "at 7"."""
    end = at
    while end < len(bare) and (
        _has_digit_first(bare[end]) or bare[end] in TIMES or bare[end] in BESIDE_TIMES
    ):
        end += 1
    if end < len(bare) and bare[end] in MONEY:
        return []
    said = bare[at:end]
    has_time = any(word in TIMES or _is_hour(word) or word in HOURS for word in said)
    return range(end, at, -1) if has_time else []


def _has_digit_first(word: str) -> bool:
    """Tell whether a word may be a number of a time, as "19:00" is; an id of a trade is none."""
    return word[:1].isdecimal() and not _ID.fullmatch(word)


def _is_hour(word: str) -> bool:
    """Tell an hour or a year from a price: "50 is ok"."""
    is_bare = word.isdecimal() and len(word) != _YEAR_DIGITS
    return word[:1].isdecimal() and not (is_bare and int(word) > _DAY_H)


def _room(bare: Sequence[str], at: int) -> Iterable[int]:
    """Return the end of where a household keeps things: "living room"."""
    from passby.node.parsing.item_description import ROOMS

    rooms = [plain(room).split() for room in ROOMS.split("|")]
    return [at + len(room) for room in rooms if bare[at : at + len(room)] == room]


_ID: Final = re.compile(r"[0-9a-f]{8,64}")
_DAY_H: Final = 24
_YEAR_DIGITS: Final = 4
_SHAPED: Final[Mapping[str, Callable[[Sequence[str], int], Iterable[int]]]] = {
    "price": _price,
    "money": _money,
    "time": _time,
    "whom": _whom,
    "whose": _whose,
    "nth": _nth,
    "fault": _fault,
    "greeting": _greeting,
    "absent": _absent,
    "priced": _priced,
    "deed": _deed,
    "room": _room,
}
"""Where what some gaps take may end; none of them takes just any words."""
