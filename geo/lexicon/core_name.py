"""Reducing a listing title to the words that name its product, and comparing such names.

"Boat varnish, nearly full tin" and "Half a tin of boat varnish" both have the *core name* "boat
varnish". Products that are not in the lexicon are matched by their core names. The rules assume
that the head noun comes last, as in English and German: words before a name describe the product
("Moog theremin"), and a noun after it names another product ("theremin stand").
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Sequence
from functools import lru_cache
from itertools import takewhile
from typing import Final, NamedTuple

from passby.geo.lexicon.packed_strings import WordNumbers
from passby.geo.lexicon.stemming import TITLES_CACHED, WORDS_CACHED, edit_distance, stem, words
from passby.protocol.text_folding import folded, lowered


def _word_set(text: str) -> frozenset[str]:
    return frozenset(text.split())


_CLAUSE_BREAK: Final = re.compile(r"[;:()\[\]!?|+\n—]|\s[-–/]+\s|\.(?=\s|$)|(?<!\d),|,(?!\d)")
_ANY_KIND_OF: Final = re.compile(r"^\s*(?:any|some|a) (?:kind|sort|type) of ")
_PUNCTUATION: Final = "\"'„“”«»*#<>~.-–&"
_PURPOSES: Final = _word_set("for fits fur furs fuer zum zur voor pour para")
_PREPOSITIONS: Final = _PURPOSES | _word_set(
    "with without by from in on at incl including plus mit ohne von vom aus im inkl inklusive "
    "met zonder uit avec sans con sin"
)
_DETERMINERS: Final = _word_set(
    "my our your the mein meine meinen unser unsere unseren den die das mijn onze mon ma mes mi mis"
)
_GENERAL_USES: Final = _word_set(
    "table desk worktop floor floors stairs door doors wall walls fence deck shed roof furniture "
    "kitchen dining bathroom garden house home flat boat car bike old new wooden "
    "tisch esstisch schreibtisch arbeitsplatte boden parkett treppe tur wand zaun terrasse dach "
    "mobel kuche bad garten haus wohnung boot auto fahrrad alte alten altes neue neuen neues"
)
"""Words that state a use and not a model after a determiner: "for my table", unlike "my Honda"."""
_LINKS: Final = _word_set("of to about against uber gegen des der de du del van")
"""Words that link two nouns, of which the first is the head: "guide to beekeeping"."""
_IMITATIONS: Final = _word_set("toy dummy fake miniature lego playmobil spielzeug deko")
"""Modifiers that make a product a look-alike: a "toy theremin" is not a theremin."""
_CONTAINERS: Final = _word_set(
    "box bag jar crate tin can tub tube canister bucket basket bowl bottle bottles carton glass "
    "kiste karton tute sack flasche glas eimer dose kanister"
)
"""Words that are packaging in "antifouling 1L tin", but the product in "theremin bag"."""
_FILL_LEVELS: Final = _word_set(
    "full half unopened opened sealed voll volle voller halb halbe halber halbes"
)
_REMARKS: Final = _word_set(
    "left over offcut quarter third thirds like vgc bnib approx suitable compatible ca zu rest "
    "angebrochen angebrochene ungeoffnet unbenutzt nie sehr erhalten farblos passend vb np "
    "concentrate konzentrat"
)
"""Filler words that only count at either end of a name, in addition to the lexicon's own."""
_QUANTIFIERS: Final = _word_set(
    "any etwas bisschen einige ein eine einen einem einer irgendein irgendeine irgendeinen"
)
"""Function words before a name, in addition to the lexicon's filler words: "etwas Holzleim"."""
_LINKING_LETTERS: Final = ("", "s", "n", "e", "en", "es", "er")
"""Letters that German puts between the parts of a compound: "Boot-s-lack", "Katze-n-futter"."""
_UNITS: Final = _word_set(
    "mm cm m km g kg ml l litre litres liter w kw v ah inch zoll x pcs pieces stuck stk"
)
_MEASURE: Final = re.compile(rf"(?:[\d.,/]+(?:{'|'.join(sorted(_UNITS))}|%))+[\d.,]*")
_COMPOUND_START_MIN: Final = 3
"""Minimum length of a filler word that can start a compound: "a corn" is not an acorn."""
_TYPOS_MAX: Final = 2
"""Maximum edit distance between two spellings of a name. More would admit an extra word."""
_LETTERS_PER_TYPO: Final = 4


class CoreName(NamedTuple):
    """The product that a title names, without its remarks. All words are in lower case."""

    name: tuple[str, ...]
    """The words that name the product. Empty if the title has only filler words."""
    model: tuple[str, ...] = ()
    """The model numbers next to the name, and the words that state what the product is for."""


