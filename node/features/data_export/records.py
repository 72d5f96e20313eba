"""Collects all of the user's data as a stream of records, for an export.

The records contain no secrets, such as keys or handover codes. They are generated one at a time, so
that a long trading history is not loaded into memory at once. The user's messages are the
exception, because they are sorted and grouped by trade first.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import AsyncIterator, Iterator, Mapping
from typing import Final

import msgspec
import trio

from passby.geo.cells import cell_text
from passby.ledger.open_lots import cell_until, said_in
from passby.node.api.lots import shown_window
from passby.node.api.service import Service
from passby.node.api.trade_json import own_trades, shown_trade
from passby.node.home import _state_files
from passby.node.home._state import catalogue as _catalogue
from passby.node.home.config import KEYS, TILE_SERVER
from passby.node.home.data_directory import Home
from passby.node.messages.message_store import TRANSIENT_KINDS, StoredMessage, is_between_devices
from passby.node.parsing.json_value import Json, to_jsonable
from passby.node.parsing.lot_fields import terms_json
from passby.node.trust.reputation import ratings_of
from passby.protocol.entry import Record
from passby.protocol.entry_types import PLACED_TYPES, EntryType
from passby.protocol.limits import STREAM_WRITE_MAX
from passby.protocol.payloads import Offer, Request
from passby.protocol.trade import Trade

_INVITE_PREFIX: Final = "passby://join/"
"""Prefix of invite links, which are left out of the export because they grant access."""
_OMITTED_TRADE_FIELDS: Final = ("code", "return_code", "your_turn", "waiting_for", "witnesses")
"""Fields of a trade that are not exported, because they are secret or only valid right now."""
_SECRET_SETTINGS: Final = ("ntfy", "ntfy_auth", "notify_command", "tile_server", "smtp_password")
"""Settings whose values are not exported.

