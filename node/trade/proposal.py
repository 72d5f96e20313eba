"""A proposal: which lots it asks for, who carries them, and what is given for them.

One proposal is agreed to as a whole or not at all: the seats and the boot of a car, three bottles
of one neighbour and one of another, goods and the room of those who carry them, or a swap.

`parts_of` works out the parts: how much of each lot, who gets it next, and by when.
`proposal_entry` makes the entry from them.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from passby.ledger.entry_drafts import Draft
from passby.ledger.lot_views import cell_until
from passby.node.market.find_lots import share_of
from passby.node.parsing.times import local_zone, show_moment
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import offer_of
from passby.node.trade.proposal_checks import check_amount, handover_until, is_kept_from, latest_ms
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import AMOUNT_MAX, LOTS_PER_PROPOSE_MAX
from passby.protocol.payloads import (
    Offer,
    Propose,
    Terms,
    at_quoted,
    encode_payload,
    terms_hash,
    terms_of,
)
from passby.protocol.sealed_box import Sealed
from passby.protocol.trade_parties import TAKER
from passby.protocol.units import SYMBOL, Unit

ProposedLots = Sequence[tuple[bytes, int | None]]
"""Lots, and how much is taken of each; None for all that is left."""
Carriers = ProposedLots
"""Capacity lots in the order in which the goods go through them, and how much room of each."""


class ProposalPart(NamedTuple):
    """One lot of a proposal.

    Attributes:
        lot: its id.
        lister: who offers it.
        offer: what the offer says.
        amount: how much is taken.
        to: the number of the party that gets the goods next, as the entry has it.
        handover_until_ms: by when that party has them.
    """

    lot: bytes
    lister: bytes
    offer: Offer
    amount: int
    to: int
    handover_until_ms: int


class _Source(NamedTuple):
    """A lot that can be had, and how much is left of it."""

    lot: bytes
    lister: bytes
    offer: Offer
    left: int


def parts_of(
    chains: Chains,
    goods: ProposedLots,
    carriers: Carriers,
    handover_until_ms: int | None,
    now_ms: int,
    *,
    given: ProposedLots = (),
    backup: bool = False,
) -> list[ProposalPart]:
    """Return what to propose: the goods, each carrier's room on their way, and what is given.

    Args:
        chains: what is held.
        goods: at least one lot; all that is left of it where no amount is told.
        carriers: who brings them, nobody where the taker fetches them.
        handover_until_ms: when the taker has them at the latest; the last lister's own time
            where it is None. Whoever hands on earlier keeps to its own window as well.
        now_ms: the time.
        given: own lots that are given for the first of the goods.
        backup: whether to count in what is set aside for others, should they not come.

    Raises:
        RefusedError: a lot that cannot be had, is no room, or not in time for the next.
        UsageError: a time that cannot be, too many lots, or room that nobody has measured.
    """
    _check_shape(goods, carriers, given)
    sources = [_to_be_had(chains, lot, now_ms, backup=backup) for lot, _ in goods]
    rooms = [_to_be_had(chains, lot, now_ms, backup=backup) for lot, _ in carriers]
    returns = [_to_be_given(chains, lot) for lot, _ in given]
    _check_carriers(sources, rooms)
    amounts = _amounts(sources, goods)
    amounts += [
        _room_for(room.offer, [source.offer for source in sources], sum(amounts), asked)
        for room, (_, asked) in zip(rooms, carriers, strict=True)
    ]
    amounts += _amounts(returns, given)
    lots = [*sources, *rooms, *returns]
    receivers = _receivers(len(goods), len(carriers), len(given))
    untils_ms = _untils_ms(lots, receivers, handover_until_ms, now_ms)
    parts: list[ProposalPart] = []
    for each, amount, to, until_ms in zip(lots, amounts, receivers, untils_ms, strict=True):
        check_amount(each.offer, amount, each.left)
        if each.offer.price.total_minor(amount, now_ms) > AMOUNT_MAX:
            raise RefusedError("This costs more than can be counted.", "Ask for less of it.")
        parts.append(ProposalPart(each.lot, each.lister, each.offer, amount, to, until_ms))
    return parts


def ends_of(chains: Chains, parts: Sequence[ProposalPart]) -> int:
    """Return when an answer comes too late: an offer ended, or the goods were to be there."""
    ends = [part.handover_until_ms for part in parts]
    for part in parts:
        record = chains.reader.record(part.lot)
        if record is not None:
            ends.append(cell_until(record)[1])
    return min(ends)


def proposal_entry(
    parts: Sequence[ProposalPart],
    totals: Mapping[bytes, int],
    at_ms: int,
    respond_by_ms: int,
    salt: bytes,
    seal: Callable[[bytes], Sealed | None],
    check: Callable[[Terms], None] = lambda _terms: None,
) -> Draft:
    """Return the entry that proposes `parts`.

    Args:
        parts: as `parts_of` gives them.
        totals: lots whose total was agreed on already, instead of their offers' prices.
        at_ms: the time whose prices count.
        respond_by_ms: until when the listers may answer.
        salt: 16 random bytes, so that nobody can guess the terms from their hash.
        seal: seals the text that goes with it, bound to the hash of the terms; None for no text.
        check: raises if these terms are not what the person has agreed to.
    """
    offers = [(part.lot, part.offer, part.amount) for part in parts]
    terms = at_quoted(terms_of(offers, at_ms, None), totals)
    check(terms)
    agreed = terms_hash(salt, terms)
    legs = ((part.amount, part.to, part.handover_until_ms) for part in parts)
    return Draft(
        EntryType.PROPOSE,
        tuple(part.lot for part in parts),
        (agreed, respond_by_ms, *(fact for leg in legs for fact in leg)),
        encode_payload(Propose(terms, salt, seal(agreed))),
    )


def _check_shape(goods: ProposedLots, carriers: Carriers, given: ProposedLots) -> None:
    lots = [lot for lot, _ in (*goods, *carriers, *given)]
    if len({*lots}) != len(lots):
        raise UsageError("One thing is named twice.", "Name it once, with the whole amount.")
    if len(lots) > LOTS_PER_PROPOSE_MAX:
        raise UsageError(
            _(
                "At most {things} things go into one trade, and at most "
                "{carriers} carriers take part in it.",
                things=LOTS_PER_PROPOSE_MAX,
                carriers=LOTS_PER_PROPOSE_MAX - 1,
            ),
            "Ask for the others by themselves.",
        )
    if given and (carriers or len(goods) > 1 or len(given) > 1):
        raise UsageError("A swap is of one thing for another, and nobody carries it.")


def _check_carriers(sources: Sequence[_Source], rooms: Sequence[_Source]) -> None:
    carriers = [room.lister for room in rooms]
    if len({*carriers}) != len(carriers) or {*carriers} & {source.lister for source in sources}:
        raise RefusedError(
            "One of them would carry to itself.", "A carrier takes part with one offer, its room."
        )


def _amounts(sources: Sequence[_Source], asked: ProposedLots) -> list[int]:
    """Return how much is taken of each lot: what is asked for, or all that one person gets."""
    return [
        share_of(source.offer, source.left) if amount is None else amount
        for source, (_, amount) in zip(sources, asked, strict=True)
    ]


def _receivers(goods: int, carriers: int, given: int) -> list[int]:
    """Return for each lot the number of the party that gets the goods next.

    The goods go to the first carrier, each carrier hands them on to the next, and the last one to
    the taker. What is given in return goes to the lister of the first lot.
    """
    if not carriers:
        return [TAKER] * goods + [1] * given
    first, last = goods + 1, goods + carriers
    return [first] * goods + [*range(first + 1, last + 1), TAKER] + [1] * given


def _to_be_had(chains: Chains, lot_id: bytes, now_ms: int, *, backup: bool) -> _Source:
    """Return a lot of somebody else's, what it says and what is left of it."""
    record, lot = chains.reader.record(lot_id), chains.reader.lot(lot_id)
    if record is None or lot is None:
        raise RefusedError("This offer is not known here.", "`passby book` lists what is.")
    lister = record.entry.author
    if lister == chains.author:
        raise RefusedError(
            "This is your own offer.", "`passby book` says by whom each is; take another's."
        )
    if chains.is_frozen(lister):
        raise RefusedError("Whoever offers this was caught with two histories, and is not trusted.")
    if chains.is_closed(lister):
        raise RefusedError("Whoever offers this has lost that device, and sealed its chain.")
    until_ms = record.entry.body.facts[1]
    if isinstance(until_ms, int) and until_ms < now_ms:
        raise RefusedError("This offer has ended.", "`passby book` lists what is still there.")
    offer = offer_of(record)
    if is_kept_from(chains, chains.author, lister, offer, now_ms):
        raise RefusedError(
            "This is first for people whom its owner trusts.",
            _(
                "It is for all from {show_moment} on.",
                show_moment=show_moment(offer.trusted_until_ms or 0, local_zone()),
            ),
        )
    return _Source(lot_id, lister, offer, lot.remaining + (lot.reserved if backup else 0))


