"""Finds the products that a listing says it fits, and compares them with the names of owned items.

A title is split at markers such as "for", "fits" and "passend für". The words after a marker are
a *target*: "Volvo V70" in "brake fluid for Volvo V70, unopened". The two sides use targets
differently:

- The seller's node publishes only the targets that look like a model (`compatible_models`).
- An owner's node tries every target (`targets_in`, `is_same_model`). It needs no list of brands,
  because "for Dacia Sandero" matters only to a node whose inventory has a Dacia Sandero.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from functools import cache, lru_cache
from itertools import pairwise, takewhile
from typing import Final, NamedTuple

from passby.node.parsing.word_table_loader import tables, words
from passby.protocol.text_folding import folded

TARGETS_MAX: Final = 16
"""Maximum number of targets per text, which is the limit of an offer's `fits` list."""
_TARGET_CHARS_MAX: Final = 64
"""Maximum length of an entry in an offer's `fits` list."""
_TARGET_WORDS_MAX: Final = 6
"""Maximum number of words in a target, as in "Samsung Galaxy Tab S6 Lite 2022"."""
_MODELS_CACHED: Final = 2048
"""Number of parsed names to cache. Each target is compared with every owned model."""
_LAST_YEAR: Final = 2099

_TABLES: Final = {name: words(text) for name, text in tables(__file__).items()}
_NEVER_A_MODEL: Final = _TABLES["never_a_model"]
_SKIPPED: Final = _TABLES["skipped"]
_UNITS: Final = _TABLES["units"]
_VARIANTS: Final = _TABLES["variants"]
_TYPES: Final = _TABLES["types"]
_PARTS: Final = tuple(_TABLES["parts"])
_SYNONYMS: Final = {"volkswagen": "vw", "kaercher": "karcher", "benz": ""}
_ROMAN: Final = {"i": 1, "ii": 2, "iii": 3, "iv": 4, "v": 5, "vi": 6, "vii": 7, "viii": 8, "ix": 9}

_MAKE: Final = "|".join(sorted({*_TABLES["makes"], "volkswagen"}))
_YEAR_AND_MAKE: Final = rf"(?:(?:19|20)\d\d(?:-\d{{4}})? )?(?:{_MAKE})\b"
_MARKER: Final = re.compile(
    r"(?<![\w-])(?:(?P<explicit>fits?(?: (?:on|for))?|compatible(?: (?:with|avec|con))?"
    r"|(?:passend|passt|passen)(?: (?:für|fuer|zu[mr]?|auf|an))?|kompatibel (?:mit|zu)"
    r"|(?:(?:came|comes?|taken) off|removed from)(?= (?:my|our) )"
    r"|(?:(?:came|comes?|taken|removed) )?(?:from|off|von)"
    rf"(?= (?:my|our|an?|meinem|unserem) (?:old )?{_YEAR_AND_MAKE})"
    r"|compatibel met|past (?:op|bij)|(?:geschikt|passend) voor|convient (?:à|pour))"
    r"|(?:(?:meant|made|intended|designed|suitable) )?for|für|fuer|f\.|voor|pour|para):?\s+",
    re.IGNORECASE,
)
_NEGATED: Final = re.compile(
    r"(?:\b(?:not|never|nicht|niet|pas|no)|n['\u2019]t)\s+(?:(?:suitable|made|geeignet)\s+)?$"
    r"|\b(?:swap\w*|trade[ds]?|exchange[ds]?|ruil\w*)\s+(?:\w+\s+){0,4}$|\b(?:looking|asking)\s+$",
    re.IGNORECASE,
)
"""Matches the text before a marker that does not state compatibility."""
_OWNERSHIP: Final = re.compile(
    r"(?:(?:i|we)(?: (?:drive|ride|own|have|use)|(?: have|['\u2019]ve)? got)|(?:my|our) \w+ is"
    r"|(?:ich|wir) (?:fahren?|haben?|besitzen?)|(?:meine?|unsere?) \w+ ist)"
    r" (?:(?:an?|the|eine?n?) )?(?=\S)(?!got )",
    re.IGNORECASE,
)
_CLAUSE_END: Final = re.compile(r"[;!?|\n€$£]|\.(?:\s|$)|\s[-\u2013]\s(?![0-9]{4})")
_LIST_SEPARATOR: Final = re.compile(
    r"(,\s|\s*[/&]\s*|\s(?:and|or|und|oder|en|of|et|ou|y|o|\+)\s)", re.IGNORECASE
)
_OPEN_YEARS: Final = re.compile(r"\b(?:from|since|ab|vanaf) ((?:19|20)\d\d)\b", re.IGNORECASE)
_YEAR_RANGE: Final = re.compile(
    r"\b((?:19|20)\d\d)\s?(?:[-\u2013]|to|bis|tot)\s?((?:19|20)\d\d)\b", re.IGNORECASE
)
_YEARS: Final = re.compile(r"((?:19|20)\d\d)(-((?:19|20)\d\d)?)?")
_WORD: Final = re.compile(r"\d+(?:[-.]\d+)+\w*|\d{4}-(?!\w)|[^\W_]+")
_NUMBER_WITH_SUFFIX: Final = re.compile(r"[0-9.,]+(\D+)")


