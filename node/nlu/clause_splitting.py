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
from passby.node.nlu.clause_analysis import Clause, clause_of
from passby.node.nlu.parse_result import Question
from passby.node.nlu.parser import PUBLISHED, is_for_all, read
from passby.node.nlu.phrase_matcher import plain
from passby.node.nlu.pickup_code import CODE_STEPS, bare_code, split_code, step_of
from passby.node.nlu.slot_values import ARTICLES
from passby.node.nlu.time_slots import when
from passby.node.parsing.limits import SENTENCE_MAX
from passby.node.parsing.word_table_loader import words
from passby.protocol.handover_secret import is_code
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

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
_SEPARATOR: Final = re.compile(rf"(?i)(?:[,;.!?]? (?:(?:{_AND}),? )+|[,;.!?] | [-–] )")
_TELLING: Final = words("tell say write message ask sag sage schreib schreibe frag frage zeg vraag")
_DUTCH: Final = words("het een ik jij hij zij voor van heeft heb mag niet ook mijn nee")
_RECIPIENT_WORDS: Final = known.HIM | words("them ihnen to that dass")
_ALL: Final = r"\b(?:both|all|every(?:thing|body|one)|beiden?|alle[ns]?|allebei)\b"
_EVERY: Final = re.compile(rf"(?i)(?<!\bis )(?<!'s )(?<!\bist ){_ALL}(?! good| right| klar| gut)")
EXCEPT: Final = re.compile(
    rf"(?i){_ALL}(,? (?:but|except|apart from|not|au(?:ß|ss)er|bis auf|behalve) )(?!only)"
)
"""Matches the start of an exception, such as "all but" or "everyone except"."""
_MERGED_ACTIONS: Final = words("say dispute refund decline cancel nobody_came later agree accept")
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
        entries = [
            {"line": candidate.told.line, "about": candidate.told.about} for candidate in shown
        ]
        return {"words": self.words, "sure": self.is_sure, "choices": entries}


def steps_in(text: str, around: Situation) -> list[Part]:
    """Split a sentence into clauses with candidate actions, in order of execution.

    Returns an empty list if the sentence has no words or is longer than `SENTENCE_MAX`.
    """
    if len(text) > SENTENCE_MAX:
        return []
    around = around._replace(same=cache(around.same))
    names = {name for subject in around.subjects for name in (subject.name, subject.who)}
    awaited = [subject for subject in around.subjects if subject.steps & CODE_STEPS]
    last_words = _SET_OFF.search(text)
    is_set_off = last_words is not None and is_code(last_words[1].casefold().split())
    text, code, step, is_sure = split_code(
        text,
        names,
        lambda rest: _step_of(rest, awaited, around, is_set_off=is_set_off),
        listings=around.home.things,
    )
    if code and step != "receive":
        # Without a trade that awaits a code, the command for the step explains what is wrong.
        parts = _with_code(text, code, step, around) if awaited else []
    elif not is_sure:
        return []
    elif parts := _per_person(text, around):
        return parts
    else:
        parts = _split(text, around, None, JOINTS_MAX)
        if awaited and parts and (code := bare_code(text, names, listings=around.home.things)):
            return [_code_or_sentence(parts, code, around)]
    return [expanded for part in parts for expanded in _expanded(part, parts, around)]


PEOPLE_MAX: Final = 6
"""Maximum length of a list of names. The sentence is parsed once for each name."""
_LISTED: Final = re.compile(
    rf"\b[^\W\d]+(?:, [^\W\d]+){{0,{PEOPLE_MAX - 2}}},? (?:and|und|en|et|y|&) [^\W\d]+\b"
)


def _per_person(text: str, situation: Situation) -> list[Part]:
    """Expand a sentence with a list of people into one clause per person.

    An example is "tell Bo and Cem that I am ill". Returns [] if the sentence has no such list.
    """
    name_list = _LISTED.search(text)
    if name_list is None:
        return []
    prefix, suffix = text[: name_list.start()], text[name_list.end() :]
    names = re.split(r",? (?:and|und|en|et|y|&) |, ", name_list[0])
    people = {plain(word) for name in situation.home.people for word in name.split()}
    is_message = plain(prefix) in _TELLING
    strangers = [name for name in names if plain(name) not in people]
    # In mid-sentence, the last name may start a new clause: "yes to Bo and Cem gets nothing".
    if (prefix and plain(suffix) and not is_message) or names[0] in strangers:
        return []
    if not all(is_message and name.istitle() and name != "I" for name in strangers):
        return []
    clauses = [clause_of(prefix + name + suffix, situation.home) for name in names]
    parts = [_interpret_clause(clause, situation, None) for clause in clauses if clause]
    if not is_message and any(
        len(candidate_part.said.people) > 1 or not candidate_part.found[0].subject
        for candidate_part in parts
    ):
        return []
    return [expanded for part in parts for expanded in _expanded(part, parts, situation)]


