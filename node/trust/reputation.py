"""Ratings of trades, and the reputations that people earn by trading.

A party may rate a trade once it is fulfilled, and only its first rating counts. A reputation is
based on the fulfilled trades in the local ledger, each counted once, and on who vouches for whom.
`ledger.reputation` computes the score. This module indexes trades as they arrive, a few at a time.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import islice
from typing import Final, Literal, NamedTuple

import trio

from passby.ledger.entry_drafts import Draft
from passby.ledger.frame_ingest import AffectedRecords
from passby.ledger.open_lots import said_in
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
from passby.node.idle_scheduling import when_idle
from passby.node.storage import _derived, _parties, _trade_signing
from passby.node.storage.chains import Chains
from passby.node.storage.limits import BULK_PAUSE_S
from passby.node.storage.trade_queries import fold_of, marks_in, receipts_for
from passby.node.trust import _buyer_privacy
from passby.node.trust.device_owners import DeviceOwners
from passby.node.trust.web_of_trust import WebOfTrust
from passby.protocol import _private_trades
from passby.protocol.entry import Entry, Record
from passby.protocol.entry_types import STARS_MAX, TRADE_TYPES, EntryType, trade_of
from passby.protocol.errors import DamagedError, RefusedError, RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import PAYLOAD_MAX
from passby.protocol.payloads import Note, Offer, decode_payload, encode_payload, plain_text
from passby.protocol.trade import Trade, TradeState
from passby.protocol.trade_incidents import Mark, MarkKind
from passby.protocol.trade_model import CallOff

REPUTATION_AGAIN_MS: Final = 1000
"""Minimum milliseconds between recomputations of trust.

Queries and the background refresh are rate-limited separately.
"""
_REFRESH_PAUSE_FACTOR: Final = 19
"""Minimum pause after a background recomputation, in multiples of its duration (5% duty cycle)."""
REPUTATION_SLICE: Final = 8
"""Number of trades indexed between pauses. This takes about 5 ms, so requests are not delayed."""
GIVEN_TRADES_MAX: Final = 100
"""Maximum number of trades read to summarise what a person has supplied.

Each takes about 0.1 ms.
"""
DEALINGS_MAX: Final = 200_000
"""Maximum number of fulfilled trades indexed in memory for reputations: about 60 MiB."""
CALLED_OFF_MAX: Final = 10_000
"""Maximum number of trades indexed in memory that were called off after acceptance: about 4 MiB."""
MARKED_MAX: Final = 10_000
"""Maximum number of trades indexed in memory that deviated from the agreement, or still may.

Each takes about 500 bytes.
"""
_PROFILES_MAX: Final = 256
"""Maximum number of cached reputations, enough for the sellers on a few pages of results."""
_UNSETTLED_RATED_MAX: Final = 10_000
"""Maximum number of rated but unsettled trades indexed in memory: about 5 MiB."""
_UNSETTLED_STATES: Final = (TradeState.IN_CUSTODY, TradeState.DELIVERED, TradeState.DISPUTED)
"""The states of a trade whose goods have moved but whose ratings do not count.

In earlier states ratings are ignored, because anyone can propose a trade.
"""

log = logging.getLogger(__name__)


class Rating(NamedTuple):
    """A party's public rating of a trade: 1 to `STARS_MAX` stars and an optional text."""

    author: bytes
    at_ms: int
    stars: int
    text: str | None


class Received(NamedTuple):
    """A rating that the device `rated` has received for a trade proposed at `proposed_ms`.

    `status` is "counted" if it is part of the average, "untrusted" if the rater has no weight from
    this node's point of view, and "unsettled" if the trade is disputed or unfinished. It is
    "unnamed" if `rater` is the one-time key of a private buyer whom this node cannot name.
    """

    proposed_ms: int
    trade: bytes
    rater: bytes
    rated: bytes
    stars: int
    status: Literal["counted", "untrusted", "unsettled", "unnamed"]


