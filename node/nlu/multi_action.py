"""The steps that a sentence means where something is open: "Bo fetched the lamp and paid".

A sentence is parted where each side says a step of its own. Of each part there is one step that is
clearly likeliest, or a few among which the person chooses.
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
"""How many times likelier than the next a step must be, to be taken without a choice."""
LIKELY_MIN: Final = 0.08
"""A step that is less likely than this is only offered."""
SAID_MIN: Final = 0.5
"""How likely each part of a sentence must say a step, for it to be parted there."""
SAID_SURE: Final = 0.4
"""How likely words must say a step for it to be meant, though nothing else fits."""
CHOICES_MAX: Final = 4
"""Steps that a person looks over."""
JOINTS_MAX: Final = 5
"""Places at which a sentence is tried to be parted: each doubles the work."""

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
"""What stands before those who are left out of all."""
_ONE_STEP: Final = words("say dispute refund decline cancel nobody_came later agree accept")
"""Of one trade, two of these are a step and its reason: "I can't come, make it Friday"."""


class Part(NamedTuple):
    """A part of a sentence, and what it may mean.

    Attributes:
        said: what its words say.
        found: the likeliest first. One without a line is the words, read by themselves.
        is_sure: the first is clearly meant.
    """

    said: Clause
    found: list[StepChoice]
    is_sure: bool

    @property
    def words(self) -> str:
        """As they were typed."""
        return self.said.text

    def as_json(self) -> dict[str, Any]:
        """Return it as the API shows it."""
        shown = self.found[:1] if self.is_sure else self.found
        lines = [{"line": one.told.line, "about": one.told.about} for one in shown]
        return {"words": self.words, "sure": self.is_sure, "choices": lines}


def steps_in(text: str, around: Situation) -> list[Part]:
    """Return the parts of a sentence, in the order in which they are to be done."""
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
"""Names in a row, for each of which the sentence is read anew."""
_LISTED: Final = re.compile(
    rf"\b[^\W\d]+(?:, [^\W\d]+){{0,{PEOPLE_MAX - 2}}},? (?:and|und|en|et|y|&) [^\W\d]+\b"
)


def _for_each(text: str, around: Situation) -> list[Part]:
    """Return a step for each of several people: "tell Bo and Cem that I am ill"; else none."""
    listed = _LISTED.search(text)
    if listed is None:
        return []
    before, behind = text[: listed.start()], text[listed.end() :]
    names = re.split(r",? (?:and|und|en|et|y|&) |, ", listed[0])
    people = {plain(word) for name in around.home.people for word in name.split()}
    is_told = plain(before) in _TELLING
    strangers = [name for name in names if plain(name) not in people]
    # In the middle, the last may begin something else: "yes to Bo and Cem gets nothing".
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
    """Tell whether words say whom to tell something; "say yes to Bo" does not."""
    first, *rest = map(plain, text.split())
    return first in _TELLING and not (rest[1:2] == ["to"] and rest[0] in known.YES | known.NO)


def _parted(text: str, around: Situation, before: Subject | None, joints: int) -> list[Part]:
    said = clause_of(text, around.home)
    if said is None:
        return []
    unread: list[Part] = []
    for number, joint in enumerate(list(_JOINT.finditer(text))[:joints], 1):
        if joint[0].strip(" ,") == "en" and not said.has(_DUTCH):
            continue  # in French and Spanish it means "in"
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
            break  # a step is with one person: this part holds two
        if not others or not _is_step(others[0], around):
            continue
        if is_listed and subject is None and not _is_counted_apart(said, joint[0], rest):
            continue
        is_comma = not re.search(r"[\w;.!?]", joint[0])
        if _is_another(one, others[0], is_comma=is_comma):
            if others[0].found[0].told.line or not others[0].found[0].subject:
                return [one, *others]
            unread = unread or [one, *others]  # a reason may stand between the two
    return unread or [_part(said, around, before)]


def _is_counted_apart(said: Clause, joint: str, rest: str) -> bool:
    """Tell whether a list is of two offers: "10 boxes and a lamp" has no one amount.

    A price or a time may be meant for both together, as of "a table and 4 chairs for 50", and
    "a bike with a lock and a pump" is one.
    """
    word = plain(rest.split(maxsplit=1)[0])
    is_counted = word in known.A or slot_values.amount(word) is not None
    is_one = said.prices or said.numbers or said.time or said.has(("with", "mit", "met", "avec"))
    return is_counted and joint.strip() != "," and not is_one


def _completed(first: Clause, rest: str, around: Situation) -> tuple[str, bool]:
    """Return a part with what it leaves out of the one before, and whether that is the verb.

    "I'll take the lamp and *the toaster*" has no verb, "Bo came and *paid*" no person.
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
    """Return what one clause may mean."""
    if is_told_to(said.text) and (told := _told(said, around, before)):
        return told
    best, *others = choices(said, around, before)
    rivals = [one for one in others if one.likely * AHEAD > best.likely and one.told.line]
    is_one = len(said.people) <= 1  # what is said of a second person must not get lost
    if best.step == "say" and said.is_question and not (said.people or said.things or before):
        is_one = False  # it may be passby that is asked
    # Of a step that is clearly said and cannot be taken, its command says why not.
    is_alone = not said.people or (best.step == "nobody_came" and best.said >= SAID_MIN)
    if best.subject is None and all(one.told.is_words and is_alone for one in rivals):
        return Part(said, [best], is_sure=True)
    is_said = best.said >= SAID_SURE or best.step in ("counter", "agree")
    if best.told.is_words and best.subject:  # words need somebody whom they are for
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
    """Return steps that may not be meant, and beside them the mere words."""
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
    """Return what "tell Bo …" may mean: a step for which he waits, or only those words."""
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
    if inner.time and _is_today(inner, around):  # who says when they come today moves no day
        steps = [one for one in steps if one.step != "later"]
    if before is not None:
        steps = [one for one in steps if one.subject != before]
    return Part(
        said, _with_words(steps[:CHOICES_MAX], inner, around) or [message], is_sure=not steps
    )


