"""API routes for administering a node: settings, places, devices, browser sessions and backups."""

from __future__ import annotations

import unicodedata
from collections.abc import Awaitable, Callable, Mapping
from typing import Annotated, Final

import msgspec
import trio
from msgspec import Meta
from starlette.responses import Response

from passby.geo.book_lots import Side
from passby.ledger.open_lots import said_in
from passby.node.api.context import RunningApiComponent, RunningNode
from passby.node.api.route_registration import ApiComponent
from passby.node.api.trade_json import shown_trade
from passby.node.feature import route
from passby.node.home.browser_sessions import BrowserSession, Scope
from passby.node.home.config import KEYS, shown_value, typed_value
from passby.node.home.data_directory import Home
from passby.node.home.named_places import Landmark, OwnPlaces, home_cell
from passby.node.home.pending_recovery_phrase import StoredRecoveryPhrase
from passby.node.market.lost_device_listings import OrphanedListing, left_behind, list_again
from passby.node.parsing.json_value import Json
from passby.node.participant import Participant
from passby.node.storage.chains import CALL
from passby.node.sync.rollback_check import ReadOnlyMode
from passby.protocol.errors import LocalError, RefusedError, RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.keys import Certificate
from passby.protocol.trade import Trade, TradeState


class PlacesApi(ApiComponent):
    """Routes for searching places by name and for managing the user's own named places."""

    def __init__(self, places: OwnPlaces) -> None:
        self.own = places

    @route("GET /v1/places")
    async def places(self, text: str | None = None, limit: int = 10) -> Json:
        """Return up to `limit` places that match `text`, best match first.

        Without `text`, returns all of the user's own named places.
        """
        if text is None:
            matches = self.own.held()
        else:
            # Looking up a place abroad can take a second, which must not block the event loop.
            matches = await trio.to_thread.run_sync(self.own.search, text, limit)
        return {
            "places": [
                {
                    "name": place.name,
                    "label": place.label or place.name,
                    "latitude": place.at[0],
                    "longitude": place.at[1],
                    "cell": place.cell,
                    "note": place.note,
                }
                for place in matches
            ]
        }

    @route("POST /v1/places")
    async def add(self, name: str, place: str) -> Json:
        """Look up `place` and save it among the user's named places under `name`."""
        return _landmark_json(await trio.to_thread.run_sync(self.own.add, name, place))

    @route("POST /v1/places/remove")
    def remove(self, name: str) -> Json:
        """Delete one of the user's named places and return it."""
        return _landmark_json(self.own.remove(name))


def _landmark_json(landmark: Landmark) -> Json:
    fields: Json = msgspec.to_builtins(landmark)
    return fields


_ShortText = Annotated[str, Meta(max_length=40)]


