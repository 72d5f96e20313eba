"""Matches a sentence against a phrase pattern such as `give me {thing}`.

Patterns are written in lower case without accents. Matching ignores the sentence's case, accents
and punctuation. The syntax is:

- `a/b` matches one of several words.
- `[now]` is optional, as in `what is on offer [now/here]`.
- `{thing}` is a slot that captures one or more words.
- Typed slots such as `{price}` capture only words of that type (see `_TYPED_SLOTS`).
- `{news:price}` is a slot of type `price` that is captured under the name `news`.
"""

from __future__ import annotations

import re
from functools import partial
from typing import TYPE_CHECKING, Final

from passby.node.nlu import tokenizer
from passby.node.parsing import calendar_words
from passby.node.parsing.word_table_loader import phrases, tables, words

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

# Word lists for matching slots, in five languages, in lower case and without accents.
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

_PUNCTUATION: Final = ' ,.;:!?¿¡()"“”„«»'


def plain(word: str) -> str:
    """Normalise a word by removing its case, accents and surrounding punctuation."""
    return tokenizer.bare(word).strip(_PUNCTUATION)


def words_along(line: Sequence[str]) -> str:
    """Return the value of a command's first `--text` or `--reason` option, or "".

    This is the text that other people will see along with the action.
    """
    for index, word in enumerate(line):
        option, is_joined, text = word.partition("=")
        if option in ("--text", "--reason"):
            return text if is_joined else " ".join(line[index + 1 : index + 2])
    return ""


_DAYS_AND_LENGTHS: Final = frozenset().union(
    calendar_words.WEEKDAYS, calendar_words.WEEKENDS, calendar_words.MONTHS, calendar_words.LENGTHS,
    calendar_words.DAYS_ON, calendar_words.HOURS, calendar_words.HOURS_TODAY, calendar_words.OCLOCK,
)  # fmt: skip
TIMES: Final = frozenset(map(plain, _DAYS_AND_LENGTHS)) - words(_TABLES["no_times"])
"""Words that are enough by themselves to mark a time expression, such as "friday"."""
BESIDE_TIMES: Final = words(_TABLES["beside_times"])


def may_begin(phrase: str, first: str) -> bool:
    """Return whether a pattern can match a sentence that starts with the word `first`.

    This is a fast filter to run before `fitted`. `first` must be normalised with `plain`.
    """
    if phrase[0] not in "{[" and first not in phrase:
        return False  # fast path that rejects most patterns
    for word in phrase.split():
        if word[0] == "{" or first in word.strip("[]").split("/"):
            return True
        if word[0] != "[":
            return False
    return False


def fitted(phrase: str, said: Sequence[str], bare: Sequence[str]) -> dict[str, str] | None:
    """Match a whole sentence against a pattern, and return each slot's text or None.

    Args:
        phrase: the pattern, in the syntax that the module docstring describes.
        said: the words of the sentence as typed.
        bare: the same words, normalised with `plain`.
    """
    return _match(tuple(phrase.split()), said, bare, 0)


def _match(
    parts: tuple[str, ...], tokens: Sequence[str], bare: Sequence[str], at: int
) -> dict[str, str] | None:
    if not parts:
        return {} if at == len(tokens) else None
    first, rest = parts[0], parts[1:]
    if first[0] == "{":
        name, _, kind = first[1:-1].partition(":")
        for capture_end, end in _slot_ends(kind or name, tokens, bare, at):
            slots = _match(rest, tokens, bare, end)
            if slots is not None:
                return {name: " ".join(tokens[at:capture_end]), **slots}
        return None
    if at < len(tokens) and bare[at] in first.strip("[]").split("/"):
        slots = _match(rest, tokens, bare, at + 1)
        if slots is not None:
            return slots
    return _match(rest, tokens, bare, at) if first[0] == "[" else None


