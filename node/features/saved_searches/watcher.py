"""Saved wishes: requests that are kept at home and compared with every offer that arrives.

A wish is matched by the rules of a request, on this machine alone; nothing of it is published.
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
"""Saved wishes of one node: each is compared with every lot that arrives."""


class Wish(msgspec.Struct, frozen=True):
    """What the person here would take: a request that is kept at home.

    Attributes:
        id: names it.
        saved_ms: when it was saved; it counts until `listed.until_ms`, or until it is dropped.
        buys_every_days: the node takes what fits without asking, up to the wish's own price, and
            as much again after so many days; 0: once. None: it only tells.
    """

    id: Annotated[str, Meta(max_length=12)]
    saved_ms: int
    listed: Listing
    buys_every_days: Annotated[int, Meta(ge=0, le=366)] | None = None


class Wishes:
    """The wishes of this node."""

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
        self._me = me
        self._clock = clock
        self._lots: dict[str, BookLot] = {}
        """Wish -> the request as matching takes it; every new offer is compared with it."""
        self.on_fulfilled = Callbacks[Callable[[Wish, Match], None]]()
        """Called with each newly listed lot that a wish fits."""
        market.on_lot(self._hear_lot)

    def held(self) -> list[Wish]:
        """Return the wishes that are not over, the oldest first."""
        now_ms = self._clock()
        return [wish for wish in self._file.read() if (wish.listed.until_ms or now_ms) >= now_ms]

    def save(self, listed: Listing, buys_every_days: int | None = None) -> Wish:
        if listed.side != "request":
            raise UsageError("A wish is a request.")
        if buys_every_days is not None and listed.price.minor >= ANY_PRICE_MINOR:
            raise UsageError(_("What is the most that you pay for it?"), '--price "20 EUR"')
        now_ms = self._clock()
        draft_of(listed, self._market.home, now_ms)  # refuses what cannot be
        return self._kept.keep(Wish(secrets.token_hex(4), now_ms, listed, buys_every_days))

    def drop(self, wish_id: str) -> Wish:
        """Forget a wish, by its id or the beginning of it."""
        return self._kept.drop(wish_id)

    def matches(self, wish: Wish, limit: int) -> list[Match]:
        """Return what is on offer that fits a wish, the best first."""
        return self._market.matches_of(self._lot(wish), limit)

    def met(self) -> int:
        """Return for how many wishes there is something on offer now."""
        return sum(bool(self.matches(wish, 1)) for wish in self.held())

    def _lot(self, wish: Wish) -> BookLot:
        now_ms = self._clock()
        lot = self._lots.get(wish.id)
        if lot is not None:
            return msgspec.structs.replace(lot, at_ms=now_ms)
        # A wish without an end counts until it is dropped; a request would end after a month.
        listed = wish.listed
        payload = draft_of(listed, self._market.home, wish.saved_ms).payload
        assert payload is not None
        request = decode_payload(payload, Request)
        until_ms = AT_MS_MAX if listed.until_ms is None else listed.until_ms
        identity = hashlib.blake2b(wish.id.encode(), digest_size=32, person=b"passby wish").digest()
        kind = self.meanings.kind(request)
        lot = in_book(identity, self._me, now_ms, until_ms, request.amount, request, kind)
        if len(self._lots) >= WISHES_MAX:
            self._lots.clear()
        self._lots[wish.id] = lot
        return lot

    def _hear_lot(self, lot: BookLot) -> None:
        if lot.side is not Side.OFFER or lot.id not in self._market.offers:
            return
        for wish in self.held():
            trust = self._market.trust().get(lot.author, 0.0)
            match = fit(lot, self._lot(wish), self._clock(), trust=trust)
            for had in self._market.to_be_had([match] if isinstance(match, Match) else []):
                for tell in self.on_fulfilled:
                    tell(wish, had)


# Own vehicles and devices, kept at home, and which of them a product says it fits.
#
# An offer may say what it fits: "VW Golf 2003-2009". Those words are compared with the own things
# on this machine; nobody learns what the person owns. All words must be there, in any order; a span
# of years covers a thing of any year within it.

GARAGE_MAX: Final = 200
"""Own vehicles and devices: each is compared with what every shown offer says it fits."""
_YEARS: Final = re.compile(r"((?:19|20)[0-9]{2})-((?:19|20)[0-9]{2})?")
_YEAR: Final = re.compile(r"(?:19|20)[0-9]{2}")
_ROMAN: Final = {"i": 1, "ii": 2, "iii": 3, "iv": 4, "v": 5, "vi": 6, "vii": 7, "viii": 8, "ix": 9}
_NAME_MAX: Final = 64
_LAST_YEAR: Final = 2099


class Thing(msgspec.Struct, frozen=True):
    """Something of one's own: "VW Golf 2009"."""

    id: Annotated[str, Meta(max_length=12)]
    name: Annotated[str, Meta(max_length=_NAME_MAX)]


def words_of(text: str) -> list[str]:
    """Return the words of a name, for comparing: "Saab 9-3" is saab, 9-3."""
    plain = folded(text).replace("\u2013", "-")
    return [word for word in re.split(r"[\s,;/()]+", plain) if word]


def fits(said: str, name: str) -> bool:
    """Tell whether a product that says it fits `said` fits the thing called `name`.

    Where `said` names years or a generation, as in "Golf 5", a thing that names none may be of any.
    Years alone fit nothing.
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
    """Return which one of its line a thing is: 5 for "5", "V" and "mk5"."""
    plain = word.removeprefix("mk")
    return int(plain) if re.fullmatch(r"[1-9][0-9]?", plain) else _ROMAN.get(plain)


class Garage:
    """The things that are kept privately."""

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
        """Return all things, the oldest first."""
        return self._file.read()

    def add(self, name: str) -> Thing:
        """Keep a thing, and return it; if it is kept already, return that one."""
        plain = " ".join(unicodedata.normalize("NFC", name).split())
        if not any(not _YEAR.fullmatch(word) for word in words_of(plain)):
            raise UsageError("A thing needs a name.", 'passby garage add "VW Golf 2009"')
        if len(plain) > _NAME_MAX:
            raise UsageError(
                _("A thing's name has at most {name_max} characters.", name_max=_NAME_MAX),
                "Shorten it.",
            )
        for thing in self.held():
            if words_of(thing.name) == words_of(plain):
                return thing
        return self._kept.keep(Thing(secrets.token_hex(4), plain))

    def drop(self, thing_id: str) -> Thing:
        """Forget a thing, by its id or the beginning of it."""
        return self._kept.drop(thing_id)

    def fitted(self, said: Iterable[str]) -> list[str]:
        """Return the names of the own things that a product fits which says `said`."""
        named = list(said)
        if not named:
            return []
        return [thing.name for thing in self.held() if any(fits(one, thing.name) for one in named)]
