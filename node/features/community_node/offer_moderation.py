"""Public reports (flags) about offers, and the list of offers that this node has taken down.

Each node decides for itself how to act on reports. An offer that is taken down stays in its owner's
chain, but this node hides it from its user and its guests. A guest's node, whose data directory is
in the host's `guests/`, reads the host's list.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from passby.ledger.entry_drafts import Draft
from passby.ledger.limits import FLAGS_READ_MAX
from passby.node._wakeups import pipes as _pipes
from passby.node.home.atomic_files import PrivateFile
from passby.node.market.listing_edit_entries import first_of, newest_id
from passby.node.notifications.notice_store import Notice, NoticeStore, notice_id, shortened
from passby.node.parsing.json_value import HexText
from passby.node.participant import Participant
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType, FlagReason
from passby.protocol.errors import RefusedError, RemoteError
from passby.protocol.i18n import gettext as _
from passby.protocol.payloads import Note, decode_payload, encode_payload

TAKEN_DOWN_MAX: Final = 1000
"""Maximum number of taken-down offers that a node remembers. The oldest are dropped.

A single moderator is unlikely to take down more.
"""
TAKEN_DOWN_LOOK_S: Final = 5
"""Deprecated and unused."""
FLAG_TEXT_MAX: Final = 500
"""Maximum number of characters in the text of a report about an offer: a few sentences."""


class OfferFlag(NamedTuple):
    """One person's report about an offer.

    Attributes:
        author: the reporter's device key.
        why: the reason for the report.
        text: the reporter's comment, or "".
        at_ms: the time of the report, in Unix milliseconds.
        is_known: whether the reporter is the user or is in the user's web of trust.
    """

    author: bytes
    why: FlagReason
    text: str
    at_ms: int
    is_known: bool


def flags_of(node: Participant, lot: bytes) -> list[OfferFlag]:
    """Return the current reports about an offer, given the id of its original version.

    Reports from the web of trust come first, each group newest first. Retracted reports, and those
    by blocked people or the offer's author, are left out.
    """
    by_author: dict[bytes, list[Record]] = {}
    reader = node.chains.reader
    flag_records = reader.flags(lot)
    for record in flag_records:
        by_author.setdefault(record.entry.author, []).append(record)
    if len(flag_records) >= FLAGS_READ_MAX:
        # The seller could use fake identities to push real reports beyond the read limit.
        for author in node.web_of_trust.members():
            if member_flags := reader.noted(EntryType.FLAG, lot, author):
                by_author[author] = member_flags
    offer = reader.record(lot)
    flags = [
        _parse_flag(node, records[:_FLAGS_COUNTED_MAX][-1])
        for author, records in by_author.items()
        if not node.blocked_authors.has(author) and (offer is None or author != offer.entry.author)
    ]
    active = [flag for flag in flags if flag.why is not FlagReason.TAKEN_BACK]
    return sorted(active, key=lambda flag: (not flag.is_known, -flag.at_ms))


_FLAGS_COUNTED_MAX = 4
"""Number of an author's first reports about one offer that count. The last of them applies.

