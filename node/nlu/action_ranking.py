"""Which step a clause means, among those that can be taken now.

Each step is as likely as the deeds that say it, times how well the words name its thing and its
person. So "no, 70" is a price for who has named one, and "Sunday is fine" a yes to who has asked
for that day.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final, NamedTuple

from passby.node.nlu import reply_words as known
from passby.node.nlu.action_argv import StepLine, line_alone, line_for
from passby.node.nlu.clause import name_stems, stem
from passby.node.nlu.dialogue_context import STEPS_OF_LOTS
from passby.node.nlu.phrase_matcher import plain
from passby.node.parsing.table_loader import lines_of, tables, words

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from passby.node.nlu.clause import Clause
    from passby.node.nlu.dialogue_context import Subject
    from passby.node.nlu.parser import KnownHere
    from passby.node.parsing.datetime_grammar import Now

_TABLES: Final = tables(__file__)
_SAID_BY: Final = {
    step: {deed: float(share) for deed, share in (one.split("=") for one in deeds.split())}
    for step, deeds in lines_of(_TABLES["said_by"]).items()
}
_ALONE: Final = words(_TABLES["alone"])
_DEFINITE: Final = words(_TABLES["definite"])
_AWAITED: Final = words("accept decline agree take refuse counter")
"""Steps for which the other side waits."""

UNNAMED: Final = 0.55
"""How well words fit a thing, or a person, that they do not name while they name no other."""
NEARLY: Final = 0.6
"""How surely two names must mean one thing: a bike, a child's bicycle."""
_MORE: Final = 2.0
"""What each of these is worth: somebody waits; sum or day are theirs; it was spoken of just now."""


class Situation(NamedTuple):
    """What a sentence is read against.

    Attributes:
        subjects: all that it can be about.
        same: tells how surely two names mean one thing, 0 to 1.
        now: from when "tomorrow" counts.
        home: what the home knows.
    """

    subjects: Sequence[Subject]
    same: Callable[[str, str], float]
    now: Now
    home: KnownHere


class StepChoice(NamedTuple):
    """One thing that a clause may mean.

    Attributes:
        step: what is done; a deed of the reader where there is no subject.
        subject: what it is about; None if the words mean the same whatever is open.
        likely: compared with others.
        said: how likely the words say this step, whatever it is about.
        told: its command line.
    """

    step: str
    subject: Subject | None
    likely: float
    said: float
    told: StepLine


def choices(said: Clause, around: Situation, before: Subject | None = None) -> list[StepChoice]:
    """Return what a clause may mean, the likeliest first.

    Args:
        said: the clause.
        around: what is open.
        before: what the clause before it was about.
    """
    if before and before.who and not said.people:
        said = said._replace(people=frozenset([before.who] if said.has(known.HIM) else []))
    stems = set(map(stem, said.bare))
    there = {one.name for one in around.subjects}
    names = {name: _names(said, stems, name, around) for name in there}
    last = max((one for one in around.subjects if one.is_unanswered), key=_at, default=None)
    best = max(names.values(), default=0)
    found = _alone(said, around, is_there=best >= NEARLY and _is_definite(said))
    asked_for = {one.name for one in around.subjects if one.steps & _AWAITED}
    messages: list[StepChoice] = []
    for one in _worth_a_look(said, around.subjects, names):
        person = _person_fits(said, one, before)
        # Who wants a thing is who has asked for it; only then who looks for the like.
        for step in (
            sorted(one.steps - {"matches"} if one.name in asked_for else one.steps)
            if person
            else ()
        ):
            fit = _thing_fits(said, one, step, names[one.name], best)
            if one == before and not best and (step in ("say", "ask") or not said.things):
                fit = 1 if step == "say" else _MORE  # "and paid", "and ask if it has nuts"
            chance = _chance(said, step, one, is_named=bool(names[one.name])) if fit else 0
            told = line_for(step, one, said, around.now, around.home) if chance > _FAINT else None
            if told is None:
                continue
            if step == "buy" and not names[one.name]:  # it may be theirs by another name
                told = told._replace(is_sure=False)
            waits = step in _AWAITED or (step == "later" and one.day_ms is not None) / 2
            more = (one.is_unanswered + (one is last)) / 2 if told.is_words else waits
            is_early = step in ("got_paid", "paid") and "cancel" in one.steps
            if is_early and not (before or names[one.name] or told.is_theirs):
                more -= 1  # money is rather for what was handed over
            likely = chance * fit * person * _MORE ** (told.is_theirs + more)
            (messages if told.is_words else found).append(
                StepChoice(step, one, likely, chance, told)
            )
    # Words for one person are one choice: they go to the thing of whose name they have a word, else
    # where the two have spoken last.
    touched = set() if best else set(filter(said.names, there))
    messages.sort(
        key=lambda one: (
            one.subject is not None and one.subject.name in touched,
            one.likely,
            _at(one.subject),
        )
    )
    found += {one.subject and one.subject.who: one for one in messages}.values()
    found.sort(key=lambda one: -one.likely)
    return [one for at, one in enumerate(found) if all(not _is_same(one, it) for it in found[:at])]


