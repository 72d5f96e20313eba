"""Fuzzy matching of typed words, such as "the ladder", "bo" or "it", against candidate names.

The module also words the "Which one?" question for an ambiguous match. `resolve` collects the
candidates.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from difflib import get_close_matches
from typing import Final, NamedTuple

from passby.node.api.limits import WHICH_SHOWN
from passby.node.parsing.amount_words import CONTAINERS
from passby.node.parsing.table_loader import lines_of, tables
from passby.protocol.i18n import gettext as _
from passby.protocol.text_folding import folded


class Purpose(NamedTuple):
    """The error message and hint for a purpose of `GET /v1/which` that has no candidates."""

    nothing: str
    hint: str


PURPOSES: Final = {
    purpose: Purpose(*said.split(" | "))
    for purpose, said in lines_of(tables(__file__)["purposes"]).items()
}


_UNSAID: Final = frozenset(
    {"a", "an", "and", "by", "for", "from", "i", "it", "my", "of", "one", "ones", "s", "that"}
    | {"the", "their", "them", "this", "to", "with", "your", "about", "her", "hers", "his", "our"}
    | {"theirs", "yours", "regarding", "der", "das", "den", "dem", "die", "ein", "eine", "einen"}
    | {"mein", "meine", "meinen", "dein", "deine", "deinen", "deins", "seine", "ihre", "uber"}
    | {"wegen", "vom", "von", "fur", "de", "het", "een", "mijn", "jouw", "over", "van", "voor"}
)
"""Stop words in English, German and Dutch, which do not help to identify a candidate."""
POINTING: Final = frozenset({"it", "this", "that", "them", "to", "for"})
"""Words such as "it" that stand in for a name when there is only one candidate."""
_PLACES: Final = {
    **dict.fromkeys(("first", "earliest", "oldest", "erste", "ersten", "erster", "eerste"), 0),
    **dict.fromkeys(("second", "zweite", "zweiten", "zweiter", "tweede"), 1),
    **dict.fromkeys(("third", "dritte", "dritten", "dritter", "derde"), 2),
    **dict.fromkeys(("last", "latest", "newest", "letzte", "letzten", "letzter", "laatste"), -1),
}
"""Ordinal words, each mapped to an index into the candidates sorted by proposal time."""
_ALIKE: Final = 0.75
"""Minimum `difflib` similarity for a word to count as a typo of another word.

This allows two swapped letters in a four-letter word.
"""
_TYPO_MIN: Final = 4
"""Minimum length of a word that is checked for typos. Shorter words match too many others."""
_BESIDE, _PREFIX, _FORM, _WHOLE = 2, 3, 4, 5
"""Scores for how well a word matches a candidate, from weakest to strongest.

The word is the brand or category, a prefix of a word in the name, an inflection of such a word, or
an exact match. A typo scores 1.
"""
_ID_MIN: Final = 4
"""Minimum length of a word that is treated as an ID prefix. A shorter one may be a number."""


def plain_words(text: str) -> list[str]:
    """Split `text` into words, ignoring case, accents and punctuation."""
    return "".join(letter if letter.isalnum() else " " for letter in folded(text)).split()


_CONTAINERS: Final = frozenset().union(*map(plain_words, CONTAINERS))
"""Words for containers, such as "jar", which the names of listings usually omit."""


class Candidate(NamedTuple):
    """An object that a typed name may refer to, such as a listing, a trade or a person.

    Attributes:
        id: the ID that other routes accept for this object.
        kind: the type of object, such as `offer`, `request`, `trade`, `quote`, `wish`, `ride`,
            `person` or `device`. `thing` is a product in the garage, and `owned` is an inventory
            item.
        name: the display name.
        who: the name of the other person involved, or "" if there is none.
        detail: text that distinguishes it from candidates with the same name and person.
        gives: True if the user gives the goods to `who`, or False if they come from `who`.
        more: additional search words, such as the brand and category.
        further: more distinguishing details, in order of preference, used if `detail` is not
            unique.
        asked_ms: the time of a trade's proposal in Unix milliseconds, or 0 for other objects.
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