def _to_be_given(chains: Chains, lot_id: bytes) -> _Source:
    """Return an own lot that may be given for another."""
    record, lot = chains.reader.record(lot_id), chains.reader.lot(lot_id)
    if record is None or lot is None or record.entry.author != chains.author:
        raise RefusedError(
            "What you give in a swap must be an offer of your own.",
            "`passby book --own` lists them.",
        )
    return _Source(lot_id, chains.author, offer_of(record), lot.remaining)


def _room_for(carriage: Offer, goods: Sequence[Offer], amount: int, asked: int | None) -> int:
    """Return how much of a carrier's room to take: what is asked for, or what the goods need."""
    if carriage.carriage is None:
        raise RefusedError(
            _("“{name}” is goods, and no room on somebody's way.", name=carriage.name),
            "`passby book --category carriage` lists who carries.",
        )
    if len({offer.unit for offer in goods}) > 1:
        raise UsageError(
            "Goods that are counted differently are carried one by one.",
            "Ask for each of them with its carrier.",
        )
    if asked is not None:
        return asked
    unit = goods[0].unit
    if carriage.unit is unit:
        above = max(amount - carriage.minimum, 0)
        return carriage.minimum + -(-above // carriage.step) * carriage.step
    if carriage.unit is Unit.PIECE:
        return carriage.minimum
    symbol = SYMBOL[carriage.unit]
    raise UsageError(
        _(
            "The goods are counted in {unit}, the room in {room_unit}.",
            unit=SYMBOL[unit],
            room_unit=symbol,
        ),
        _("Say with --room how many {symbol} they take.", symbol=symbol),
    )


def _untils_ms(
    found: Sequence[_Source], to: Sequence[int], last_ms: int | None, now_ms: int
) -> list[int]:
    """Return by when each lot is handed over: goods reach a carrier before it hands them on."""
    untils_ms = [0] * len(found)
    # Backwards from the taker: a lot's time depends on that of the lot its goods go on with.
    order = sorted(range(len(found)), key=lambda at: _steps_left(to, at))
    for at in order:
        offer = found[at].offer
        own_ms = handover_until(offer, now_ms)
        if to[at] == TAKER:
            untils_ms[at] = own_ms if last_ms is None else last_ms
            continue
        untils_ms[at] = min(own_ms, untils_ms[to[at] - 1])
        if offer.window is not None and offer.window.from_ms > untils_ms[at]:
            raise RefusedError(
                _("“{name}” can be fetched only after its carrier is on the way.", name=offer.name),
                "Look for one who goes later: `passby book --category carriage`.",
            )
    if min(untils_ms) <= now_ms:
        raise UsageError("The hand-over would have to be in the past.")
    if max(untils_ms) > latest_ms(now_ms):
        raise UsageError("A hand-over is at most a year ahead.", "Give an earlier --by.")
    return untils_ms


def _steps_left(to: Sequence[int], at: int) -> int:
    """Return how many carriers a lot's goods still pass."""
    steps = 0
    while to[at] != TAKER:
        at, steps = to[at] - 1, steps + 1
    return steps
