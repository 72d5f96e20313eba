"""Which one is meant by “the ladder”, “bo” or “it”: words against names, and what to ask then."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from difflib import get_close_matches
from typing import Final, NamedTuple

from passby.node.api.limits import WHICH_SHOWN
from passby.node.parsing.amount_words import CONTAINERS
from passby.node.parsing.table_loader import lines_of, tables
from passby.protocol.i18n import gettext as _
from passby.protocol.text_folding import folded

# What `GET /v1/which` is asked for, and what it answers where there is nothing for that.


class Purpose(NamedTuple):
    """What there may be nothing for, in words, and where to look."""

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
"""Words that say nothing about which one is meant."""
POINTING: Final = frozenset({"it", "this", "that", "them", "to", "for"})
"""Words that stand for the only one there is."""
_PLACES: Final = {
    **dict.fromkeys(("first", "earliest", "oldest", "erste", "ersten", "erster", "eerste"), 0),
    **dict.fromkeys(("second", "zweite", "zweiten", "zweiter", "tweede"), 1),
    **dict.fromkeys(("third", "dritte", "dritten", "dritter", "derde"), 2),
    **dict.fromkeys(("last", "latest", "newest", "letzte", "letzten", "letzter", "laatste"), -1),
}
"""Words for one of those who have asked, and which of them that is."""
_ALIKE: Final = 0.75
"""How much of a word must be right for a typing error: two letters of four may be swapped."""
_TYPO_MIN: Final = 4
"""Characters of a word in which a typing error is looked for: shorter ones are all alike."""
_BESIDE, _PREFIX, _FORM, _WHOLE = 2, 3, 4, 5
"""How well a word fits: it is the brand or the category, begins a word of the name, is another form
of one, or is one. A typing error is 1."""
_ID_MIN: Final = 4
"""Characters of an id that are taken for one: fewer may be a number in a name."""


def plain_words(text: str) -> list[str]:
    """Return the words of a text without case, accents and what stands between them."""
    return "".join(letter if letter.isalnum() else " " for letter in folded(text)).split()


_CONTAINERS: Final = frozenset().union(*map(plain_words, CONTAINERS))
"""Words for what goods are counted in, which their names leave out."""


class Candidate(NamedTuple):
    """Something that a command may be about.

    Attributes:
        id: what the other routes take.
        kind: `offer`, `request`, `trade`, `quote`, `wish`, `ride`, `person`, `device`; `thing` in
            the garage, `owned` for what somebody has.
        name: what it is called.
        who: the other person, empty where there is none.
        detail: what tells it from another of the same name and person.
        gives: `who` gets it from this person; otherwise it comes from them.
        more: further words by which it may be known.
        further: what else may tell it from another, the plainest first.
        asked_ms: when it was asked for, Unix milliseconds; 0 where nobody asks.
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
    """Return the words of a text that say which one is meant."""
    return [word for word in plain_words(text) if word not in _UNSAID]


class BestNamed(NamedTuple):
    """The candidates that some words name best.

    Attributes:
        found: all of them where there is no word.
        is_guess: a word is only nearly one of theirs, so that they must be asked about.
    """

    found: list[Candidate]
    is_guess: bool


def named_by(words: Sequence[str], among: Iterable[Candidate]) -> BestNamed:
    """Return the candidates that the words name best."""
    found = [(_likeness(words, one), one) for one in among]
    best = max((likeness for likeness, _ in found), default=0)
    return BestNamed([one for likeness, one in found if likeness == best > 0], best < 2 * _PREFIX)


def placed(words: Sequence[str], among: Iterable[Candidate]) -> BestNamed:
    """Return the one that “the first” means, or “bo's second”: in the order of the asking."""
    places = [_PLACES[word] for word in words if word in _PLACES]
    named = named_by([word for word in words if word not in _PLACES], among)
    asked = sorted(named.found, key=lambda one: one.asked_ms)
    if len(places) != 1 or not asked or not asked[0].asked_ms or places[0] >= len(asked):
        return BestNamed([], is_guess=False)
    return named._replace(found=[asked[places[0]]])


