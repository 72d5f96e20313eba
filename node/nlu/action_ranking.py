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
from passby.node.nlu.clause_analysis import name_stems, stem
from passby.node.nlu.dialogue_context import STEPS_OF_LOTS
from passby.node.nlu.phrase_matcher import plain
from passby.node.parsing.word_table_loader import lines_of, tables, words

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from passby.node.nlu.action_argv import StepLine
    from passby.node.nlu.clause_analysis import Clause
    from passby.node.nlu.dialogue_context import Subject
    from passby.node.nlu.parser import KnownHere
    from passby.node.parsing.datetime_grammar import Now

_TABLES: Final = tables(__file__)
_INTENT_WEIGHTS: Final = {
    step: {deed: float(share) for deed, share in (one.split("=") for one in deeds.split())}
    for step, deeds in lines_of(_TABLES["said_by"]).items()
}
_STANDALONE_INTENTS: Final = words(_TABLES["alone"])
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
        own_listings: returns further subjects for a clause, so that `subjects` need not include a
            whole shop. They must include the user's listings that the clause may name and the
            `LOTS_MAX` oldest, all oldest first.
    """

    subjects: Sequence[Subject]
    same: Callable[[str, str], float]
    now: Now
    home: KnownHere
    own_listings: Callable[[Clause], Sequence[Subject]] | None = None


class StepChoice(NamedTuple):
    """A candidate action: one possible interpretation of a clause that the user typed.

    Attributes:
        step: the name of the action, or the parser's intent if `subject` is None.
        subject: the trade, bid, quote, conversation or listing to act on, or None if the
            interpretation needs no context.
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
    """Return the candidate actions for a typed clause, highest score first.

    Candidates act on a subject: an existing trade, bid, quote, conversation or listing. They also
    include an interpretation without a subject. Of several candidates with the same command line,
    only the best is kept.

    Args:
        said: the clause.
        around: the subjects and other context.
        before: the subject of the previous clause, if any.
    """
    from passby.node.nlu.action_argv import line_for  # large, and most nodes never need it

    if before and before.who and not said.people:
        said = said._replace(people=frozenset([before.who] if said.has(known.HIM) else []))
    if around.own_listings is not None:
        around = around._replace(subjects=[*around.subjects, *around.own_listings(said)])
    stems = set(map(stem, said.bare))
    subject_names = {subject.name for subject in around.subjects}
    name_scores = {name: _names(said, stems, name, around) for name in subject_names}
    latest_unanswered = max(
        (subject for subject in around.subjects if subject.is_unanswered),
        key=_last_activity_ms,
        default=None,
    )
    best_score = max(name_scores.values(), default=0)
    candidates = _standalone_candidates(
        said, around, is_there=best_score >= NEARLY and _is_definite(said)
    )
    awaited_names = {subject.name for subject in around.subjects if subject.steps & _AWAITED}
    messages: list[StepChoice] = []
    for subject in _shortlist(said, around.subjects, name_scores):
        person_fit = _person_fit(said, subject, before)
        # If a person is waiting for an answer about this item, "who wants it" means that person, so
        # skip the `matches` search for similar requests.
        for step in (
            sorted(subject.steps - {"matches"} if subject.name in awaited_names else subject.steps)
            if person_fit
            else ()
        ):
            fit = _item_fit(said, subject, step, name_scores[subject.name], best_score)
            if subject == before and not best_score and (step in ("say", "ask") or not said.things):
                fit = 1 if step == "say" else _MORE  # "and paid", "and ask if it has nuts"
            intent_score = (
                _intent_score(said, step, subject, is_named=bool(name_scores[subject.name]))
                if fit
                else 0
            )
            command = (
                line_for(step, subject, said, around.now, around.home)
                if intent_score > _NEGLIGIBLE
                else None
            )
            if command is None:
                continue
            # The seller may list it under another name.
            if step == "buy" and not name_scores[subject.name]:
                command = command._replace(is_sure=False)
            awaited_bonus = step in _AWAITED or (step == "later" and subject.day_ms is not None) / 2
            bonus = (
                (subject.is_unanswered + (subject is latest_unanswered)) / 2
                if command.is_words
                else awaited_bonus
            )
            is_early = step in ("got_paid", "paid") and "cancel" in subject.steps
            if is_early and not (before or name_scores[subject.name] or command.is_theirs):
                bonus -= 1  # a payment more likely concerns goods that were already handed over
            score = intent_score * fit * person_fit * _MORE ** (command.is_theirs + bonus)
            (messages if command.is_words else candidates).append(
                StepChoice(step, subject, score, intent_score, command)
            )
    # Keep one message candidate per person. If no name matched, prefer a subject whose name shares
    # a word with the clause. Then prefer the higher score, then the latest activity.
    mentioned_names = set() if best_score else set(filter(said.names, subject_names))
    messages.sort(
        key=lambda candidate: (
            candidate.subject is not None and candidate.subject.name in mentioned_names,
            candidate.likely,
            _last_activity_ms(candidate.subject),
        )
    )
    candidates += {
        candidate.subject and candidate.subject.who: candidate for candidate in messages
    }.values()
    candidates.sort(key=lambda candidate: -candidate.likely)
    return [
        candidate
        for index, candidate in enumerate(candidates)
        if all(not _has_same_command(candidate, earlier) for earlier in candidates[:index])
    ]