_FAINT: Final = 0.02
"""A step that is less likely than this is not looked at."""


LOTS_MAX: Final = 8
"""Offers or requests of one kind that a clause is tried with: each try reads it anew."""


def _worth_a_look(
    said: Clause, subjects: Sequence[Subject], names: dict[str, float]
) -> Iterator[Subject]:
    """Yield all that is between people, and of the lots those that are named best."""
    yield from (one for one in subjects if one.kind not in STEPS_OF_LOTS)
    for kind in STEPS_OF_LOTS:
        lots = [one for one in subjects if one.kind == kind]
        lots.sort(key=lambda one: (one.who not in said.people, -names[one.name]))
        yield from lots[:LOTS_MAX]


def _at(one: Subject | None) -> int:
    return one.at_ms if one else 0


def _is_same(one: StepChoice, other: StepChoice) -> bool:
    return bool(one.told.line) and one.told.line == other.told.line


def _alone(said: Clause, around: Situation, *, is_there: bool) -> list[StepChoice]:
    """Return the choice that the words are about nothing that is there.

    Where they may as well offer a thing as ask for it, there is one for each.
    """
    deeds = {deed: chance for deed, chance in said.deeds.items() if deed.split(":")[0] in _ALONE}
    deed, likeliest = max(deeds, key=deeds.__getitem__), max(said.deeds, key=said.deeds.__getitem__)
    chance = sum(one for one in deeds.values() if one > _FAINT)
    likely = chance * (UNNAMED if said.people else 1) * UNNAMED
    if is_there and deed in ("request", "borrow", "status"):
        likely *= UNNAMED / _MORE  # "the ladder" is the one that is on offer
    if likeliest not in _WORDS and said.deeds[likeliest] * _REFUSED > likely:
        # A step that is clearly said and cannot be taken: its command says why not.
        deed, chance = likeliest, said.deeds[likeliest]
        likely = chance * _REFUSED
    sides = [sum(said.deeds[one] for one in side) for side in (_HAVING, _WANTING | _TAKING)]
    is_torn = deed in _HAVING | _WANTING and min(sides) * _MORE > max(sides)
    other = max(sorted(_WANTING if deed in _HAVING else _HAVING), key=said.deeds.__getitem__)
    return [
        StepChoice(one, None, likely, chance, told._replace(is_sure=not is_torn))
        for one in ([deed, other] if is_torn else [deed])
        for told in [line_alone(one, said, around.now, around.home)]
    ]


_REFUSED: Final = 0.12
_HAVING: Final = words("sell give lend seats")
_WANTING: Final = words("request borrow ride")
_TAKING: Final = words("buy bid")
_WORDS: Final = words("say answer none unclear")


