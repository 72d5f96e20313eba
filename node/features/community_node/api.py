"""API routes for running a community node, and for reporting and taking down offers.

`street.json` records since when the node has provided community services. `taken-down.json` lists
the offers that the node hides.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Final, Literal

from msgspec import Meta

from passby.node.feature import NodeFeature, route
from passby.node.features.mailbox.api import MailboxFeature
from passby.protocol.entry_types import FlagReason
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import use_catalogue

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.api.service import Service
    from passby.node.features.community_node.offer_reports import OfferFlag, TakenDownOffer
    from passby.node.parsing.json_value import Json
    from passby.protocol.entry import Record

_REASONS: Final = {
    "unsafe": FlagReason.UNSAFE,
    "forbidden": FlagReason.FORBIDDEN,
    "fraud": FlagReason.FRAUD,
    "nothing": FlagReason.TAKEN_BACK,
}
_NAMED: Final = {why: name for name, why in _REASONS.items()}
_LotId = Annotated[str, Meta(max_length=64)]
_Words = Annotated[str, Meta(max_length=500)]
"""Free text of a few sentences in an API request."""


class CommunityNodeFeature(NodeFeature):
    """Switches the relay, mailbox and witness services together, and serves metrics."""

    def __init__(self, node: Service) -> None:
        from passby.node.home.atomic_files import PrivateFile
        from passby.node.home.data_directory import Home

        self._service, self._node = node, node.participant
        self._mailbox = node.feature(MailboxFeature).server
        self._since = PrivateFile(Home(node.home).street_path, int, 0)
        if node.config().metrics != "off":
            node.tasks["the figures for a monitor"] = self._show_metrics

    async def _show_metrics(self) -> None:
        from passby.node.features.community_node.metrics import show_metrics

        await show_metrics(self._service.config().metrics, self._service)

    @property
    def is_on(self) -> bool:
        return self._since.read() > 0

    @route("GET /v1/street")
    async def show(self) -> Json:
        """Return the users of this node's community services, and the disk and traffic used."""
        from passby.node.messages.message_store import MAIL_OWNERS_MAX
        from passby.node.trust.limits import WITNESS_CHAINS_MAX

        node, relayed = self._node, self._service.relay_use()
        mail, backups = self._mailbox.room.all(), self._service.others_backups.all()
        ways: dict[str, set[bytes]] = {
            "relay": {one for peer in relayed.peers if (one := node.peer_identities.of(peer))},
            "mailbox": self._mailbox.users(),
            "witness": set(node.own_witness.served()),
            "backup": {held.device for held in backups},
        }
        served = set().union(*ways.values()) - node.circle.own - {node.chains.author}
        return {
            "on": self.is_on,
            "since_ms": self._since.read() or None,
            "people": [
                {
                    "author": one.hex(),
                    "name": node.names.of(one),
                    **{way: one in users for way, users in ways.items()},
                }
                for one in sorted(served)
            ],
            "most": {
                "relay": relayed.most,
                "mailbox": MAIL_OWNERS_MAX,
                "witness": WITNESS_CHAINS_MAX,
            },
            "disk_bytes": sum(one.size for one in mail) + sum(one.size for one in backups),
            "relayed_bytes": relayed.bytes,
        }

    @route("POST /v1/street")
    async def turn(self, on: bool) -> Json:  # noqa: FBT001 - a field of the API request
        """Turn the community services (relay, mailbox and witness) on or off.

        Peers that are no longer served are disconnected. When they reconnect, they learn of the
        change and look for another provider. Data stored for them is kept until they fetch it.

        Returns:
            the response of `show`, plus `reach` (whether the node is publicly reachable) and `told`
            (the people who were served until now, when turning off).
        """
        own = self._service.own_home
        told = [] if on else (await self.show())["people"]
        if not on:
            own.change("relay_for", "nobody")
        elif self._service.config().relay_for == "nobody":
            own.change("relay_for", "circle")
        own.change("witness", "true" if on else "false")
        self._mailbox.serve_all(on=on)
        self._since.write((self._since.read() or self._node.clock()) if on else 0)
        await self._service.serve_anew()
        ok, text, mend = await self._service.peering.reach() if on else (True, "", "")
        reach = {"ok": ok, "text": text, "mend": "" if ok else mend}
        return {**await self.show(), "reach": reach, "told": told}


