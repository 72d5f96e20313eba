"""Stores saved searches ("wishes") and matches them against every incoming offer.

A saved search is matched by the same rules as a request, but only locally, and is never published.
The module also holds the garage, the user's list of vehicles and devices.
"""

from __future__ import annotations

import hashlib
import re
import secrets
import unicodedata
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Annotated, Final

import msgspec
from msgspec import Meta

from passby.geo.book_lots import BookLot, Side, in_book
from passby.geo.limits import ANY_PRICE_MINOR
from passby.geo.match import Match, fit
from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.home.atomic_files import PrivateFile, PrivateList
from passby.node.market.listing import Listing, draft_of
from passby.node.market.market import Market
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import AT_MS_MAX
from passby.protocol.payloads import Request, decode_payload
from passby.protocol.text_folding import folded

WISHES_MAX: Final = 200
"""Maximum number of saved searches. Each is compared with every incoming offer."""


class Wish(msgspec.Struct, frozen=True):
    """A saved search: a request that stays private to this node.

    Attributes:
        id: a short random identifier.
        saved_ms: when it was saved. It is active until `listed.until_ms` or until it is deleted.
        buys_every_days: None to only notify the user. Otherwise the node buys matches
            automatically, up to the search's price, and buys the same amount again after this many
            days. 0 means only once.
    """

    id: Annotated[str, Meta(max_length=12)]
    saved_ms: int
    listed: Listing
    buys_every_days: Annotated[int, Meta(ge=0, le=366)] | None = None


class Wishes:
    """Stores this node's saved searches and matches incoming offers against them."""

    def __init__(self, path: Path | None, market: Market, me: bytes, clock: Clock) -> None:
        empty: tuple[Wish, ...] = ()
        self._file: PrivateFile[tuple[Wish, ...]] = PrivateFile(path, tuple[Wish, ...], empty)
        self._kept = PrivateList(
            self.held,
            self._file.write,
            WISHES_MAX,
            what="wishes",
            drop="passby wish drop",
            show="passby wish list",
        )
        self._market = market
        self.meanings = market.meanings
        self._own_key = me
        self._clock = clock
        self._lots: dict[str, BookLot] = {}
        """Cache of each saved search in the form that the matcher uses, by search id."""
        self.on_fulfilled = Callbacks[Callable[[Wish, Match], None]]()
        """Called with (saved search, match) for each new offer that matches a saved search."""
        market.on_lot(self._on_listing)

    def held(self) -> list[Wish]:
        """Return the saved searches that have not expired, oldest first."""
        now_ms = self._clock()
        return [wish for wish in self._file.read() if (wish.listed.until_ms or now_ms) >= now_ms]

    def save(self, listed: Listing, buys_every_days: int | None = None) -> Wish:
        if listed.side != "request":
            raise UsageError("A wish is a request.")
        if buys_every_days is not None and listed.price.minor >= ANY_PRICE_MINOR:
            raise UsageError(_("What is the most that you pay for it?"), '--price "20 EUR"')
        now_ms = self._clock()
        draft_of(listed, self._market.home, now_ms)  # raises if the request is invalid
        return self._kept.keep(Wish(secrets.token_hex(4), now_ms, listed, buys_every_days))

    def drop(self, wish_id: str) -> Wish:
        """Delete and return the saved search with this id or id prefix."""
        return self._kept.drop(wish_id)

    def matches(self, wish: Wish, limit: int) -> list[Match]:
        """Return up to `limit` current offers that match a saved search, best first."""
        return self._market.matches_of(self._as_request(wish), limit)

    def met(self) -> int:
        """Return the number of saved searches that currently have a matching offer."""
        return sum(bool(self.matches(wish, 1)) for wish in self.held())

    def _as_request(self, wish: Wish) -> BookLot:
        now_ms = self._clock()
        lot = self._lots.get(wish.id)
        if lot is not None:
            return msgspec.structs.replace(lot, at_ms=now_ms)
        # A search without an end date never expires, whereas a request would after a month.
        listed = wish.listed
        payload = draft_of(listed, self._market.home, wish.saved_ms).payload
        assert payload is not None
        request = decode_payload(payload, Request)
        until_ms = AT_MS_MAX if listed.until_ms is None else listed.until_ms
        identity = hashlib.blake2b(wish.id.encode(), digest_size=32, person=b"passby wish").digest()
        kind = self.meanings.kind(request)
        lot = in_book(identity, self._own_key, now_ms, until_ms, request.amount, request, kind)
        if len(self._lots) >= WISHES_MAX:
            self._lots.clear()
        self._lots[wish.id] = lot
        return lot

    def _on_listing(self, lot: BookLot) -> None:
        if lot.side is not Side.OFFER or lot.id not in self._market.offers:
            return
        for wish in self.held():
            trust = self._market.trust().get(lot.author, 0.0)
            match = fit(lot, self._as_request(wish), self._clock(), trust=trust)
            for available in self._market.to_be_had([match] if isinstance(match, Match) else []):
                for callback in self.on_fulfilled:
                    callback(wish, available)