Anyone who knows the ntfy topic can read its notifications, and a command may contain a password.
"""
Found = tuple[str, Mapping[str, object]]
"""One exported record, as (kind, JSON object)."""


class ExportRecords:
    """Reads all of the user's data from the node for an export."""

    def __init__(self, node: Service) -> None:
        self._node, self._home = node.participant, Home(node.home)
        self._service, self._talking = node, node.messages
        self._own_records = node.own_records

    async def records(self) -> AsyncIterator[Found]:
        """Yield (kind, record) for all of the user's data, grouped by kind."""
        trade_parties: set[bytes] = set()
        messages_by_subject: defaultdict[bytes, list[StoredMessage]] = defaultdict(list)
        for stored in self._messages():
            messages_by_subject[stored.message.about].append(stored)
        async for trade in own_trades(self._node):
            trade_parties |= trade.parties()
            yield "trades", self._trade_json(trade, messages_by_subject.get(trade.id, []))
        for side in ("offer", "request"):
            async for lot in self._lots(side):
                yield f"{side}s", lot
        for stored in self._messages():
            yield "messages", self._message_json(stored)
        for person in self._people(trade_parties - self._node.web_of_trust.own):
            yield "people", person
        # The settings of features come last, next to the node's own.
        providers = sorted(self._own_records.items(), key=lambda item: item[0] == "settings")
        for kind, provider in providers:
            provided = provider()
            if isinstance(provided, AsyncIterator):
                async for record in provided:
                    yield kind, record
            else:
                for record in provided:
                    yield kind, record
        for found in (*self._settings(), *await trio.to_thread.run_sync(self._collections)):
            yield found

    def _collections(self) -> list[Found]:
        """Return each collection of user data as it is stored, unless it contains secrets."""
        state = _state_files.export(self._home.path)
        return [
            (
                "collections",
                {
                    "name": collection.name,
                    "meaning": collection.description,
                    "value": msgspec.json.decode(state[collection]),
                },
            )
            for collection in _catalogue.user_data()
            if collection.is_exported and state.get(collection)
        ]

    def _settings(self) -> Iterator[Found]:
        config = self._home.config()
        for key, meaning in KEYS.items():
            value = msgspec.to_builtins(getattr(config, key))
            if isinstance(value, list):
                value = [element for element in value if not element.startswith(_INVITE_PREFIX)]
            if key in _SECRET_SETTINGS and value and value != TILE_SERVER:
                value = "left out, since it is secret"
            yield "settings", {"name": key, "value": value, "meaning": meaning}
        for path in (self._home.rules_path, self._home.policy_path):
            if path.is_file():
                text = path.read_text(encoding="utf-8", errors="replace")
                yield "settings", {"name": path.name, "value": text, "meaning": "a file of yours"}

    async def _lots(self, side: str) -> AsyncIterator[Json]:
        """Yield every listing of one side ("offer" or "request") from all the user's devices."""
        chains = self._node.chains
        for author in sorted(self._node.web_of_trust.own):
            seq = 1
            while seq <= chains.head_seq(author):
                await trio.lowlevel.checkpoint()
                records = chains.reader.run(author, seq, chains.head_seq(author), STREAM_WRITE_MAX)
                if not records:
                    break
                for record in records:
                    if record.entry.body.type in PLACED_TYPES:
                        lot = self._listing_json(record)
                        if lot["side"] == side:
                            yield lot
                seq = records[-1].entry.seq + 1

    def _listing_json(self, record: Record) -> Json:
        node, entry = self._node, record.entry
        listing, stock = said_in(record), node.chains.reader.lot(entry.id)
        cell, until_ms = cell_until(record)
        is_offer = stock is not None or isinstance(listing, Offer)
        payload = {} if listing is None else _payload_json(listing)
        is_withdrawn = node.chains.reader.noted(EntryType.WITHDRAW, entry.id, entry.author)
        return {
            **payload,
            "id": entry.id.hex(),
            "side": "offer" if is_offer else "request",
            "at_ms": entry.at_ms,
            "until_ms": until_ms,
            "device": node.names.of(entry.author),
            "cell": cell_text(listing.cell if listing else cell),
            "amount": entry.body.stock[3] if entry.body.stock else payload.get("amount"),
            "remaining": stock.remaining if stock else None,
            "closed": stock.closed if stock else None,
            "is_erased": listing is None,
            "is_over": bool(is_withdrawn) or until_ms < node.clock(),
        }

    def _trade_json(self, trade: Trade, messages: list[StoredMessage]) -> Json:
        trade_json = shown_trade(self._node, trade, entries=True)
        names = self._node.names
        return {
            **_without(trade_json, *_OMITTED_TRADE_FIELDS),
            "legs": [_without(leg, "code") for leg in trade_json["legs"]],
            "deals": self._service.deals_of(trade.id.hex()),
            "talk": [self._message_json(stored) for stored in messages],
            "ratings": [
                {
                    "author_name": names.of(rating.author),
                    "at_ms": rating.at_ms,
                    "stars": rating.stars,
                    "text": rating.text,
                }
                for rating in ratings_of(self._node.chains, trade)
            ],
        }

    def _message_json(self, stored: StoredMessage) -> Mapping[str, object]:
        """Return a message as JSON, adding the listing's currency to a price that has none."""
        message_json = self._talking.shown(stored)
        if "total_minor" in message_json and "currency" not in message_json:
            lot = bytes.fromhex(message_json.get("lot") or message_json["about"])
            listing = said_in(self._node.chains.reader.record(lot))
            return {**message_json, "currency": listing.price.currency if listing else None}
        return message_json

    def _messages(self) -> Iterator[StoredMessage]:
        """Yield the messages exchanged with other people, oldest first, except transient ones."""
        messages = (
            stored
            for stored in self._node.messenger.every()
            if stored.message.kind not in TRANSIENT_KINDS and not is_between_devices(stored.message)
        )
        yield from sorted(messages, key=lambda stored: (stored.message.at_ms, stored.message.id))

    def _people(self, trade_parties: set[bytes]) -> Iterator[Json]:
        node = self._node
        vouched, followed = set(node.web_of_trust.vouched_for()), set(node.following.authors())
        for author in sorted(trade_parties | vouched | followed | node.blocked_authors.authors):
            yield {
                "author": author.hex(),
                "name": node.names.of(author),
                "traded": author in trade_parties,
                "vouched": author in vouched,
                "followed": author in followed,
                "blocked": node.blocked_authors.has(author),
            }


def _without(record: Mapping[str, object], *omitted: str) -> dict[str, object]:
    return {key: value for key, value in record.items() if key not in omitted}


def _payload_json(listing: Offer | Request) -> Json:
    """Return a listing's payload as JSON, in the same form as the API uses."""
    payload: Json = to_jsonable(msgspec.to_builtins(listing, builtin_types=(bytes,)))
    payload["price"] = {"knots": [], **terms_json(listing.price)}
    if listing.window is not None:
        payload["window"] = shown_window(listing.window)
    if isinstance(listing, Offer) and listing.pictures:
        payload["pictures"] = [picture.hex() for picture in listing.pictures]
    if listing.carriage is not None:
        payload["carriage"] = {"to": cell_text(listing.carriage.to)}
    return payload