def is_told_to(text: str) -> bool:
    """Return whether text starts with a messaging verb such as "tell" or "ask".

    A reply such as "say yes to Bo" does not count.
    """
    first, *rest = map(plain, text.split())
    return first in _TELLING and not (rest[1:2] == ["to"] and rest[0] in known.YES | known.NO)


def _split(
    text: str, situation: Situation, previous: Subject | None, splits_left: int
) -> list[Part]:
    clause = clause_of(text, situation.home)
    if clause is None:
        return []
    fallback: list[Part] = []
    for number, separator in enumerate(list(_SEPARATOR.finditer(text))[:splits_left], 1):
        if separator[0].strip(" ,") == "en" and not clause.has(_DUTCH):
            continue  # "en" is Dutch for "and", but means "in" in French and Spanish
        first = clause_of(text[: separator.start()], situation.home)
        if (
            first is None
            or separator.end() == len(text)
            or not _is_action(
                first_part := _interpret_clause(first, situation, previous), situation
            )
        ):
            continue
        rest, subject = text[separator.end() :], first_part.found[0].subject
        completed, is_list_item = _completed(first, rest, situation)
        later_parts = _split(completed, situation, subject, splits_left - number)
        if len(first.people) > 1:
            break  # an action has one other party, but this clause names several
        if not later_parts or not _is_action(later_parts[0], situation):
            continue
        if (
            is_list_item
            and subject is None
            and not _are_separate_listings(clause, separator[0], rest)
        ):
            continue
        is_comma = not re.search(r"[\w;.!?]", separator[0])
        if _is_separate_action(first_part, later_parts[0], is_comma=is_comma):
            if later_parts[0].found[0].told.line or not later_parts[0].found[0].subject:
                return [first_part, *later_parts]
            # fallback only: a reason may stand between the two actions
            fallback = fallback or [first_part, *later_parts]
    return fallback or [_interpret_clause(clause, situation, previous)]


def _are_separate_listings(clause: Clause, separator: str, rest: str) -> bool:
    """Return whether a list names two separate listings, as in "10 boxes and a lamp".

    A price or time may cover both items, as in "a table and 4 chairs for 50", so it prevents the
    split. So does "with": "a bike with a lock and a pump" is one listing.
    """
    word = plain(rest.split(maxsplit=1)[0])
    is_counted = word in known.A or slot_values.amount(word) is not None
    is_bundle = (
        clause.prices or clause.numbers or clause.time or clause.has(("with", "mit", "met", "avec"))
    )
    return is_counted and separator.strip() != "," and not is_bundle


def _completed(first: Clause, rest: str, situation: Situation) -> tuple[str, bool]:
    """Complete an elliptical clause with words from the clause before it.

    In "I'll take the lamp and *the toaster*" the verb is missing, and in "Bo came and *paid*" the
    person. Returns the completed text and whether a verb was copied.
    """
    first_word, _, thing = rest.partition(" ")
    if (
        plain(first_word) in _NOT
        and first.things
        and len(first.people) == 1
        and first.deeds["accept"] > SAID_MIN
        and plain(thing.partition(" ")[0]) in ARTICLES
    ):
        return f"no to {min(first.people)} for {thing}", False  # "the balls, but not the mat"
    item_spans = [*first.labels.get("amount", ()), *first.labels.get("thing", ())]
    verb = first.text[: min((first.text.find(span) for span in item_spans), default=0)].split()
    while verb and plain(verb[-1]) in ARTICLES:
        del verb[-1]
    with_verb = clause_of(" ".join([*verb, rest]), situation.home) if verb else None
    if (
        with_verb is not None
        and with_verb.things
        and not with_verb.labels.keys() & {"why", "text", "left"}
    ):
        unlabelled = set(map(plain, " ".join(with_verb.labels.get("", ())).split())) - set(
            map(plain, verb)
        )
        if unlabelled <= ARTICLES | _BETWEEN:
            return with_verb.text, True
    person = next((span for span in first.labels.get("who", ()) if first.text.startswith(span)), "")
    return f"{person} {rest}" if person and plain(
        rest.split(maxsplit=1)[0]
    ) in known.PAYING else rest, False


