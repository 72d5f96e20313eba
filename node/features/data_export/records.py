"""Collects all of the user's data as a stream of records, for an export.

The records contain no secrets, such as keys or handover codes. They are generated one at a time, so
that a long trading history needs no more memory than a short one.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import AsyncIterator, Iterator
from typing import Final

import msgspec
import trio

from passby.geo.cells import cell_text
from passby.ledger.lot_views import cell_until, said_in
from passby.node.api.lots import shown_window
from passby.node.api.service import Service
from passby.node.api.trade_json import own_trades, shown_trade
from passby.node.home.config import KEYS
from passby.node.home.data_directory import Home
from passby.node.messages.message_store import PASSING, StoredMessage, is_between_devices
from passby.node.parsing.json_value import Json, plain
from passby.node.trust.reputation import ratings_of
from passby.protocol.entry import Record
from passby.protocol.entry_types import PLACED_TYPES, EntryType
from passby.protocol.limits import STREAM_WRITE_MAX
from passby.protocol.payloads import Offer, Request
from passby.protocol.trade import Trade

_INVITE: Final = "passby://join/"
"""Prefix of invite links, which are left out of the export because they grant access."""
_SECRET: Final = ("code", "return_code", "your_turn", "waiting_for", "witnesses")
"""Fields of a trade that are not exported, because they are secret or only valid right now."""
_SECRET_SETTINGS: Final = ("ntfy", "notify_command")
"""Settings whose values are not exported.

Anyone who knows the ntfy topic can read its notifications, and a command may contain a password.
"""
Found = tuple[str, Json]
"""One exported record, as (kind, JSON object)."""


class EverythingApi:
    """Reads all of the user's data from the node for an export."""

    def __init__(self, node: Service) -> None:
        self._node, self._home = node.participant, Home(node.home)
        self._service, self._talking = node, node.talking
        self._kept = node.own_records

    async def records(self) -> AsyncIterator[Found]:
        """Yield (kind, record) for all of the user's data, grouped by kind."""
        met: set[bytes] = set()
        about: defaultdict[bytes, list[StoredMessage]] = defaultdict(list)
        for held in self._messages():
            about[held.message.about].append(held)
        async for trade in own_trades(self._node):
            met |= trade.parties()
            yield "trades", self._trade(trade, about.get(trade.id, []))
        for side in ("offer", "request"):
            async for lot in self._lots(side):
                yield f"{side}s", lot
        for held in self._messages():
            yield "messages", self._message(held)
        for person in self._people(met - self._node.circle.own):
            yield "people", person
        for kind, kept in self._kept.items():
            told = kept()
            if isinstance(told, AsyncIterator):
                async for one in told:
                    yield kind, one
            else:
                for one in told:
                    yield kind, one
        for found in self._settings():
            yield found

    def _settings(self) -> Iterator[Found]:
        config = self._home.config()
        for key, meaning in KEYS.items():
            value = msgspec.to_builtins(getattr(config, key))
            if isinstance(value, list):
                value = [one for one in value if not one.startswith(_INVITE)]
            if key in _SECRET_SETTINGS and value:
                value = "left out, since it is secret"
            yield "settings", {"name": key, "value": value, "meaning": meaning}
        for path in (self._home.rules_path, self._home.policy_path):
            if path.is_file():
                text = path.read_text(encoding="utf-8", errors="replace")
                yield "settings", {"name": path.name, "value": text, "meaning": "a file of yours"}

    async def _lots(self, side: str) -> AsyncIterator[Json]:
        """Yield every listing of one side ("offer" or "request") from all the user's devices."""
        chains = self._node.chains
        for author in sorted(self._node.circle.own):
            seq = 1
            while seq <= chains.head_seq(author):
                await trio.lowlevel.checkpoint()
                records = chains.reader.run(author, seq, chains.head_seq(author), STREAM_WRITE_MAX)
                if not records:
                    break
                for record in records:
                    if record.entry.body.type in PLACED_TYPES:
                        lot = self._lot(record)
                        if lot["side"] == side:
                            yield lot
                seq = records[-1].entry.seq + 1

    def _lot(self, record: Record) -> Json:
        node, entry = self._node, record.entry
        said, stock = said_in(record), node.chains.reader.lot(entry.id)
        cell, until_ms = cell_until(record)
        is_offer = stock is not None or isinstance(said, Offer)
        payload = {} if said is None else _payload(said)
        is_withdrawn = node.chains.reader.noted(EntryType.WITHDRAW, entry.id, entry.author)
        return {
            **payload,
            "id": entry.id.hex(),
            "side": "offer" if is_offer else "request",
            "at_ms": entry.at_ms,
            "until_ms": until_ms,
            "device": node.names.of(entry.author),
            "cell": cell_text(said.cell if said else cell),
            "amount": entry.body.stock[3] if entry.body.stock else payload.get("amount"),
            "remaining": stock.remaining if stock else None,
            "closed": stock.closed if stock else None,
            "is_erased": said is None,
            "is_over": bool(is_withdrawn) or until_ms < node.clock(),
        }

    def _trade(self, trade: Trade, messages: list[StoredMessage]) -> Json:
        shown = shown_trade(self._node, trade, entries=True)
        for field in _SECRET:
            shown.pop(field, None)
        for leg in shown["legs"]:
            leg.pop("code", None)
        names = self._node.names
        return {
            **shown,
            "deals": self._service.deals_of(trade.id.hex()),
            "talk": [self._message(held) for held in messages],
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

    def _message(self, held: StoredMessage) -> Json:
        """Return a message as JSON, adding the listing's currency to a price that has none."""
        shown = self._talking.shown(held)
        if "total_minor" in shown and "currency" not in shown:
            lot = bytes.fromhex(shown.get("lot") or shown["about"])
            said = said_in(self._node.chains.reader.record(lot))
            shown["currency"] = said.price.currency if said else None
        return shown

    def _messages(self) -> Iterator[StoredMessage]:
        """Yield the messages exchanged with other people, oldest first."""
        held = (
            one
            for one in self._node.messenger.every()
            if one.message.kind not in PASSING and not is_between_devices(one.message)
        )
        yield from sorted(held, key=lambda one: (one.message.at_ms, one.message.id))

    def _people(self, met: set[bytes]) -> Iterator[Json]:
        node = self._node
        vouched, followed = set(node.circle.vouched_for()), set(node.following.authors())
        for author in sorted(met | vouched | followed | node.blocking.authors):
            yield {
                "author": author.hex(),
                "name": node.names.of(author),
                "traded": author in met,
                "vouched": author in vouched,
                "followed": author in followed,
                "blocked": node.blocking.has(author),
            }


def _payload(said: Offer | Request) -> Json:
    """Return a listing's payload as JSON, in the same form as the API uses."""
    found: Json = plain(msgspec.to_builtins(said, builtin_types=(bytes,)))
    found["price"] = dict(
        zip(("minor", "per_amount", "currency", "knots"), found["price"], strict=True)
    )
    if said.window is not None:
        found["window"] = shown_window(said.window)
    if isinstance(said, Offer) and said.pictures:
        found["pictures"] = [picture.hex() for picture in said.pictures]
    if said.carriage is not None:
        found["carriage"] = {"to": cell_text(said.carriage.to)}
    return found