class AdminApi(RunningApiComponent):
    """Routes for the node's settings, devices, browser sessions, recovery phrase and backup."""

    def __init__(self, running: RunningNode) -> None:
        super().__init__(running)
        self._home = Home(running.home)
        self._stored_phrase = StoredRecoveryPhrase(self._home.unwritten_path)

    @route("GET /v1/settings")
    def settings(self) -> Json:
        """Return every setting with its description and its value in the form that users type."""
        config = self._home.config()
        return {
            "settings": [
                {"key": key, "value": typed_value(shown_value(config, key)), "meaning": meaning}
                for key, meaning in KEYS.items()
            ]
        }

    @route("POST /v1/settings")
    def change(self, key: _ShortText, value: Annotated[str, Meta(max_length=4000)]) -> Json:
        """Change one setting, parsing `value` as user input.

        The value "none" unsets an optional setting or empties a list. The settings in
        `config.AT_ONCE` (language, theme, phone access, notifications, pickup address, payment
        details and a few more) apply immediately. The others apply at the next start.
        """
        normalised = unicodedata.normalize("NFC", value.strip())
        if key == "cell":
            normalised = home_cell(OwnPlaces.of(self._home).find(normalised).cell)
        self._home.change_setting(key, normalised)
        self._running.heed_settings()
        new_value = typed_value(shown_value(self._running.settings, key))
        return {"key": key, "value": new_value, "meaning": KEYS[key]}

    @route("GET /v1/devices")
    def devices(self) -> Json:
        """Return this device and the user's other devices that appear in the local ledger."""
        reader, me = self._node.chains.reader, self._node.chains.author
        root = Certificate.parse(self._node.identity.certificate).root
        devices = {device.key: device for device in reader.devices(root)}
        frozen = reader.frozen()
        return {
            "devices": [
                {
                    "device": key.hex(),
                    "name": self._node.names.of(key),
                    "here": key == me,
                    "entries": self._node.chains.head_seq(key),
                    "sealed_at": device.seal.seq if device and device.seal else None,
                    "frozen_from": frozen.get(key),
                }
                # Always include this device: the chain of a trip device does not reveal its owner.
                for key, device in {me: devices.get(me), **devices}.items()
            ]
        }

    @route("GET /v1/passes")
    def passes(self) -> Json:
        """Return the signed-in browser sessions and the web UI's local and LAN addresses."""
        return {
            "passes": [shown_pass(session) for session in self._running.passes.all()],
            "address": self._running.passes.address,
            "home_address": self._running.passes.home_address(),
            "home_link": self._running.passes.home_origin(),
        }

    @route("POST /v1/page")
    def give(self, scope: Scope = "whole", name: Annotated[str, Meta(max_length=80)] = "") -> Json:
        """Return a single-use sign-in link that gives a browser a session token for the web UI."""
        return {"link": self._running.passes.link(scope, name.strip())}

    @route("POST /v1/passes/{id}/take-back")
    def take_back(self, id: str) -> Json:
        """Revoke a browser's session token, which signs the browser out.

        Returns the revoked session.
        """
        session = self._running.passes.find(id)
        self._running.passes.revoke(id)
        return shown_pass(session)

    @route("GET /v1/words")
    def words(self) -> Json:
        """Return whether the node still stores the recovery phrase, and which words to confirm.

        `asked` lists the 1-based positions of the two words that prove that the user has written
        the phrase down. It is empty if the phrase is no longer stored.
        """
        is_stored = self._stored_phrase.are_kept
        return {"kept": is_stored, "asked": list(self._stored_phrase.asked()) if is_stored else []}

    @route("POST /v1/words")
    def show_words(
        self, written: Annotated[tuple[_ShortText, ...], Meta(max_length=2)] = ()
    ) -> Json:
        """Return the stored recovery phrase, or delete it once the user has written it down.

        To delete the phrase, pass as `written` the two words that `GET /v1/words` requests.
        """
        if not written:
            return {"words": list(self._stored_phrase.read())}
        self._stored_phrase.confirm(written)
        return {"words": []}

    @route("GET /v1/backup")
    async def backup(self) -> Response:
        """Return an encrypted backup of this device, and record the time of the download.

        Only the recovery phrase can decrypt the backup.
        """
        data = await self._running.daily_backup.copy()
        self._running.copied.write(self._node.clock())
        self._node.events.emit({"kind": "backup"})
        return Response(data, media_type="application/octet-stream")


def shown_pass(held: BrowserSession) -> Json:
    """Return the JSON representation of a browser session, which the API calls a pass."""
    return {"id": held.id, "name": held.name, "scope": held.scope, "given_ms": held.given_ms}


WORDS_FRESH_S: Final = 600
"""Maximum age in seconds of a certificate that proves possession of the recovery phrase.

Older certificates prove nothing, because they are public.
"""


