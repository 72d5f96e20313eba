"""Fuzzy matching of typed words, such as "the ladder", "bo" or "it", against candidate names.

The module also words the "Which one?" question for an ambiguous match. `resolve` collects the
candidates.
"""

from __future__ import annotations

import unicodedata
from collections import Counter
from collections.abc import Iterable, Sequence
from difflib import get_close_matches
from itertools import islice, pairwise
from typing import TYPE_CHECKING, Final, NamedTuple

from passby.geo.lexicon.unspaced_names import is_named_in
from passby.node.api.limits import WHICH_SHOWN
from passby.node.parsing.amount_words import CONTAINERS
from passby.node.parsing.word_table_loader import lines_of, tables
from passby.protocol.i18n import gettext as _
from passby.protocol.text_folding import folded
from passby.protocol.unspaced_scripts import has_unspaced, space_out

if TYPE_CHECKING:
    from passby.node.api.parsing_types import NameMatch


class Purpose(NamedTuple):
    """The error message and hint to show when a name lookup finds nothing to act on.

    Each intended action (the `for` parameter of `GET /v1/which`) has its own.
    """

    nothing: str
    hint: str


PURPOSES: Final = {
    purpose: Purpose(*said.split(" | "))
    for purpose, said in lines_of(tables(__file__)["purposes"]).items()
}


_STOP_WORDS: Final = frozenset(
    {"a", "an", "and", "by", "for", "from", "i", "it", "my", "of", "one", "ones", "s", "that"}
    | {"the", "their", "them", "this", "to", "with", "your", "about", "her", "hers", "his", "our"}
    | {"theirs", "yours", "regarding", "der", "das", "den", "dem", "die", "ein", "eine", "einen"}
    | {"mein", "meine", "meinen", "dein", "deine", "deinen", "deins", "seine", "ihre", "uber"}
    | {"wegen", "vom", "von", "fur", "de", "het", "een", "mijn", "jouw", "over", "van", "voor"}
)
"""Stop words in English, German and Dutch, which do not help to identify a candidate."""
POINTING: Final = frozenset({"it", "this", "that", "them", "to", "for"})
"""Words such as "it" that stand in for a name when there is only one candidate."""
_ORDINALS: Final = {
    **dict.fromkeys(("first", "earliest", "oldest", "erste", "ersten", "erster", "eerste"), 0),
    **dict.fromkeys(("second", "zweite", "zweiten", "zweiter", "tweede"), 1),
    **dict.fromkeys(("third", "dritte", "dritten", "dritter", "derde"), 2),
    **dict.fromkeys(("last", "latest", "newest", "letzte", "letzten", "letzter", "laatste"), -1),
}
"""Ordinal words, each mapped to an index into the candidates sorted by proposal time."""
TYPO_SIMILARITY_MIN: Final = 0.75
"""Minimum `difflib` similarity for a word to count as a typo of another word.

This allows two swapped letters in a four-letter word.
"""
TYPO_LENGTH_MIN: Final = 4
"""Minimum length of a word that is checked for typos. Shorter words match too many others."""
_KEYWORD, _PREFIX, _INFLECTION, _EXACT = 2, 3, 4, 5
"""Scores for how well a word matches a candidate, from weakest to strongest.

The word is the brand or category, a prefix of a word in the name, an inflection of such a word, or
an exact match. A typo scores 1.
"""
ID_PREFIX_MIN: Final = 4
"""Minimum length of a word that is treated as an ID prefix. A shorter one may be a number."""


def plain_words(text: str) -> list[str]:
    """Split `text` into words, ignoring case, accents and punctuation."""
    return "".join(letter if _is_in_word(letter) else " " for letter in folded(text)).split()


def _is_in_word(letter: str) -> bool:
    """Return whether `letter` is alphanumeric or a vowel or tone mark, but not an emoji's mark."""
    return letter.isalnum() or (
        "\u0900" <= letter < "\u2000" and unicodedata.category(letter)[0] == "M"
    )