_NOT: Final = words("not nicht niet")
_BETWEEN: Final = words("of to for from too at von auf fur auch van naar voor ook")


def _interpret_clause(clause: Clause, situation: Situation, previous: Subject | None) -> Part:
    """Rank the candidate actions for one clause, and decide whether the best is a clear winner."""
    if is_told_to(clause.text) and (message_part := _told(clause, situation, previous)):
        return message_part
    best, *others = choices(clause, situation, previous)
    rivals = [
        candidate
        for candidate in others
        if candidate.likely * AHEAD > best.likely and candidate.told.line
    ]
    # An action for a second person must not be dropped silently.
    has_one_addressee = len(clause.people) <= 1
    if (
        best.step == "say"
        and clause.is_question
        and not (clause.people or clause.things or previous)
    ):
        has_one_addressee = False  # the question may be addressed to passby
    # If a clearly stated action is not possible now, its command explains why.
    is_alone = not clause.people or (best.step == "nobody_came" and best.said >= SAID_MIN)
    if best.subject is None and all(candidate.told.is_words and is_alone for candidate in rivals):
        return Part(clause, [best], is_sure=True)
    is_stated = best.said >= SAID_SURE or best.step in ("counter", "agree")
    if best.told.is_words and best.subject:  # a message needs evidence of its recipient
        is_addressed = clause.people or clause.time or clause.bare[0] in _REPLY_OPENERS or previous
        is_stated = bool(
            is_addressed or best.subject.is_unanswered or clause.names(best.subject.name)
        )
    if (
        not rivals
        and best.likely >= LIKELY_MIN
        and best.told.is_sure
        and is_stated
        and has_one_addressee
    ):
        return Part(clause, [best], is_sure=True)
    candidates = [best, *rivals][:CHOICES_MAX]
    if not best.told.is_words:
        candidates.sort(key=lambda candidate: candidate.told.is_words)
    if best.subject is None and not best.told.line and best.step not in PUBLISHED:
        del candidates[0]
    return Part(clause, _with_message_option(candidates, clause, situation), is_sure=False)


_REPLY_OPENERS: Final = known.YES | known.NO | known.SORRY | known.THANKS


def _with_message_option(
    candidates: list[StepChoice], clause: Clause, situation: Situation
) -> list[StepChoice]:
    """Return the candidates, plus the option of sending the clause as a plain message.

    Nothing is added if one of the candidates is already a message, or if there is no recipient.
    """
    subjects = [candidate.subject for candidate in candidates if candidate.subject]
    names = {subject.name for subject in subjects}
    unanswered = [
        subject for subject in situation.subjects if subject.is_unanswered and subject.name in names
    ]
    target = next((subject for subject in (*subjects, *unanswered) if subject.who), None)
    if target is None or any(candidate.told.is_words for candidate in candidates):
        return candidates
    command = line_for("say", target, clause, situation.now, situation.home)
    assert command is not None, "words can be sent to everybody"
    return [*candidates, StepChoice(command.line[0], target, 0, 0, command)]


def _told(clause: Clause, situation: Situation, previous: Subject | None) -> Part | None:
    """Interpret a clause like "tell Bo …" as a chat message, or as an answer that Bo awaits.

    If the message could be such an answer, the user has to choose. Returns None if the clause has
    no recipient, or there is no trade, listing or conversation to attach the message to.
    """
    _, *rest = clause.text.split()
    people = clause.people or frozenset([previous.who] if previous else [])
    names = {plain(word) for name in people for word in name.split()}
    has_recipient = bool(rest) and plain(rest[0]) in names | _RECIPIENT_WORDS
    while rest[1:] and plain(rest[0]) in names | _RECIPIENT_WORDS:
        del rest[0]
    inner = clause_of(" ".join(rest), situation.home)
    if inner is None or not people or not has_recipient:
        return None
    if clause.bare[0] in ASKING:  # "ask Bo if he would take 60"
        inner = clause._replace(text=inner.text)
    inner = inner._replace(people=people)
    candidates = choices(
        inner._replace(deeds=inner.deeds | {"say": _ANSWER_THRESHOLD}), situation, previous
    )
    message = next((candidate for candidate in candidates if candidate.told.is_words), None)
    message = message or _first_message(inner, situation)
    if message is None:
        return None
    answers = [
        candidate
        for candidate in candidates
        if candidate.step in ANSWERING and candidate.told.line and not candidate.told.is_words
    ]
    answers = [
        candidate
        for candidate in answers
        if candidate.said > _ANSWER_THRESHOLD and candidate.likely * AHEAD > answers[0].likely
    ]
    # a time of arrival today does not reschedule the trade
    if inner.time and _is_today(inner, situation):
        answers = [candidate for candidate in answers if candidate.step != "later"]
    if previous is not None:
        answers = [candidate for candidate in answers if candidate.subject != previous]
    return Part(
        clause,
        _with_message_option(answers[:CHOICES_MAX], inner, situation) or [message],
        is_sure=not answers,
    )


