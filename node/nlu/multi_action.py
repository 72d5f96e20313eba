"""Splits a sentence into clauses and finds the candidate actions for each one.

For example, "Bo fetched the lamp and paid" is a handover and a payment. A sentence is split at a
conjunction or punctuation mark only if both sides express an action of their own. Each clause
yields either one clear winner or a few candidates from which the user chooses.
"""

from __future__ import annotations

import re
from functools import cache
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from passby.node.nlu import reply_words as known
from passby.node.nlu import slot_values
from passby.node.nlu.action_argv import StepLine, line_for
from passby.node.nlu.action_ranking import StepChoice, choices
from passby.node.nlu.clause import Clause, clause_of, without_code
from passby.node.nlu.parse_result import Question
from passby.node.nlu.parser import PUBLISHED, read
from passby.node.nlu.phrase_matcher import plain
from passby.node.nlu.slot_values import ARTICLES
from passby.node.nlu.time_slots import when
from passby.node.parsing.limits import SENTENCE_MAX
from passby.node.parsing.table_loader import words
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Iterator

    from passby.node.nlu.action_ranking import Situation
    from passby.node.nlu.dialogue_context import Subject

AHEAD: Final = 1.9
"""Factor by which the best candidate must outscore the others to run without a choice."""
LIKELY_MIN: Final = 0.08
"""Minimum overall score for an action on a subject to run without the user choosing it."""
SAID_MIN: Final = 0.5
"""Minimum intent score for a clause to count as a separate action when splitting."""
SAID_SURE: Final = 0.4
"""Minimum intent score for most actions to run without a choice, even with no rivals."""
CHOICES_MAX: Final = 4
"""Maximum number of candidate actions to show, not counting a fallback plain message."""
JOINTS_MAX: Final = 5
"""Maximum number of split points to try in a sentence. Each one doubles the work."""

_AND: Final = "and|but|then|also|plus|und|aber|dann|außerdem|en|maar|et|mais|y|pero"
_JOINT: Final = re.compile(rf"(?i)(?:[,;.!?]? (?:(?:{_AND}),? )+|[,;.!?] | [-–] )")
_TELLING: Final = words("tell say write message ask sag sage schreib schreibe frag frage zeg vraag")
_DUTCH: Final = words("het een ik jij hij zij voor van heeft heb mag niet ook mijn nee")
_HIM: Final = known.HIM | words("them ihnen to that dass")
_ALL: Final = r"\b(?:both|all|every(?:thing|body|one)|beiden?|alle[ns]?|allebei)\b"
_EVERY: Final = re.compile(rf"(?i)(?<!\bis )(?<!'s )(?<!\bist ){_ALL}(?! good| right| klar| gut)")
EXCEPT: Final = re.compile(
    rf"(?i){_ALL}(,? (?:but|except|apart from|not|au(?:ß|ss)er|bis auf|behalve) )(?!only)"
)
"""Matches the start of an exception, such as "all but" or "everyone except"."""
_ONE_STEP: Final = words("say dispute refund decline cancel nobody_came later agree accept")
"""Actions of which two on the same trade count as one action plus its reason.

An example is "I can't come, make it Friday".
"""


class Part(NamedTuple):
    """One clause of a sentence, with its candidate actions.

    Attributes:
        said: the parsed clause.
        found: the candidates, best first. A candidate with an empty command line means that the
            clause should be parsed without context.
        is_sure: the first candidate is a clear winner, so the user need not choose.
    """

    said: Clause
    found: list[StepChoice]
    is_sure: bool

    @property
    def words(self) -> str:
        """The text of the clause."""
        return self.said.text

    def as_json(self) -> dict[str, Any]:
        """Return the clause and its candidates as JSON, with only the winner if it is clear."""
        shown = self.found[:1] if self.is_sure else self.found
        lines = [{"line": one.told.line, "about": one.told.about} for one in shown]
        return {"words": self.words, "sure": self.is_sure, "choices": lines}


def steps_in(text: str, around: Situation) -> list[Part]:
    """Split a sentence into clauses with candidate actions, in order of execution.

    Returns an empty list if the sentence has no words or is longer than `SENTENCE_MAX`.
    """
    if len(text) > SENTENCE_MAX:
        return []
    around = around._replace(same=cache(around.same))
    if parts := _for_each(text, around):
        return parts
    code: list[str] = []
    if any(one.steps & _AT_DOOR for one in around.subjects):
        text, code = without_code(text)
    parts = _parted(text, around, None, JOINTS_MAX)
    if code:
        parts = _with_code(parts, text, code, around)
    return [each for part in parts for each in _in_full(part, parts, around)]


