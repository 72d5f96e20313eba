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
"""Matches polite filler around a date, such as "can we do".

It must be removed, or "do" would be parsed as the German abbreviation for Thursday.
"""
_ANOTHER: Final = re.compile(
    r"\b(?:an ?)?(?:other|different) (?:day|time|moment)\b"
    r"|\b(?:(?:einen )?anderen (?:tag|termin)|(?:een )?andere dag|(?:un )?autre jour|otro día)\b",
    re.IGNORECASE,
)
_JOINING: Final = frozenset({"to", "on", "at", "for", "auf", "am", "zu", "naar", "op", "au", "el"})
"""Prepositions that can precede a date, and so are not a reason when left over alone."""


def without_asking(words: Sequence[str]) -> tuple[tuple[str, ...], bool]:
    """Remove filler such as "can we do" and phrases such as "another day" from `words`.

    Returns the remaining words, and whether the user asked for an unspecified other day.
    """
    said = _ASKING.sub("", " ".join(words))
    bare = _ANOTHER.sub("", said)
    return tuple(bare.split()), bare != said


def reason_in(text: str) -> str:
    """Tidy leftover words into a reason for rescheduling. A lone preposition becomes ""."""
    reason = " ".join(text.split()).strip(" ,.;:-?")
    return "" if reason.casefold() in _JOINING else reason


def meant_in(session: Session, why: str) -> str | None:
    """Return the id of the one reschedulable trade that the reason `why` mentions, or None.

    Also returns None if fewer than two trades can be rescheduled.
    """
    from passby.node.api.resolve_matching import Candidate, mentioned

    answer = session.get("/v1/which", **{"for": "later"}, words="")
    there = [Candidate(one["id"], "trade", one["name"], one["who"]) for one in answer["found"]]
    found = mentioned(why, there) if there[1:] else []
    return found[0].id if len(found) == 1 else None


def moment_of(trade: dict[str, Any], when: str) -> int:
    """Parse the new handover time `when` for a trade into Unix milliseconds.

    A time of day without a date refers to the day already requested or planned for the trade,
    provided that the result is in the future.
    """
    asked = trade["day_asked"]
    windows = [leg["window"]["from_ms"] for leg in trade["legs"] if leg["window"]]
    days = [asked and asked["until_ms"], trade["put_off_until_ms"], *windows]
    day_ms = next((one for one in days if one and one > formatting.now_ms()), None)
    named_ms = None if day_ms is None else on_that_day(when, day_ms, local_zone())
    if named_ms is not None and named_ms > formatting.now_ms():
        return named_ms
    return moment_option(f"at {when}" if when[0].isdecimal() and len(when) <= _HOUR_MAX else when)


_HOUR_MAX: Final = 2
"""Maximum length of a bare number that is read as an hour, so that "7" means "at 7"."""


def ask_another_day(session: Session, trade_id: str, why: str) -> None:
    """Send the other party of a trade a message that asks for another day, without naming one."""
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


# A time of day for an event that already has a date: "make it 7 instead".


_EXACT: Final = re.compile(r"\b0?[0-9][:.][0-9]{2}\b|\b0[0-9]\b")
"""Matches a morning time in 24-hour notation, such as "7:00" or "07", which never means pm."""
_NOON: Final = 12


def on_that_day(text: str, day_ms: int, tz: tzinfo) -> int | None:
    """Return the Unix milliseconds of the time of day `text` on the date of `day_ms`.

    Returns None if `text` has no time of day, or includes a date.

    Args:
        text: a time such as "7pm", "at seven" or "19 Uhr".
        day_ms: the previously planned time, in Unix milliseconds. An hour that could be am or pm
            resolves to whichever is closer to this time.
        tz: the local time zone.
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