class _Model(NamedTuple):
    """A product name reduced to the parts that identify a model.

    Attributes:
        words: the make and model words in their order, such as ("vw", "golf", "5").
        years: the first and last year of each range. A single year is a range too.
    """

    words: tuple[str, ...]
    years: tuple[tuple[int, int], ...]


def compatible_models(title: str) -> tuple[str, ...]:
    """Return the models that a listing's title says it fits, as the seller spelled them.

    "Wipers for Volvo V70 and S60" gives "Volvo V70" and "Volvo S60". Phrases such as "for sale",
    "for kids", "for 5 euro" and "for Jonas" give nothing.
    """
    models = (
        target
        for target, is_explicit in _targets(title)
        if looks_like_model(target) or (is_explicit and target[0].isupper())
    )
    return tuple(dict.fromkeys(models))[:TARGETS_MAX]


def targets_in(text: str, *, explicit_only: bool = False) -> tuple[str, ...]:
    """Return every phrase in `text` that may name a compatible product.

    Args:
        text: a listing's title or description.
        explicit_only: ignore a plain "for", which has too many other meanings in running text.
    """
    found = (target for target, is_explicit in _targets(text) if is_explicit or not explicit_only)
    return tuple(dict.fromkeys(found))[:TARGETS_MAX]


def without_targets(name: str) -> str:
    """Return the part of a name before its first marker: "oil" for "oil for Volvo V70"."""
    marker = _MARKER.search(name, 1)
    return name[: marker.start()].rstrip(" ,(") if marker and targets_in(name) else name


def without_ownership(name: str) -> str:
    """Return "Toyota Yaris" for "I drive a Toyota Yaris". Other names are unchanged."""
    opening = _OWNERSHIP.match(name)
    return name[opening.end() :] if opening else name


def looks_like_model(name: str) -> bool:
    """Return whether a name has a model number, as "Miele S5" has, or a known make and a model."""
    model = _model(name)
    if len(model.words) <= 1 or model.words[0].isdecimal():
        return False
    return any(map(_is_number, model.words)) or model.words[0] in _known_makes()


def has_year(name: str) -> bool:
    """Return whether a name has a make and a model followed by a year."""
    model = _model(name)
    return len(model.words) > 1 and bool(model.years)


def names_a_part(name: str) -> bool:
    """Return whether a name has a word for a supply or a spare part, as "Miele S5 bags" has."""
    return any(
        word == part or (len(part) > len("can") and word.endswith(part))
        for word in _model(name).words
        for part in _PARTS
    )


def is_same_item(name: str, other: str) -> bool:
    """Return whether two names may describe one item, as "Volvo V70 2012" and "my Volvo" may."""
    first, second = _joined(_model(name), _model(other))
    shorter, longer = sorted((set(first.words), set(second.words)), key=len)
    if not shorter:
        return folded(name).split() == folded(other).split()
    return (
        shorter <= longer and _VARIANTS.isdisjoint(longer - shorter) and _years_agree(first, second)
    )