def _first_message(clause: Clause, situation: Situation) -> StepChoice | None:
    """Return a candidate action that messages a person with no trade or conversation yet.

    The message is attached to the person's published request or, if there is none, to another
    `Subject` of theirs, such as an offer. Returns None unless there is exactly one to attach it to.
    """
    their_subjects = [subject for subject in situation.subjects if subject.who in clause.people]
    targets = [subject for subject in their_subjects if subject.kind == "request"] or their_subjects
    command = (
        line_for("ask", targets[0], clause, situation.now, situation.home)
        if len(targets) == 1
        else None
    )
    return command and StepChoice("ask", targets[0], 1, 1, command)


_ANSWER_THRESHOLD: Final = 0.35
"""Intent score above which a message may also be an action, so that the user must choose."""
ASKING: Final = words("ask frag frage vraag")
ANSWERING: Final = words("accept decline agree later take counter refuse bid")
"""Actions that the other party can formally respond to, unlike a plain message."""


def _is_today(clause: Clause, situation: Situation) -> bool:
    parsed = when(clause.time, situation.now)
    today = situation.now.today().isoformat()
    return parsed is None or all(
        str(value)[: len(today)] in (today, "") for value in parsed.fields.values()
    )


def _is_action(part: Part, situation: Situation) -> bool:
    """Return whether a clause is an action in its own right, not a reason or a greeting."""
    best = part.found[0]
    if best.subject is not None:
        # "I no longer need the sofa" is clearly an action, even if its score is split between two.
        scores = {
            candidate.step: candidate.said
            for candidate in part.found
            if candidate.subject and not candidate.told.is_words
        }
        is_stated = sum(scores.values()) >= SAID_MIN if part.said.things else best.said >= SAID_MIN
        return (
            is_told_to(part.words) or best.step == "ask" or (is_stated and not best.told.is_words)
        )
    parsed = read(part.words, situation.now, situation.home)
    is_complete = bool(best.told.line) or (not isinstance(parsed, Question) and not parsed.is_ad)
    return is_complete and best.said >= SAID_MIN


def _is_separate_action(first: Part, second: Part, *, is_comma: bool) -> bool:
    """Return whether the second clause is a separate action, not a continuation of the first."""
    first_best, second_best = first.found[0], second.found[0]
    is_priced = second.said.prices or second.said.numbers
    is_haggling = first_best.step == "refuse" and first.said.has(known.TOO_LITTLE)
    if is_haggling and is_priced and second_best.subject == first_best.subject:
        return False  # "too little, tell Bo I can do 22" is one counter-offer
    is_opening = is_comma and first_best.step in ("accept", "take") and not first.said.things
    if is_opening and is_priced and second_best.step == "bid" and not second.said.people:
        return False  # "ok Bo, 20 for the guitar" does not also accept something else
    if is_told_to(second.words):
        return True
    if is_told_to(first.words):  # the rest belongs to the message, unless it is an instruction
        return second.said.bare[0] in _COMMAND_VERBS and not second_best.told.is_words
    is_new = bool(second.said.things or second.said.people - first.said.people)
    if (
        not is_new
        and first_best.step in ("cancel", "nobody_came")
        and second_best.step in ("resume", "repeat")
    ):
        return False  # cancelling already puts the goods back on offer
    if first_best.subject is None or second_best.subject is None:
        is_complete = is_new or (
            second_best.subject is None and second_best.step in _ITEMLESS_INTENTS
        )
        is_separated = (
            not is_comma or second_best.step == "rate" or second.said.bare[0] in _COMMAND_VERBS
        )
        return (
            (is_complete or second_best.step == "rate")
            and is_separated
            and (first_best.step != second_best.step or first_best.step in PUBLISHED)
        )
    if any(_is_same_action(a, b) for a in first.found for b in second.found):
        return False
    if first.said.people != second.said.people and first.said.people and second.said.people:
        return True  # "yes to Bo, no to Cem"
    if not first.said.things and not first.said.people and not first.is_sure:
        return False  # "no way, …"
    return is_new or (
        first_best.subject.who == second_best.subject.who
        and second_best.step not in _MERGED_ACTIONS
    )