class _Marked(NamedTuple):
    """A trade with late returns, no-shows or short deliveries ("marks"), actual or pending.

    `at_ms` is the time of the proposal, and `is_own` is whether this device is a party.
    """

    at_ms: int
    is_own: bool
    marks: tuple[Mark, ...]


@dataclass(slots=True)
class _Profile:
    """A person's cached reputation. `received` is computed on first use.

    `unnamed_sales_ms` and `unnamed_ratings` are about buyers whom this node cannot name.
    """

    reputation: Reputation
    counted_ratings: int
    unnamed_sales_ms: tuple[int, ...]
    unnamed_ratings: int
    received: list[Received] | None = None


class CalledOff(NamedTuple):
    """A trade that was called off after acceptance, and how many milliseconds before it was due."""

    trade: bytes
    before_ms: int


def is_fulfilled(trade: Trade) -> bool:
    """Return whether a trade is settled, or is a loan that was settled before its return."""
    return trade.state is TradeState.SETTLED or any(True for _ in dealings_in(trade))


def ratings_of(chains: Chains, trade: Trade) -> list[Rating]:
    """Return each party's first rating of a trade, or [] if the trade is not fulfilled."""
    return _first_ratings(chains, trade) if is_fulfilled(trade) else []


def _first_ratings(chains: Chains, trade: Trade) -> list[Rating]:
    ratings = []
    for party in sorted(trade.parties()):
        records = _parties.ratings_by(chains, trade.id, party)
        stars = records[0].entry.body.facts[0] if records else None
        if isinstance(stars, int):
            ratings.append(Rating(party, records[0].entry.at_ms, stars, rating_text(records[0])))
    return ratings


async def rate(
    chains: Chains, trade: Trade, stars: int, text: str | None, *, reveal_buyer: bool = False
) -> None:
    """Append this device's rating of a fulfilled trade. A trade can be rated only once.

    With `reveal_buyer`, the rating of a private purchase proves to everyone who the buyer is.

    Raises:
        RefusedError: this device is not a party, the trade is unfulfilled or already rated, or the
            rating would name the buyer although `reveal_buyer` is not set.
        UsageError: `stars` is out of range, or the text is too long.
    """
    draft = rating_draft(chains, trade, stars, text, reveal_buyer=reveal_buyer)
    if not is_fulfilled(trade):
        raise RefusedError(
            "You can rate a trade once it's complete.",
            _("Run `passby trade show {id}` to see whose turn it is.", id=trade.id.hex()[:8]),
        )
    await _trade_signing.append_step(chains, trade, lambda _at_ms: [draft], may_reveal=reveal_buyer)


def rating_draft(
    chains: Chains, trade: Trade, stars: int, text: str | None, *, reveal_buyer: bool = False
) -> Draft:
    """Return the draft of a rating entry.

    Raises the same errors as `rate`, except that the trade need not be fulfilled yet.
    """
    if (party := receipts_for(chains, trade.parties())) not in trade.parties():
        raise RefusedError("You are not involved in this trade.")
    if _parties.ratings_by(chains, trade.id, party):
        raise RefusedError("You've already rated this trade, and ratings can't be changed.")
    if not 1 <= stars <= STARS_MAX:
        raise UsageError(
            _("A rating must be between 1 and {stars_max} stars.", stars_max=STARS_MAX)
        )
    payload = encode_payload(Note(plain_text(text))) if text else None
    _buyer_privacy.check_consent(chains, trade, is_given=reveal_buyer)
    if reveal_buyer and (buyer := chains.private_trades.proof_of_buyer(trade.propose)):
        payload = _private_trades.revealing_payload(payload, buyer)
    elif reveal_buyer and chains.private_trades.is_private(trade.propose):
        raise _private_trades.missing_opening()
    if len(payload or b"") > PAYLOAD_MAX:  # now, because a pending rating is appended much later
        raise UsageError("This text is too long for a ledger entry.", "Shorten it.")
    return Draft(EntryType.RATING, (trade.id,), (stars,), payload)