def is_same_model(target: str, owned_name: str) -> bool:
    """Return whether a target from a listing covers the item called `owned_name`.

    Either side may omit the make, the generation or the year, but they must not disagree.
    """
    wanted, owned = _joined(_model(target), _model(owned_name))
    shared = [word for word in wanted.words if word in owned.words and not _generation(word)]
    if not shared or not _years_agree(wanted, owned) or not _generations_agree(wanted, owned):
        return False
    if len(wanted.words) == 1:
        word = shared[0]
        is_telling = word == owned.words[0] or _is_model_number(word) or word == _names(owned)[-1]
        return is_telling and word not in _TABLES["not_alone"]
    start = wanted.words.index(shared[0])
    if start and shared[0] != owned.words[0]:
        return False  # different makes, as in "Audi S5" and "Miele S5"
    if _VARIANTS.intersection(wanted.words) != _VARIANTS.intersection(owned.words):
        return False
    if any(map(_is_model_number, shared)):
        return True
    return _same_without_model_number(wanted, owned, shared, start)


def _same_without_model_number(
    wanted: _Model, owned: _Model, shared: list[str], start: int
) -> bool:
    """Compare two models that agree on the make and variant, but share no model number."""
    only_wanted = [word for word in _names(wanted) if word not in shared]
    only_owned = [word for word in _names(owned) if word not in shared]
    if any(map(_is_model_number, only_wanted)) and any(map(_is_model_number, only_owned)):
        return False
    if _generations(wanted) & _generations(owned):
        return not (only_wanted and only_owned)
    if len(shared) > 1:
        return not (only_wanted and only_owned) or _adds_engine(only_owned, wanted)
    if start:  # "VW Golf" and "Golf 2009"
        return not only_owned and len(only_wanted) == start
    # "Golf 5" covers "VW Golf", but "Mazda 3" does not cover "Mazda Demio".
    return not only_wanted and shared[0] == _names(owned)[-1]


def _adds_engine(only_owned: Sequence[str], wanted: _Model) -> bool:
    """Return whether the owner merely added an engine size or similar to the target's model."""
    return any("." in word for word in only_owned) and not any(map(_is_number, wanted.words))


def _targets(text: str) -> Iterator[tuple[str, bool]]:
    """Yield each target with whether its marker states compatibility explicitly."""
    text = _OPEN_YEARS.sub(r"\1-", _YEAR_RANGE.sub(r"\1-\2", text))
    for marker, following in pairwise([*_MARKER.finditer(text), None]):
        assert marker is not None
        if _NEGATED.search(text[max(0, marker.start() - _TARGET_CHARS_MAX) : marker.start()]):
            continue
        clause = text[marker.end() : following.start() if following else len(text)]
        for target in _listed_targets(_CLAUSE_END.split(clause)[0]):
            if len(target) <= _TARGET_CHARS_MAX and _model(target).words:
                yield target, marker["explicit"] is not None


def _listed_targets(clause: str) -> Iterator[str]:
    """Expand "Volvo V70, S60 and XC70" or "Golf 5/6" into one target for each model."""
    first, *rest = _LIST_SEPARATOR.split(clause)
    previous = _leading_name(first)
    if not previous:
        return
    has_leading_year = previous[0][0].isdecimal()
    if has_leading_year and not re.match(_YEAR_AND_MAKE, folded(" ".join(previous))):
        return
    yield " ".join(previous)
    previous = previous[1:] if has_leading_year else previous
    for separator, part in zip(rest[::2], rest[1::2], strict=True):
        name = _leading_name(part)
        if not name or _YEARS.fullmatch(name[0]):
            return
        starts_with_number = _is_number(folded(name[0]))
        if separator == ", " and not (
            (starts_with_number and not name[0].isdecimal()) or part[0].isupper()
        ):
            return  # a remark, as in "for Golf 5, hardly worn"
        if starts_with_number:
            name = [*takewhile(lambda word: not _is_number(folded(word)), previous), *name]
        elif len(name) == 1 < len(previous) and not _is_number(folded(previous[1])):
            name = [previous[0], *name]
        previous = name
        yield " ".join(name)