def telling_words(text: str) -> list[str]:
    """Return the normalised words of `text` without stop words such as "the" and "my"."""
    return [word for word in plain_words(text) if word not in _UNSAID]


class BestNamed(NamedTuple):
    """The candidates that best match the user's words.

    Attributes:
        found: the best matches. If there were no words, all candidates match.
        is_guess: a word matched only loosely, so the user must confirm the result.
    """

    found: list[Candidate]
    is_guess: bool


def named_by(words: Sequence[str], among: Iterable[Candidate]) -> BestNamed:
    """Return the candidates that match all of `words` and have the highest score."""
    found = [(_likeness(words, one), one) for one in among]
    best = max((likeness for likeness, _ in found), default=0)
    return BestNamed([one for likeness, one in found if likeness == best > 0], best < 2 * _PREFIX)


def placed(words: Sequence[str], among: Iterable[Candidate]) -> BestNamed:
    """Select a candidate by an ordinal, as in "the first" or "bo's second", by proposal time.

    The result is empty if `words` do not have exactly one ordinal, or no trade is at that position.
    """
    places = [_PLACES[word] for word in words if word in _PLACES]
    named = named_by([word for word in words if word not in _PLACES], among)
    asked = sorted(named.found, key=lambda one: one.asked_ms)
    if len(places) != 1 or not asked or not asked[0].asked_ms or places[0] >= len(asked):
        return BestNamed([], is_guess=False)
    return named._replace(found=[asked[places[0]]])


def mentioned(text: str, among: Iterable[Candidate]) -> list[Candidate]:
    """Return the candidates with the most words of their name occurring anywhere in `text`.

    Ties are broken by the name of the other person. Candidates that are not mentioned at all are
    never returned.
    """
    said = telling_words(text)

    def count(name: str) -> int:
        return sum(any(_are_one(word, each) for word in said) for each in telling_words(name))

    found = [((count(one.name), count(one.who)), one) for one in among]
    best = max((much for much, _ in found), default=(0, 0))
    return [one for much, one in found if much == best > (0, 0)]


def _are_one(word: str, other: str) -> bool:
    return word == other or _are_forms(word, other)


def is_surely_named(words: Sequence[str], among: Iterable[Candidate]) -> bool:
    """Return whether `words` clearly name at least one candidate.

    A single word may be a prefix of a word in the name. Several words must each match a whole word
    or an inflection.
    """
    least = _FORM if len(words) > 1 else _PREFIX
    return any(_likeness(words, one) >= 2 * least for one in among)


def _likeness(words: Sequence[str], one: Candidate) -> int:
    """Score a candidate by the worst match among `words`, or return 0 if any word has no match."""
    name, more = plain_words(one.name), plain_words(one.more)
    called, worst = [*name, *plain_words(one.who)], _WHOLE
    for word in words:
        fit = _fit(word, called, more, one.id)
        if not fit and word in _CONTAINERS and not _CONTAINERS.issuperset(words):
            fit = _PREFIX  # "the jam jars" matches a listing called "jam"
        worst = min(worst, fit)
        if not worst:
            return 0
    # Bonus for a complete name, so that "sofa" prefers "sofa" and the swap "sofa + honey" to "sofa
    # cover".
    things = (plain_words(thing) for thing in one.name.split(" + "))
    return 2 * worst + bool(words and any(set(thing) <= set(words) for thing in things))


def _fit(word: str, name: Sequence[str], more: Sequence[str], identity: str) -> int:
    if word in name or (len(word) >= _ID_MIN and identity.startswith(word)):
        return _WHOLE
    if any(_are_forms(word, each) for each in name):
        return _FORM
    if len(word) > 1 and any(each.startswith(word) for each in name):
        return _PREFIX
    if word in more:
        return _BESIDE
    return int(len(word) >= _TYPO_MIN and bool(get_close_matches(word, name, 1, _ALIKE)))


