"""The declaration of every collection of private state.

Tables, migration, backup, export, repair and the manual's table all derive from this list. Types
are given by name, so that the CLI can read one collection without importing every feature.
"""

from __future__ import annotations

from collections.abc import Callable
from operator import attrgetter
from types import GenericAlias
from typing import Any, Final

from passby.node.home._state.collection import Collection, Scope

_HEX: Final = "parsing.json_value:HexText"


def _resolve(reference: str | type) -> Any:
    from pkgutil import resolve_name

    return resolve_name(f"passby.node.{reference}") if isinstance(reference, str) else reference


def _one(value: str | type) -> Callable[[], Any]:
    return lambda: _resolve(value)


def _many(member: str | type) -> Callable[[], Any]:
    return lambda: GenericAlias(tuple, (_resolve(member), ...))


def _mapping(key: str | type, value: str | type) -> Callable[[], Any]:
    return lambda: GenericAlias(dict, (_resolve(key), _resolve(value)))


def _message_id(line: Any) -> bytes:
    from passby.protocol.direct_messages import parse

    return parse(line.raw).id


_DECLARED: Final = (
    # Listings
    Collection("offers", "your paused offers", _one("market.listing_edit_entries:OwnOfferNotes")),
    Collection(
        "repeats", "your recurring offers", _mapping(_HEX, "market.recurring_offers:Repeat")
    ),
    Collection(
        "lowest",
        "your minimum prices",
        _one("trade.minimum_prices:LowestPrice"),
        key=attrgetter("lot"),
    ),
    Collection(
        "away", "the end date of your away status", _one("features.vacation_mode.absences:DaysAway")
    ),
    Collection("shared", "the offers that you shared by link", _many(str)),
    Collection("board-consent", "the offers that you put on public boards", _many(_HEX)),
    Collection("names", "your corrections to product names", _many(str), survives_rotation=True),
    # Trades and messages
    Collection(
        "talk",
        "your messages",
        _one("messages.message_store:MessageLine"),
        key=_message_id,
        is_log=True,
        is_exported=False,
        if_lost="The readable data was recovered.",
    ),
    Collection(
        "trade-events",
        "the refunds, discounts, deposits and dates agreed in your trades",
        _one("messages._event_store:StoredEvent"),
        key=attrgetter("id"),
        is_exported=False,
    ),
    Collection(
        "openings",
        "the keys that decrypt your private trades",
        _one("home._private_trades:StoredOpening"),
        key=attrgetter("trade"),
        is_exported=False,
    ),
    Collection(
        "trade-keys",
        "the keys that sign your private purchases",
        _one("home._private_trades:SigningSecret"),
        key=attrgetter("device"),
        is_exported=False,
    ),
    Collection("queue", "the waiting lists for your offers", _many(bytes)),
    Collection("fulfilled", "your fulfilled requests", _one("trade.fulfilled_requests:_Links")),
    Collection(
        "codes", "pickup codes from your other devices", _mapping(_HEX, _HEX), is_exported=False
    ),
    Collection("recalls", "the recalls that you have acknowledged", _many(bytes)),
    Collection(
        "ratings",
        "your ratings for unfinished trades",
        _one("trade.pending_ratings:_StoredRatings"),
    ),
    Collection("news", "your notifications", _one("notifications.notice_store:_SavedNotices")),
    Collection("reminders", "your reminders", _many("features.reminders.api:Reminder")),
    Collection(
        "refills", "your refill subscriptions", _many("features.refills.subscription:Subscription")
    ),
    # Searches, routes and sensors
    Collection(
        "wishes",
        "your alerts",
        _many("features.saved_searches.watcher:Wish"),
        survives_rotation=True,
    ),
    Collection(
        "favourites",
        "your favourites",
        _one("home._favourites:FavouriteChange"),
        key=attrgetter("lot"),
        survives_rotation=True,
    ),
    Collection(
        "favourite-prices",
        "the price drops that you were notified of",
        _one("features._favourites.price_drops:PriceWatch"),
        key=attrgetter("lot"),
        survives_rotation=True,
    ),
    Collection(
        "taken",
        "the automatic purchases made by your alerts",
        _many("features.saved_searches.auto_buy:AutoBought"),
        if_lost="Your alerts won't buy anything automatically until you"
        " restore or dismiss this file.",
    ),
    Collection(
        "searched", "your search history", _one("features.learning.search_counts:_StoredSearches")
    ),
    Collection(
        "places", "your saved places", _many("home.named_places:Landmark"), survives_rotation=True
    ),
    Collection("rides", "your rides", _one("features.rides.ride_planner:OwnWays")),
    Collection("routes", "your saved routes", _many("features.routes.schedule:SavedRoute")),
    Collection(
        "pickups",
        "your unanswered pickup requests",
        _many("features.routes.pickup_requests:PendingBid"),
    ),
    Collection(
        "sources",
        "your sensor data sources",
        _many("features.sensors.sources:SensorSource"),
        is_exported=False,
    ),
    Collection(
        "drafts",
        "suggestions from your rules",
        _one("features.sensors.inventory_rule_runner:_DraftsFile"),
    ),
    # Neighbours and community services
    Collection("followed", "the people you follow", _many("home.follow_list:Followed")),
    Collection(
        "blocked",
        "your block list",
        _many("network.blocklist:Block"),
        survives_rotation=True,
        if_lost="People you blocked can contact you until you block them again.",
    ),
    Collection(
        "block-history",
        "the dates on which you blocked or unblocked people",
        _one("trust._block_history:BlockChange"),
        key=attrgetter("key"),
    ),
    Collection(
        "served",
        "the people who have a mailbox on your node",
        _one("features.mailbox.server:MailboxUsers"),
        after_restore="Send a new invite to the people whose mailbox you host.",
    ),
    Collection("holding", "whether your node holds messages for neighbours", _one(bool)),
    Collection(
        "street",
        "the start date of your community node",
        _one(int),
        after_restore="Share your community link again, because it has changed:"
        " `passby community link`.",
    ),
    Collection("street-host", "the address of the neighbour who hosts guests", _one(str)),
    Collection(
        "tunnel-members",
        "the people who may use your node to reach theirs away from home",
        _one("features.guest_hosting._tunnel.front:Policy"),
    ),
    Collection("left-communities", "the communities that you have left", _many(str)),
    Collection(
        "board",
        "the offers that neighbours put on your public board",
        _many("features.public_offers.board_store:ReceivedConsent"),
    ),
    Collection(
        "taken-down",
        "the offers that you have taken down",
        _many("features.community_node.offer_moderation:TakenDownOffer"),
    ),
    # This device
    Collection(
        "passes",
        "the browsers signed in to your web app",
        _many("home.browser_sessions:BrowserSession"),
        scope=Scope.DEVICE,
        may_roll_back=False,
        after_restore="Sign in again on your other browsers and phones.",
        if_lost="Sign in again on your other browsers and phones.",
    ),
    Collection(
        "passkeys",
        "your passkeys, if you are a guest",
        _many("features._accounts.passkeys:Passkey"),
        scope=Scope.DEVICE,
        may_roll_back=False,
        after_restore="If you are a guest, add a passkey again in Settings.",
        if_lost="If you are a guest, add a passkey again in Settings.",
    ),
    Collection(
        "phones",
        "the phones that receive push notifications",
        _one("features.push.subscriptions:_StoredSubscriptions"),
        scope=Scope.DEVICE,
        may_roll_back=False,
        after_restore="Turn push notifications on again on your phones.",
    ),
    # Not backed up: a guest could edit a backup to claim an address without confirming it.
    Collection(
        "email",
        "your email address",
        _one("features._email.state:Account"),
        scope=Scope.DEVICE,
        may_roll_back=False,
        after_restore="To get email from passby, add your address again in Settings.",
        if_lost="To get email from passby, add your address again in Settings.",
    ),
    Collection(
        "email-queue",
        "the notifications that are waiting to be emailed",
        _one("features._email.state:Queue"),
        scope=Scope.DEVICE,
        may_roll_back=False,
    ),
    Collection(
        "position_tokens",
        "the tokens that your phones use to report their position",
        _many("home.position_tokens:PositionToken"),
        scope=Scope.DEVICE,
        may_roll_back=False,
        after_restore="Create a new token for each phone that reports its position.",
    ),
    Collection(
        "tunnel",
        "the community node through which your phone reaches your node",
        _one("features.guest_hosting._tunnel.member:Choice"),
        scope=Scope.DEVICE,
        may_roll_back=False,
        after_restore="Turn on “Use away from home” again.",
    ),
    Collection(
        "partners",
        "the other nodes of your community",
        _mapping(str, "features.community_node._roster:Partner"),
        scope=Scope.DEVICE,
        after_restore="Add your community's other nodes again: `passby community add-node LINK`.",
    ),
    Collection(
        "partner-users",
        "the guests and members of your community's other nodes",
        _mapping(str, "features.community_node._partner_users:Users"),
        scope=Scope.DEVICE,
    ),
    Collection(
        "intents",
        "actions that are in progress",
        _one("storage._intents:Intent"),
        scope=Scope.DEVICE,
        key=attrgetter("id"),
        may_roll_back=False,
    ),
    Collection(
        "prekeys",
        "the short-lived keys that decrypt your incoming messages",
        _one("messages._own_prekeys:StoredPrekey"),
        scope=Scope.DEVICE,
        key=attrgetter("id"),
    ),
    Collection(
        "kept",
        "the list of nodes that store your backup",
        _many("messages.daily_backup:BackupPlace"),
        scope=Scope.DEVICE,
    ),
    Collection(
        "phrase-confirmed",
        "whether you have confirmed your recovery phrase, if you are a guest",
        _one(bool),
        scope=Scope.DEVICE,
    ),
    Collection("copied", "the date of your last backup", _one(int), scope=Scope.DEVICE),
    Collection(
        "known",
        "the addresses of other nodes",
        _one("network.known_peers:_KnownPeersFile"),
        scope=Scope.DEVICE,
    ),
    Collection(
        "neighbours",
        "your neighbours' network addresses",
        _one("network.known_peers:_NeighboursFile"),
        scope=Scope.DEVICE,
    ),
    Collection(
        "standing",
        "the list of misbehaving peers",
        _one("network.connection_gate:_SavedGate"),
        scope=Scope.DEVICE,
    ),
    Collection(
        "salvaged",
        "the result of the last repair",
        _mapping(str, int),
        scope=Scope.DEVICE,
        may_roll_back=False,
    ),
    # Caches
    Collection(
        "facts",
        "cached barcode lookups",
        _mapping(str, "features.items.open_food_facts:ProductFacts"),
        scope=Scope.CACHE,
    ),
    Collection(
        "pooled",
        "search statistics reported by neighbours",
        _one("features.learning.search_counts:_StoredReports"),
        scope=Scope.CACHE,
    ),
    Collection(
        "certificate-orders",
        "the failed attempts to get a certificate for your guests' domain",
        _one("features.guest_hosting._order_backoff:OrderBackoff"),
        scope=Scope.CACHE,
    ),
    Collection(
        "smtp-failure",
        "the last failure to send an email",
        _one("features._email.failures:Failure"),
        scope=Scope.CACHE,
    ),
    Collection(
        "smtp-quota",
        "the times at which confirmation emails were sent",
        _many("features._email.quota:SentCode"),
        scope=Scope.CACHE,
    ),
    Collection(
        "discovery-servers",
        "the servers used for public discovery",
        _one("features.discovery.public.servers:_ServersFile"),
        scope=Scope.CACHE,
    ),
)

COLLECTIONS: Final = {collection.name: collection for collection in _DECLARED}


def in_file(file_name: str) -> Collection | None:
    """Return the collection with this `file_name`, or None."""
    name, _, suffix = file_name.rpartition(".")
    return COLLECTIONS.get(name) if suffix == "json" else None


def user_data() -> list[Collection]:
    """Return the collections that belong in a backup."""
    return [collection for collection in COLLECTIONS.values() if collection.scope is Scope.USER]