class LostDeviceApi(ApiComponent):
    """Routes for taking over from a lost device and for unlocking a copied data directory.

    A takeover relists only as many listings as keep this device within `offers_max` open listings.
    0 means no limit.
    """

    def __init__(
        self, participant: Participant, reading_only: ReadOnlyMode, offers_max: int = 0
    ) -> None:
        super().__init__(participant)
        self._offers_max = offers_max
        self.on_listed_again: list[Callable[[Mapping[bytes, bytes]], Awaitable[None]]] = []
        """Callbacks that receive a mapping from old to new listing IDs during a takeover."""
        self._reading_only = reading_only
        self._takeover_lock = trio.Lock()

    @route("POST /v1/unlock")
    async def unlock(self, certificate: str) -> Json:
        """Allow this device to append ledger entries again, although its data may be a copy.

        Args:
            certificate: a newly signed certificate for this device, in hex. It proves that the user
                has the recovery phrase, and is not stored.
        """
        node = self._node
        try:
            presented = Certificate.parse(bytes.fromhex(certificate))
        except (ValueError, RemoteError):
            raise UsageError("This is no certificate.") from None
        own_certificate = Certificate.parse(node.identity.certificate)
        age_ms = abs(node.clock() - presented.at_ms)
        if (presented.root, presented.device) != (
            own_certificate.root,
            own_certificate.device,
        ) or age_ms > WORDS_FRESH_S * 1000:
            raise UsageError("This is no new certificate of this device.")
        await self._reading_only.end()
        head = node.chains.heads[node.chains.author]
        return {
            "device": own_certificate.device.hex(),
            "head": {"seq": head.seq, "id": head.id.hex()},
        }

    @route("GET /v1/devices/{id}/left")
    def left(self, id: str) -> Json:
        """Return the open listings and trades of another of the user's devices."""
        node, key = self._node, self._other(id)
        replication = node.replication
        return {
            "device": key.hex(),
            "sealed": key in node.chains.sealed,
            "entries": node.chains.head_seq(key),
            "newest": any(replication.synced_peers.values()) and not replication.is_behind(key),
            "lots": [self._lot_json(lot) for lot in self._left(key)],
            "trades": [
                shown_trade(node, trade) for trade in node.agreed_anew.unfinished_trades(key)
            ],
        }

    @route("POST /v1/devices/{id}/take-over")
    async def take_over(self, id: str) -> Json:
        """Relist the open listings of a revoked device and start renewing its agreed trades.

        Idempotent: repeating the request creates no duplicate listings or proposals.
        """
        CALL.set("")  # no idempotency key needed: the ledger shows which are relisted
        async with self._takeover_lock:
            return await self._take_over(id)

    async def _take_over(self, device: str) -> Json:
        node, key = self._node, self._other(device)
        if key not in node.chains.sealed:
            raise RefusedError(
                "This device may still sell what it has on offer.",
                _("If it is lost: `passby device take-over {key}`", key=key.hex()[:12]),
            )
        trades, orphaned_lots = node.agreed_anew.unfinished_trades(key), self._left(key)
        reserved = node.agreed_anew.promised(trades, key)
        if self._offers_max:
            # Prefer listings that are reserved for a buyer, then the newest.
            orphaned_lots.sort(
                key=lambda lot: (not lot.before & reserved.keys(), -lot.record.entry.seq)
            )
            del orphaned_lots[max(self._offers_max - len(node.market.own(*Side)), 0) :]
        relisted = await list_again(node, orphaned_lots, reserved)
        for callback in self.on_listed_again:
            await callback({old: record.entry.id for old, record in relisted.items()})
        for lot in orphaned_lots:
            if (record := relisted.get(lot.record.entry.id)) is None:
                continue
            node.lowest_prices.follow(lot.record.entry.id, record.entry.id)
            if lot.is_paused:
                until_ms = node.own_offers.paused().get(node.own_offers.first(record.entry.id), 0)
                if not 0 < until_ms <= node.clock():
                    await node.own_offers.pause(record.entry.id, until_ms)
        failure_reasons: dict[bytes, str | None] = {}
        for trade in trades:
            try:
                is_renewed = await node.agreed_anew.renew(trade, key, relisted)
                failure_reasons[trade.id] = None if is_renewed else _not_renewable_reason(trade)
            except LocalError as error:
                failure_reasons[trade.id] = error.message
        return {
            "device": key.hex(),
            "lots": [
                {**self._lot_json(lot), "entry": relisted[lot.record.entry.id].entry.id.hex()}
                for lot in orphaned_lots
                if lot.record.entry.id in relisted
            ],
            "trades": [
                {"id": trade.hex(), "asked": reason is None, "why": reason}
                for trade, reason in failure_reasons.items()
            ],
        }

    def _left(self, key: bytes) -> list[OrphanedListing]:
        node = self._node
        return left_behind(node.chains, key, node.circle.own, node.clock())

    def _lot_json(self, lot: OrphanedListing) -> Json:
        payload = said_in(lot.record)
        return {
            "id": self._node.own_offers.first(lot.record.entry.id).hex(),
            "name": payload.name if payload else None,
            "side": "offer" if lot.is_offer else "request",
            "amount": lot.free if lot.is_offer else None,
            "unit": payload.unit.value if payload else None,
            "paused": lot.is_paused,
        }

    def _other(self, text: str) -> bytes:
        others = self._node.circle.own - {self._node.chains.author}
        matches = [key for key in others if text and key.hex().startswith(text)]
        if len(matches) != 1:
            raise RefusedError(
                _(
                    "{number} other devices of yours begin with {text}.",
                    number=len(matches) or _("No"),
                    text=text[:12],
                ),
                "`passby device list` shows them.",
            )
        return matches[0]


def _not_renewable_reason(trade: Trade) -> str:
    if trade.state is TradeState.PROPOSED:
        return _("It was not answered yet: they can ask again for the offer as it stands now.")
    return _("It has several lots, or its lot is over.")
