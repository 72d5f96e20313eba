"""Ranks the candidate actions for a clause, among the actions that are possible now.

An action's score is the weighted probability of the intents that express it, multiplied by how well
the clause matches the subject's item and person. Context decides the rest: "no, 70" is a
counter-offer to a person who has named a price, and "Sunday is fine" agrees with a person who has
asked for that day. The intent weights are in `action_ranking.txt`.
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
"""Actions that answer a proposal, price or date for which the other party is waiting."""

UNNAMED: Final = 0.55
"""Match score for an item or person when the clause names neither it nor any other."""
NEARLY: Final = 0.6
"""Minimum similarity for two names to mean the same item: "bike", "child's bicycle"."""
_MORE: Final = 2.0
"""Factor by which one contextual cue raises a candidate action's score.

Cues are that the other party is waiting for the action, that the clause repeats the subject's price
or day, and that the previous clause was about the same subject.
"""


class Situation(NamedTuple):
    """The context against which a sentence is interpreted.

    Attributes:
        subjects: the trades, bids, quotes, conversations and listings that it may refer to.
        same: returns the confidence, from 0 to 1, that two names mean the same item.
        now: the reference time for expressions such as "tomorrow".
        home: the node's currency, locale conventions and known names.
    """

    subjects: Sequence[Subject]
    same: Callable[[str, str], float]
    now: Now
    home: KnownHere


class StepChoice(NamedTuple):
    """A candidate action: one possible interpretation of a clause.

    Attributes:
        step: the name of the action, or the parser's intent if there is no subject.
        subject: the target of the action, or None if the interpretation needs no context.
        likely: the overall score, meaningful only relative to other candidates.
        said: the intent score alone, before matching the item and the person.
        told: the command line and its label.
    """

    step: str
    subject: Subject | None
    likely: float
    said: float
    told: StepLine


def choices(said: Clause, around: Situation, before: Subject | None = None) -> list[StepChoice]:
    """Return the candidate actions for a clause, highest score first.

    The list always includes an interpretation without a subject. Of several candidates with the
    same command line, only the best is kept.

    Args:
        said: the clause.
        around: the subjects and other context.
        before: the subject of the previous clause, if any.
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
        # If a person is waiting for an answer about this item, "who wants it" means that person, so
        # skip the `matches` search for similar requests.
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
            if step == "buy" and not names[one.name]:  # the seller may list it under another name
                told = told._replace(is_sure=False)
            waits = step in _AWAITED or (step == "later" and one.day_ms is not None) / 2
            more = (one.is_unanswered + (one is last)) / 2 if told.is_words else waits
            is_early = step in ("got_paid", "paid") and "cancel" in one.steps
            if is_early and not (before or names[one.name] or told.is_theirs):
                more -= 1  # a payment more likely concerns goods that were already handed over
            likely = chance * fit * person * _MORE ** (told.is_theirs + more)
            (messages if told.is_words else found).append(
                StepChoice(step, one, likely, chance, told)
            )
    # Keep one message candidate per person. If no name matched, prefer a subject whose name shares
    # a word with the clause. Then prefer the higher score, then the latest activity.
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
"""Intent score at or below which an action is not considered."""


LOTS_MAX: Final = 8
"""Maximum number of listings of each kind to try per clause. Each try reruns the parser."""


