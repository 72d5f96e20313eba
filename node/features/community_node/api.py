"""API routes for running a community node, and for reporting and taking down offers.

The collection `street` records since when the node has provided these services. `taken-down` lists
the offers that the node hides.
"""

from __future__ import annotations

import shutil
import sys
from typing import TYPE_CHECKING, Annotated, Final

from msgspec import Meta

from passby.node import _community
from passby.node.feature import NodeFeature, route
from passby.node.features.community_node.responses import (
    CommunityServices,
    CommunityServicesChange,
    ReachabilityCheck,
    ReportedOffer,
    ReportedOffers,
    ReportReason,
    TakedownResult,
)
from passby.node.features.mailbox.api import MailboxFeature
from passby.protocol.entry_types import FlagReason
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import use_catalogue

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from passby.node.api.service import Service
    from passby.node.features.community_node.offer_moderation import OfferFlag, TakenDownOffer
    from passby.protocol.entry import Record

_REASONS: Final[dict[ReportReason, FlagReason]] = {
    "unsafe": FlagReason.UNSAFE,
    "forbidden": FlagReason.FORBIDDEN,
    "fraud": FlagReason.FRAUD,
    "nothing": FlagReason.TAKEN_BACK,
}
_REASON_NAMES: Final = {why: name for name, why in _REASONS.items()}
_DISK_PER_SCALE: Final = 2**30
"""Free disk space for each step of `Community.scale`, which allows about 250 MiB more data."""
_LotId = Annotated[str, Meta(max_length=64)]
_ShortText = Annotated[str, Meta(max_length=500)]
"""Free text of a few sentences in an API request."""


class CommunityNodeFeature(NodeFeature):
    """Turns the relay, mailbox and witness services for peers on or off, and serves metrics."""

    def __init__(self, node: Service) -> None:
        from passby.node.home.atomic_files import PrivateFile
        from passby.node.home.data_directory import Home
        from passby.node.storage._intents import Intents

        self._service, self._node = node, node.participant
        self._turn = self._node.part(Intents).action(
            "turn community services", self._apply, "community"
        )
        self._mailbox = node.feature(MailboxFeature).server
        self._since_file = PrivateFile(Home(node.home).street_path, int, 0)
        self._note_openness()
        node.on_settings.append(lambda _config: self._note_openness())
        if node.config().metrics != "off":
            node.tasks["the figures for a monitor"] = self._serve_metrics

    def _note_openness(self) -> None:
        from passby.node.network._uptime import Uptime

        self._register_boot_check()
        if self.is_on or self._service.config().guests != "off":
            self._node.part(_community.Community).scale = _scale(self._service.home)
        uptime = self._node.part(Uptime)
        uptime.is_community_node = self.is_on
        uptime.is_open = self.is_on and self._service.config().relay_for == "anybody"

    def _register_boot_check(self) -> None:
        """Let `passby doctor` check the start at boot while other people depend on this node."""
        from passby.node.features.autostart import _lingering

        service = self._service
        if sys.platform == "linux" and (self.is_on or service.config().guests != "off"):
            service.health.checks["autostart"] = lambda: _lingering.check(service.home)
        else:
            service.health.checks.pop("autostart", None)

    async def _serve_metrics(self) -> None:
        from passby.node.features.community_node.metrics import show_metrics

        await show_metrics(self._service.config().metrics, self._service)

    @property
    def is_on(self) -> bool:
        return self._since_file.read() > 0

    @route("GET /v1/street")
    async def show(self) -> CommunityServices:
        """Return the users of this node's community services, and the disk and traffic used."""
        from passby.node.home.data_directory import Home
        from passby.node.messages.retention_limits import MAIL_OWNERS_MAX
        from passby.node.pictures import _held_photos
        from passby.node.sync._grants import Grants, Reason
        from passby.node.trust.limits import WITNESS_CHAINS_MAX

        node, relayed = self._node, self._service.relay_use()
        community = node.part(_community.Community)
        members = node.part(Grants).holders(Reason.MEMBER) if self.is_on else set()
        mail, backups = self._mailbox.room.all(), self._service.others_backups.all()
        users_by_service: dict[str, set[bytes]] = {
            "relay": {
                author for peer in relayed.peers if (author := node.peer_identities.of(peer))
            },
            "mailbox": self._mailbox.users() | members,
            "witness": set(node.own_witness.served()),
            "backup": {backup.device for backup in backups},
        }
        served = (
            set().union(*users_by_service.values()) - node.web_of_trust.own - {node.chains.author}
        )
        return {
            "on": self.is_on,
            "since_ms": self._since_file.read() or None,
            "people": [
                {
                    "author": author.hex(),
                    "name": node.names.of(author),
                    "relay": author in users_by_service["relay"],
                    "mailbox": author in users_by_service["mailbox"],
                    "witness": author in users_by_service["witness"],
                    "backup": author in users_by_service["backup"],
                }
                for author in sorted(served)
            ],
            "most": {
                "relay": relayed.most,
                "mailbox": MAIL_OWNERS_MAX * community.scale + len(community.guests()),
                "witness": self._service.participant.network.gate.capacity.with_guests(
                    WITNESS_CHAINS_MAX
                ),
            },
            "disk_bytes": sum(message.size for message in mail)
            + sum(backup.size for backup in backups)
            + _held_photos.disk_bytes(Home(self._service.home).pictures_path),
            "relayed_bytes": relayed.bytes,
        }

    @route("POST /v1/street")
    async def turn(self, on: bool) -> CommunityServicesChange:  # noqa: FBT001 - a field of the API request
        """Turn the community services (relay, mailbox and witness) on or off.

        Peers that are no longer served are disconnected. When they reconnect, they learn of the
        change and look for another provider. Data stored for them is kept until they fetch it.

        Args:
            on: True to serve other nodes, or false to stop.
        """
        previously_served = [] if on else (await self.show())["people"]
        await self.apply(on=on)
        is_reachable, text, advice = await self._service.peers.reach() if on else (True, "", "")
        reach: ReachabilityCheck = {
            "ok": is_reachable,
            "text": text,
            "mend": "" if is_reachable else advice,
        }
        return {**await self.show(), "reach": reach, "told": previously_served}

    async def apply(self, *, on: bool) -> None:
        """Change the settings of the community services, and start or stop them."""
        await self._turn(on)

    async def _apply(self, on: bool) -> None:  # noqa: FBT001 - an intent has positional arguments
        admin = self._service.admin
        if not on:
            admin.change("relay_for", "nobody")
        elif self._service.config().relay_for == "nobody":
            admin.change("relay_for", "circle")
        admin.change("witness", "true" if on else "false")
        self._since_file.write((self._since_file.read() or self._node.clock()) if on else 0)
        self._note_openness()
        if on:
            await self._service.feature(MailboxFeature).serve("vouched")
        else:
            self._mailbox.serve_all(on=False)
        await self._service.serve_anew()