def rating_text(record: Record) -> str | None:
    """Return the public text of a rating entry, or None if it is missing or malformed."""
    if record.payload is None:
        return None
    try:
        return decode_payload(record.payload, Note).text
    except RemoteError:
        return None


class Reputations:
    """Indexes who has traded with whom, and computes this node's trust in each author.

    Args:
        chains: the ledger.
        circle: the web of trust, which lists the user's own devices.
        clock: returns the time in Unix milliseconds.
        owners: a cache to share with other components. By default, a new one is created.
    """

    def __init__(
        self, chains: Chains, circle: WebOfTrust, clock: Clock, owners: DeviceOwners | None = None
    ) -> None:
        self._chains = chains
        self._web_of_trust = circle
        self._clock = clock
        self._dealings = Dealings()
        self._called_off: dict[bytes, list[CallOff]] = {}
        """The call-offs of each trade that was called off after acceptance, by trade id."""
        self._marked: dict[bytes, _Marked] = {}
        """The trades that have marks (late returns, no-shows, short deliveries), by id."""
        self._unsettled: dict[bytes, list[Received]] = {}
        """The ratings of each trade in one of the `_UNSETTLED_STATES`, by trade id."""
        self._unsettled_by_rated: dict[bytes, set[Received]] = {}
        """The same ratings by the rated device, so that a profile reads only its own."""
        self._postponed_until: Callable[[Trade], int | None] = lambda _trade: None
        self._pending: dict[bytes, None] = {}
        self._wakeup = trio.Event()
        self._view = TrustView()
        self._is_stale = True
        self._became_stale = trio.Event()
        """Wakes the background refresh. It is never set before the first query computes trust."""
        self._computed_ms = 0
        """When a query last had to recompute trust."""
        self._trust: Mapping[bytes, float] = {}
        self._profiles: dict[bytes, _Profile] = {}
        """The reputations computed since trust, a rating or a device's owner last changed."""
        self.owners = owners or DeviceOwners(chains)
        self.owners.on_changed(self._profiles.clear)
        self.owners.on_changed(self._set_stale)
        chains.maintain(
            _derived.Index(
                self._on_records, self._on_bulk, self._on_removed, lambda _: self._set_stale()
            )
        )
        circle.on_changed(self._on_shares_changed)

    async def run(self) -> None:
        """Keep the index of trades and the trust scores up to date, until cancelled."""
        self._enqueue(self._chains.trade_index.ids())
        await self.owners.preload()
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._refresh_trust)
            await self._index_pending()

    async def _refresh_trust(self) -> None:
        """Recompute stale trust scores in the background, so that few queries wait for them."""
        while True:
            await self._became_stale.wait()
            async with when_idle():
                self._became_stale = trio.Event()
                began_s = trio.current_time()
                if not self._is_stale:
                    continue
                try:
                    self._recompute()
                except DamagedError as error:
                    log.warning("could not compute trust scores: %s", error)
                    self._is_stale = True  # the next query tries again
            took_s = trio.current_time() - began_s
            await trio.sleep(max(REPUTATION_AGAIN_MS / 1000, _REFRESH_PAUSE_FACTOR * took_s))

    async def _index_pending(self) -> None:
        while True:
            while self._pending:
                for __ in range(min(REPUTATION_SLICE, len(self._pending))):
                    self._index_trade(self._pending.popitem()[0])
                await trio.sleep(BULK_PAUSE_S)
            await self._wakeup.wait()
            self._wakeup = trio.Event()

    @property
    def trust(self) -> Mapping[bytes, float]:
        """Maps each author to a trust score from 0 to 1, for ranking matches."""
        self._current_view()
        return self._trust

    def of(self, author: bytes) -> Reputation:
        """Return the reputation of the person who owns the device `author`, with its evidence."""
        return self._profile(author).reputation

    def counted_ratings(self, author: bytes) -> int:
        """Return the number of ratings that count towards the average of `author`'s owner."""
        return self._profile(author).counted_ratings

    def rating_count(self, author: bytes) -> int:
        """Return the number of stored ratings of `author`'s owner, counted or not."""
        devices = self._devices_of(author)
        unsettled = sum(len(self._unsettled_by_rated.get(device, ())) for device in devices)
        profile = self._profile(author)
        return len(profile.reputation.ratings) + profile.unnamed_ratings + unsettled

    def unnamed_sales_ms(self, author: bytes) -> Sequence[int]:
        """Return the proposal times of a person's sales to buyers whom this node cannot name."""
        return self._profile(author).unnamed_sales_ms

    def _unnamed_ratings(self, devices: Iterable[bytes]) -> list[Received]:
        return [
            Received(trades[trade], trade, chain, device, stars, "unnamed")
            for device in devices
            for chain, trades in self._dealings.unnamed_buyers(device).items()
            for trade, stars in self._dealings.ratings_between(chain, device).items()
        ]

    def _profile(self, author: bytes) -> _Profile:
        trust_view, own = self._current_view(), self._web_of_trust.own
        profile = self._profiles.pop(author, None)
        if profile is None:
            devices = self._devices_of(author)
            person = of_person(
                [reputation(device, self._dealings, trust_view, own) for device in devices],
                self.owners.person_of,
            )
            unnamed_sales = {
                trade: at_ms
                for device in devices
                for trades in self._dealings.unnamed_buyers(device).values()
                for trade, at_ms in trades.items()
            }
            profile = _Profile(
                person,
                sum(1 for rating in person.ratings if rating.trust),
                tuple(unnamed_sales.values()),
                len(self._unnamed_ratings(devices)),
            )
        self._profiles[author] = profile
        if len(self._profiles) > _PROFILES_MAX:
            del self._profiles[next(iter(self._profiles))]
        return profile

    def received_by(self, person: Reputation) -> list[Received]:
        """Return every stored rating of a person, counted or not, newest trade first."""
        profile = self._profiles.get(person.author)
        if profile is None or profile.reputation is not person:
            return self._received_by(person)
        if profile.received is None:
            profile.received = self._received_by(person)
        return profile.received.copy()

    def _received_by(self, person: Reputation) -> list[Received]:
        devices = self._devices_of(person.author)
        received = [
            rating for device in devices for rating in self._unsettled_by_rated.get(device, ())
        ]
        received += self._unnamed_ratings(devices)
        weighted = {(rating.rater, rating.trade) for rating in person.ratings if rating.trust}
        for device in devices:
            for rater, trades in self._dealings.partners(device).items():
                for trade, stars in self._dealings.ratings_between(rater, device).items():
                    is_counted = (rater, trade) in weighted
                    received.append(
                        Received(
                            trades[trade],
                            trade,
                            rater,
                            device,
                            stars,
                            "counted" if is_counted else "untrusted",
                        )
                    )
        return sorted(received, reverse=True)

    def given_by(self, author: bytes, kind_of: Callable[[Offer], str]) -> list[GivenKind]:
        """Summarise by product type what a person supplied in their latest fulfilled trades.

        Args:
            author: any device of that person.
            kind_of: returns the product type of an offer.
        """
        devices = self._devices_of(author)
        reader = self._chains.reader
        fulfilled = (
            trade.id
            for trade in self._chains.trade_index.of_parties(devices)
            if self._dealings.involves(trade.id, devices)
        )

        def kinds_in(trade_id: bytes) -> set[str]:
            propose = reader.record(trade_id)
            lots = map(reader.record, propose.entry.body.refs if propose else ())
            payloads = (said_in(lot) for lot in lots if lot and lot.entry.author in devices)
            return {kind_of(offer) for offer in payloads if isinstance(offer, Offer)}

        return by_kind(islice(fulfilled, GIVEN_TRADES_MAX), self.of(author).ratings, kinds_in)

    def _devices_of(self, author: bytes) -> list[bytes]:
        return self.owners.devices_of(author)

    def _active_devices(self, author: bytes) -> list[bytes]:
        """Return the devices of `author`'s owner that are not revoked or frozen for cheating."""
        return [device for device in self._devices_of(author) if not self._chains.is_closed(device)]

    def called_off_by(self, author: bytes) -> list[CalledOff]:
        """Return the stored trades that `author`'s owner called off after acceptance."""
        devices = self._devices_of(author)
        return [
            CalledOff(trade_id, mark.before_ms)
            for trade_id, marks in self._called_off.items()
            for mark in marks
            if mark.party in devices
        ]

    def on_time_over(self, put_off: Callable[[Trade], int | None]) -> None:
        """Set the function that returns the postponed deadline of one of this device's trades.

        A trade then counts as overdue only after that time. `put_off` returns Unix milliseconds, or
        None if the deadline was not postponed.
        """
        self._postponed_until = put_off

    def marks_in(self, trade: Trade) -> list[Mark]:
        """Return a trade's deviations from the agreement so far, and whether each was resolved."""
        marks = marks_in(self._chains, trade, self._postponed_until(trade))
        return self._effective_marks(trade.propose.at_ms, marks)

    def marks_beside(self, author: bytes) -> list[Mark]:
        """Return the marks (late returns, no-shows, short deliveries) of `author`'s owner.

        Only stored trades count. A postponement agreed between other people is private to them, and
        so cannot be taken into account.
        """
        collected: list[Mark] = []
        devices = set(self._devices_of(author))
        for trade_id, (at_ms, is_own, marks) in self._marked.items():
            if not any(devices.intersection(mark.parties) for mark in marks):
                continue
            if is_own:
                # Ignore a trade that is no longer stored.
                with suppress(RefusedError):
                    collected += self.marks_in(fold_of(self._chains, trade_id, self._clock()))
            else:
                collected += self._effective_marks(at_ms, marks)
        return [mark for mark in collected if devices.intersection(mark.parties)]

    def _effective_marks(self, proposed_ms: int, marks: Iterable[Mark]) -> list[Mark]:
        now_ms = self._clock()
        return [
            mark._replace(is_put_right=mark.is_put_right or self._have_met(mark, proposed_ms))
            for mark in marks
            if mark.is_so(now_ms) and not self._is_excused(mark)
        ]

    def _is_excused(self, mark: Mark) -> bool:
        """Return whether a pickup was missed because all its devices had been revoked by then."""
        revoked_ms = (_parties.revoked_at_ms(self._chains, party) for party in mark.parties)
        return mark.kind is MarkKind.NOBODY_CAME and all(
            at_ms is not None and not mark.is_so(at_ms) for at_ms in revoked_ms
        )

    def _have_met(self, mark: Mark, proposed_ms: int) -> bool:
        """Return whether the parties to a no-show have since fulfilled a later trade together."""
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
        # Rate-limited: listings arrive by the hundred and each one queries trust, but recomputing
        # it for a city takes 0.1 s.
        if self._is_stale and not 0 <= now_ms - self._computed_ms < REPUTATION_AGAIN_MS:
            self._computed_ms = now_ms
            self._recompute()
        return self._view

    def _recompute(self) -> None:
        self._is_stale = False
        own = self._web_of_trust.own
        reached = view(own, self._dealings, self._chains.reader.vouched_by, self._chains.is_frozen)
        self._profiles.clear()
        self._view = with_devices(reached, self._active_devices, own)
        self._trust = {author: trust / WHOLE for author, trust in self._view.trust.items()}

    def _index_trade(self, trade_id: bytes) -> None:
        stars_by_author: dict[bytes, int] = {}
        unnamed: bytes | None = None
        self._called_off.pop(trade_id, None)
        self._marked.pop(trade_id, None)
        self._drop_unsettled(trade_id)
        try:
            trade = fold_of(self._chains, trade_id, self._clock())
            if trade.buyer is None and self._chains.private_trades.is_private(trade.propose):
                unnamed = trade.propose.author
            called_off = trade.called_off_freely(self._chains.sealed)
            if called_off and len(self._called_off) < CALLED_OFF_MAX:
                self._called_off[trade_id] = called_off
            marks = marks_in(self._chains, trade, None)
            if marks and len(self._marked) < MARKED_MAX:
                is_own = self._chains.author in trade.parties()
                self._marked[trade_id] = _Marked(trade.propose.at_ms, is_own, marks)
            if trade.state in _UNSETTLED_STATES:
                self._index_unsettled(trade, unnamed)
            dealings = tuple(dealings_in(trade))
            stars_by_author = {
                rating.author: rating.stars for rating in ratings_of(self._chains, trade)
            }
        except RefusedError:
            dealings = ()  # the proposal is not stored, or was deleted
        if dealings and len(self._dealings) >= DEALINGS_MAX:
            return
        is_new = self._dealings.note(trade_id, dealings, unnamed=unnamed)
        if self._dealings.rate(trade_id, stars_by_author if dealings else {}) or is_new:
            self._profiles.clear()
            self._set_stale()

    def _index_unsettled(self, trade: Trade, unnamed: bytes | None) -> None:
        """Index the ratings of an unsettled trade, so that a late dispute cannot hide a review."""
        pairs = {
            pair
            for leg in trade.legs
            if (leg.handover is not None or leg.received)
            and (receiver := trade.party(leg.to))
            and (giver := leg.lister)
            for pair in ((giver, receiver), (receiver, giver))
        }
        ratings = [
            Received(
                trade.propose.at_ms,
                trade.id,
                rater,
                rated,
                rating.stars,
                "unnamed" if rater == unnamed else "unsettled",
            )
            for rating in _first_ratings(self._chains, trade)
            for rater, rated in pairs
            if rating.author == rater != rated != unnamed
        ]
        if ratings and len(self._unsettled) < _UNSETTLED_RATED_MAX:
            self._profiles.clear()
            self._unsettled[trade.id] = ratings
            for rating in ratings:
                self._unsettled_by_rated.setdefault(rating.rated, set()).add(rating)

    def _drop_unsettled(self, trade_id: bytes) -> None:
        for rating in self._unsettled.pop(trade_id, ()):
            self._profiles.clear()
            self._unsettled_by_rated[rating.rated].remove(rating)
            if not self._unsettled_by_rated[rating.rated]:
                del self._unsettled_by_rated[rating.rated]

    def _on_records(self, records: Sequence[Record]) -> None:
        self._enqueue(
            trade_of(record.entry)
            for record in records
            if record.entry.body.type in TRADE_TYPES | {EntryType.RATING}
        )
        if any(record.entry.body.type == EntryType.VOUCH for record in records):
            self._set_stale()

    async def _on_bulk(self, places: AffectedRecords) -> None:
        self._enqueue(places.trades)
        self._set_stale()

    def _on_shares_changed(self, authors: Sequence[bytes]) -> None:
        # Every trade changes storage quotas (shares), but only a new own device affects trust.
        if not self._web_of_trust.own.isdisjoint(authors):
            self._set_stale()

    def _on_removed(self, entries: Sequence[Entry]) -> None:
        if any(entry.body.type == EntryType.VOUCH for entry in entries):
            self._set_stale()

    def _set_stale(self, _author: bytes = b"") -> None:
        if not self._is_stale:
            self._is_stale = True
            self._became_stale.set()

    def _enqueue(self, trades: Iterable[bytes]) -> None:
        self._pending.update(dict.fromkeys(trades))
        self._wakeup.set()
