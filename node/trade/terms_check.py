"""What a person had before their eyes when they said yes, held against what they would sign.

Whoever shows something keeps a `Seen` of it, and sends it along with the yes. The node compares the
two at the last moment, on the very values that it then signs. If something has changed for the
worse, nothing is sent: a `ChangedError` says what, and how it is now, for a new yes.

docs/API.md, "What was seen", has the rule for each value. What was not shown is not compared.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextvars import copy_context
from typing import Annotated, TypeAlias

import msgspec
from msgspec import UNSET, Meta, UnsetType

from passby.geo.cells import cell_text, distance_m, parse_cell
from passby.geo.places.reverse_geocode import place_near
from passby.node.market.listing import AtMs, ListingWindow, WholeAmount
from passby.node.parsing.amounts import TypedAmount
from passby.node.parsing.localised import show_amount, show_money
from passby.node.parsing.times import local_zone, show_span, show_until, show_window
from passby.node.trade.proposal import ProposalPart
from passby.protocol.errors import ChangedError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import LOTS_PER_PROPOSE_MAX
from passby.protocol.payloads import Offer, Request, Terms, Window
from passby.protocol.trade import Trade
from passby.protocol.units import Unit

TermsCheck: TypeAlias = Callable[[Sequence[ProposalPart], Terms], None]
"""Looks at a proposal right before it is signed, and raises if it is not what was agreed to."""
TradeCheck: TypeAlias = Callable[[Trade], None]
"""Looks at a trade right before a step in it, and raises if it is not what was agreed to."""


class Seen(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """What was shown of a lot, or of a trade; a field that is left out was not.

    Attributes:
        lot: the id by which people know it, or its first digits.
        name: what it is called.
        text: what else is said of it, as that a deposit is asked for; None for nothing.
        amount, unit: how much of it.
        total_minor, currency: what all that costs.
        window: when to fetch it; None for any time.
        lent_s: for how long it is lent; None for good.
        cell: where it is.
        carry_to: where a ride goes; None for things that stay where they are.
        until_ms: the last moment to hand over, or the day that somebody asks for.
        state: of the trade.
    """

    lot: str | UnsetType = UNSET
    name: str | UnsetType | None = UNSET
    text: str | UnsetType | None = UNSET
    amount: WholeAmount | UnsetType = UNSET
    unit: Unit | UnsetType = UNSET
    total_minor: WholeAmount | UnsetType = UNSET
    currency: str | UnsetType = UNSET
    window: ListingWindow | UnsetType | None = UNSET
    lent_s: int | UnsetType | None = UNSET
    cell: str | UnsetType = UNSET
    carry_to: str | UnsetType | None = UNSET
    until_ms: AtMs | UnsetType | None = UNSET
    state: str | UnsetType = UNSET


SeenLots: TypeAlias = Annotated[list[Seen], Meta(max_length=LOTS_PER_PROPOSE_MAX)]
"""What was shown of each lot, in their order in the trade."""


def check_seen(seen: Sequence[Seen], now: Sequence[Seen], *, given: int = 0) -> None:
    """Refuse what is worse than it was shown.

    Args:
        seen: what was shown of each lot; of none, if nothing was. A sum by itself is for all.
        now: what would be agreed to.
        given: how many of the last lots the person gives, instead of paying for them.

    Raises:
        ChangedError: something else, more money, less time, or another place than was seen.
    """
    together = _together(now[: len(now) - given]) if _is_sum(seen) and now[1:] else None
    compared = now if together is None else [together]
    first_given = len(now) - given
    said = [
        text
        for number, (one, other) in enumerate(zip(seen, compared, strict=False))
        for text in _changes(one, other, is_given=number >= first_given)
    ]
    if seen and len(seen) != len(compared):
        said.append(_("Other things belong to it now."))
    if said:
        raise ChangedError(" ".join(said), "Nothing was sent.", msgspec.to_builtins(now))


def _is_sum(seen: Sequence[Seen]) -> bool:
    """Tell whether nothing was shown but a sum."""
    return len(seen) == 1 and seen[0] == Seen(
        total_minor=seen[0].total_minor, currency=seen[0].currency
    )


def _together(paid: Sequence[Seen]) -> Seen | None:
    """Return all that costs something as one; None for several currencies, which have no sum."""
    currencies = {one.currency for one in paid if one.total_minor}
    if len(currencies) > 1:
        return None
    total_minor = sum(one.total_minor or 0 for one in paid)
    name = ", ".join(one.name or "?" for one in paid)
    return Seen(name=name, total_minor=total_minor, currency=next(iter(currencies), UNSET))


def as_seen(seen: Sequence[Seen] | None, *, given: int = 0) -> TermsCheck:
    """Return what checks a proposal against what was shown, as `check_seen` does.

    If that is None, nothing passes, and the error says what there is to show.
    """
    # It is signed by the thread that writes, which does not know the reader's language.
    reader = copy_context()

    def check(parts: Sequence[ProposalPart], terms: Terms) -> None:
        now = [
            seen_of(part.lot, part.offer, lot.amount, lot.total_minor)
            for part, lot in zip(parts, terms.lots, strict=True)
        ]
        if seen is None:
            raise ChangedError(
                "Nothing is asked for yet.", "Nothing was sent.", msgspec.to_builtins(now)
            )
        reader.run(lambda: check_seen(seen, now, given=given))

    return check


def seen_of(lot: bytes, said: Offer | Request, amount: int, total_minor: int) -> Seen:
    """Return what is seen of so much of an offer or a request, at that price for all of it."""
    window = said.window
    return Seen(
        lot=(said.first or lot).hex(),
        name=said.name,
        text=said.text,
        amount=amount,
        unit=said.unit,
        total_minor=total_minor,
        currency=said.price.currency,
        window=None if window is None else ListingWindow(window.from_ms, window.until_ms),
        lent_s=said.lent_s if isinstance(said, Offer) else None,
        cell=cell_text(said.cell),
        carry_to=cell_text(said.carriage.to) if said.carriage else None,
    )


# --- the rule for each value -----------------------------------------------------------------


def _changes(seen: Seen, now: Seen, *, is_given: bool) -> Iterator[str]:
    """Yield a sentence for each value that is worse than it was shown.

    What was not shown is not compared, nor what the step is not about.
    """
    name = now.name or seen.name or "?"
    if seen.lot and now.lot and not now.lot.startswith(seen.lot):
        yield _("It would be another offer now: {name}.", name=name)
    elif seen.name and now.name and seen.name != now.name:
        yield _("It is called “{name}” now, not “{before}”.", name=name, before=seen.name)
    if UNSET not in (seen.text, now.text) and seen.text != now.text:
        yield _("Of “{name}” it is said now: {text}", name=name, text=now.text or "-")
    if seen.state and now.state and seen.state != now.state:
        yield _("This trade has moved on since you saw it.")
    yield from _worth(seen, now, name, is_given=is_given)
    yield from _times(seen, now, name)
    yield from _places(seen, now, name)


def _worth(seen: Seen, now: Seen, name: str, *, is_given: bool) -> Iterator[str]:
    """Yield what is said of another amount, and of more money, or less for what is given."""
    unit, before = now.unit or Unit.PIECE, seen.unit or now.unit or Unit.PIECE
    if UNSET not in (seen.amount, now.amount) and (seen.amount, before) != (now.amount, unit):
        yield _(
            "It is about {now} of “{name}” now, not {before}.",
            now=show_amount(TypedAmount(now.amount or 0, unit)),
            name=name,
            before=show_amount(TypedAmount(seen.amount or 0, before)),
        )
    if seen.total_minor is UNSET or now.total_minor is UNSET:
        return
    was, costs = seen.total_minor, now.total_minor
    currency = now.currency or "EUR"
    paid_in = seen.currency or currency
    is_worse = costs < was if is_given else costs > was
    if is_worse or (costs and paid_in != currency):
        yield _(
            "“{name}” costs {now} now, not {before}.",
            name=name,
            now=show_money(costs, currency),
            before=show_money(was, paid_in),
        )


def _times(seen: Seen, now: Seen, name: str) -> Iterator[str]:
    """Yield what is said of less time to fetch it or to keep it, and of another day."""
    if seen.window is not UNSET and now.window and not _is_within(seen.window, now.window):
        span = show_window(Window(now.window.from_ms, now.window.until_ms), local_zone())
        yield _("“{name}” is to be fetched at another time now: {span}.", name=name, span=span)
    if UNSET not in (seen.lent_s, now.lent_s) and seen.lent_s != now.lent_s:
        if not now.lent_s:
            yield _("“{name}” is not lent any more.", name=name)
        elif not seen.lent_s or now.lent_s < seen.lent_s:
            span = show_span(now.lent_s * 1000)
            yield _("“{name}” is only lent now, for {span}.", name=name, span=span)
    if UNSET not in (seen.until_ms, now.until_ms) and seen.until_ms != now.until_ms:
        if now.until_ms:
            day = show_until(now.until_ms, local_zone())
            yield _("Another day is asked for now: {day}.", day=day)
        else:
            yield _("Nobody asks for another day any more.")


def _is_within(seen: ListingWindow | None, now: ListingWindow) -> bool:
    return seen is not None and now.from_ms <= seen.from_ms and seen.until_ms <= now.until_ms


def _places(seen: Seen, now: Seen, name: str) -> Iterator[str]:
    """Yield what is said of another place, or of another end of a ride."""
    if seen.cell and now.cell and seen.cell != now.cell:
        cell = parse_cell(now.cell)
        yield _(
            "“{name}” is at another place now: in {place}, {metres} m from where it was.",
            name=name,
            place=place_near(cell) or now.cell,
            metres=distance_m(parse_cell(seen.cell), cell),
        )
    if UNSET not in (seen.carry_to, now.carry_to) and seen.carry_to != now.carry_to:
        cell_now = now.carry_to or now.cell or ""
        place = place_near(parse_cell(cell_now)) if cell_now else "?"
        yield _("“{name}” goes somewhere else now: {place}.", name=name, place=place)