_NEGLIGIBLE: Final = 0.02
"""Intent score at or below which an action is not considered."""


LOTS_MAX: Final = 8
"""Maximum number of listings of each kind to try per clause. Each try reruns the parser."""


def _shortlist(
    clause: Clause, subjects: Sequence[Subject], name_scores: dict[str, float]
) -> Iterator[Subject]:
    """Yield the trades, bids, quotes, conversations and listings to score against a clause.

    Only listings are limited, to `LOTS_MAX` of each kind, and they come last. Listings by a person
    named in the clause come first among them, followed by the best name matches.
    """
    yield from (subject for subject in subjects if subject.kind not in STEPS_OF_LOTS)
    for kind in STEPS_OF_LOTS:
        listings = [subject for subject in subjects if subject.kind == kind]
        listings.sort(
            key=lambda subject: (subject.who not in clause.people, -name_scores[subject.name])
        )
        yield from listings[:LOTS_MAX]


def _last_activity_ms(subject: Subject | None) -> int:
    return subject.at_ms if subject else 0


def _has_same_command(first: StepChoice, second: StepChoice) -> bool:
    return bool(first.told.line) and first.told.line == second.told.line


def _standalone_candidates(
    clause: Clause, situation: Situation, *, is_there: bool
) -> list[StepChoice]:
    """Return the interpretations of a clause that refer to no existing trade or listing.

    There is normally one. If the clause is about as likely to offer an item as to request it, there
    is one for each, and both need confirmation. `is_there` means that the clause uses a definite
    article to name the item of an existing trade, listing or other `Subject`.
    """
    from passby.node.nlu.action_argv import line_alone

    standalone = {
        intent: probability
        for intent, probability in clause.deeds.items()
        if intent.split(":")[0] in _STANDALONE_INTENTS
    }
    intent, likeliest = (
        max(standalone, key=standalone.__getitem__),
        max(clause.deeds, key=clause.deeds.__getitem__),
    )
    probability = sum(value for value in standalone.values() if value > _NEGLIGIBLE)
    score = probability * (UNNAMED if clause.people else 1) * UNNAMED
    if is_there and intent in ("request", "borrow", "status"):
        score *= UNNAMED / _MORE  # "the ladder" probably means the one already on offer
    if likeliest not in _WORDS and clause.deeds[likeliest] * _UNAVAILABLE_WEIGHT > score:
        # The intent is clear but may not be possible now. Keep it, so that its command can explain
        # why.
        intent, probability = likeliest, clause.deeds[likeliest]
        score = probability * _UNAVAILABLE_WEIGHT
    sides = [
        sum(clause.deeds[name] for name in side)
        for side in (_OFFER_INTENTS, _REQUEST_INTENTS | _PURCHASE_INTENTS)
    ]
    is_ambiguous = intent in _OFFER_INTENTS | _REQUEST_INTENTS and min(sides) * _MORE > max(sides)
    opposite = max(
        sorted(_REQUEST_INTENTS if intent in _OFFER_INTENTS else _OFFER_INTENTS),
        key=clause.deeds.__getitem__,
    )
    return [
        StepChoice(name, None, score, probability, command._replace(is_sure=not is_ambiguous))
        for name in ([intent, opposite] if is_ambiguous else [intent])
        for command in [line_alone(name, clause, situation.now, situation.home)]
    ]


_UNAVAILABLE_WEIGHT: Final = 0.12
_OFFER_INTENTS: Final = words("sell give lend seats")
_REQUEST_INTENTS: Final = words("request borrow ride")
_PURCHASE_INTENTS: Final = words("buy bid")
_WORDS: Final = words("say answer none unclear")


