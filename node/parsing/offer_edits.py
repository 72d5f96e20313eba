"""What is new about an offer, as people say it: "now 40 euro, only two left, a week longer".

A sentence is cut at commas and "and" into changes, each of which must be understood. A name changes
only behind words such as "call it", or in quotes; nothing else becomes one.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from datetime import tzinfo
from functools import cache
from typing import Any, Final, NamedTuple

from passby.node.parsing.ambiguity import UNKNOWN, LocaleConventions
from passby.node.parsing.amounts import Measure, TypedAmount, show_amount
from passby.node.parsing.datetime_grammar import Now, Span
from passby.node.parsing.limits import SENTENCE_MAX
from passby.node.parsing.numbers import shown
from passby.node.parsing.offer_edit_clauses import (
    AWAY,
    JOINING,
    QUOTED,
    BeforeChange,
    LotFacts,
    NewPrice,
    NothingLeft,
    one_change,
)
from passby.node.parsing.sentence_audience import ALWAYS_MS
from passby.node.parsing.sentence_parts import (
    every_said,
    price_said,
    trusted_said,
    until_said,
    window_said,
)
from passby.node.parsing.sentence_words import RESERVED
from passby.node.parsing.times import show_span
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.price import Price

__all__ = ["LotFacts", "NothingLeft", "TypedChange", "read_change"]

PIECES_MAX: Final = 10
"""Parts between commas and "and": each may belong to the one before, so all ways are tried."""


class TypedChange(NamedTuple):
    """What is new; None where nothing was said.

    Args:
        name: what it is called from now on.
        amount: how much others can still have, in the unit of the offer.
        price: for the new amount.
        until_ms: when it ends, Unix milliseconds.
        window: when to meet, Unix milliseconds.
        place: where it is, as it was said: "the school".
        lent_s: after how many seconds it comes back.
        every_s: after how many seconds it comes again.
        per_person: the most that one person can have, in the unit of the offer.
        trusted_until_ms: until when only people whom its owner trusts can have it.
        understood: all that, in short parts for people.
    """

    name: str | None = None
    amount: TypedAmount | None = None
    price: Price | None = None
    until_ms: int | None = None
    window: Span | None = None
    place: str | None = None
    lent_s: int | None = None
    every_s: int | None = None
    per_person: int | None = None
    trusted_until_ms: int | None = None
    understood: tuple[str, ...] = ()


Reader = Callable[[str], dict[str, Any] | None]
"""Returns the fields that a piece changes; None where it is no change."""


def read_change(
    text: str,
    lot: LotFacts,
    now_ms: int,
    zone: tzinfo,
    currency: str | None = None,
    measure: Measure | None = None,
    habits: LocaleConventions = UNKNOWN,
) -> TypedChange:
    """Return what `text` changes about `lot`.

    Args:
        text: in English, German or Dutch; most words of French and Spanish are known too.
        lot: the offer as it is now: "a week longer" counts from its end, and a price without
            "each" or "for all" is for as much as the old one.
        now_ms: Unix milliseconds, from when "tomorrow" counts.
        zone: of the clock on the wall.
        currency: for a price that names none; that of the old price comes first.
        measure: which quarts are meant.
        habits: how numbers and dates are written at home.

    Raises:
        TwoReadings: words that mean two things, with both: "4" may be a price or an amount.
        NothingLeft: all of it is gone.
        UsageError: a part that is no change; the hint says how to write a new name.
    """
    plain = " ".join(text.split()).strip(" .,;!")
    if not plain or len(text) > SENTENCE_MAX:
        raise _unread(plain)
    if plain.casefold().replace(" ", "-") in AWAY:
        raise NothingLeft(_("Then nothing is left."), _("Close the offer instead of changing it."))
    if plain.casefold() in RESERVED:
        raise UsageError(
            _("What is reserved is no longer on offer."),
            _("Pause it, or say how many are left."),
        )
    if plain.casefold().startswith(f"{lot.name.casefold()} "):
        plain = plain[len(lot.name) :].strip(" ,:")
    if lot.price is not None:
        currency = lot.price.currency
    about = BeforeChange(lot, Now(now_ms, zone, habits.month_first), currency, measure, habits)
    pieces, joints = _pieces(plain)
    read = cache(lambda said: one_change(said, about))
    fields = _all(pieces, joints, {}, read)
    if fields is None:
        raise _unread(next((one for one in pieces if read(one) is None), plain))
    priced: NewPrice | None = fields.pop("price", None)
    change = TypedChange(**fields)
    if priced is not None:
        change = change._replace(price=priced.of(change.amount or lot.amount))
    return change._replace(understood=tuple(_understood(change, lot, now_ms, zone)))


def _unread(piece: str) -> UsageError:
    return UsageError(
        _('"{text}" is no change that passby understands.', text=shown(piece)),
        _('For a new name write: call it "{text}"', text=shown(piece) or "..."),
    )


def _pieces(text: str) -> tuple[list[str], list[str]]:
    """Return what stands between commas and "and" outside of quotes, and what joined it."""
    quotes = [found.span() for found in QUOTED.finditer(text)]
    pieces: list[str] = []
    joints: list[str] = []
    start = 0
    for found in JOINING.finditer(text):
        if any(first < found.start() < last for first, last in quotes):
            continue
        if len(pieces) == PIECES_MAX - 1:
            break
        pieces.append(text[start : found.start()])
        joints.append(found[0])
        start = found.end()
    return [*pieces, text[start:]], joints


def _all(
    pieces: list[str], joints: list[str], so_far: dict[str, Any], read: Reader
) -> dict[str, Any] | None:
    """Return the fields that all `pieces` change, each once; None where one is no change.

    What is no change by itself may belong to the piece before: "call it bread and butter".
    """
    if not pieces:
        return so_far
    said = pieces[0]
    for size in range(1, len(pieces) + 1):
        if size > 1:
            said += joints[size - 2] + pieces[size - 1]
        found = read(said)
        if found is not None and not found.keys() & so_far.keys():
            whole = _all(pieces[size:], joints[size:], so_far | found, read)
            if whole is not None:
                return whole
    return None


# --- said again --------------------------------------------------------------------------


def _understood(change: TypedChange, lot: LotFacts, now_ms: int, zone: tzinfo) -> Iterator[str]:
    if change.name is not None:
        yield _('called "{name}"', name=change.name)
    if change.amount is not None:
        yield _("{amount} left", amount=show_amount(change.amount))
    if change.price is not None:
        yield price_said(change.price, change.amount or lot.amount)
    if change.lent_s is not None:
        yield _("lent for {span}", span=show_span(change.lent_s * 1000))
    if change.every_s is not None:
        yield every_said(change.every_s)
    if change.window is not None:
        yield window_said(change.window, zone, is_moment=change.window.is_moment)
    if change.until_ms is not None:
        yield until_said(change.until_ms, zone)
    if change.place is not None:
        yield _("at {place}", place=change.place)
    if change.per_person is not None:
        yield _("{number} a person", number=change.per_person)
    if change.trusted_until_ms is not None:
        is_only = change.trusted_until_ms - now_ms >= ALWAYS_MS
        yield trusted_said(change.trusted_until_ms, zone, is_only=is_only)