class OfferReportsFeature(NodeFeature):
    """Handles users' reports about offers, and the offers that this node has taken down."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.community_node.offer_reports import TakenDown

        self._service, self._node = node, node.participant
        self._language = node.spoken
        self._taken_down = TakenDown(node.home, self._node)
        node.tasks["what the host has taken down"] = self._taken_down.follow_host
        self._node.chains.on_records(self._see)

    def _see(self, records: Sequence[Record]) -> None:
        from passby.node.features.community_node.offer_reports import is_flag, tell_flag

        for record in filter(is_flag, records):
            serves = self._service.feature(CommunityNodeFeature).is_on
            with use_catalogue(self._language):
                tell_flag(self._service.notices, self._node, record, serves_street=serves)

    @route("GET /v1/flags")
    async def show(self, lot: str | None = None) -> Json:
        """Return the reports about the offer `lot`, or about all open or taken-down offers."""
        from passby.node.features.community_node.offer_reports import flags_of
        from passby.node.idle_scheduling import in_pieces

        node = self._node
        taken = {bytes.fromhex(one.lot): one for one in self._taken_down.all()}
        if lot:
            firsts = [_first(self._record(lot))]
        else:
            offers = [one.id for one in node.market.offers]
            held = await in_pieces(map(node.chains.reader.record, offers))
            firsts = list(dict.fromkeys([*taken, *(_first(one) for one in held if one)]))
        found = await in_pieces((first, flags_of(node, first)) for first in firsts)
        return {
            "offers": [
                self._offer(first, said, taken.get(first))
                for first, said in found
                if said or first in taken or lot is not None
            ]
        }

    def _record(self, lot: str) -> Record:
        from passby.node.api.ledger import find_lot

        return find_lot(self._node, lot)

    def _offer(self, first: bytes, said: list[OfferFlag], taken: TakenDownOffer | None) -> Json:
        from passby.ledger.lot_views import said_in

        node = self._node
        record = node.chains.reader.record(first)
        offer = said_in(record)
        return {
            "id": first.hex(),
            "name": offer.name if offer else taken.name if taken else None,
            "author": record.entry.author.hex() if record else None,
            "author_name": node.names.of(record.entry.author) if record else None,
            "flags": [
                {
                    "author": one.author.hex(),
                    "name": node.names.of(one.author),
                    "known": one.is_known,
                    "why": _NAMED[one.why],
                    "text": one.text,
                    "at_ms": one.at_ms,
                }
                for one in said
            ],
            "taken_down": {"why": taken.why, "at_ms": taken.at_ms} if taken else None,
        }

    @route("POST /v1/flags")
    async def flag(
        self,
        lot: _LotId,
        why: Literal["unsafe", "forbidden", "fraud", "nothing"],
        text: _Words = "",
    ) -> Json:
        """Publish a report about an offer, and return all current reports about it.

        The reason `nothing` retracts the user's earlier report.
        """
        from passby.node.features.community_node.offer_reports import flag

        await flag(self._node, self._record(lot), _REASONS[why], text.strip())
        return await self.show(lot)

    @route("POST /v1/taken-down")
    async def take_down(self, lot: _LotId, why: _Words = "") -> Json:
        """Hide an offer from this node's web UI and its guests, and send the reason to its owner.

        An empty `why` restores the offer.
        """
        from passby.ledger.lot_views import said_in
        from passby.node.features.community_node.offer_reports import TakenDownOffer

        record = self._record(lot)
        entry, first, why = record.entry, _first(record), why.strip()
        taken = self._taken_down.get(first)
        if why:
            if entry.author in self._node.circle.own | {self._node.chains.author}:
                raise RefusedError("This is your own.", "`passby close` takes it off.")
            said, now_ms = said_in(record), self._node.clock()
            name = said.name if said else ""
            self._taken_down.add(TakenDownOffer(first.hex(), entry.id.hex(), name, why, now_ms))
            text = _("I no longer show “{name}” on my node: {why}", name=name, why=why)
        elif taken is None:
            raise RefusedError(
                "You have not taken this down.", "`passby report` lists what you have."
            )
        else:
            self._taken_down.put_back(taken)
            text = _("I show “{name}” on my node again.", name=taken.name)
        note = ""
        try:
            await self._service.threads.ask(entry.id.hex(), text)
        except LocalError as error:
            note = error.message
        return {**await self.show(lot), "told": not note, "note": note}


def _first(record: Record) -> bytes:
    from passby.node.market.offer_entries import first_of

    return first_of(record) or record.entry.id
