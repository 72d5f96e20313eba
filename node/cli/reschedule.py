"""Parsing and sending of a request to move a handover to another time."""

from __future__ import annotations

import re
from collections.abc import Sequence
from datetime import datetime, timedelta, tzinfo
from typing import Any, Final

from passby.node.cli import formatting
from passby.node.cli.framework import Session, clean
from passby.node.cli.option_parsers import moment_option
from passby.node.cli.trade_state import seen
from passby.node.parsing.datetime_grammar import Now, read_when
from passby.node.parsing.epoch_ms import from_ms, to_ms
from passby.node.parsing.times import local_zone
from passby.protocol.i18n import gettext as _

_ASKING: Final = re.compile(
    r"\b(?:can|could|shall|may) (?:we|i) (?:do|make|meet|find|come|have)\b(?: it)?(?: on)?"
    r"|\b(?:instead|please|stattdessen|bitte)\b",
    re.IGNORECASE,
)
"""What goes around a day. Left there, "do" would be read as a Thursday."""
_ANOTHER: Final = re.compile(
    r"\b(?:an ?)?(?:other|different) (?:day|time|moment)\b"
    r"|\b(?:(?:einen )?anderen (?:tag|termin)|(?:een )?andere dag|(?:un )?autre jour|otro día)\b",
    re.IGNORECASE,
)
_JOINING: Final = frozenset({"to", "on", "at", "for", "auf", "am", "zu", "naar", "op", "au", "el"})
"""Words before a day that are no reason."""


def without_asking(words: Sequence[str]) -> tuple[tuple[str, ...], bool]:
    """Return what is said beside "can we do another day", and whether another day is asked for."""
    said = _ASKING.sub("", " ".join(words))
    bare = _ANOTHER.sub("", said)
    return tuple(bare.split()), bare != said


def reason_in(text: str) -> str:
    """Return why somebody wants another day, from what stands around the thing and the day."""
    reason = " ".join(text.split()).strip(" ,.;:-?")
    return "" if reason.casefold() in _JOINING else reason


def meant_in(session: Session, why: str) -> str | None:
    """Return the trade of which a reason speaks, where several could be put off."""
    from passby.node.api.resolve_matching import Candidate, mentioned

    answer = session.get("/v1/which", **{"for": "later"}, words="")
    there = [Candidate(one["id"], "trade", one["name"], one["who"]) for one in answer["found"]]
    found = mentioned(why, there) if there[1:] else []
    return found[0].id if len(found) == 1 else None


def moment_of(trade: dict[str, Any], when: str) -> int:
    """Return the moment that somebody names for a trade; an hour by itself is on its day."""
    asked = trade["day_asked"]
    windows = [leg["window"]["from_ms"] for leg in trade["legs"] if leg["window"]]
    days = [asked and asked["until_ms"], trade["put_off_until_ms"], *windows]
    day_ms = next((one for one in days if one and one > formatting.now_ms()), None)
    named_ms = None if day_ms is None else on_that_day(when, day_ms, local_zone())
    if named_ms is not None and named_ms > formatting.now_ms():
        return named_ms
    return moment_option(f"at {when}" if when[0].isdecimal() and len(when) <= _HOUR_MAX else when)


_HOUR_MAX: Final = 2
"""Digits of an hour: "7" is at seven."""


def ask_another_day(session: Session, trade_id: str, why: str) -> None:
    """Ask the other side of a trade for another day."""
    trade = session.get(f"/v1/trades/{trade_id}")
    legs, other = seen(trade)
    who, thing = formatting.who(*other), clean(legs[0]["name"] or "?")
    text = _("Can we find another day for “{thing}”? {why}", thing=thing, why=why).strip()
    after = session.post(f"/v1/trades/{trade_id}/say", {"text": text})
    line = session.line(f"later {formatting.short(trade_id)} friday 18:00")
    session.out(
        after,
        lambda: [
            _("Sent to {name}: {text}", name=who, text=text),
            _("Nothing is called off. To name a day: {line}", line=line),
        ],
    )


# An hour by itself, said about something that has its day already: "make it 7 instead".


_EXACT: Final = re.compile(r"\b0?[0-9][:.][0-9]{2}\b|\b0[0-9]\b")
"""An hour as on a clock of 24 hours: 7:00 is in the morning."""
_NOON: Final = 12


def on_that_day(text: str, day_ms: int, tz: tzinfo) -> int | None:
    """Return the moment of a day that has an hour's name; None if more or less is named.

    Args:
        text: "7pm", "at seven", "19 Uhr".
        day_ms: Unix milliseconds, when it was to be so far. Who is to come at six, and says seven,
            means the evening if six is in the evening.
        tz: of the clock on the wall.
    """
    plain = " ".join(text.casefold().split())
    if plain[:1].isdecimal():
        plain = f"at {plain}"
    found = read_when(plain, Now(day_ms, tz))
    if found is None or found.days is not None or found.clock is None:
        return None
    before, clock = from_ms(day_ms, tz), found.clock
    if found.hours is not None and found.hours[0] >= _NOON:
        clock = clock.in_evening()
    at = datetime.combine(before.date(), clock.at, tz)
    is_open = found.hours is None and not clock.is_half and _EXACT.search(plain) is None
    if is_open and at.hour < _NOON:
        at = min(at, at + timedelta(hours=_NOON), key=lambda one: abs(one - before))
    return to_ms(at)