# The garage: a private list of the user's vehicles and devices, for finding compatible products.
#
# An offer can state what it fits, such as "VW Golf 2003-2009". That text is compared with the
# garage locally, so nobody learns what the user owns. All of its words must occur in the item's
# name, in any order, and a range of years matches any year within it.

GARAGE_MAX: Final = 200
"""Maximum number of vehicles and devices in the garage.

Each is compared with the compatibility list of every offer that is displayed.
"""
_YEARS: Final = re.compile(r"((?:19|20)[0-9]{2})-((?:19|20)[0-9]{2})?")
_YEAR: Final = re.compile(r"(?:19|20)[0-9]{2}")
_ROMAN: Final = {"i": 1, "ii": 2, "iii": 3, "iv": 4, "v": 5, "vi": 6, "vii": 7, "viii": 8, "ix": 9}
_NAME_MAX: Final = 64
_LAST_YEAR: Final = 2099


class Thing(msgspec.Struct, frozen=True):
    """A vehicle or device in the user's garage, such as "VW Golf 2009"."""

    id: Annotated[str, Meta(max_length=12)]
    name: Annotated[str, Meta(max_length=_NAME_MAX)]


def words_of(text: str) -> list[str]:
    """Split a name into folded words for comparison: "Saab 9-3" gives saab and 9-3."""
    normalised = folded(text).replace("\u2013", "-")
    return [word for word in re.split(r"[\s,;/()]+", normalised) if word]


def fits(said: str, name: str) -> bool:
    """Return whether a product's compatibility text `said` covers the garage item `name`.

    If `said` has years or a generation, as in "Golf 5", an item whose name has none still matches.
    Text that has only years matches nothing.
    """
    name_words = words_of(name)
    generations = {_generation(word) for word in name_words} - {None}
    years = [int(word) for word in name_words if _YEAR.fullmatch(word)]
    has_a_name_in_common = False
    for word in words_of(said):
        span = _YEARS.fullmatch(word)
        if span or _YEAR.fullmatch(word):
            first = int(span[1] if span else word)
            last = int(span[2] or _LAST_YEAR) if span else first
            if years and not any(first <= year <= last for year in years):
                return False
        elif has_a_name_in_common and (generation := _generation(word)):
            if generations and generation not in generations:
                return False
        elif word not in name_words:
            return False
        else:
            has_a_name_in_common = True
    return has_a_name_in_common


def _generation(word: str) -> int | None:
    """Return the model generation in a word, such as 5 for "5", "v" or "mk5", or None."""
    number = word.removeprefix("mk")
    return int(number) if re.fullmatch(r"[1-9][0-9]?", number) else _ROMAN.get(number)


class Garage:
    """The user's private list of vehicles and devices, used to find compatible products."""

    def __init__(self, path: Path | None) -> None:
        empty: tuple[Thing, ...] = ()
        self._file: PrivateFile[tuple[Thing, ...]] = PrivateFile(path, tuple[Thing, ...], empty)
        self._kept = PrivateList(
            self._file.read,
            self._file.write,
            GARAGE_MAX,
            what="things",
            drop="passby garage drop",
            show="passby garage list",
        )

    def held(self) -> tuple[Thing, ...]:
        """Return all items in the garage, oldest first."""
        return self._file.read()

    def add(self, name: str) -> Thing:
        """Add an item to the garage and return it, or return the existing item of that name."""
        normalised = " ".join(unicodedata.normalize("NFC", name).split())
        if not any(not _YEAR.fullmatch(word) for word in words_of(normalised)):
            raise UsageError("A thing needs a name.", 'passby garage add "VW Golf 2009"')
        if len(normalised) > _NAME_MAX:
            raise UsageError(
                _("A thing's name has at most {name_max} characters.", name_max=_NAME_MAX),
                "Shorten it.",
            )
        for item in self.held():
            if words_of(item.name) == words_of(normalised):
                return item
        return self._kept.keep(Thing(secrets.token_hex(4), normalised))

    def drop(self, thing_id: str) -> Thing:
        """Remove and return the garage item with this id or id prefix."""
        return self._kept.drop(thing_id)

    def fitted(self, said: Iterable[str]) -> list[str]:
        """Return the names of the garage items covered by any compatibility text in `said`."""
        texts = list(said)
        if not texts:
            return []
        return [item.name for item in self.held() if any(fits(text, item.name) for text in texts)]