def mentioned(text: str, among: Iterable[Candidate]) -> list[Candidate]:
    """Return those of whose name, or else of whose person, most stands somewhere in a text."""
    said = telling_words(text)

    def count(name: str) -> int:
        return sum(any(_are_one(word, each) for word in said) for each in telling_words(name))

    found = [((count(one.name), count(one.who)), one) for one in among]
    best = max((much for much, _ in found), default=(0, 0))
    return [one for much, one in found if much == best > (0, 0)]


def _are_one(word: str, other: str) -> bool:
    return word == other or _are_forms(word, other)


def is_surely_named(words: Sequence[str], among: Iterable[Candidate]) -> bool:
    """Tell whether one is called so: several words whole, or one that begins its name."""
    least = _FORM if len(words) > 1 else _PREFIX
    return any(_likeness(words, one) >= 2 * least for one in among)


def _likeness(words: Sequence[str], one: Candidate) -> int:
    """Return how well the worst of the words fits; 0: one of them does not at all."""
    name, more = plain_words(one.name), plain_words(one.more)
    called, worst = [*name, *plain_words(one.who)], _WHOLE
    for word in words:
        fit = _fit(word, called, more, one.id)
        if not fit and word in _CONTAINERS and not _CONTAINERS.issuperset(words):
            fit = _PREFIX  # "the jam jars" are what is called jam
        worst = min(worst, fit)
        if not worst:
            return 0
    # Whoever says “sofa” means the sofa, and not the sofa cover; but also “sofa + honey”.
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
    """Tell whether two words differ in a plural or a genitive: ladders, Bo's typed as “bos”."""
    return any(
        short + end == long for short, long in ((word, other), (other, word)) for end in "se"
    )


def told_apart(found: Sequence[Candidate]) -> list[Candidate]:
    """Return the candidates, with as much detail as tells those of one name and person apart."""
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
    """Tell whether two differ neither in name nor in person."""
    return one.id != other.id and (folded(one.name), one.who) == (
        folded(other.name),
        other.who,
    )


def question(found: Sequence[Candidate], typed: str) -> str:
    """Return the question which of several is meant, or whether the only one is."""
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
    """Return what there is, for whoever has named something else."""
    return _("There is {list}.", list=_row([_said(one) for one in found], _("and")))


def _said(one: Candidate) -> str:
    told = {"name": _one_line(one.name), "who": _one_line(one.who)}
    if not one.who:
        return _("“{name}”", **told)
    return _("“{name}” for {who}", **told) if one.gives else _("“{name}” from {who}", **told)


def _told(one: Candidate, found: Sequence[Candidate]) -> str:
    """Return a thing, with its detail where another has the same name and person."""
    is_like_another = any(_is_twin(one, other) for other in found)
    return f"{_said(one)} ({_one_line(one.detail)})" if is_like_another else _said(one)


def _person(one: Candidate) -> str:
    who = _one_line(one.who)
    return _("the one for {who}", who=who) if one.gives else _("the one from {who}", who=who)


def _detailed(one: Candidate) -> str:
    """Return a thing with what tells it from another of the same name and person."""
    return f"“{_one_line(one.name)}” ({_one_line(one.detail) or one.id[:8]})"


def _row(told: Sequence[str], joining: str) -> str:
    """Return the first of them in a row, and how many more there are."""
    shown = list(told[:WHICH_SHOWN])
    if len(told) > len(shown):
        shown.append(_("{number} more", number=len(told) - len(shown)))
    return shown[0] if len(shown) == 1 else f"{', '.join(shown[:-1])}, {joining} {shown[-1]}"


def _one_line(text: str) -> str:
    """Return a name of others as part of a sentence."""
    return " ".join(text.split())