_CONTAINERS: Final = frozenset().union(*map(plain_words, CONTAINERS))
"""Words for containers, such as "jar", which the names of listings usually omit."""


class Candidate(NamedTuple):
    """An object that a typed name may refer to, such as a listing, a trade or a person.

    Attributes:
        id: the ID that other routes accept for this object.
        kind: the type of object, such as `offer`, `request`, `trade`, `quote`, `wish` (saved
            search), `ride`, `person` or `device`. `thing` is a product in the user's list of cars
            and devices (the garage), and `owned` is an inventory item.
        name: the display name.
        who: the name of the other person involved, or "" if there is none.
        detail: text that distinguishes it from candidates with the same name and person.
        gives: True if the user gives the goods to `who`, or False if they come from `who`.
        more: additional search words, such as the brand and category.
        further: more distinguishing details, in order of preference, used if `detail` is not
            unique.
        asked_ms: the time of a trade's proposal in Unix milliseconds, or 0 for other objects.
        aliases: additional words that count as much as those of the name.
        entry: for a listing whose `detail` and `further` are not filled in yet, the ID of its
            current version.
    """

    id: str
    kind: str
    name: str
    who: str = ""
    detail: str = ""
    gives: bool = False
    more: str = ""
    further: tuple[str, ...] = ()
    asked_ms: int = 0
    aliases: str = ""
    entry: bytes = b""

    def as_json(self) -> NameMatch:
        """Return the fields that are shown to the user."""
        return {
            "id": self.id,
            "kind": self.kind,
            "name": self.name,
            "who": self.who,
            "detail": self.detail,
            "gives": self.gives,
        }


def telling_words(text: str) -> list[str]:
    """Return the normalised words of `text` without stop words such as "the" and "my"."""
    return [word for word in plain_words(text) if word not in _STOP_WORDS]


class BestNamed(NamedTuple):
    """The candidates that best match the user's words.

    Attributes:
        found: the best matches. If there were no words, all candidates match.
        is_guess: a word matched only loosely, so the user must confirm the result.
    """

    found: list[Candidate]
    is_guess: bool


def required_words(words: Sequence[str]) -> list[str]:
    """Return those of `words` that a candidate must match. A container such as "jar" need not."""
    return [word for word in words if word not in _CONTAINERS] or list(words)


def named_by(words: Sequence[str], among: Iterable[Candidate]) -> BestNamed:
    """Return the candidates that match all of `words` and have the highest score."""
    scored = [(_match_score(words, candidate), candidate) for candidate in among]
    best = max((score for score, _ in scored), default=0)
    return BestNamed(
        [candidate for score, candidate in scored if score == best > 0], best < 2 * _PREFIX
    )


def placed(words: Sequence[str], among: Iterable[Candidate]) -> BestNamed:
    """Select a trade by an ordinal, as in "the first" or "bo's second", in order of proposal.

    The result is empty if `words` do not have exactly one ordinal, or no trade is at that position.
    """
    indexes = [_ORDINALS[word] for word in words if word in _ORDINALS]
    match = named_by([word for word in words if word not in _ORDINALS], among)
    by_time = sorted(match.found, key=lambda candidate: candidate.asked_ms)
    if len(indexes) != 1 or not by_time or not by_time[0].asked_ms or indexes[0] >= len(by_time):
        return BestNamed([], is_guess=False)
    return match._replace(found=[by_time[indexes[0]]])


def mentioned(text: str, among: Iterable[Candidate]) -> list[Candidate]:
    """Return the candidates with the most words of their name occurring anywhere in `text`.

    Ties are broken by the name of the other person. Candidates that are not mentioned at all are
    never returned.
    """
    text_words = telling_words(text)

    def count(name: str) -> int:
        return sum(
            any(_is_same_word(word, name_word) for word in text_words)
            for name_word in telling_words(name)
        )

    scored = [((count(candidate.name), count(candidate.who)), candidate) for candidate in among]
    best = max((score for score, _ in scored), default=(0, 0))
    return [candidate for score, candidate in scored if score == best > (0, 0)]