_AT_DOOR: Final = words("handover return")
PEOPLE_MAX: Final = 6
"""Maximum length of a list of names. The sentence is parsed once for each name."""
_LISTED: Final = re.compile(
    rf"\b[^\W\d]+(?:, [^\W\d]+){{0,{PEOPLE_MAX - 2}}},? (?:and|und|en|et|y|&) [^\W\d]+\b"
)


def _for_each(text: str, around: Situation) -> list[Part]:
    """Expand a sentence with a list of people into one clause per person.

    An example is "tell Bo and Cem that I am ill". Returns [] if the sentence has no such list.
    """
    listed = _LISTED.search(text)
    if listed is None:
        return []
    before, behind = text[: listed.start()], text[listed.end() :]
    names = re.split(r",? (?:and|und|en|et|y|&) |, ", listed[0])
    people = {plain(word) for name in around.home.people for word in name.split()}
    is_told = plain(before) in _TELLING
    strangers = [name for name in names if plain(name) not in people]
    # In mid-sentence, the last name may start a new clause: "yes to Bo and Cem gets nothing".
    if (before and plain(behind) and not is_told) or names[0] in strangers:
        return []
    if not all(is_told and name.istitle() and name != "I" for name in strangers):
        return []
    each = [clause_of(before + name + behind, around.home) for name in names]
    parts = [_part(said, around, None) for said in each if said]
    if not is_told and any(len(one.said.people) > 1 or not one.found[0].subject for one in parts):
        return []
    return [whole for part in parts for whole in _in_full(part, parts, around)]


def is_told_to(text: str) -> bool:
    """Return whether text starts with a messaging verb such as "tell" or "ask".

    A reply such as "say yes to Bo" does not count.
    """
    first, *rest = map(plain, text.split())
    return first in _TELLING and not (rest[1:2] == ["to"] and rest[0] in known.YES | known.NO)


def _parted(text: str, around: Situation, before: Subject | None, joints: int) -> list[Part]:
    said = clause_of(text, around.home)
    if said is None:
        return []
    unread: list[Part] = []
    for number, joint in enumerate(list(_JOINT.finditer(text))[:joints], 1):
        if joint[0].strip(" ,") == "en" and not said.has(_DUTCH):
            continue  # "en" is Dutch for "and", but means "in" in French and Spanish
        first = clause_of(text[: joint.start()], around.home)
        if (
            first is None
            or joint.end() == len(text)
            or not _is_step(one := _part(first, around, before), around)
        ):
            continue
        rest, subject = text[joint.end() :], one.found[0].subject
        whole, is_listed = _completed(first, rest, around)
        others = _parted(whole, around, subject, joints - number)
        if len(first.people) > 1:
            break  # an action has one other party, but this clause names several
        if not others or not _is_step(others[0], around):
            continue
        if is_listed and subject is None and not _is_counted_apart(said, joint[0], rest):
            continue
        is_comma = not re.search(r"[\w;.!?]", joint[0])
        if _is_another(one, others[0], is_comma=is_comma):
            if others[0].found[0].told.line or not others[0].found[0].subject:
                return [one, *others]
            # fallback only: a reason may stand between the two actions
            unread = unread or [one, *others]
    return unread or [_part(said, around, before)]


def _is_counted_apart(said: Clause, joint: str, rest: str) -> bool:
    """Return whether a list names two separate listings, as in "10 boxes and a lamp".

    A price or time may cover both items, as in "a table and 4 chairs for 50", so it prevents the
    split. So does "with": "a bike with a lock and a pump" is one listing.
    """
    word = plain(rest.split(maxsplit=1)[0])
    is_counted = word in known.A or slot_values.amount(word) is not None
    is_one = said.prices or said.numbers or said.time or said.has(("with", "mit", "met", "avec"))
    return is_counted and joint.strip() != "," and not is_one


