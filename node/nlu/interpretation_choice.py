"""Chooses between the contextual and the context-free interpretation of a sentence.

The contextual one comes from `clause_splitting.steps_in`, which considers the user's trades,
conversations and listings. The context-free one comes from `dispatch.meant`.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from passby.node.nlu.clause_splitting import ANSWERING, ASKING, EXCEPT, SAID_SURE, is_told_to
from passby.node.nlu.dialogue_context import STEPS_OF_LOTS
from passby.node.nlu.intent_choice import OF_THE_READER
from passby.node.nlu.parser import PUBLISHED
from passby.node.nlu.phrase_matcher import plain
from passby.node.nlu.pickup_code import CODE_STEPS
from passby.node.parsing.listing_cues import LISTING_COMMANDS
from passby.node.parsing.word_table_loader import words

if TYPE_CHECKING:
    from collections.abc import Collection

    from passby.node.nlu.action_ranking import StepChoice
    from passby.node.nlu.clause_splitting import Part
    from passby.node.nlu.resolved_action import ResolvedAction


def beside(found: ResolvedAction, parts: list[Part], commands: Collection[str]) -> list[Part]:
    """Choose between interpreting a sentence with and without existing trades and listings.

    Returns `parts` if the interpretation with that context wins, and [] otherwise.

    Args:
        found: the context-free interpretation, from `dispatch.meant`.
        parts: the contextual interpretation, from `steps_in`.
        commands: the names of all CLI commands.
    """
    if len(parts) != 1:
        return parts
    (part,), command = parts, found.line[0] if found.line else ""
    best, first = part.found[0], plain(part.words.split()[0])
    if "--code" in best.told.line:
        # The command itself tries the code on every trade that fits the typed name.
        return [] if first in CODE_STEPS and first in commands and found.is_sure else parts
    if EXCEPT.search(part.words) and best.step in ("accept", "decline"):
        return parts  # a context-free command would act on the person who is excluded
    is_total = "--paid" in found.line and all("--paid" in one.told.line for one in part.found[:2])
    if (
        command in ("pay", "receive")
        and not part.is_sure
        and (is_total or found.line[-1] in ("all", "--all"))
    ):
        return []  # the command can settle several trades at once
    if is_told_to(part.words):
        may_be_answer = not part.is_sure and best.step in ANSWERING
        # Without context, `ask` cannot find a trade, and `say` cannot find a person with whom there
        # is no conversation yet, unless the message is a bid.
        kind = best.subject.kind if best.subject else ""
        is_first_contact = kind in STEPS_OF_LOTS and not re.search(r"\d", part.words)
        needs_context = kind == "trade" if first in ASKING else is_first_contact
        is_named = (
            part.is_sure
            and best.told.is_words
            and best.subject
            and ": " not in part.words
            and (
                part.said.names(best.subject.name) or first in ASKING - {*commands} or needs_context
            )
        )
        return parts if part.said.people and (may_be_answer or is_named) else []
    is_lot = best.subject is not None and best.subject.kind in STEPS_OF_LOTS
    has_text = is_lot and "--text" in best.told.line[2:3]
    if part.is_sure and (has_text or best.step in ("matches", "state")):
        return parts  # a phrase pattern cannot know which subjects have that name
    if (first in commands and first not in _AMBIGUOUS_COMMANDS) or command not in OF_THE_READER | {
        ""
    }:
        return []
    is_guessed_listing = best.subject is None and command not in LISTING_COMMANDS
    if found.is_sure and command and is_guessed_listing and best.step in PUBLISHED:
        return []
    if found.is_sure and command and best.told.is_words and command in _READ_ONLY:
        return []
    if (
        is_lot
        and best.step != "supply"
        and found.is_sure
        and found.step[:1] == tuple(best.told.line[:1]) != ()
    ):
        return []  # the phrase pattern is more specific than the parser
    is_weak = best.said < SAID_SURE and best.told.is_sure and not best.told.is_words
    can_defer = is_lot or best.subject is None or (is_weak and best.step != "cancel")
    is_same_command = can_defer and best.told.line[:1] == [command] and found.is_sure
    if (
        is_same_command
        and not part.said.things[1:]
        and all(candidate.step == best.step or candidate.told.is_words for candidate in part.found)
    ):
        return []  # the command itself asks which one is meant, and shows more details
    has_line = any(
        candidate.told.line for candidate in (part.found[:1] if part.is_sure else part.found)
    )
    return [_with_parsed_listing(part, found)] if has_line else []


def _with_parsed_listing(part: Part, found: ResolvedAction) -> Part:
    """Make the candidates that publish a listing publish the one that `passby read` reports."""
    if not (found.listings and found.is_sure):
        return part
    line = list(found.line or (found.listings[0].command, *part.words.split()))

    def replaced(candidate: StepChoice) -> StepChoice:
        command = candidate.told.line[0] if candidate.told.line else ""
        is_listing = candidate.subject is None and command in LISTING_COMMANDS
        is_same = command == line[0] or (part.is_sure and found.line)
        told = candidate.told._replace(line=line) if is_listing and is_same else candidate.told
        return candidate._replace(told=told)

    return part._replace(found=list(map(replaced, part.found)))


_AMBIGUOUS_COMMANDS: Final = words("give say")
"""Command names that often start a sentence with another intent: "give Bo five stars"."""
_READ_ONLY: Final = words("book totals owed")
