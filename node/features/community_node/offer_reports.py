"""What people say against an offer, for all to read; and offers that this node shows no more.

Each reader decides for itself. What is taken down stays in its owner's ledger: this node neither
shows it nor tells its guests of it. A guest, whose home lies in `guests/` of its host's, sees
nothing that the host has taken down.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final, NamedTuple

import msgspec
import trio

from passby.ledger.entry_drafts import Draft
from passby.ledger.limits import FLAGS_READ_MAX
from passby.node.home.atomic_files import PrivateFile
from passby.node.market.offer_entries import first_of, newest_id
from passby.node.notifications.notice_store import Notice, NoticeStore, notice_id, shortened
from passby.node.parsing.json_value import HexText
from passby.node.participant import Participant
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType, FlagReason
from passby.protocol.errors import RefusedError, RemoteError
from passby.protocol.i18n import gettext as _
from passby.protocol.payloads import Note, decode_payload, encode_payload

TAKEN_DOWN_MAX: Final = 1000
"""Offers that one node has taken down: more is work for several people. The oldest make room."""
TAKEN_DOWN_LOOK_S: Final = 5
"""How often a guest's node looks at what its host has taken down."""
FLAG_TEXT_MAX: Final = 500
"""Characters of what somebody says to a flag: a few sentences."""


class OfferFlag(NamedTuple):
    """One person's word against an offer.

    Attributes:
        author: whose.
        why: the reason.
        text: their words, "" for none.
        at_ms: when, Unix milliseconds.
        is_known: whether this node's person knows them, or somebody trusted does.
    """

    author: bytes
    why: FlagReason
    text: str
    at_ms: int
    is_known: bool


def flags_of(node: Participant, lot: bytes) -> list[OfferFlag]:
    """Return what stands against an offer, by its first id; first what people say who are known."""
    last: dict[bytes, list[Record]] = {}
    reader = node.chains.reader
    read = reader.flags(lot)
    for record in read:
        last.setdefault(record.entry.author, []).append(record)
    if len(read) >= FLAGS_READ_MAX:
        # Whoever offers it can make up so many names, to hide what neighbours say behind them.
        for author in node.circle.members():
            if said := reader.noted(EntryType.FLAG, lot, author):
                last[author] = said
    offer = reader.record(lot)
    found = [
        _read(node, records[:_COUNTED][-1])
        for author, records in last.items()
        if not node.blocking.has(author) and (offer is None or author != offer.entry.author)
    ]
    standing = [flag for flag in found if flag.why is not FlagReason.TAKEN_BACK]
    return sorted(standing, key=lambda flag: (not flag.is_known, -flag.at_ms))


_COUNTED = 4
"""Flags of one author about one offer that count (PROTOCOL, section 4)."""


def _read(node: Participant, record: Record) -> OfferFlag:
    entry = record.entry
    (why,) = entry.body.facts
    text = ""
    if record.payload is not None:
        try:
            text = decode_payload(record.payload, Note).text or ""
        except RemoteError:
            text = ""
    return OfferFlag(
        entry.author,
        FlagReason(why) if why in set(FlagReason) else FlagReason.FORBIDDEN,
        text,
        entry.at_ms,
        entry.author in node.circle.own or node.circle.has(entry.author),
    )


async def flag(node: Participant, offer: Record, why: FlagReason, text: str) -> None:
    """Say something against another's offer, or take that back."""
    entry = offer.entry
    if entry.body.type != EntryType.OFFER:
        raise RefusedError("Only an offer can be reported.", "`passby book` lists them.")
    if entry.author in node.circle.own or entry.author == node.chains.author:
        raise RefusedError("This is your own.", "`passby close` takes it off.")
    lot = first_of(offer) or entry.id
    said = node.chains.reader.noted(EntryType.FLAG, lot, node.chains.author)
    if len(said) >= _COUNTED:
        raise RefusedError("You have changed your mind about this too often.")
    payload = encode_payload(Note(text)) if text else None
    await node.say([Draft(EntryType.FLAG, (lot,), (int(why),), payload)])


# --- offers that are taken down ---

NAME: Final = "taken-down.json"
"""Which, in the home."""


class TakenDownOffer(msgspec.Struct, frozen=True):
    """An offer that was taken down.

    Attributes:
        lot: its first id, hex.
        entry: its id as it was then, hex.
        name: what it is called.
        why: what its owner was told.
        at_ms: when, Unix milliseconds.
    """

    lot: HexText
    entry: HexText
    name: str
    why: str
    at_ms: int