def core_name(
    title: str, fillers: Collection[str], vocabulary: WordNumbers | None = None
) -> CoreName:
    """Return the core name of `title`, which is taken from its first clause that names anything.

    Args:
        title: a listing title or a search.
        fillers: words, without accents, that do not identify a product, such as colours.
        vocabulary: the stems of known words. A filler word stays in the name if it starts one of
            them that is written apart, as in "black board paint".
    """
    return _parse(title, fillers, vocabulary).core


class Compounds(NamedTuple):
    """Other ways to write a title's core name, each as a modifier followed by the name."""

    by_purpose: tuple[str, ...] = ()
    """The name with its purpose first: "boat varnish" for "varnish for my boat". May be empty."""
    by_filler: tuple[str, ...] = ()
    """Such as "white wash", whose core name is "wash". Empty if no filler word is in front."""


def compounds_of(
    title: str, fillers: Collection[str], vocabulary: WordNumbers | None = None
) -> Compounds:
    """Return the compounds that `title` may stand for. The arguments are as for `core_name`."""
    core, before, purpose = _parse(title, fillers, vocabulary)
    uses = [word for word in purpose if folded(word) not in _DETERMINERS]
    uses = [word for word in uses if not _is_filler(word, fillers)]
    is_modifier = before.isalpha() and len(before) >= _COMPOUND_START_MIN
    return Compounds(
        (*uses, *core.name) if uses else (), (before, *core.name) if is_modifier else ()
    )


def spellings_of(compound: Sequence[str]) -> list[tuple[str, ...]]:
    """Return a compound written apart, and with its first two words joined in each usual way."""
    modifier, head, *rest = compound
    starts = dict.fromkeys((modifier, _stems([modifier])[0]))
    joined = (start + link + head for start in starts for link in _LINKING_LETTERS)
    return [tuple(compound), *((word, *rest) for word in joined)]


class _Parsed(NamedTuple):
    core: CoreName
    before: str = ""
    """The filler word directly before the name."""
    purpose: tuple[str, ...] = ()
    """The words after "for", as written."""


def _parse(title: str, fillers: Collection[str], vocabulary: WordNumbers | None) -> _Parsed:
    for clause in _CLAUSE_BREAK.split(lowered(title)):
        written, plain = _tokenise(clause)
        cut = next((at for at, word in enumerate(plain) if word in _PREPOSITIONS), len(plain))
        naming = [at for at in range(cut) if not _is_filler(written[at], fillers)]
        if not naming and cut < len(plain) and plain[cut] in _PURPOSES:
            naming = [at for at in range(cut) if plain[at] in _CONTAINERS]  # "bag for a theremin"
        if not naming:
            continue
        start, end = naming[0], _name_end(plain[:cut], naming[-1] + 1)
        if start and _is_split_compound(written[start - 1], written[start], vocabulary):
            start -= 1
        numbers = (plain[at] for at in range(end, cut) if _is_model_number(plain, at))
        model = words(" ".join(numbers))
        purpose: list[str] = []
        if cut < len(plain) and plain[cut] in _PURPOSES and plain[cut + 1 :] != ("sale",):
            model += _purpose_model(plain[cut + 1 :])
            purpose += takewhile(lambda word: folded(word) not in _PREPOSITIONS, written[cut + 1 :])
        core = CoreName(tuple(written[start:end]), tuple(model))
        return _Parsed(core, written[start - 1] if start else "", tuple(purpose))
    return _Parsed(CoreName(()))


