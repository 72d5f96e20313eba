"""Creates the components for saved searches and the garage, and wires them into the node."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from passby.geo.match import Match
from passby.node.api.limits import API_LIST_MAX
from passby.node.api.listing_types import SavedSearch, StoredSearch
from passby.node.api.service import Service
from passby.node.events import wish_matched, wish_proposed
from passby.node.features.items.api import ItemsFeature
from passby.node.features.items.equipment import model_name
from passby.node.features.saved_searches import _public_offers
from passby.node.features.saved_searches.auto_buy import AutoBuy
from passby.node.features.saved_searches.fit_alerts import FitAlerts, fits_notice_id, wished_marker
from passby.node.features.saved_searches.inventory_garage import InventoryGarage
from passby.node.features.saved_searches.responses import GarageProduct
from passby.node.features.saved_searches.watcher import Wish, Wishes
from passby.node.home.data_directory import Home
from passby.node.market.listing_edit_entries import first_id
from passby.node.notifications.from_events import quoted_title
from passby.node.notifications.notice_store import Notice, notice_id, shortened
from passby.node.parsing.listing_types import ListingJson
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import use_catalogue


class WishParts:
    """Owns the components for saved searches and automatic buying, and registers their hooks.

    These include the garage, the list of the user's vehicles and devices.
    """

    def __init__(self, service: Service) -> None:
        self._lots, self._notices = service.lots_json, service.notices
        self._language = service.spoken
        self._node = node = service.participant
        home, emit = Home(service.home), node.events.emit
        items = service.feature(ItemsFeature)
        self.inventory = items.things
        self.garage = garage = InventoryGarage(items.things, items.equipment)
        garage.migrate(home.garage_path)
        service.tasks["compatible offers"] = FitAlerts(service, garage, items.things).run
        self.wishes = wishes = Wishes(home.wishes_path, node.market, node.chains.author, node.clock)
        wishes.on_fulfilled(lambda wish, match: emit(wish_matched(wish.id, match)))
        wishes.on_fulfilled(self._notify_user)
        self.buying = buying = AutoBuy(
            home.taken_path,
            wishes,
            node,
            lambda wish, trade: emit(wish_proposed(wish.id, trade.id)),
            _notices=_public_offers.PublicOfferNotices(node, self._notices, self._language),
        )
        service._on_files_edited(buying.look)  # noqa: SLF001 - not public
        buying._polls_rules = False  # noqa: SLF001 - same package
        service.tasks["the wishes that buy by themselves"] = buying.run
        service.lots_json.fitted = garage.fitted
        service.lots_json.fitted_by = lambda offer: list(map(model_name, garage.fitted_by(offer)))
        service.health.figures.append(
            lambda: {"wishes": len(wishes.held()), "wishes_met": wishes.met()}
        )
        service.lots.beside_matches["wishes"] = lambda limit: [
            wish for wish in self.shown(limit) if wish["matches"]
        ]
        service.own_records["wishes"] = lambda: (dict(_wish_json(wish)) for wish in wishes.held())
        service.own_records["things"] = lambda: map(dict, self.things())
        service.resolve.knows(
            "wish",
            lambda: ((wish.id, wish.listed.name) for wish in wishes.held()),
            lambda: RefusedError("You have no alerts.", "Create one with `passby alert add`."),
        )
        service.resolve.knows(
            "thing",
            lambda: ((thing.id, thing.name) for thing in garage.held()),
            lambda: RefusedError(
                "Your garage is empty.", "Add a vehicle or appliance with `passby item garage add`."
            ),
        )

    def shown(self, limit: int) -> list[SavedSearch]:
        return [self.with_matches(wish, limit) for wish in self.wishes.held()]

    def with_matches(self, wish: Wish, limit: int) -> SavedSearch:
        matches = self.wishes.matches(wish, min(limit, API_LIST_MAX))
        return {**_wish_json(wish), "matches": [self._lots.match(match) for match in matches]}

    def things(self) -> Iterator[GarageProduct]:
        return ({"id": item.id, "name": item.name} for item in self.garage.held())

    def _notify_user(self, wish: Wish, match: Match) -> None:
        node, lot = self._node, match.offer
        with use_catalogue(self._language):
            text = _(
                "{who} is offering {thing}, which matches your alert.",
                who=node.names.shown(lot.author),
                thing=quoted_title(node, lot.id),
            )
        original_id, now_ms = first_id(node.chains, lot.id), node.clock()
        is_on_the_way = self._notices.covers("route", original_id.hex())
        if is_on_the_way or self._notices.knows(fits_notice_id(original_id)):
            return
        notification_id = notice_id("wish", wish.id, original_id)
        self._notices.add(
            Notice(
                notification_id,
                "wish",
                shortened(text),
                now_ms,
                lot.author.hex(),
                original_id.hex(),
            ),
            also=[wished_marker(original_id)],
        )


def _wish_json(wish: Wish) -> StoredSearch:
    return {
        "id": wish.id,
        "saved_ms": wish.saved_ms,
        "lot": msgspec.convert(msgspec.to_builtins(wish.listed), ListingJson),
        "buys_every_days": wish.buys_every_days,
    }