def is_taken_down(home: Path, named: str) -> bool:
    """Tell whether the owner of a home has taken an offer down, by how its first id begins."""
    kept = PrivateFile(home / NAME, tuple[TakenDownOffer, ...], ()).read()
    return any(one.lot.startswith(named) for one in kept)


class TakenDown:
    """The list, kept in a file; and what the market leaves out for it."""

    def __init__(self, home: Path, node: Participant) -> None:
        self._file = PrivateFile[tuple[TakenDownOffer, ...]](
            home / NAME, tuple[TakenDownOffer, ...], ()
        )
        self._node = node
        is_guest = home.parent.name == "guests"
        self._host_path = home.parent.parent / NAME if is_guest else None
        self._by_host: frozenset[bytes] = frozenset()
        self._renew(frozenset())

    def all(self) -> tuple[TakenDownOffer, ...]:
        """Return what this node has taken down, the latest last."""
        return self._file.read()

    def get(self, lot: bytes) -> TakenDownOffer | None:
        """Return what is known of an offer that was taken down here, by its first id."""
        return next((one for one in self.all() if one.lot == lot.hex()), None)

    def add(self, offer: TakenDownOffer) -> None:
        """Take an offer down.

        Raises:
            LocalError: the disk; it stays.
        """
        others = [one for one in self.all() if one.lot != offer.lot]
        self._file.write((*others[1 - TAKEN_DOWN_MAX :], offer))
        self._renew(self._by_host)

    def put_back(self, offer: TakenDownOffer) -> None:
        """Show an offer again.

        Raises:
            LocalError: the disk; it stays away.
        """
        self._file.write(tuple(one for one in self.all() if one != offer))
        self._renew(self._by_host)

    def _renew(self, by_host: frozenset[bytes]) -> None:
        self._by_host = by_host
        node, market = self._node, self._node.market
        before, now = market.left_out, by_host | {bytes.fromhex(one.lot) for one in self.all()}
        market.left_out = now
        for lot in now - before:
            market.take_off(newest_id(node.chains, market, lot))
        for lot in before - now:
            if (record := node.chains.reader.record(lot)) is not None:
                market.shun([record.entry.author])  # which shows what may be shown

    async def follow_host(self) -> None:
        """Follow what the host takes down, if this is a guest."""
        if self._host_path is None:
            return
        seen = 0
        while True:
            try:
                changed = self._host_path.stat().st_mtime_ns
            except OSError:
                changed = 0
            if changed != seen:
                seen = changed
                kept = PrivateFile(self._host_path, tuple[TakenDownOffer, ...], ()).read()
                self._renew(frozenset(bytes.fromhex(one.lot) for one in kept))
            await trio.sleep(TAKEN_DOWN_LOOK_S)


def tell_flag(book: NoticeStore, node: Participant, record: Record, *, serves_street: bool) -> None:
    """Note that somebody warns of an offer, if that concerns this person.

    It concerns whoever serves a street, and whoever has asked for the thing; and only if the one
    who warns is known here, since anybody can make up names.
    """
    lot = record.entry.body.refs[0]
    flag = next((one for one in flags_of(node, lot) if one.author == record.entry.author), None)
    if flag is None or not flag.is_known or flag.author in node.circle.own:
        return
    if not serves_street and not any(
        lot in trade.propose.body.refs for trade in node.desk.open_trades()
    ):
        return
    offer = node.chains.reader.record(lot)
    told = {
        "who": node.names.shown(flag.author),
        "whose": node.names.shown(offer.entry.author) if offer else "?",
        "text": flag.text,
    }
    match flag.why:
        case FlagReason.UNSAFE:
            text = _("{who} says that an offer of {whose} is unsafe: {text}", **told)
        case FlagReason.FRAUD:
            text = _("{who} says that an offer of {whose} is a fraud: {text}", **told)
        case _:
            text = _("{who} says that an offer of {whose} is not allowed: {text}", **told)
    named = notice_id("flag", record.entry.id)
    author = flag.author.hex()
    book.add(
        Notice(
            named,
            "flag",
            shortened(text.strip().removesuffix(":")),
            node.clock(),
            author,
            lot.hex(),
        )
    )


def is_flag(record: Record) -> bool:
    """Tell whether an entry warns of an offer."""
    return record.entry.body.type == EntryType.FLAG