_ITEMLESS_INTENTS: Final = words("pause resume status owed totals")
"""Intents that are complete without an item name."""


def _is_same_action(left: StepChoice, right: StepChoice) -> bool:
    """Return whether two candidates amount to a single action on a single item."""
    if left.subject is None or right.subject is None or left.told.is_words or right.told.is_words:
        return False
    if left.subject.id != right.subject.id:
        first, second = left.subject, right.subject
        are_different_people = first.who and second.who and first.who != second.who
        return first.name == second.name and first.kind != second.kind and not are_different_people
    return (
        left.step == right.step
        or {left.step, right.step} == {"rate", "dispute"}
        or left.subject.kind != "trade"
        or {left.step, right.step} <= _MERGED_ACTIONS
    )


_COMMAND_VERBS: Final = words(
    "offer bid buy accept decline give sell lend rate cancel pause biete kauf"
)


_SET_OFF: Final = re.compile(r"[,:]((?: [a-z]+){4})[.!]?$", re.IGNORECASE)
"""Matches four words at the end of a sentence, after a comma or a colon."""


def _step_of(text: str, awaited: list[Subject], situation: Situation, *, is_set_off: bool) -> str:
    """Return the step that a sentence reports, like `step_of`, but considering the open trades.

    `awaited` are the trades that wait for a code. Naming just the person or item of one is enough.
    If the possible code `is_set_off` by punctuation, any sentence but a listing or a message is.
    """
    if (step := step_of(text)) or not awaited or not text or is_told_to(text):
        return step
    typed = set(map(plain, text.split())) - ARTICLES - _BETWEEN
    for subject in awaited:
        if typed and typed <= set(map(plain, f"{subject.who} {subject.name}".split())):
            return min(subject.steps & CODE_STEPS)
    steps = (part.found[0].step for part in _split(text, situation, None, JOINTS_MAX))
    is_code = is_set_off and not is_for_all(text)
    default = min(awaited[0].steps & CODE_STEPS) if is_code else ""
    return next((step for step in steps if step in CODE_STEPS), default)


def _with_code(text: str, code: Sequence[str], step: str, situation: Situation) -> list[Part]:
    """Interpret a sentence from which a handover code was removed, and add the code to it.

    If no clause is clearly a handover or return, the whole sentence is reinterpreted as one. Only
    payments, ratings and actions on other items are then kept as further clauses. Returns [] if no
    open trade can take the code.

    Args:
        text: the rest of the sentence, which may be empty.
        code: the code's words.
        step: the step that `text` reports, or "" if it reports none.
        situation: the user's trades, conversations and listings.
    """
    parts = _split(text, situation, None, JOINTS_MAX)
    if not any(part.is_sure and part.found[0].step in CODE_STEPS for part in parts):
        clause = clause_of(text, situation.home) or clause_of("code", situation.home)
        assert clause is not None
        forced = clause._replace(
            deeds=dict.fromkeys(clause.deeds, 0.0) | dict.fromkeys(CODE_STEPS, 1.0),
            things=clause.things if parts else [],
        )
        candidates = choices(forced, situation, None)
        found = [
            candidate
            for candidate in candidates
            if candidate.step in CODE_STEPS and candidate.subject and candidate.told.line
        ][:CHOICES_MAX]
        if not found:
            return []
        rivals = [rival for rival in found[1:] if rival.likely * AHEAD > found[0].likely]
        handover_part = Part(clause, [found[0], *rivals], is_sure=not rivals)
        if rivals and len(clause.people) == 1 and found[0].step == "handover":
            # If the person has several trades, the command finds the one that matches the code.
            line = ["handover", *min(clause.people).split(), *code]
            command = StepLine(line, found[0].told.about)
            handover_part = Part(
                clause, [found[0]._replace(step="at_door", told=command)], is_sure=True
            )
        others = [
            part
            for part in parts
            if part.found[0].step in _AFTER_HANDOVER
            or (len(parts) > 1 and _is_about_other_item(part, handover_part))
        ]
        covers_all_items = len(clause.things) <= 1 + sum(len(part.said.things) for part in others)
        # "sell the lamp, code …" and "tell Bo the code is …" ask for something else.
        is_other_action = not step and bool(parts) and (is_told_to(text) or is_for_all(text))
        if is_other_action:
            return []
        is_sure = handover_part.is_sure and covers_all_items
        parts = [handover_part._replace(is_sure=is_sure), *others]
    return [
        part._replace(found=[_with_code_option(candidate, code) for candidate in part.found])
        for part in parts
    ]