class OfferReportsFeature(NodeFeature):
    """Handles users' reports about offers, and the offers that this node has taken down."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.community_node.offer_moderation import TakenDown
        from passby.node.features.community_node.reported_offers import ReportedOfferIds
        from passby.node.storage._intents import Intents

        self._service, self._node = node, node.participant
        self._language = node.spoken
        self._moderate = self._node.part(Intents).action("take down", self._apply_takedown)
        self._taken_down = TakenDown(node.home, self._node)
        self._reported = ReportedOfferIds(self._node.chains)
        node.tasks["what the host has taken down"] = self._taken_down.follow_host
        self._node.chains.on_records(self._notify_of_reports)

    def _notify_of_reports(self, records: Sequence[Record]) -> None:
        from passby.node.features.community_node.offer_moderation import is_flag, notify_flag

        for record in filter(is_flag, records):
            is_community_node = self._service.feature(CommunityNodeFeature).is_on
            with use_catalogue(self._language):
                notify_flag(
                    self._service.notices, self._node, record, serves_street=is_community_node
                )

    @route("GET /v1/flags")
    async def show(self, lot: str | None = None) -> ReportedOffers:
        """List the open offers that people have reported, and the offers that this node hides.

        Args:
            lot: The id of one offer to return, even if it has no reports.
        """
        from passby.node.features.community_node.offer_moderation import flags_of
        from passby.node.idle_scheduling import collect_when_idle

        node = self._node
        taken_down = {bytes.fromhex(takedown.lot): takedown for takedown in self._taken_down.all()}
        if lot:
            original_ids = [_original_id(self._find_lot(lot))]
        else:
            reported = filter(node.market.offers.has_version_of, await self._reported.ids())
            original_ids = list(dict.fromkeys([*taken_down, *reported]))
        flags_by_offer = await collect_when_idle(
            (original_id, flags_of(node, original_id)) for original_id in original_ids
        )
        return {
            "offers": await collect_when_idle(
                self._offer_json(original_id, flags, taken_down.get(original_id))
                for original_id, flags in flags_by_offer
                if flags or original_id in taken_down or lot is not None
            )
        }

    def _find_lot(self, lot: str) -> Record:
        from passby.node.api.ledger import find_lot

        return find_lot(self._node, lot)

    def _offer_json(
        self, original_id: bytes, flags: list[OfferFlag], takedown: TakenDownOffer | None
    ) -> ReportedOffer:
        from passby.ledger.open_lots import said_in

        node = self._node
        record = node.chains.reader.record(original_id)
        offer = said_in(record)
        return {
            "id": original_id.hex(),
            "name": offer.name if offer else takedown.name if takedown else None,
            "author": record.entry.author.hex() if record else None,
            "author_name": node.names.of(record.entry.author) if record else None,
            "flags": [
                {
                    "author": flag.author.hex(),
                    "name": node.names.of(flag.author),
                    "known": flag.is_known,
                    "why": _REASON_NAMES[flag.why],
                    "text": flag.text,
                    "at_ms": flag.at_ms,
                }
                for flag in flags
            ],
            "taken_down": {"why": takedown.why, "at_ms": takedown.at_ms} if takedown else None,
        }

    @route("POST /v1/flags")
    async def flag(
        self,
        lot: _LotId,
        why: ReportReason,
        text: _ShortText = "",
    ) -> ReportedOffers:
        """Publicly report an offer, or withdraw your report. Return all reports about the offer.

        Args:
            lot: The offer's id.
            why: The reason for the report. `nothing` withdraws your earlier report.
            text: Your explanation of what is wrong with the offer.
        """
        from passby.node.features.community_node.offer_moderation import flag

        await flag(self._node, self._find_lot(lot), _REASONS[why], text.strip())
        return await self.show(lot)

    @route("POST /v1/taken-down")
    async def take_down(self, lot: _LotId, why: _ShortText = "") -> TakedownResult:
        """Hide an offer from this node's web app and its guests, or show it again.

        The change applies even if the offer's owner cannot be notified.

        Args:
            lot: The offer's id.
            why: The reason, which the node sends to the offer's owner. Omit it to show the offer
                again.

        Raises:
            RefusedError: the offer is your own, or `why` is empty and the offer was not hidden.
        """
        from passby.ledger.open_lots import said_in

        record = self._find_lot(lot)
        entry, original_id, why = record.entry, _original_id(record), why.strip()
        takedown = self._taken_down.get(original_id)
        if why:
            if entry.author in self._node.web_of_trust.own | {self._node.chains.author}:
                raise RefusedError(
                    "This is your own listing.", "To close the offer, run `passby listing remove`."
                )
            listing = said_in(record)
            name = listing.name if listing else ""
            text = _("I've hidden “{name}” in my community: {why}", name=name, why=why)
        elif takedown is None:
            raise RefusedError(
                "You haven't taken this offer down.",
                "Run `passby listing report` to see the offers that you took down.",
            )
        else:
            name = takedown.name
            text = _("“{name}” is visible in my community again.", name=name)
        note = await self._moderate(
            (original_id.hex(), entry.id.hex(), name, why, self._node.clock()), text
        )
        return {**await self.show(lot), "told": not note, "note": note}

    async def _apply_takedown(self, fields: tuple[str, str, str, str, int], text: str) -> str:
        """Hide an offer, or without a reason show it again. Return why its seller was not told."""
        from passby.node.features.community_node.offer_moderation import TakenDownOffer

        takedown = TakenDownOffer(*fields)
        if takedown.why:
            self._taken_down.add(takedown)
        elif earlier := self._taken_down.get(bytes.fromhex(takedown.lot)):
            self._taken_down.put_back(earlier)
        is_told = any(
            stored.message.at_ms >= takedown.at_ms
            and getattr(stored.message.body, "text", "") == text
            for stored in self._node.messenger.about(bytes.fromhex(takedown.entry))
        )
        try:
            if not is_told:
                await self._service.threads.ask(takedown.entry, text)
        except LocalError as error:
            return error.message
        return ""


def _scale(home: Path) -> int:
    from passby.node._machine import scaled

    by_disk = max(shutil.disk_usage(home).free // _DISK_PER_SCALE, 1)
    return min(scaled(1), by_disk, _community.SCALE_MAX)


def _original_id(record: Record) -> bytes:
    from passby.node.market.listing_edit_entries import first_of

    return first_of(record) or record.entry.id