def _slot_ends(
    kind: str, tokens: Sequence[str], bare: Sequence[str], at: int
) -> Iterator[tuple[int, int]]:
    """Yield the ways in which a slot of type `kind` can match from word index `at`.

    Each pair is the end of the captured words and the index at which matching continues. Typed
    slots yield their longest match first, and free-text slots their shortest.
    """
    if at >= len(tokens):
        return
    if kind == "many":
        yield from _quantity(bare, at)
    elif kind in {"several", "jars"}:
        yield from _offered_quantity(bare, at, is_any=kind == "jars")
    elif kind in _TYPED_SLOTS:
        for end in _TYPED_SLOTS[kind](bare, at):
            yield end, end
    elif at or kind == "who" or bare[at] not in NO_THING:
        for end in range(at + 1, len(tokens) + 1):
            if kind in _NAME_SLOTS and bare[end - 1] in DENIED:
                return  # "I need the drill not any more", "Bo never paid"
            if kind == "thing" and bare[at] in DEEDS:
                return  # "I want to sell"
            if kind != "thing" or bare[end - 1] not in ARTICLES:
                yield end, end


_NAME_SLOTS: Final = frozenset({"thing", "who"})


def _fault(bare: Sequence[str], at: int) -> Iterable[int]:
    return [len(bare)] if _is_fault(bare[at:]) else []


def _priced(bare: Sequence[str], at: int) -> Iterable[int]:
    """Match the rest of the sentence if it contains a price with a currency."""
    has_price = any(list(_money(bare, start)) for start in range(at, len(bare)))
    return [len(bare)] if has_price else []


def _greeting(bare: Sequence[str], at: int) -> Iterable[int]:
    """Match the rest of the sentence if it starts with a greeting such as "on my way"."""
    return [len(bare)] if " ".join(bare[at:]).startswith(GREETINGS) else []


def _absent(bare: Sequence[str], at: int) -> Iterable[int]:
    """Match the rest of the sentence if it starts with a phrase such as "I can't come"."""
    return [len(bare)] if " ".join(bare[at:]).startswith(ABSENT) else []


def _weekly(bare: Sequence[str], at: int, *, has_seats: bool = False) -> Iterable[int]:
    """Match the rest of the sentence if it is a recurring journey: "to Breda on Fridays".

    `has_seats` selects journeys that offer seats instead of those that do not.
    """
    from passby.node.parsing.journey_phrases import has_recurring_days, offers_seats

    text = " ".join(bare[at:])
    is_journey = (
        (bare[at] in _JOURNEY_OPENINGS or has_recurring_days(bare[at]))
        and not _TOWARDS.isdisjoint(bare[at:])
        and has_recurring_days(text)
    )
    return [len(bare)] if is_journey and offers_seats(text) is has_seats else []


_TOWARDS: Final = words("to nach zur zum")
_JOURNEY_OPENINGS: Final = _TOWARDS | words("from von every each on at by jeden am um mit")


def _nth(bare: Sequence[str], at: int) -> Iterable[int]:
    return [at + 1] if bare[at] in NTH else []


def _person(bare: Sequence[str], at: int) -> Iterable[int]:
    return [at + 1] if bare[at].isalpha() and bare[at] not in NO_PERSON else []


def _possessive(bare: Sequence[str], at: int) -> Iterable[int]:
    """Match one word that is a possessive name, such as "Hanna's"."""
    name = bare[at].removesuffix("'s").removesuffix("'")
    return [at + 1] if name != bare[at] and name.isalpha() and name not in NO_PERSON else []


def _is_fault(bare: Sequence[str]) -> bool:
    """Return whether the words describe a defect, as in "does not work"."""
    first, *rest = bare
    if first in {"doesn't", "don't", "won't", "leaks", "smells", "stinks"}:
        return True
    if first in {"does", "do", "ne", "no", "funktioniert", "geht", "lauft", "werkt", "doet"}:
        return any(word in NOT_WORKING for word in rest)
    return first in _IS_OR_HAS and any(word in FAULTS for word in rest)


_IS_OR_HAS: Final = words("is are has ist sind hat zijn heeft est esta")


def _quantity(bare: Sequence[str], at: int) -> Iterator[tuple[int, int]]:
    """Match a quantity such as "one", "two jars of" or "one of my two".

    `bare` is the sentence as normalised words, and the match starts at index `at`. Yields one pair
    of indices per possible reading: where the quantity ends, and where matching continues. They
    differ if filler words such as "of my" follow the quantity.
    """
    if at >= len(bare) or not _is_number(bare[at]):
        return
    capture_end = at + 1
    if (bare[at + 2 : at + 3] == ["of"] and bare[at + 1] not in OF) or (
        at + 1 < len(bare) and bare[at + 1] in MEASURES
    ):
        capture_end += 1
    end = capture_end
    for joining in (OF, OWN):
        end += end < len(bare) and bare[end] in joining
    if end < len(bare) and end > capture_end and _is_number(bare[end]):
        end += 1
    yield capture_end, end
    if end > capture_end:
        yield capture_end, capture_end
    if capture_end > at + 1:
        yield at + 1, at + 1


