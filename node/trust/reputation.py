"""Ratings of trades, and the reputations that come from trading.

A party may rate a trade once it is fulfilled; its first rating counts. A reputation rests on the
fulfilled trades that are held here, each counted once, and on who vouches for whom. How that
becomes a number is in `ledger.reputation`; here trades are looked at as they arrive, a few at a
time.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

import trio

from passby.ledger.entry_drafts import Draft
from passby.ledger.frame_ingest import Places
from passby.ledger.lot_views import said_in
from passby.ledger.reputation import (
    WHOLE,
    Dealings,
    GivenKind,
    Reputation,
    TrustView,
    by_kind,
    dealings_in,
    of_person,
    reputation,
    view,
    with_devices,
)
from passby.node.clock import Clock
from passby.node.storage.callbacks import Forgotten
from passby.node.storage.chains import Chains
from passby.node.storage.limits import BULK_PAUSE_S
from passby.node.storage.trade_queries import fold_of, marks_in
from passby.node.trust.web_of_trust import WebOfTrust
from passby.protocol.entry import Record
from passby.protocol.entry_types import STARS_MAX, TRADE_TYPES, EntryType, trade_of
from passby.protocol.errors import RefusedError, RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.payloads import Note, Offer, decode_payload, encode_payload, plain_text
from passby.protocol.trade import Trade, TradeState
from passby.protocol.trade_marks import Mark, MarkKind
from passby.protocol.trade_parties import CallOff

REPUTATION_AGAIN_MS: Final = 1000
"""The least time between two computations of reputations, however often they are asked for."""
REPUTATION_SLICE: Final = 8
"""Trades looked at in a row for reputations, some 5 ms: whoever asks meanwhile need not wait."""
GIVEN_TRADES_MAX: Final = 100
"""Trades read to tell what somebody has given, half a millisecond each."""
DEALINGS_MAX: Final = 200_000
"""Fulfilled trades held in memory for reputations, some 60 MiB."""
CALLED_OFF_MAX: Final = 10_000
"""The same of trades that were called off after the yes, some 4 MiB."""
MARKED_MAX: Final = 10_000
"""The same of trades that went otherwise than agreed, or may yet: 500 bytes each."""


class Rating(NamedTuple):
    """What a party says of a trade: 1 to STARS_MAX stars, and a text for all to read."""

    author: bytes
    at_ms: int
    stars: int
    text: str | None


class _Marked(NamedTuple):
    """When a trade was proposed, if it is an own one, and its marks, those too still to come."""

    at_ms: int
    is_own: bool
    marks: tuple[Mark, ...]


class CalledOff(NamedTuple):
    """A trade that somebody called off after the yes, and how long before it was due."""

    trade: bytes
    before_ms: int


def is_fulfilled(trade: Trade) -> bool:
    """Tell whether a trade is settled, or was settled before a lent thing came back."""
    return trade.state is TradeState.SETTLED or any(True for _ in dealings_in(trade))


def ratings_of(chains: Chains, trade: Trade) -> list[Rating]:
    """Return the ratings that count: the first of each party, once the trade is fulfilled."""
    if not is_fulfilled(trade):
        return []
    found = []
    for party in sorted(trade.parties()):
        said = chains.reader.noted(EntryType.RATING, trade.id, party)
        stars = said[0].entry.body.facts[0] if said else None
        if isinstance(stars, int):
            found.append(Rating(party, said[0].entry.at_ms, stars, _text(said[0])))
    return found


async def rate(chains: Chains, trade: Trade, stars: int, text: str | None) -> None:
    """Rate a fulfilled trade of this device, once.

    Raises:
        RefusedError: not its trade, not fulfilled, or rated already.
    """
    draft = rating_draft(chains, trade, stars, text)
    if not is_fulfilled(trade):
        raise RefusedError(
            "A trade can be rated once it is finished.",
            _("`passby trade show {id}` tells whose turn it is.", id=trade.id.hex()[:8]),
        )
    await chains.say(lambda _at_ms: [draft])


def rating_draft(chains: Chains, trade: Trade, stars: int, text: str | None) -> Draft:
    """Return the entry of a rating; refuses as `rate` does, however far the trade has come."""
    if chains.author not in trade.parties():
        raise RefusedError("You are no party to this trade.")
    if chains.reader.noted(EntryType.RATING, trade.id, chains.author):
        raise RefusedError("You have rated this trade already; the first word counts.")
    if not 1 <= stars <= STARS_MAX:
        raise UsageError(_("A rating has 1 to {stars_max} stars.", stars_max=STARS_MAX))
    payload = encode_payload(Note(plain_text(text))) if text else None
    return Draft(EntryType.RATING, (trade.id,), (stars,), payload)


def _text(record: Record) -> str | None:
    if record.payload is None:
        return None
    try:
        return decode_payload(record.payload, Note).text
    except RemoteError:
        return None


class Reputations:
    """Who has traded with whom, and how far this node trusts each of them.

    Args:
        circle: whose devices are the own ones.
    """

    def __init__(self, chains: Chains, circle: WebOfTrust, clock: Clock) -> None:
        self._chains = chains
        self._circle = circle
        self._clock = clock
        self._dealings = Dealings()
        self._called_off: dict[bytes, list[CallOff]] = {}
        """Trade -> who called it off."""
        self._marked: dict[bytes, _Marked] = {}
        """The trades that have marks."""
        self._put_off: Callable[[Trade], int | None] = lambda _trade: None
        self._pending: dict[bytes, None] = {}
        self._wakeup = trio.Event()
        self._view = TrustView()
        self._is_stale = True
        self._computed_ms = 0
        self._trust: Mapping[bytes, float] = {}
        chains.on_records(self._hear)
        chains.on_bulk(self._hear_bulk)
        chains.on_frozen(self._set_stale)
        chains.on_freed(self._set_stale)
        chains.on_forgotten(self._forgotten)
        circle.on_changed(lambda _: self._set_stale())

    async def run(self) -> None:
        """Look at all trades held here, then at those that change, until cancelled."""
        self._look_later(self._chains.reader.trades(0))
        while True:
            while self._pending:
                for __ in range(min(REPUTATION_SLICE, len(self._pending))):
                    self._look_at(self._pending.popitem()[0])
                await trio.sleep(BULK_PAUSE_S)
            await self._wakeup.wait()
            self._wakeup = trio.Event()

    @property
    def trust(self) -> Mapping[bytes, float]:
        """Author -> trust from 0 to 1, as matching takes it."""
        self._current_view()
        return self._trust

    def of(self, author: bytes) -> Reputation:
        """Return the reputation of whoever `author` is a device of, and what it rests on."""
        seen, own = self._current_view(), self._circle.own
        return of_person(
            [reputation(one, self._dealings, seen, own) for one in self._devices_of(author)],
            self._chains.reader.person_of,
        )

    def given_by(self, author: bytes, kind_of: Callable[[Offer], str]) -> list[GivenKind]:
        """Return what `author`'s person has given by its kind, in the newest fulfilled trades.

        Args:
            author: one of its devices.
            kind_of: tells the kind of an offer.
        """
        devices = self._devices_of(author)
        dated = {
            trade_id: at_ms
            for device in devices
            for trades in self._dealings.partners(device).values()
            for trade_id, at_ms in trades.items()
        }

        def kinds_in(trade_id: bytes) -> set[str]:
            with suppress(RefusedError):  # what is held no longer says nothing
                legs = fold_of(self._chains, trade_id, self._clock()).legs
                lots = (leg.lot for leg in legs if leg.lister in devices)
                said = (said_in(self._chains.reader.record(lot)) for lot in lots)
                return {kind_of(offer) for offer in said if isinstance(offer, Offer)}
            return set()

        newest = sorted(dated, key=lambda trade_id: (-dated[trade_id], trade_id))
        return by_kind(newest[:GIVEN_TRADES_MAX], self.of(author).ratings, kinds_in)

    def _devices_of(self, author: bytes) -> list[bytes]:
        """Return an author, then the other devices of its person."""
        reader = self._chains.reader
        person = reader.person_of(author)
        devices = reader.devices(person) if person != author else ()
        return [author, *(one.key for one in devices if one.begun and one.key != author)]

    def _in_use(self, author: bytes) -> list[bytes]:
        """Return the devices of an author's person that are neither sealed nor frozen."""
        return [one for one in self._devices_of(author) if not self._chains.is_closed(one)]

    def called_off_by(self, author: bytes) -> list[CalledOff]:
        """Return the agreed trades that `author`'s person called off, as far as they are held."""
        devices = self._devices_of(author)
        return [
            CalledOff(trade_id, mark.before_ms)
            for trade_id, marks in self._called_off.items()
            for mark in marks
            if mark.party in devices
        ]

    def on_time_over(self, put_off: Callable[[Trade], int | None]) -> None:
        """Have a time of own trades be over only at the later one that `put_off` gives."""
        self._put_off = put_off

    def marks_in(self, trade: Trade) -> list[Mark]:
        """Return what has not gone as agreed in a trade so far, and whether it was put right."""
        found = marks_in(self._chains, trade, self._put_off(trade))
        return self._so_far(trade.propose.at_ms, found)

    def marks_beside(self, author: bytes) -> list[Mark]:
        """Return the marks beside `author`'s person, as far as the trades are held here.

        Another day on which others have agreed is known to them alone.
        """
        found: list[Mark] = []
        devices = set(self._devices_of(author))
        for trade_id, (at_ms, is_own, marks) in self._marked.items():
            if not any(devices.intersection(mark.parties) for mark in marks):
                continue
            if is_own:
                # What is held no longer says nothing.
                with suppress(RefusedError):
                    found += self.marks_in(fold_of(self._chains, trade_id, self._clock()))
            else:
                found += self._so_far(at_ms, marks)
        return [mark for mark in found if devices.intersection(mark.parties)]

    def _so_far(self, proposed_ms: int, marks: Iterable[Mark]) -> list[Mark]:
        now_ms = self._clock()
        return [
            mark._replace(is_put_right=mark.is_put_right or self._have_met(mark, proposed_ms))
            for mark in marks
            if mark.is_so(now_ms)
        ]

    def _have_met(self, mark: Mark, proposed_ms: int) -> bool:
        """Tell whether those who did not meet have finished a trade that was proposed later."""
        return mark.kind is MarkKind.NOBODY_CAME and all(
            any(
                at_ms > proposed_ms
                for other in mark.parties
                for at_ms in self._dealings.partners(party).get(other, {}).values()
            )
            for party in mark.parties
        )

    def _current_view(self) -> TrustView:
        now_ms = self._clock()
        # Lots arrive by the hundred and each asks, but a view of a city takes a tenth of a second.
        if self._is_stale and not 0 <= now_ms - self._computed_ms < REPUTATION_AGAIN_MS:
            self._is_stale, self._computed_ms = False, now_ms
            own = self._circle.own
            reached = view(
                own, self._dealings, self._chains.reader.vouched_by, self._chains.is_frozen
            )
            self._view = with_devices(reached, self._in_use, own)
            self._trust = {who: trust / WHOLE for who, trust in self._view.trust.items()}
        return self._view

    def _look_at(self, trade_id: bytes) -> None:
        said: dict[bytes, int] = {}
        self._called_off.pop(trade_id, None)
        self._marked.pop(trade_id, None)
        try:
            trade = fold_of(self._chains, trade_id, self._clock())
            called_off = trade.called_off_freely(self._chains.sealed)
            if called_off and len(self._called_off) < CALLED_OFF_MAX:
                self._called_off[trade_id] = called_off
            marks = marks_in(self._chains, trade, None)
            if marks and len(self._marked) < MARKED_MAX:
                is_own = self._chains.author in trade.parties()
                self._marked[trade_id] = _Marked(trade.propose.at_ms, is_own, marks)
            found = tuple(dealings_in(trade))
            said = {rating.author: rating.stars for rating in ratings_of(self._chains, trade)}
        except RefusedError:
            found = ()  # its proposal is not held here, or no longer
        if found and len(self._dealings) >= DEALINGS_MAX:
            return
        is_new = self._dealings.note(trade_id, found)
        if self._dealings.rate(trade_id, said if found else {}) or is_new:
            self._set_stale()

    def _hear(self, records: Sequence[Record]) -> None:
        self._look_later(
            trade_of(record.entry)
            for record in records
            if record.entry.body.type in TRADE_TYPES | {EntryType.RATING}
        )
        if any(record.entry.body.type == EntryType.VOUCH for record in records):
            self._set_stale()

    async def _hear_bulk(self, places: Places) -> None:
        self._look_later(places.trades)
        self._set_stale()

    def _forgotten(self, _gone: Forgotten) -> None:
        self._set_stale()

    def _set_stale(self, _author: bytes = b"") -> None:
        self._is_stale = True

    def _look_later(self, trades: Iterable[bytes]) -> None:
        self._pending.update(dict.fromkeys(trades))
        self._wakeup.set()