def _is_same_word(word: str, other: str) -> bool:
    return word == other or _are_inflections(word, other)


def is_surely_named(words: Sequence[str], among: Iterable[Candidate]) -> bool:
    """Return whether `words` clearly name at least one candidate.

    A single word may be a prefix of a word in the name. Several words must each match a whole word
    or an inflection.
    """
    min_score = _INFLECTION if len(words) > 1 else _PREFIX
    return any(_match_score(words, candidate) >= 2 * min_score for candidate in among)


def _match_score(words: Sequence[str], candidate: Candidate) -> int:
    """Score a candidate by the worst match among `words`, or return 0 if any word has no match."""
    name_words, extra_words = plain_words(candidate.name), plain_words(candidate.more)
    all_words = [*name_words, *plain_words(f"{candidate.who} {candidate.aliases}")]
    worst = _KEYWORD if _names_only_what_it_fits(words, candidate) else _EXACT
    for word in words:
        score = _word_score(word, all_words, extra_words, candidate.id)
        if not score and word in _CONTAINERS and not _CONTAINERS.issuperset(words):
            score = _PREFIX  # "the jam jars" matches a listing called "jam"
        worst = min(worst, score)
        if not worst:
            return 0
    unspaced_words = " ".join(filter(has_unspaced, words))
    if worst == _KEYWORD and is_named_in(" ".join(name_words), unspaced_words):
        worst = _PREFIX  # the title is about this product, not about an accessory for it
    # Bonus for a complete name, so that "sofa" prefers "sofa" and the swap "sofa + honey" to "sofa
    # cover".
    lot_names = (plain_words(lot_name) for lot_name in candidate.name.split(" + "))
    return 2 * worst + bool(words and any(set(lot_words) <= set(words) for lot_words in lot_names))


def _names_only_what_it_fits(words: Sequence[str], candidate: Candidate) -> bool:
    """Return whether `words` are like "Volvo" for the item "brake fluid for Volvo V70"."""
    if candidate.kind != "owned" or not words:
        return False
    from passby.node.parsing.compatibility import without_targets

    head = without_targets(candidate.name)
    return head != candidate.name and not any(
        _word_score(word, plain_words(f"{head} {candidate.aliases}"), (), candidate.id)
        for word in words
    )


def _word_score(
    word: str, name_words: Sequence[str], extra_words: Sequence[str], candidate_id: str
) -> int:
    if word in name_words or (len(word) >= ID_PREFIX_MIN and candidate_id.startswith(word)):
        return _EXACT
    if any(_are_inflections(word, name_word) for name_word in name_words):
        return _INFLECTION
    if has_unspaced(word) and word in " ".join(name_words):
        return _KEYWORD
    if len(word) > 1 and any(name_word.startswith(word) for name_word in name_words):
        return _PREFIX
    if word in extra_words or word in space_out(" ".join(name_words)).split():
        return _KEYWORD
    return int(
        len(word) >= TYPO_LENGTH_MIN
        and bool(get_close_matches(word, name_words, 1, TYPO_SIMILARITY_MIN))
    )


def _are_inflections(word: str, other: str) -> bool:
    """Return whether two words differ only by a final "s" or "e", as plurals and genitives do."""
    return any(
        short + end == long for short, long in ((word, other), (other, word)) for end in "se"
    )


def told_apart(found: Sequence[Candidate]) -> list[Candidate]:
    """Return the candidates, extending each `detail` until those with the same name differ."""
    counts = Counter(
        description
        for candidate in {candidate.id: candidate for candidate in found}.values()
        for description in _descriptions(candidate)
    )
    return [candidate._replace(detail=_unique_detail(candidate, counts)) for candidate in found]


def _descriptions(candidate: Candidate) -> list[tuple[str, ...]]:
    """Return a candidate's name, person and detail, followed by ever more of its `further`."""
    start = (folded(candidate.name), candidate.who, candidate.detail)
    return [start + candidate.further[:length] for length in range(len(candidate.further) + 1)]