def _offered_quantity(bare: Sequence[str], at: int, *, is_any: bool) -> Iterator[tuple[int, int]]:
    """Match a quantity of an existing offer, such as "two" or "a jar of the", but not "a".

    "A jar of" without an article after it matches only if `is_any` is true, because it may instead
    ask whether anyone has one.
    """
    for capture_end, end in _quantity(bare, at):
        if bare[capture_end : capture_end + 1] and bare[capture_end] in MONEY:
            return  # a price, as in "I want 35 euro for the chair"
        is_counted = capture_end > at + 1 and (
            is_any or (bare[end - 1] in OWN and end > capture_end + 1)
        )
        if bare[at] not in ARTICLES or is_counted:
            yield capture_end, end


def _is_number(word: str) -> bool:
    return word.isdecimal() or word in NUMBERS


def _price(bare: Sequence[str], at: int) -> Iterable[int]:
    """Return the possible end indices of a price that starts at word `at`, longest first."""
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
    """Return the possible end indices of a price at word `at`, if it names a currency."""
    ends = _price(bare, at)
    joined = "".join(word for end in ends for word in bare[at:end])
    return ends if any(currency in joined for currency in MONEY) else []


_SIGNS: Final = frozenset({"€", "$", "£"})
_FOR_EACH: Final = frozenset({"each", "apiece", "elk", "jeweils", "chacun", "chacune"})
_FOR_ONE: Final = frozenset(
    {"a", "an", "per", "pro", "par", "por", "das", "het", "la", "le", "cada"}
)
"""Words that join a price to its unit, like the "a" in "2 euro a jar"."""
_CENTS: Final = frozenset({"cent", "cents"})


def _time(bare: Sequence[str], at: int) -> Iterable[int]:
    """Return the possible end indices of a time that starts at word `at`, longest first.

    Examples are "tomorrow at noon", "19 uhr" and "at 7".
    """
    end = at
    while end < len(bare) and (
        _is_numeric(bare[end]) or bare[end] in TIMES or bare[end] in BESIDE_TIMES
    ):
        end += 1
    if end < len(bare) and bare[end] in MONEY:
        return []
    matched = bare[at:end]
    has_time = any(word in TIMES or _is_hour(word) or word in HOURS for word in matched)
    return range(end, at, -1) if has_time else []


def _is_numeric(word: str) -> bool:
    """Return whether a word starts with a digit, like "19:00", and is not a hex id."""
    return word[:1].isdecimal() and not _ID.fullmatch(word)


def _is_hour(word: str) -> bool:
    """Return whether a number could be an hour or a year.

    For example, the 50 in "50 is ok" is neither, so it is not mistaken for a time.
    """
    is_bare = word.isdecimal() and len(word) != _YEAR_DIGITS
    return word[:1].isdecimal() and not (is_bare and int(word) > _DAY_H)


def _room(bare: Sequence[str], at: int) -> Iterable[int]:
    """Match the name of a room in a home, such as "living room"."""
    from passby.node.parsing.item_description import ROOMS

    rooms = [plain(room).split() for room in ROOMS.split("|")]
    return [at + len(room) for room in rooms if bare[at : at + len(room)] == room]


_ID: Final = re.compile(r"[0-9a-f]{8,64}")
_DAY_H: Final = 24
_YEAR_DIGITS: Final = 4
_TYPED_SLOTS: Final[Mapping[str, Callable[[Sequence[str], int], Iterable[int]]]] = {
    "price": _price,
    "money": _money,
    "time": _time,
    "whom": _person,
    "whose": _possessive,
    "nth": _nth,
    "fault": _fault,
    "greeting": _greeting,
    "absent": _absent,
    "priced": _priced,
    "room": _room,
    "weekly": _weekly,
    "weekly_seats": partial(_weekly, has_seats=True),
}
"""Maps each typed slot to a matcher that returns the slot's possible end indices."""