def _completed(first: Clause, rest: str, around: Situation) -> tuple[str, bool]:
    """Complete an elliptical clause with words from the clause before it.

    In "I'll take the lamp and *the toaster*" the verb is missing, and in "Bo came and *paid*" the
    person. Returns the completed text and whether a verb was copied.
    """
    denied, _, thing = rest.partition(" ")
    if (
        plain(denied) in _NOT
        and first.things
        and len(first.people) == 1
        and first.deeds["accept"] > SAID_MIN
        and plain(thing.partition(" ")[0]) in ARTICLES
    ):
        return f"no to {min(first.people)} for {thing}", False  # "the balls, but not the mat"
    named = [*first.labels.get("amount", ()), *first.labels.get("thing", ())]
    verb = first.text[: min((first.text.find(one) for one in named), default=0)].split()
    while verb and plain(verb[-1]) in ARTICLES:
        del verb[-1]
    listed = clause_of(" ".join([*verb, rest]), around.home) if verb else None
    if listed is not None and listed.things and not listed.labels.keys() & {"why", "text", "left"}:
        idle = set(map(plain, " ".join(listed.labels.get("", ())).split())) - set(map(plain, verb))
        if idle <= ARTICLES | _BETWEEN:
            return listed.text, True
    who = next((one for one in first.labels.get("who", ()) if first.text.startswith(one)), "")
    return f"{who} {rest}" if who and plain(
        rest.split(maxsplit=1)[0]
    ) in known.PAYING else rest, False


_NOT: Final = words("not nicht niet")
_BETWEEN: Final = words("of to for from too at von auf fur auch van naar voor ook")


def _part(said: Clause, around: Situation, before: Subject | None) -> Part:
    """Rank the candidate actions for one clause, and decide whether the best is a clear winner."""
    if is_told_to(said.text) and (told := _told(said, around, before)):
        return told
    best, *others = choices(said, around, before)
    rivals = [one for one in others if one.likely * AHEAD > best.likely and one.told.line]
    is_one = len(said.people) <= 1  # an action for a second person must not be dropped silently
    if best.step == "say" and said.is_question and not (said.people or said.things or before):
        is_one = False  # the question may be addressed to passby
    # If a clearly stated action is not possible now, its command explains why.
    is_alone = not said.people or (best.step == "nobody_came" and best.said >= SAID_MIN)
    if best.subject is None and all(one.told.is_words and is_alone for one in rivals):
        return Part(said, [best], is_sure=True)
    is_said = best.said >= SAID_SURE or best.step in ("counter", "agree")
    if best.told.is_words and best.subject:  # a message needs evidence of its recipient
        is_called = said.people or said.time or said.bare[0] in _OPENING or before
        is_said = bool(is_called or best.subject.is_unanswered or said.names(best.subject.name))
    if not rivals and best.likely >= LIKELY_MIN and best.told.is_sure and is_said and is_one:
        return Part(said, [best], is_sure=True)
    found = [best, *rivals][:CHOICES_MAX]
    if not best.told.is_words:
        found.sort(key=lambda one: one.told.is_words)
    if best.subject is None and not best.told.line and best.step not in PUBLISHED:
        del found[0]
    return Part(said, _with_words(found, said, around), is_sure=False)


_OPENING: Final = known.YES | known.NO | known.SORRY | known.THANKS


def _with_words(found: list[StepChoice], said: Clause, around: Situation) -> list[StepChoice]:
    """Return the candidates, plus the option of sending the clause as a plain message.

    Nothing is added if one of the candidates is already a message, or if there is no recipient.
    """
    subjects = [one.subject for one in found if one.subject]
    names = {one.name for one in subjects}
    asking = [one for one in around.subjects if one.is_unanswered and one.name in names]
    about = next((one for one in (*subjects, *asking) if one.who), None)
    if about is None or any(one.told.is_words for one in found):
        return found
    told = line_for("say", about, said, around.now, around.home)
    assert told is not None, "words can be sent to everybody"
    return [*found, StepChoice(told.line[0], about, 0, 0, told)]


def _told(said: Clause, around: Situation, before: Subject | None) -> Part | None:
    """Interpret "tell Bo …" as a plain message, or as an answer for which Bo is waiting.

    If the message could be such an answer, the user has to choose. Returns None if the clause has
    no recipient or there is no subject to attach the message to.
    """
    _, *rest = said.text.split()
    people = said.people or frozenset([before.who] if before else [])
    names = {plain(word) for name in people for word in name.split()}
    is_to = bool(rest) and plain(rest[0]) in names | _HIM
    while rest[1:] and plain(rest[0]) in names | _HIM:
        del rest[0]
    inner = clause_of(" ".join(rest), around.home)
    if inner is None or not people or not is_to:
        return None
    if said.bare[0] in ASKING:  # "ask Bo if he would take 60"
        inner = said._replace(text=inner.text)
    inner = inner._replace(people=people)
    found = choices(inner._replace(deeds=inner.deeds | {"say": _TOLD}), around, before)
    message = next((one for one in found if one.told.is_words), None)
    message = message or _first_words(inner, around)
    if message is None:
        return None
    steps = [
        one for one in found if one.step in ANSWERING and one.told.line and not one.told.is_words
    ]
    steps = [one for one in steps if one.said > _TOLD and one.likely * AHEAD > steps[0].likely]
    # a time of arrival today does not reschedule the trade
    if inner.time and _is_today(inner, around):
        steps = [one for one in steps if one.step != "later"]
    if before is not None:
        steps = [one for one in steps if one.subject != before]
    return Part(
        said, _with_words(steps[:CHOICES_MAX], inner, around) or [message], is_sure=not steps
    )