def is_named_by(offered: CoreName, asked: CoreName, *, allow_typos: bool = True) -> bool:
    """Return whether the core name `offered` names the product that `asked` requests.

    The offered name may be misspelt or have extra words in front, such as a brand. If both state a
    model, one of the two must include the other.
    """
    offered_model, asked_model = set(_stems(offered.model)), set(_stems(asked.model))
    if not (offered.name and asked.name) or (
        offered_model - asked_model and asked_model - offered_model
    ):
        return False
    offered_stems, asked_stems = _stems(offered.name), _stems(asked.name)
    asked_key = "".join(asked_stems)
    for start, word in enumerate(offered.name):
        if "".join(offered_stems[start:]) == asked_key:
            return True
        if folded(word) in _LINKS or folded(word) in _IMITATIONS:
            break
    if not allow_typos or offered_stems[:-1] == asked_stems or asked_stems[:-1] == offered_stems:
        return False  # a short extra word is not a typo
    one, other = folded("".join(offered.name)), folded("".join(asked.name))
    typos_max = min(_TYPOS_MAX, max(len(one), len(other)) // _LETTERS_PER_TYPO)
    return abs(len(one) - len(other)) <= typos_max and edit_distance(one, other) <= typos_max


def is_named_by_compound(
    offered: CoreName,
    offered_compounds: Iterable[Sequence[str]],
    asked: CoreName,
    asked_compounds: Iterable[Sequence[str]],
) -> bool:
    """Return whether one core name is a compound that the other title stands for.

    No typos are allowed, because the compounds are guesses.
    """
    return any(
        is_named_by(CoreName(spelling), asked, allow_typos=False)
        for compound in offered_compounds
        for spelling in spellings_of(compound)
    ) or any(
        is_named_by(offered, CoreName(spelling), allow_typos=False)
        for compound in asked_compounds
        for spelling in spellings_of(compound)
    )


def name_endings(name: Sequence[str]) -> list[str]:
    """Return the joined stems of each ending of a core name, as `is_named_by` compares them."""
    stems = _stems(name)
    return ["".join(stems[start:]) for start in range(len(stems))]


def other_numbers(word: str) -> list[str]:
    """Return the possible irregular plurals or singulars of a word, which `stem` does not join."""
    forms = []
    if word.endswith("ves"):
        forms += [word[:-3] + "f", word[:-3] + "fe"]
    elif word.endswith(("f", "fe")):
        forms.append(word[: word.rindex("f")] + "ves")
    if plural := _UMLAUT_PLURAL.fullmatch(word):
        forms.append(plural[1] + folded(plural[2]) + plural[3])
    elif singular := _LAST_VOWEL.fullmatch(word):
        forms.append(singular[1] + singular[2].translate(_UMLAUTS) + singular[3] + "er")
    return forms


_UMLAUT_PLURAL: Final = re.compile("(.*)([äöü])(u?[^aeiouäöü]+)er")
_LAST_VOWEL: Final = re.compile("(.*?)([aou])(u?[^aeiouäöü]+)")
_UMLAUTS: Final = str.maketrans("aou", "äöü")


@lru_cache(maxsize=TITLES_CACHED)
def _tokenise(clause: str) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the words of a clause as written, and without accents.

    Hyphenated words are split, except for model numbers and words such as "clip-on".
    """
    written: list[str] = []
    for token in _ANY_KIND_OF.sub("", clause).split():
        if token.isalpha():
            written.append(token)
            continue
        parts = re.split("[-/]", token)
        is_one_word = any(map(str.isdigit, token)) or not _PREPOSITIONS.isdisjoint(parts)
        stripped = (part.strip(_PUNCTUATION) for part in ([token] if is_one_word else parts))
        written += filter(None, stripped)
    return tuple(written), tuple(map(folded, written))


def _is_filler(written: str, fillers: Collection[str]) -> bool:
    word = _naming_form(written)
    return word is None or word in fillers


@lru_cache(maxsize=WORDS_CACHED)
def _naming_form(written: str) -> str | None:
    """Return a word without its accents, or None if it is a filler word in every lexicon."""
    word = folded(written)
    is_filler = (
        any(word in group for group in (_REMARKS, _FILL_LEVELS, _CONTAINERS, _UNITS, _QUANTIFIERS))
        or any(map(str.isdigit, word))
        or (len(word) == 1 and word.isascii())
        or not words(written)
    )
    return None if is_filler else word


def _is_split_compound(first: str, second: str, vocabulary: WordNumbers | None) -> bool:
    return (
        vocabulary is not None
        and len(first) >= _COMPOUND_START_MIN
        and stem(first + second) in vocabulary
    )


def _purpose_model(purpose: Sequence[str]) -> list[str]:
    """Return the words after "for" that restrict which model of a product fits."""
    phrase = list(takewhile(lambda word: word not in _PREPOSITIONS, purpose))
    if phrase and phrase[0] in _DETERMINERS:
        phrase = [word for word in phrase[1:] if word not in _GENERAL_USES]
    return words(" ".join(phrase))


def _name_end(plain: Sequence[str], end: int) -> int:
    """Extend a name that ends before index `end` by a container that is not its packaging."""
    for at in range(end, len(plain)):
        if plain[at] in _FILL_LEVELS or plain[at] in _UNITS or _MEASURE.fullmatch(plain[at]):
            break
        if plain[at] in _CONTAINERS:
            return at + 1
    return end


def _is_model_number(plain: Sequence[str], at: int) -> bool:
    word = plain[at]
    return (
        any(map(str.isdigit, word))
        and not _MEASURE.fullmatch(word)
        and _UNITS.isdisjoint(plain[at + 1 : at + 2])
    )


def _stems(name: Sequence[str]) -> list[str]:
    """Return the stem of each word. Words in other scripts, which have no stem, are only folded."""
    parts = (folded(word).replace("-", "").replace("'", "") for word in name)
    return [stem(part) if part.isascii() else part for part in parts]