def _first_words(said: Clause, around: Situation) -> StepChoice | None:
    """Return words for somebody with whom nothing is open: they go with what that one looks for."""
    theirs = [one for one in around.subjects if one.who in said.people]
    wanted = [one for one in theirs if one.kind == "request"] or theirs
    told = line_for("ask", wanted[0], said, around.now, around.home) if len(wanted) == 1 else None
    return told and StepChoice("ask", wanted[0], 1, 1, told)


_TOLD: Final = 0.35
"""How likely a message must say a step, for the person to be asked which of the two is meant."""
ASKING: Final = words("ask frag frage vraag")
ANSWERING: Final = words("accept decline agree later take counter refuse bid")
"""Steps to which the other side can say yes; to mere words they cannot."""


def _is_today(said: Clause, around: Situation) -> bool:
    found = when(said.time, around.now)
    today = around.now.today().isoformat()
    return found is None or all(
        str(one)[: len(today)] in (today, "") for one in found.fields.values()
    )


def _is_step(part: Part, around: Situation) -> bool:
    """Tell whether a part says something to do by itself, and is no reason or greeting."""
    best = part.found[0]
    if best.subject is not None:
        # "I no longer need the sofa" is surely a step, though it may be one of two.
        steps = {one.step: one.said for one in part.found if one.subject and not one.told.is_words}
        is_said = sum(steps.values()) >= SAID_MIN if part.said.things else best.said >= SAID_MIN
        return is_told_to(part.words) or best.step == "ask" or (is_said and not best.told.is_words)
    found = read(part.words, around.now, around.home)
    is_whole = bool(best.told.line) or (not isinstance(found, Question) and not found.is_ad)
    return is_whole and best.said >= SAID_MIN


def _is_another(first: Part, second: Part, *, is_comma: bool) -> bool:
    """Tell whether the second part is a step beside the first, and no more of the same."""
    one, other = first.found[0], second.found[0]
    is_priced = second.said.prices or second.said.numbers
    is_haggling = one.step == "refuse" and first.said.has(known.TOO_LITTLE)
    if is_haggling and is_priced and other.subject == one.subject:
        return False  # "too little, tell Bo I can do 22" names another price
    is_opening = is_comma and one.step in ("accept", "take") and not first.said.things
    if is_opening and is_priced and other.step == "bid" and not second.said.people:
        return False  # "ok Bo, 20 for the guitar" is no yes to something else
    if is_told_to(second.words):
        return True
    if is_told_to(first.words):  # all the rest is the message, but for an order
        return second.said.bare[0] in _ORDERS and not other.told.is_words
    is_new = bool(second.said.things or second.said.people - first.said.people)
    if not is_new and one.step in ("cancel", "nobody_came") and other.step in ("resume", "repeat"):
        return False  # what is called off is on offer again by that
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
"""Deeds that are whole without a thing."""


def _is_one(one: StepChoice, other: StepChoice) -> bool:
    """Tell whether two choices are one step with one thing."""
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
    """Return the parts with the four words at the step that they are for."""
    if not any(part.is_sure and part.found[0].step in _AT_DOOR for part in parts):
        said = clause_of(text or code[0], around.home)
        assert said is not None
        only = said._replace(deeds=dict.fromkeys(said.deeds, 0.0) | dict.fromkeys(_AT_DOOR, 1.0))
        door = _part(only._replace(things=said.things if text else []), around, None)
        if not door.is_sure and len(said.people) == 1 and door.found[0].step == "handover":
            # Of several things for one person, the command finds the one that the words fit.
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
    """Tell whether a part is a step with another thing than that at the door."""
    best = part.found[0]
    is_other = bool(part.said.things) and best.subject != door.found[0].subject
    return is_other and best.said >= SAID_MIN and not best.told.is_words


def _coded(one: StepChoice, code: list[str]) -> StepChoice:
    if one.step not in _AT_DOOR or not one.told.line:
        return one
    return one._replace(told=one.told._replace(line=[*one.told.line, "--code", " ".join(code)]))


def _in_full(part: Part, parts: list[Part], around: Situation) -> Iterator[Part]:
    """Yield a part; for "both" one for each, and before stars that the thing has come."""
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
    """Return a yes, or a no, to each who waits for one; nothing where that is not plainly said."""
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
        rest = rest._replace(amounts=[])  # two people, and not two pieces
    found = []
    for one in sorted(around.subjects, key=lambda one: one.at_ms):
        if step in one.steps and one.who in (rest.people or {one.who}) - left_out:
            told = line_for(step, one, rest, around.now, around.home)
            if told is None or not told.is_sure:
                return []
            found.append(StepChoice(step, one, 1, 1, told))
    return found