def _first_words(said: Clause, around: Situation) -> StepChoice | None:
    """Return a message candidate for a person with whom there is no trade or conversation.

    The message is attached to the person's request or, if there is none, to their other subject.
    Returns None unless there is exactly one such subject.
    """
    theirs = [one for one in around.subjects if one.who in said.people]
    wanted = [one for one in theirs if one.kind == "request"] or theirs
    told = line_for("ask", wanted[0], said, around.now, around.home) if len(wanted) == 1 else None
    return told and StepChoice("ask", wanted[0], 1, 1, told)


_TOLD: Final = 0.35
"""Intent score above which a message may also be an action, so that the user must choose."""
ASKING: Final = words("ask frag frage vraag")
ANSWERING: Final = words("accept decline agree later take counter refuse bid")
"""Actions that the other party can formally respond to, unlike a plain message."""


def _is_today(said: Clause, around: Situation) -> bool:
    found = when(said.time, around.now)
    today = around.now.today().isoformat()
    return found is None or all(
        str(one)[: len(today)] in (today, "") for one in found.fields.values()
    )


def _is_step(part: Part, around: Situation) -> bool:
    """Return whether a clause is an action in its own right, not a reason or a greeting."""
    best = part.found[0]
    if best.subject is not None:
        # "I no longer need the sofa" is clearly an action, even if its score is split between two.
        steps = {one.step: one.said for one in part.found if one.subject and not one.told.is_words}
        is_said = sum(steps.values()) >= SAID_MIN if part.said.things else best.said >= SAID_MIN
        return is_told_to(part.words) or best.step == "ask" or (is_said and not best.told.is_words)
    found = read(part.words, around.now, around.home)
    is_whole = bool(best.told.line) or (not isinstance(found, Question) and not found.is_ad)
    return is_whole and best.said >= SAID_MIN


def _is_another(first: Part, second: Part, *, is_comma: bool) -> bool:
    """Return whether the second clause is a separate action, not a continuation of the first."""
    one, other = first.found[0], second.found[0]
    is_priced = second.said.prices or second.said.numbers
    is_haggling = one.step == "refuse" and first.said.has(known.TOO_LITTLE)
    if is_haggling and is_priced and other.subject == one.subject:
        return False  # "too little, tell Bo I can do 22" is one counter-offer
    is_opening = is_comma and one.step in ("accept", "take") and not first.said.things
    if is_opening and is_priced and other.step == "bid" and not second.said.people:
        return False  # "ok Bo, 20 for the guitar" does not also accept something else
    if is_told_to(second.words):
        return True
    if is_told_to(first.words):  # the rest belongs to the message, unless it is an instruction
        return second.said.bare[0] in _ORDERS and not other.told.is_words
    is_new = bool(second.said.things or second.said.people - first.said.people)
    if not is_new and one.step in ("cancel", "nobody_came") and other.step in ("resume", "repeat"):
        return False  # cancelling already puts the goods back on offer
    if one.subject is None or other.subject is None:
        is_said = is_new or (other.subject is None and other.step in _ASKED)
        is_apart = not is_comma or other.step == "rate" or second.said.bare[0] in _ORDERS
        return (
            (is_said or other.step == "rate")
            and is_apart
            and (one.step != other.step or one.step in PUBLISHED)
        )
    if any(_is_one(a, b) for a in first.found for b in second.found):
        return False
    if first.said.people != second.said.people and first.said.people and second.said.people:
        return True  # "yes to Bo, no to Cem"
    if not first.said.things and not first.said.people and not first.is_sure:
        return False  # "no way, …"
    return is_new or (one.subject.who == other.subject.who and other.step not in _ONE_STEP)


_ASKED: Final = words("pause resume status owed totals")
"""Intents that are complete without an item name."""


def _is_one(one: StepChoice, other: StepChoice) -> bool:
    """Return whether two candidates amount to a single action on a single item."""
    if one.subject is None or other.subject is None or one.told.is_words or other.told.is_words:
        return False
    if one.subject.id != other.subject.id:
        first, second = one.subject, other.subject
        are_two = first.who and second.who and first.who != second.who
        return first.name == second.name and first.kind != second.kind and not are_two
    return (
        one.step == other.step
        or {one.step, other.step} == {"rate", "dispute"}
        or one.subject.kind != "trade"
        or {one.step, other.step} <= _ONE_STEP
    )