def _code_or_sentence(parts: list[Part], code: Sequence[str], situation: Situation) -> Part:
    """Let the user choose whether four list words without any other text are a code."""
    as_code = [found for part in _with_code("", code, "", situation) for found in part.found]
    return Part(parts[0].said, [*as_code, parts[0].found[0]], is_sure=False)


_AFTER_HANDOVER: Final = words("got_paid rate")


def _is_about_other_item(part: Part, handover_part: Part) -> bool:
    """Return whether a clause is an action on a different item than the handover clause."""
    best = part.found[0]
    is_other = bool(part.said.things) and best.subject != handover_part.found[0].subject
    return is_other and best.said >= SAID_MIN and not best.told.is_words


def _with_code_option(candidate: StepChoice, code: Sequence[str]) -> StepChoice:
    if candidate.step not in CODE_STEPS or not candidate.told.line:
        return candidate
    return candidate._replace(
        told=candidate.told._replace(line=[*candidate.told.line, "--code", " ".join(code)])
    )


def _expanded(part: Part, parts: list[Part], situation: Situation) -> Iterator[Part]:
    """Yield a clause, expanded into all the actions that it implies.

    A yes or no to "both" or "all" becomes one clause per waiting proposal. A clear rating is
    preceded by a `receive` action if the receipt is still outstanding and no clause records it.
    """
    best, clause = part.found[0], part.said
    is_answer = clause.deeds["accept"] + clause.deeds[
        "decline"
    ] > _ANSWER_THRESHOLD and not is_told_to(clause.text)
    if _EVERY.search(clause.text) and is_answer and not clause.things:
        answers = _answers_to_all(clause, situation)
        unsure = Part(clause, _with_message_option(part.found, clause, situation), is_sure=False)
        yield from [Part(clause, [subject], is_sure=True) for subject in answers] or [unsure]
        return
    answer = best.subject
    has_receipt = any(other.found[0].step == "receive" for other in parts)
    if (
        part.is_sure
        and best.step == "rate"
        and answer
        and "receive" in answer.steps
        and not has_receipt
    ):
        command = StepLine(
            ["receive", answer.id], f"{_('confirm receipt')}, {answer.name}, {answer.who}"
        )
        yield Part(part.said, [best._replace(step="receive", told=command)], is_sure=True)
    yield part


def _answers_to_all(clause: Clause, situation: Situation) -> list[StepChoice]:
    """Return an `accept` or `decline` candidate for each proposal that the clause covers.

    People after "except" are left out. Returns [] if the clause is not a clear yes or no to all of
    those proposals.
    """
    exception = EXCEPT.search(clause.text)
    rest = clause_of(clause.text[: exception.start(1)], situation.home) if exception else clause
    if rest is None or clause.is_question or (exception and not clause.people):
        return []
    is_no = rest.bare[0] in known.NO | known.SORRY
    if rest.is_denied and not is_no:
        return []  # "I do not want to accept both"
    is_no = is_no or rest.deeds["decline"] > rest.deeds["accept"]
    step, left_out = "decline" if is_no else "accept", clause.people - rest.people
    if rest.has(("both", "beide", "beiden", "allebei")):
        rest = rest._replace(amounts=[])  # "both" counts people here, not pieces
    answers = []
    for subject in sorted(situation.subjects, key=lambda subject: subject.at_ms):
        if step in subject.steps and subject.who in (rest.people or {subject.who}) - left_out:
            command = line_for(step, subject, rest, situation.now, situation.home)
            if command is None or not command.is_sure:
                return []
            answers.append(StepChoice(step, subject, 1, 1, command))
    return answers
