"""Documents of EPCIS 2.0 come in: a life that passby wrote as it was, and things of others.

What `epcis_out` has written is the same life again, once it is checked that the events still say
what its steps say. From anybody else's document the things in it become drafts (`epcis_things`).
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, tzinfo
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from passby.ledger.thing_history import ThingHistory, read_history
from passby.node.features.things.standards.credentials import traced_events
from passby.node.features.things.standards.epcis_out import PROOF, epcis_document, event_id
from passby.node.features.things.standards.epcis_things import things_in
from passby.node.features.things.standards.epcis_words import STEP, from_base64, named
from passby.node.features.things.standards.thing_draft import (
    BadThing,
    DraftEvent,
    ThingDraft,
    ThingNotes,
)
from passby.node.formats.json_value import Json
from passby.protocol.errors import RemoteError, UsageError
from passby.protocol.language import say, say_number
from passby.protocol.life import Happened, LifeStep, live, read_steps
from passby.protocol.product import Detail

EPCIS_EVENTS_MAX: Final = 20_000
"""Events of one document: five full lives, or a year of a small workshop."""


class EpcisContent(NamedTuple):
    """What a document holds.

    Attributes:
        steps: the life that passby has written; empty for none.
        proof: the life with the signed entries that bear it out, which `ledger.thing_history.check`
            judges; None where none went along.
        drafts: things of other programs.
        refused: what is no thing that somebody can have, by the number of its event.
    """

    steps: Sequence[LifeStep]
    proof: ThingHistory | None
    drafts: Sequence[ThingDraft]
    refused: Sequence[BadThing]


def read_epcis(document: Any, zone: tzinfo = UTC) -> EpcisContent:
    """Return what a document holds: one of events, the answer to a query, or a single event.

    Args:
        document: as JSON has it.
        zone: whose midnight ends a day that is named without a time.

    """
    events = _events(document)
    spaces = _namespaces(document)
    own = [event for event in events if isinstance(event.get(STEP), str)]
    steps = _life(own, spaces) if own else []
    others = [(number, event) for number, event in enumerate(events, 1) if STEP not in event]
    drafts, refused = things_in(others, document, zone)
    return EpcisContent(steps, _proof(document, steps) if own else None, drafts, refused)


def _events(document: Any) -> list[Json]:
    found = document
    if isinstance(document, Mapping) and "epcisBody" in document:
        found = document["epcisBody"]
        for name in ("queryResults", "resultsBody"):
            found = found.get(name, found) if isinstance(found, Mapping) else found
        if isinstance(found, Mapping):
            found = found.get("eventList", found.get("event"))
    found = traced_events(document) or found
    if isinstance(found, Mapping) and str(found.get("type", "")).endswith("Event"):
        found = [found]
    if not isinstance(found, list) or not all(isinstance(event, dict) for event in found):
        raise UsageError(
            "This is no EPCIS document: it has no list of events.",
            "passby reads those of version 2.0 in JSON. Ask for that form where you got it.",
        )
    if len(found) > EPCIS_EVENTS_MAX:
        raise UsageError(
            say(
                "This document has {count} events; at most {most} are read.",
                count=len(found),
                most=EPCIS_EVENTS_MAX,
            ),
            "Divide it into several files.",
        )
    return found


def _namespaces(document: Any) -> dict[str, str]:
    """Return the prefixes that a document declares."""
    context = document.get("@context", []) if isinstance(document, Mapping) else []
    spaces: dict[str, str] = {}
    for part in context if isinstance(context, list) else [context]:
        if isinstance(part, Mapping):
            spaces |= {name: full for name, full in part.items() if isinstance(full, str)}
    return spaces


def _life(events: Sequence[Json], spaces: Mapping[str, str]) -> list[LifeStep]:
    """Return the steps in events that passby has written, the first one first."""
    try:
        steps = _linked(step for event in events for step in read_steps(from_base64(event[STEP])))
        live(steps)
        said = {event[STEP]: event["eventID"] for event in _again(steps)}
    except (RemoteError, ValueError):
        raise UsageError(
            "The history in this document is not whole: part of it is missing or was changed.",
            "Export it again where it comes from.",
        ) from None
    for number, event in enumerate(events, 1):
        if event_id(event, spaces) != said[event[STEP]]:
            raise UsageError(
                say(
                    "Event {number} says something else than the history that it belongs to:"
                    " somebody has changed it.",
                    number=number,
                ),
                "Export it again where it comes from.",
            )
    return steps


def _again(steps: Sequence[LifeStep]) -> list[Json]:
    events: list[Json] = epcis_document(steps, 0)["epcisBody"]["eventList"]
    return events


def _linked(steps: Iterable[LifeStep]) -> list[LifeStep]:
    """Return steps in the order of their life: other programs sort events by time."""
    after = {step.event.prev: step for step in steps}
    found: list[LifeStep] = []
    prev: bytes | None = None
    while (step := after.pop(prev, None)) is not None:
        found.append(step)
        prev = step.id
    if after:
        raise ValueError("steps of another life")
    return found


def _proof(document: Mapping[str, Any], steps: Sequence[LifeStep]) -> ThingHistory | None:
    proof = document.get(PROOF)
    if proof is None:
        return None
    try:
        return read_history(from_base64(proof))._replace(steps=steps)
    except (RemoteError, ValueError, TypeError):
        raise UsageError(
            "The signatures in this document cannot be read.",
            "Export it again where it comes from.",
        ) from None


# A life that another home has written, told again as the history of a thing here.
#
# The thing gets an id of its own. Two homes that say of one thing that it began with them would
# prove each other liars; title moves by a trade, and never by a file.

_TOLD: Final = frozenset(
    {
        Happened.OPENED,
        Happened.MEASURED,
        Happened.REPAIRED,
        Happened.PART_IN,
        Happened.PART_OUT,
        Happened.LOST,
        Happened.FOUND,
    }
)
"""What says something of the thing as it is now. Amounts that have left are no longer there."""


def draft_of(steps: Sequence[LifeStep]) -> ThingDraft:
    """Return a thing as its life leaves it, with what was done to it.

    Strangers' signatures are left out: they are under the id that the thing had.

    """
    try:
        life = live(steps)
    except RemoteError as error:
        raise UsageError(say("The history of this is false: {why}.", why=error.detail)) from None
    if not life.amount:
        raise UsageError("Nothing is left of this thing.")
    if life.product is None:
        raise UsageError("Its owner does not say what this thing is.")
    events = []
    for step in steps:
        if step.event.kind in _TOLD:
            said = step.said
            detail = replace(said, signed=None) if isinstance(said, Detail) else Detail()
            events.append(DraftEvent(kind=step.event.kind, at_ms=step.event.at_ms, detail=detail))
    return ThingDraft(
        product=life.product,
        amount=life.amount,
        at_ms=steps[0].event.at_ms,
        events=tuple(events),
        copy_of=life.thing,
        notes=ThingNotes(
            text=say_number(
                life.owners, "It had one owner before.", "It had {number} owners before."
            ),
            source=f"epcis {named(life.thing)}",
        ),
    )