def _chance(said: Clause, step: str, one: Subject, *, is_named: bool) -> float:
    """Return how likely the words say a step."""
    shares = _SAID_BY.get(f"{step} {one.kind}") or _SAID_BY[step]
    is_other = (
        said.prices
        or said.numbers
        or (said.things and not is_named and said.deeds["buy"] > UNNAMED)
    )
    # "No, it has none" answers a question that came after a price, and not that price.
    is_told = one.is_unanswered and one.kind != "trade" and said.deeds["answer"] > UNNAMED
    is_told = is_told and not (said.prices or said.numbers or said.has(known.TOO_LITTLE))
    if is_told and step in _AWAITED:
        return 0
    is_waiting = one.steps & _AWAITED and not is_told
    if step == "got_paid" and said.bare[0] in known.HIM | (set() if said.people else {"paid"}):
        shares = shares | {"paid": 1}  # "he paid cash", "paid the sled"
    if step == "say" and one.is_unanswered and not (is_waiting or is_other):
        shares = shares | _SAID_BY["reply"]  # a yes or no to their question
        if is_named and "later" in one.steps:
            shares["later"] = 0  # another day for this very thing is a step
    if step == "receive" and said.amounts and said.has(known.ONLY):
        shares = shares | {"dispute": 1}  # that less has come is a step of its own
    if step == "bid" and one.who in said.people:
        shares = shares | {"accept": 1}  # a price that they have named in words alone
    if step == "buy" and (said.people or _is_definite(said)):
        shares = shares | _SAID_BY["theirs"]
    if step == "edit" and _is_definite(said):
        shares = shares | _SAID_BY["mine"]
    chance = sum(said.deeds[deed] * share for deed, share in shares.items())
    if step == "code" and said.has(known.AT_DOOR):
        return 1 - said.deeds["nobody_came"] - said.deeds["say"]
    if step == "code" and not is_named:
        chance /= _MORE**2  # "got it" is rather said of what was handed over
    if step == "later" and said.bare[0] in known.YES and not is_named:
        chance /= _MORE**2  # a yes is for who waits for one, and its time goes along
    is_spoken_to = said.people or said.bare[0] in known.YES | known.NO | known.SORRY | known.THANKS
    return max(chance, _SPOKEN) if step in ("say", "ask") and (is_spoken_to or is_named) else chance


_SPOKEN: Final = 0.1
"""Whatever is said to somebody, or of a thing of theirs, may be words for them and no more."""


def _is_definite(said: Clause) -> bool:
    before = said.text[: said.text.find(said.things[0])].split() if said.things else []
    return bool(_DEFINITE.intersection(map(plain, before[-1:])))


def _thing_fits(said: Clause, one: Subject, step: str, named: float, best: float) -> float:
    """Return how well the words name the thing of a subject, 0 to 1.

    Args:
        said: the clause.
        one: the subject.
        step: what would be done with it.
        named: how surely its name stands in the clause.
        best: how surely that of any subject does.
    """
    if named:
        is_other = said.is_new_thing and one.kind not in ("offer", "request")
        return (named / best) ** 2 * (UNNAMED / _MORE if is_other else 1)
    if best >= NEARLY:
        return 0
    if one.kind in STEPS_OF_LOTS:  # there are too many for one to be meant without its name
        is_theirs = step == "buy" and one.who in said.people and said.deeds["buy"] > UNNAMED
        return UNNAMED * (is_theirs or (step == "supply" and not said.things))
    if said.things:  # words may name a part of it: "the frame is 54 cm"
        return UNNAMED * (step == "say" and not said.is_new_thing)
    return UNNAMED


def _names(said: Clause, stems: set[str], name: str, around: Situation) -> float:
    """Return how surely a clause, which has these `stems`, names a thing, 0 to 1."""
    called = name_stems(name)
    best = 0.0
    for thing in said.things[:THINGS_MAX] if called else ():
        typed = [stem(word) for word in thing.split()]
        if typed[-1] in called or called.issubset(typed):
            best = max(best, 1 if called == set(typed) else 0.9 if called >= set(typed) else 0.7)
        elif (
            same := max(around.same(thing, one) for one in (name, name.rsplit(maxsplit=1)[-1]))
        ) >= NEARLY:
            best = max(best, 0.9 * same)
    if not best and called and stem(name.rsplit(maxsplit=1)[-1]) in stems:
        # It stands in a reason, or in a message.
        is_whole = called <= stems
        return NEARLY / _MORE if said.things else 0.9 if is_whole else 0.7
    return best


THINGS_MAX: Final = 4
"""Things of one clause that are held against each name: a step is about one of them."""


def _person_fits(said: Clause, one: Subject, before: Subject | None) -> float:
    """Return how well the words name the other person of a subject."""
    if said.people:
        fit = float(one.who in said.people) if one.who else UNNAMED / _MORE
    else:
        fit = UNNAMED if one.who else 1
    if before is None or said.things:
        return fit
    return fit * _MORE ** (one.who == before.who)