def _unique_detail(candidate: Candidate, counts: Counter[tuple[str, ...]]) -> str:
    """Return `detail` with each further detail that rules out a namesake, and the ID if needed."""
    alike = [counts[description] for description in _descriptions(candidate)]
    details = [candidate.detail]
    details += (
        further
        for further, (before, after) in zip(candidate.further, pairwise(alike), strict=True)
        if after < before
    )
    if alike[-1] > 1:
        details.append(candidate.id[:8])
    return ", ".join(filter(None, details))


def _is_namesake(candidate: Candidate, other: Candidate) -> bool:
    """Return whether two different candidates have the same name and the same other person."""
    return candidate.id != other.id and (folded(candidate.name), candidate.who) == (
        folded(other.name),
        other.who,
    )


def question(found: Sequence[Candidate], typed: str) -> str:
    """Return a question that asks the user to choose a candidate, or to confirm the only one."""
    if len(found) == 1:
        return _("Did you mean {one}?", one=_describe(found[0]))
    names, people = (
        {folded(candidate.name) for candidate in found},
        {candidate.who for candidate in found},
    )
    shown = found[:WHICH_SHOWN]
    if len(names) > 1:
        phrases = [_describe_among(candidate, found) for candidate in shown]
        return _("Which one? {choice}?", choice=_join_phrases(phrases, len(found), _("or")))
    query = " ".join(word for word in typed.split() if telling_words(word))
    subject = _one_line(query or found[0].name)
    if len(people) == 1:
        phrases = [_describe_by_detail(candidate) for candidate in shown]
    else:
        phrases = [
            _describe_by_person(candidate)
            if len(people) == len(found)
            else _describe_among(candidate, found)
            for candidate in shown
        ]
    choice = _join_phrases(phrases, len(found), _("or"))
    return _("Which {what}? {choice}?", what=subject, choice=choice[0].upper() + choice[1:])


def known(found: Sequence[Candidate]) -> str:
    """Return a sentence that lists the candidates, as a hint after a name matched nothing."""
    return _(
        "You can choose from {list}.",
        list=_join_phrases(map(_describe, found), len(found), _("and")),
    )


def _describe(candidate: Candidate) -> str:
    fields = {"name": _one_line(candidate.name), "who": _one_line(candidate.who)}
    if not candidate.who:
        return _("“{name}”", **fields)
    return (
        _("“{name}” for {who}", **fields) if candidate.gives else _("“{name}” from {who}", **fields)
    )


def _describe_among(candidate: Candidate, candidates: Sequence[Candidate]) -> str:
    """Describe a candidate, adding its detail if another has the same name and person."""
    has_namesake = any(_is_namesake(candidate, other) for other in candidates)
    return (
        f"{_describe(candidate)} ({_one_line(candidate.detail)})"
        if has_namesake
        else _describe(candidate)
    )


def _describe_by_person(candidate: Candidate) -> str:
    person = _one_line(candidate.who)
    return (
        _("the one for {who}", who=person)
        if candidate.gives
        else _("the one from {who}", who=person)
    )


def _describe_by_detail(candidate: Candidate) -> str:
    """Format a candidate's name, followed by its detail or else its ID prefix in brackets."""
    return f"“{_one_line(candidate.name)}” ({_one_line(candidate.detail) or candidate.id[:8]})"


def _join_phrases(phrases: Iterable[str], total: int, conjunction: str) -> str:
    """Join the first `WHICH_SHOWN` of `total` phrases, ending in "N more" if any are left over."""
    visible = list(islice(phrases, WHICH_SHOWN))
    if total > len(visible):
        visible.append(_("{number} more", number=total - len(visible)))
    return (
        visible[0]
        if len(visible) == 1
        else f"{', '.join(visible[:-1])}, {conjunction} {visible[-1]}"
    )


def _one_line(text: str) -> str:
    """Collapse whitespace, so that a name chosen by someone else fits into a sentence."""
    return " ".join(text.split())
