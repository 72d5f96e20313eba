"""Connects the photo components to a participant."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import Final

from passby.geo.book_lots import Side
from passby.node._community import Community
from passby.node.home._persistent_maps import LazyMaps
from passby.node.market._own_retractions import is_live
from passby.node.market._retractions import Retractions
from passby.node.network._uptime import Uptime
from passby.node.participant import Participant
from passby.node.pictures._held_photos import HeldPhotos
from passby.node.pictures._retracted_photos import delete_photos
from passby.node.pictures.peer_transfer import Pictures
from passby.node.pictures.store import PictureStore
from passby.node.sync._grants import Grants, Reason
from passby.protocol.entry import Record

_OFFERS_MAX: Final = 4096
"""Number of a seller's newest offers whose photos are considered. No quota has room for more."""


def make_pictures(node: Participant, path: Path) -> Pictures:
    """Build the component that stores photos in the directory `path` and exchanges them."""

    def offers_of(author: bytes) -> list[bytes]:
        return [lot.id for lot, _ in node.market.by_author(Side.OFFER, author, _OFFERS_MAX)]

    is_member = partial(node.part(Grants).has, Reason.MEMBER)
    held = HeldPhotos(
        path,
        node.chains,
        node.part(LazyMaps),
        node.part(Uptime),
        offers_of,
        is_member,
        node.part(Community),
    )
    if not node.identity.trip:  # it may be on a metered connection
        node.replication.on_introduced(held.introduced)
    node.chains.on_heads(held.offers_changed)
    node.market.on_added(lambda lot: held.offers_changed([lot.author]))
    store = PictureStore(path, node.clock)
    retractions = node.part(Retractions)

    def needs_photos(offer: Record) -> bool:
        is_own = offer.entry.author in node.web_of_trust.own  # it can be relisted
        return is_own or is_live(node.chains, offer) or retractions.is_party(offer)

    retractions.before_erasing(partial(delete_photos, store, node.chains, needs_photos))
    return Pictures(node.network, node.chains, node.peer_identities, store, _held=held)