def _are_forms(word: str, other: str) -> bool:
    """Return whether two words differ only by a final "s" or "e", as plurals and genitives do."""
    return any(
        short + end == long for short, long in ((word, other), (other, word)) for end in "se"
    )


def told_apart(found: Sequence[Candidate]) -> list[Candidate]:
    """Return the candidates, extending each `detail` until namesakes can be distinguished."""
    return [
        one._replace(detail=_detail(one, [each for each in found if _is_twin(each, one)]))
        for one in found
    ]


def _detail(one: Candidate, twins: Sequence[Candidate]) -> str:
    told, alike = [one.detail], [each for each in twins if each.detail == one.detail]
    for at, further in enumerate(one.further):
        still = [each for each in alike if each.further[at : at + 1] == (further,)]
        if len(still) < len(alike):
            told.append(further)
        alike = still
    if alike:
        told.append(one.id[:8])
    return ", ".join(filter(None, told))


def _is_twin(one: Candidate, other: Candidate) -> bool:
    """Return whether two different candidates have the same name and the same other person."""
    return one.id != other.id and (folded(one.name), one.who) == (
        folded(other.name),
        other.who,
    )


def question(found: Sequence[Candidate], typed: str) -> str:
    """Return a question that asks the user to choose a candidate, or to confirm the only one."""
    if len(found) == 1:
        return _("Did you mean {one}?", one=_said(found[0]))
    names, people = {folded(one.name) for one in found}, {one.who for one in found}
    if len(names) > 1:
        told = [_told(one, found) for one in found]
        return _("Which one? {choice}?", choice=_row(told, _("or")))
    telling = " ".join(word for word in typed.split() if telling_words(word))
    what = _one_line(telling or found[0].name)
    if len(people) == 1:
        told = [_detailed(one) for one in found]
    else:
        told = [_person(one) if len(people) == len(found) else _told(one, found) for one in found]
    choice = _row(told, _("or"))
    return _("Which {what}? {choice}?", what=what, choice=choice[0].upper() + choice[1:])


def known(found: Sequence[Candidate]) -> str:
    """Return a sentence that lists the candidates, as a hint after a name matched nothing."""
    return _("There is {list}.", list=_row([_said(one) for one in found], _("and")))


def _said(one: Candidate) -> str:
    told = {"name": _one_line(one.name), "who": _one_line(one.who)}
    if not one.who:
        return _("“{name}”", **told)
    return _("“{name}” for {who}", **told) if one.gives else _("“{name}” from {who}", **told)


def _told(one: Candidate, found: Sequence[Candidate]) -> str:
    """Describe a candidate, adding its detail if another has the same name and person."""
    is_like_another = any(_is_twin(one, other) for other in found)
    return f"{_said(one)} ({_one_line(one.detail)})" if is_like_another else _said(one)


def _person(one: Candidate) -> str:
    who = _one_line(one.who)
    return _("the one for {who}", who=who) if one.gives else _("the one from {who}", who=who)


def _detailed(one: Candidate) -> str:
    """Format a candidate's name, followed by its detail or else its ID prefix in brackets."""
    return f"“{_one_line(one.name)}” ({_one_line(one.detail) or one.id[:8]})"


def _row(told: Sequence[str], joining: str) -> str:
    """Join up to `WHICH_SHOWN` phrases into a list, ending in "N more" if any are left over."""
    shown = list(told[:WHICH_SHOWN])
    if len(told) > len(shown):
        shown.append(_("{number} more", number=len(told) - len(shown)))
    return shown[0] if len(shown) == 1 else f"{', '.join(shown[:-1])}, {joining} {shown[-1]}"


def _one_line(text: str) -> str:
    """Collapse whitespace, so that a name chosen by someone else fits into a sentence."""
    return " ".join(text.split())