See "Reputation entries" in docs/reference/protocol/entries.md.
"""


def _parse_flag(node: Participant, record: Record) -> OfferFlag:
    entry = record.entry
    (reason,) = entry.body.facts
    text = ""
    if record.payload is not None:
        try:
            text = decode_payload(record.payload, Note).text or ""
        except RemoteError:
            text = ""
    return OfferFlag(
        entry.author,
        FlagReason(reason) if reason in set(FlagReason) else FlagReason.FORBIDDEN,
        text,
        entry.at_ms,
        entry.author in node.web_of_trust.own or node.web_of_trust.has(entry.author),
    )


async def flag(node: Participant, offer: Record, why: FlagReason, text: str) -> None:
    """Publish a report about another person's offer, or retract one with TAKEN_BACK.

    Raises:
        RefusedError: the entry is not an offer, is the user's own, or has been reported too often
            by this device.
    """
    entry = offer.entry
    if entry.body.type != EntryType.OFFER:
        raise RefusedError("Only offers can be reported.", "Run `passby search` to list them.")
    if entry.author in node.web_of_trust.own or entry.author == node.chains.author:
        raise RefusedError(
            "This is your own listing.", "To close the offer, run `passby listing remove`."
        )
    lot = first_of(offer) or entry.id
    own_flags = node.chains.reader.noted(EntryType.FLAG, lot, node.chains.author)
    if len(own_flags) >= _FLAGS_COUNTED_MAX:
        raise RefusedError("You have changed your report on this listing too many times.")
    payload = encode_payload(Note(text)) if text else None
    await node.append_drafts([Draft(EntryType.FLAG, (lot,), (int(why),), payload)])


# --- taken-down offers ---

NAME: Final = "taken-down.json"
"""Name of the file in the data directory that lists the taken-down offers."""
_PIPES: Final = "guests/.pipes/taken-down"
"""The folder in the host's data directory through which its guests' nodes learn of changes."""


class TakenDownOffer(msgspec.Struct, frozen=True):
    """An offer that this node's operator has hidden.

    Attributes:
        lot: the id of the offer's original version, in hex.
        entry: the id of the version that was taken down, in hex.
        name: the offer's title.
        why: the reason that was sent to its owner.
        at_ms: the time of the takedown, in Unix milliseconds.
    """

    lot: HexText
    entry: HexText
    name: str
    why: str
    at_ms: int


def is_taken_down(home: Path, named: str) -> bool:
    """Return whether the node in the data directory `home` has taken down an offer.

    `named` is a hex prefix of the id of the offer's original version.
    """
    takedowns = PrivateFile(home / NAME, tuple[TakenDownOffer, ...], ()).read()
    return any(takedown.lot.startswith(named) for takedown in takedowns)


class TakenDown:
    """The persistent list of taken-down offers, which it also hides from the node's market."""

    def __init__(self, home: Path, node: Participant) -> None:
        self._file = PrivateFile[tuple[TakenDownOffer, ...]](
            home / NAME, tuple[TakenDownOffer, ...], ()
        )
        self._node = node
        is_guest = home.parent.name == "guests"
        self._home, self._host = home, home.parent.parent if is_guest else None
        self._by_host: frozenset[bytes] = frozenset()
        self._publish()  # guests outlive a restart, after which the list may be a restored one

    def all(self) -> tuple[TakenDownOffer, ...]:
        """Return the offers that this node has taken down, oldest takedown first."""
        return self._file.read()

    def get(self, lot: bytes) -> TakenDownOffer | None:
        """Return the takedown of the offer with the original id `lot`, or None."""
        return next((takedown for takedown in self.all() if takedown.lot == lot.hex()), None)

    def add(self, offer: TakenDownOffer) -> None:
        """Take an offer down, saving the list and hiding the offer.

        Raises:
            LocalError: the list cannot be saved. The offer stays visible.
        """
        others = [takedown for takedown in self.all() if takedown.lot != offer.lot]
        self._file.write((*others[1 - TAKEN_DOWN_MAX :], offer))
        self._publish()

    def put_back(self, offer: TakenDownOffer) -> None:
        """Restore an offer that was taken down.

        Raises:
            LocalError: the list cannot be saved. The offer stays hidden.
        """
        self._file.write(tuple(takedown for takedown in self.all() if takedown != offer))
        self._publish()

    def _publish(self) -> None:
        self._update_market(self._by_host)
        _pipes.notify_pipes(self._home / _PIPES)

    def _update_market(self, by_host: frozenset[bytes]) -> None:
        self._by_host = by_host
        node, market = self._node, self._node.market
        old_hidden, new_hidden = (
            market.left_out,
            by_host | {bytes.fromhex(takedown.lot) for takedown in self.all()},
        )
        market.left_out = new_hidden
        for lot in new_hidden - old_hidden:
            market.take_off(newest_id(node.chains, market, lot))
        for lot in old_hidden - new_hidden:
            if (record := node.chains.reader.record(lot)) is not None:
                # re-evaluates which of the author's offers are visible
                market.refresh_blocked([record.entry.author])

    async def follow_host(self) -> None:
        """On a node hosted by another, apply the host's list of taken-down offers as it changes.

        Runs until cancelled. On any other node, returns immediately.
        """
        if (host := self._host) is not None:
            await _pipes.watch_pipe(
                host / _PIPES / self._home.name, lambda: self._update_market(_taken_down_in(host))
            )


def _taken_down_in(home: Path) -> frozenset[bytes]:
    takedowns = PrivateFile(home / NAME, tuple[TakenDownOffer, ...], ()).read()
    return frozenset(bytes.fromhex(takedown.lot) for takedown in takedowns)


def notify_flag(
    book: NoticeStore, node: Participant, record: Record, *, serves_street: bool
) -> None:
    """Notify the user of a new report about an offer, if it is relevant to them.

    It is relevant if the user runs a community node (`serves_street`) or has an open trade for the
    offer. The reporter must be in the web of trust, because anyone can create identities. The
    user's own reports and retractions are ignored.
    """
    lot = record.entry.body.refs[0]
    flag = next(
        (candidate for candidate in flags_of(node, lot) if candidate.author == record.entry.author),
        None,
    )
    if flag is None or not flag.is_known or flag.author in node.web_of_trust.own:
        return
    if not serves_street and not any(
        lot in trade.propose.body.refs for trade in node.trading.trade_service.open_trades()
    ):
        return
    offer = node.chains.reader.record(lot)
    values = {
        "who": node.names.shown(flag.author),
        "whose": node.names.shown(offer.entry.author) if offer else "?",
        "text": flag.text,
    }
    match flag.why:
        case FlagReason.UNSAFE:
            text = _("{who} reported a listing by {whose} as unsafe: {text}", **values)
        case FlagReason.FRAUD:
            text = _("{who} reported a listing by {whose} as fraudulent: {text}", **values)
        case _:
            text = _("{who} reported a listing by {whose} as not allowed: {text}", **values)
    notification_id = notice_id("flag", record.entry.id)
    author = flag.author.hex()
    book.add(
        Notice(
            notification_id,
            "flag",
            shortened(text.strip().removesuffix(":")),
            node.clock(),
            author,
            lot.hex(),
        )
    )


def is_flag(record: Record) -> bool:
    """Return whether `record` is a FLAG entry, that is, a report about an offer."""
    return record.entry.body.type == EntryType.FLAG