_ORDERS: Final = words("offer bid buy accept decline give sell lend rate cancel pause biete kauf")


def _with_code(parts: list[Part], text: str, code: list[str], around: Situation) -> list[Part]:
    """Add the handover code to the `handover` and `return` candidates of a sentence.

    If no clause is clearly a handover or return, the whole sentence is reinterpreted as one. Only
    payments, ratings and actions on other items are then kept as further clauses.
    """
    if not any(part.is_sure and part.found[0].step in _AT_DOOR for part in parts):
        said = clause_of(text or code[0], around.home)
        assert said is not None
        only = said._replace(deeds=dict.fromkeys(said.deeds, 0.0) | dict.fromkeys(_AT_DOOR, 1.0))
        door = _part(only._replace(things=said.things if text else []), around, None)
        if not door.is_sure and len(said.people) == 1 and door.found[0].step == "handover":
            # If the person has several trades, the command finds the one that matches the code.
            told = StepLine(
                ["handover", *min(said.people).split(), *code], door.found[0].told.about
            )
            door = Part(said, [door.found[0]._replace(step="at_door", told=told)], is_sure=True)
        others = [part for part in parts if part.found[0].step in _AFTER or _is_apart(part, door)]
        is_all = len(said.things) <= 1 + sum(len(part.said.things) for part in others)
        parts = [door._replace(is_sure=door.is_sure and is_all), *others]
    return [part._replace(found=[_coded(one, code) for one in part.found]) for part in parts]


_AFTER: Final = words("got_paid rate")


def _is_apart(part: Part, door: Part) -> bool:
    """Return whether a clause is an action on a different item than the handover clause."""
    best = part.found[0]
    is_other = bool(part.said.things) and best.subject != door.found[0].subject
    return is_other and best.said >= SAID_MIN and not best.told.is_words


def _coded(one: StepChoice, code: list[str]) -> StepChoice:
    if one.step not in _AT_DOOR or not one.told.line:
        return one
    return one._replace(told=one.told._replace(line=[*one.told.line, "--code", " ".join(code)]))


def _in_full(part: Part, parts: list[Part], around: Situation) -> Iterator[Part]:
    """Yield a clause, expanded into all the actions that it implies.

    A yes or no to "both" or "all" becomes one clause per waiting proposal. A clear rating is
    preceded by a `receive` action if the receipt is still outstanding and no clause records it.
    """
    best, said = part.found[0], part.said
    is_answer = said.deeds["accept"] + said.deeds["decline"] > _TOLD and not is_told_to(said.text)
    if _EVERY.search(said.text) and is_answer and not said.things:
        found = _to_everybody(said, around)
        unsure = Part(said, _with_words(part.found, said, around), is_sure=False)
        yield from [Part(said, [one], is_sure=True) for one in found] or [unsure]
        return
    one = best.subject
    is_told = any(each.found[0].step == "receive" for each in parts)
    if part.is_sure and best.step == "rate" and one and "receive" in one.steps and not is_told:
        told = StepLine(["receive", one.id], f"{_('it has come')}, {one.name}, {one.who}")
        yield Part(part.said, [best._replace(step="receive", told=told)], is_sure=True)
    yield part


def _to_everybody(said: Clause, around: Situation) -> list[StepChoice]:
    """Return an `accept` or `decline` candidate for each proposal that the clause covers.

    People after "except" are left out. Returns [] if the clause is not a clear yes or no to all of
    those proposals.
    """
    but = EXCEPT.search(said.text)
    rest = clause_of(said.text[: but.start(1)], around.home) if but else said
    if rest is None or said.is_question or (but and not said.people):
        return []
    is_no = rest.bare[0] in known.NO | known.SORRY
    if rest.is_denied and not is_no:
        return []  # "I do not want to accept both"
    is_no = is_no or rest.deeds["decline"] > rest.deeds["accept"]
    step, left_out = "decline" if is_no else "accept", said.people - rest.people
    if rest.has(("both", "beide", "beiden", "allebei")):
        rest = rest._replace(amounts=[])  # "both" counts people here, not pieces
    found = []
    for one in sorted(around.subjects, key=lambda one: one.at_ms):
        if step in one.steps and one.who in (rest.people or {one.who}) - left_out:
            told = line_for(step, one, rest, around.now, around.home)
            if told is None or not told.is_sure:
                return []
            found.append(StepChoice(step, one, 1, 1, told))
    return found