def _leading_name(text: str) -> list[str]:
    """Return the words at the start of `text`, up to the first that cannot be part of a model."""
    typed = [word.strip('()"“”„:,') for word in text.split()]
    name: list[str] = []
    for word, following in pairwise([*filter(None, typed), ""]):
        plain = folded(word)
        suffix = _NUMBER_WITH_SUFFIX.fullmatch(plain)
        is_quantity = (suffix and suffix[1] in _UNITS) or (
            plain[:1].isdecimal() and folded(following) in _UNITS and not _YEARS.fullmatch(plain)
        )
        if not name and plain in _SKIPPED:  # first, because "an" is also a German preposition
            continue
        if plain in _NEVER_A_MODEL or is_quantity or len(name) == _TARGET_WORDS_MAX:
            break
        name.append(word)
    return name


@lru_cache(maxsize=_MODELS_CACHED)
def _model(name: str) -> _Model:
    model_words: list[str] = []
    years = []
    for typed in _WORD.findall(folded(name).replace("\u2013", "-").replace("+", " plus")):
        word = _SYNONYMS.get(typed, typed)
        # "Peugeot 2008" and "HP 2050" are models: a year needs a make and a model before it.
        if (span := _YEARS.fullmatch(word)) and (span[2] or not _is_bare_make(model_words)):
            first = int(span[1])
            years.append((first, int(span[3] or _LAST_YEAR) if span[2] else first))
        elif word and word not in _TYPES and word not in _SKIPPED:
            model_words.append(word)
    return _Model(tuple(model_words), tuple(years))


def _is_bare_make(model_words: Sequence[str]) -> bool:
    return len(model_words) == 1 and model_words[0] in _known_makes()


def _joined(first: _Model, second: _Model) -> tuple[_Model, _Model]:
    """Join adjacent words that the other name writes as one, such as "MG 5750" and "MG5750"."""

    def join(model: _Model, other: _Model) -> _Model:
        joined: list[str] = []
        for word in model.words:
            if joined and joined[-1] + word in other.words:
                joined[-1] += word
            else:
                joined.append(word)
        return model._replace(words=tuple(joined))

    return join(first, second), join(second, first)


def _names(model: _Model) -> list[str]:
    """Return a model's words without its generation."""
    return [word for word in model.words if not _generation(word)]


def _generation(word: str) -> int | None:
    """Return the model generation in a word, such as 5 for "5", "v" or "mk5", or None."""
    number = word.removeprefix("mk")
    return int(number) if re.fullmatch(r"[1-9][0-9]?", number) else _ROMAN.get(number)


def _generations(model: _Model) -> set[int]:
    return set(filter(None, map(_generation, model.words)))


def _generations_agree(first: _Model, second: _Model) -> bool:
    ours, theirs = _generations(first), _generations(second)
    return not ours or not theirs or bool(ours & theirs)


def _years_agree(first: _Model, second: _Model) -> bool:
    return not (first.years and second.years) or any(
        start <= other_end and other_start <= end
        for start, end in first.years
        for other_start, other_end in second.years
    )


def _is_number(word: str) -> bool:
    return _is_model_number(word) or _generation(word) is not None


def _is_model_number(word: str) -> bool:
    """Return whether a word is like "v70", "206" or "9-3". An engine size such as "1.9" is not."""
    return any(map(str.isdecimal, word)) and "." not in word and not _generation(word)


@cache
def _known_makes() -> frozenset[str]:
    """Return well-known brands, which help with models that have no number."""
    from importlib.resources import files

    lines = (files("passby.geo.lexicon") / "data" / "makers.txt").read_text("utf-8").splitlines()
    brands = (line.split()[0] for line in lines if line and not line.startswith("#"))
    return _TABLES["makes"].union(brands)