def _intent_score(clause: Clause, action: str, subject: Subject, *, is_named: bool) -> float:
    """Return how strongly a clause expresses `action` on `subject`, such as a trade or listing.

    The score is the weighted sum of the intent probabilities, adjusted for context, and can exceed
    1. `is_named` is whether the clause names the subject's item.
    """
    weights = _INTENT_WEIGHTS.get(f"{action} {subject.kind}") or _INTENT_WEIGHTS[action]
    is_other_topic = (
        clause.prices
        or clause.numbers
        or (clause.things and not is_named and clause.deeds["buy"] > UNNAMED)
    )
    # "No, it has none" answers a question that was sent after a bid or quote, not the price.
    answers_message = (
        subject.is_unanswered and subject.kind != "trade" and clause.deeds["answer"] > UNNAMED
    )
    answers_message = answers_message and not (
        clause.prices or clause.numbers or clause.has(known.TOO_LITTLE)
    )
    if answers_message and action in _AWAITED:
        return 0
    is_waiting = subject.steps & _AWAITED and not answers_message
    if action == "got_paid" and clause.bare[0] in known.HIM | (
        set() if clause.people else {"paid"}
    ):
        weights = weights | {"paid": 1}  # "he paid cash", "paid the sled"
    if action == "say" and subject.is_unanswered and not (is_waiting or is_other_topic):
        weights = weights | _INTENT_WEIGHTS["reply"]  # a yes or no may answer their last message
        if is_named and "later" in subject.steps:
            weights["later"] = 0  # a new day for the named item is a `later` action
    if action == "receive" and clause.amounts and clause.has(known.ONLY):
        weights = weights | {"dispute": 1}  # a short delivery is a `receive` with an amount
    if action == "bid" and subject.who in clause.people:
        weights = weights | {"accept": 1}  # accepts a price that they named only in a message
    if action == "buy" and (clause.people or _is_definite(clause)):
        weights = weights | _INTENT_WEIGHTS["theirs"]
    if action == "edit" and _is_definite(clause):
        weights = weights | _INTENT_WEIGHTS["mine"]
    score = sum(clause.deeds[intent] * weight for intent, weight in weights.items())
    if action == "code" and clause.has(known.AT_DOOR):
        return 1 - clause.deeds["nobody_came"] - clause.deeds["say"]
    if action == "code" and not is_named:
        score /= _MORE**2  # "got it" more likely means that goods were received
    if action == "later" and clause.bare[0] in known.YES and not is_named:
        score /= _MORE**2  # a leading yes is more likely an acceptance that names a time
    is_addressed = (
        clause.people or clause.bare[0] in known.YES | known.NO | known.SORRY | known.THANKS
    )
    return (
        max(score, _MESSAGE_SCORE_MIN)
        if action in ("say", "ask") and (is_addressed or is_named)
        else score
    )


_MESSAGE_SCORE_MIN: Final = 0.1
"""Minimum intent score for sending a clause as a plain message.

Applies if the clause names a person or the subject's item, or opens like a reply ("yes", "sorry").
"""


def _is_definite(clause: Clause) -> bool:
    preceding = clause.text[: clause.text.find(clause.things[0])].split() if clause.things else []
    return bool(_DEFINITE.intersection(map(plain, preceding[-1:])))


def _item_fit(
    clause: Clause, subject: Subject, action: str, name_score: float, best_score: float
) -> float:
    """Return how well a clause matches the item of `subject`, such as a trade, from 0 to 1.

    `name_score` is the confidence that the clause names this item, and `best_score` is the highest
    such confidence among all the trades, listings and other subjects being ranked.
    """
    if name_score:
        is_other = clause.is_new_thing and subject.kind not in ("offer", "request")
        return (name_score / best_score) ** 2 * (UNNAMED / _MORE if is_other else 1)
    if best_score >= NEARLY:
        return 0
    if subject.kind in STEPS_OF_LOTS:  # too many listings exist to pick one without its name
        is_theirs = (
            action == "buy" and subject.who in clause.people and clause.deeds["buy"] > UNNAMED
        )
        return UNNAMED * (is_theirs or (action == "supply" and not clause.things))
    if clause.things:  # a message may name a part of the item: "the frame is 54 cm"
        return UNNAMED * (action == "say" and not clause.is_new_thing)
    return UNNAMED


def _names(said: Clause, stems: set[str], name: str, around: Situation) -> float:
    """Return the confidence, from 0 to 1, that a clause mentions the item called `name`.

    `stems` contains the stems of all words in the clause.
    """
    item_stems = name_stems(name)
    best = 0.0
    for thing in said.things[:THINGS_MAX] if item_stems else ():
        typed_stems = [stem(word) for word in thing.split()]
        if typed_stems[-1] in item_stems or item_stems.issubset(typed_stems):
            best = max(
                best,
                1
                if item_stems == set(typed_stems)
                else 0.9
                if item_stems >= set(typed_stems)
                else 0.7,
            )
        elif (
            similarity := max(
                around.same(thing, variant) for variant in (name, name.rsplit(maxsplit=1)[-1])
            )
        ) >= NEARLY:
            best = max(best, 0.9 * similarity)
    if not best and item_stems and stem(name.rsplit(maxsplit=1)[-1]) in stems:
        # The name was not tagged as an item, but appears elsewhere, as in a reason or a message.
        is_whole = item_stems <= stems
        return NEARLY / _MORE if said.things else 0.9 if is_whole else 0.7
    return best


THINGS_MAX: Final = 4
"""Maximum number of a clause's item names to compare with each subject's name.

An action concerns only one item.
"""


def _person_fit(clause: Clause, subject: Subject, previous: Subject | None) -> float:
    """Return a score multiplier for how well a clause matches the other person in `subject`.

    `subject` is a trade, bid, quote, conversation or listing. The result is 0 if it involves
    another person and the clause names only different people. If the clause names no item, the
    result is boosted when the previous clause was about the same person.
    """
    if clause.people:
        fit = float(subject.who in clause.people) if subject.who else UNNAMED / _MORE
    else:
        fit = UNNAMED if subject.who else 1
    if previous is None or clause.things:
        return fit
    return fit * _MORE ** (subject.who == previous.who)