def _worth_a_look(
    said: Clause, subjects: Sequence[Subject], names: dict[str, float]
) -> Iterator[Subject]:
    """Yield all subjects other than listings, then up to `LOTS_MAX` listings of each kind.

    Listings by a person named in the clause come first, followed by the best name matches.
    """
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
    """Return the candidates that interpret the clause without reference to any subject.

    There is normally one. If the clause is about as likely to offer an item as to request it, there
    is one for each, and both need confirmation. `is_there` means that the clause names an existing
    subject with a definite article.
    """
    deeds = {deed: chance for deed, chance in said.deeds.items() if deed.split(":")[0] in _ALONE}
    deed, likeliest = max(deeds, key=deeds.__getitem__), max(said.deeds, key=said.deeds.__getitem__)
    chance = sum(one for one in deeds.values() if one > _FAINT)
    likely = chance * (UNNAMED if said.people else 1) * UNNAMED
    if is_there and deed in ("request", "borrow", "status"):
        likely *= UNNAMED / _MORE  # "the ladder" probably means the one already on offer
    if likeliest not in _WORDS and said.deeds[likeliest] * _REFUSED > likely:
        # The intent is clear but may not be possible now. Keep it, so that its command can explain
        # why.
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
    """Return how strongly the clause expresses an action on a subject.

    The score is the weighted sum of the intent probabilities, adjusted for context, and can exceed
    1. `is_named` is whether the clause names the subject's item.
    """
    shares = _SAID_BY.get(f"{step} {one.kind}") or _SAID_BY[step]
    is_other = (
        said.prices
        or said.numbers
        or (said.things and not is_named and said.deeds["buy"] > UNNAMED)
    )
    # "No, it has none" answers a question that was sent after a bid or quote, not the price.
    is_told = one.is_unanswered and one.kind != "trade" and said.deeds["answer"] > UNNAMED
    is_told = is_told and not (said.prices or said.numbers or said.has(known.TOO_LITTLE))
    if is_told and step in _AWAITED:
        return 0
    is_waiting = one.steps & _AWAITED and not is_told
    if step == "got_paid" and said.bare[0] in known.HIM | (set() if said.people else {"paid"}):
        shares = shares | {"paid": 1}  # "he paid cash", "paid the sled"
    if step == "say" and one.is_unanswered and not (is_waiting or is_other):
        shares = shares | _SAID_BY["reply"]  # a yes or no may answer their last message
        if is_named and "later" in one.steps:
            shares["later"] = 0  # a new day for the named item is a `later` action
    if step == "receive" and said.amounts and said.has(known.ONLY):
        shares = shares | {"dispute": 1}  # a short delivery is a `receive` with an amount
    if step == "bid" and one.who in said.people:
        shares = shares | {"accept": 1}  # accepts a price that they named only in a message
    if step == "buy" and (said.people or _is_definite(said)):
        shares = shares | _SAID_BY["theirs"]
    if step == "edit" and _is_definite(said):
        shares = shares | _SAID_BY["mine"]
    chance = sum(said.deeds[deed] * share for deed, share in shares.items())
    if step == "code" and said.has(known.AT_DOOR):
        return 1 - said.deeds["nobody_came"] - said.deeds["say"]
    if step == "code" and not is_named:
        chance /= _MORE**2  # "got it" more likely means that goods were received
    if step == "later" and said.bare[0] in known.YES and not is_named:
        chance /= _MORE**2  # a leading yes is more likely an acceptance that names a time
    is_spoken_to = said.people or said.bare[0] in known.YES | known.NO | known.SORRY | known.THANKS
    return max(chance, _SPOKEN) if step in ("say", "ask") and (is_spoken_to or is_named) else chance


_SPOKEN: Final = 0.1
"""Minimum intent score for sending a clause as a plain message.

Applies if the clause names a person or the subject's item, or opens like a reply ("yes", "sorry").
"""


def _is_definite(said: Clause) -> bool:
    before = said.text[: said.text.find(said.things[0])].split() if said.things else []
    return bool(_DEFINITE.intersection(map(plain, before[-1:])))


def _thing_fits(said: Clause, one: Subject, step: str, named: float, best: float) -> float:
    """Return how well the clause matches a subject's item, from 0 to 1.

    `name_score` is the confidence that the clause names this item, and `best_score` is the highest
    such confidence among all subjects.
    """
    if named:
        is_other = said.is_new_thing and one.kind not in ("offer", "request")
        return (named / best) ** 2 * (UNNAMED / _MORE if is_other else 1)
    if best >= NEARLY:
        return 0
    if one.kind in STEPS_OF_LOTS:  # too many listings exist to pick one without its name
        is_theirs = step == "buy" and one.who in said.people and said.deeds["buy"] > UNNAMED
        return UNNAMED * (is_theirs or (step == "supply" and not said.things))
    if said.things:  # a message may name a part of the item: "the frame is 54 cm"
        return UNNAMED * (step == "say" and not said.is_new_thing)
    return UNNAMED


def _names(said: Clause, stems: set[str], name: str, around: Situation) -> float:
    """Return the confidence, from 0 to 1, that a clause mentions the item called `name`.

    `stems` contains the stems of all words in the clause.
    """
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
        # The name was not tagged as an item, but appears elsewhere, as in a reason or a message.
        is_whole = called <= stems
        return NEARLY / _MORE if said.things else 0.9 if is_whole else 0.7
    return best


THINGS_MAX: Final = 4
"""Maximum number of a clause's item names to compare with each subject's name.

An action concerns only one item.
"""


def _person_fits(said: Clause, one: Subject, before: Subject | None) -> float:
    """Return a score multiplier for how well the clause matches a subject's other party.

    The result is 0 if the subject has another party and the clause names only other people. If the
    clause names no item, the result is boosted when the previous clause was about the same person.
    """
    if said.people:
        fit = float(one.who in said.people) if one.who else UNNAMED / _MORE
    else:
        fit = UNNAMED if one.who else 1
    if before is None or said.things:
        return fit
    return fit * _MORE ** (one.who == before.who)
