"""Resolves a name that the user typed, such as "the ladder", to listings, trades or people.

Every command and web page that acts on an offer, a trade or a person uses this module. The caller
states a purpose, such as `accept` or `pause`, and candidates are searched in tiers. The first tier
holds the objects for which the action is possible. Later tiers are searched only if nothing there
matches, so that the action itself can explain why it is not possible.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import Any, Final, Literal

from passby.geo.book_lots import BookLot, Side
from passby.geo.lexicon.classify import SURE
from passby.geo.limits import ANY_PRICE_MINOR
from passby.ledger.lot_views import said_in
from passby.node.api.limits import API_LIST_MAX, WHICH_SHOWN
from passby.node.api.lots import resting_lot
from passby.node.api.messages import MessagesApi
from passby.node.api.resolve_matching import (
    POINTING,
    PURPOSES,
    BestNamed,
    Candidate,
    is_surely_named,
    known,
    named_by,
    placed,
    question,
    telling_words,
    told_apart,
)
from passby.node.api.routing import ApiComponent
from passby.node.api.trades import TradesApi
from passby.node.feature import route
from passby.node.market.offer_entries import put_by
from passby.node.nlu.dialogue_context import STEPS_OF_LOTS, Subject, between_people
from passby.node.parsing.amounts import TypedAmount
from passby.node.parsing.json_value import Json
from passby.node.parsing.localised import show_amount, show_money
from passby.node.parsing.times import local_zone, show_moment, show_until
from passby.node.participant import Participant
from passby.node.trust.reputation import ratings_of
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.payloads import Offer
from passby.protocol.units import Unit

WHICH_TRADES_MAX: Final = 100
"""Number of recent trades searched when resolving a name, in addition to all open trades."""
WHICH_WORDS_MAX: Final = 200
"""Maximum length in characters of the text to resolve. Longer than any name that users type."""
WHICH_BEGUN_MAX: Final = 12
"""Maximum number of words at the start of a sentence that can form a name."""

_Tiers = Sequence[Callable[[], Iterable[Candidate]]]
"""Sources of candidates, in the order in which they are searched."""
_TURNS: Final = frozenset({"accept", "handover", "return", "putback"})
"""Purposes that apply to a trade if its `your_turn` list has the command of the same name."""
_MONEY: Final = frozenset({"pay", "paid", "refund"})
_STEPS: Final = _TURNS | _MONEY | {"decline", "receive", "later", "cancel", "remind"}
"""Trade steps for which the user is asked to choose only among trades that allow the step now."""
_MEETING: Final = frozenset({"CONFIRMED", "NO_SHOW"})
_PROMISED: Final = frozenset({"RESERVED", "CONFIRMED"})
_GONE: Final = frozenset({"DECLINED", "LAPSED", "WITHDRAWN", "CANCELLED", "SETTLED", "RETURNED"})


class ResolveApi(ApiComponent):
    """The route that resolves a typed name to a listing, trade, person or other object."""

    def __init__(
        self,
        participant: Participant,
        trading: TradesApi,
        talking: MessagesApi,
    ) -> None:
        super().__init__(participant)
        self._trading = trading
        self._talking = talking
        self._nothing: dict[str, Callable[[], RefusedError]] = {
            name: partial(RefusedError, *why) for name, why in PURPOSES.items()
        }
        # Candidate tiers by purpose. Features add to this table.
        self.places: dict[str, _Tiers] = {
            "take": [self._others_offers, lambda: self._own(Side.OFFER)],
            "ask": [
                self._others_offers,
                self._others_requests,
                lambda: self._own(*Side),
            ],
            "wanted": [self._wanted, lambda: self._own(Side.REQUEST)],
            "look": [lambda: [*self._own(*Side), *self._others_offers(), *self._others_requests()]],
            "own": [lambda: self._own(*Side)],
            "offer": [lambda: self._own(Side.OFFER)],
            "request": [lambda: self._own(Side.REQUEST)],
            "pause": [lambda: self._own(Side.OFFER, paused=False), lambda: self._own(*Side)],
            "resume": [lambda: self._own(Side.OFFER, paused=True), lambda: self._own(*Side)],
            "quote": [self._quotes],
            "bid": [self._bids],
            "owned": [list],
            "missing": [list],
            "person": [self._people],
            "device": [self._devices],
        }

    def knows(
        self,
        purpose: str,
        named: Callable[[], Iterable[tuple[str, str]]],
        nothing: Callable[[], RefusedError],
    ) -> None:
        """Register a purpose with which a feature's objects can be resolved by name.

        Args:
            purpose: the value of the `for` parameter that selects these objects.
            named: returns the `(id, name)` pair of each object.
            nothing: returns the error to raise if there are no such objects.
        """
        self._nothing[purpose] = nothing
        self.places[purpose] = [lambda: (Candidate(one, purpose, name) for one, name in named())]

    @route("GET /v1/which")
    async def which(self, for_: str = "look", words: str = "", name_max: int | None = None) -> Json:
        """Return the candidates that match `words`, and a question if the match is uncertain.

        Args:
            for_: the intended action: a key of `PURPOSES`, or a purpose registered with `knows`.
            words: words from the name of the object or the other person. "it" or "" matches every
                candidate for which the action is possible.
            name_max: the maximum number of leading words that form the name, as in "the ladder for
                3 euro". The words after the name are returned as `rest`. If None, all words belong
                to the name.
        """
        if for_ not in self._nothing:
            raise UsageError(_("“{purpose}” is nothing that can be done.", purpose=for_[:20]))
        if name_max is not None:
            typed = words.split()
            end = self._name_end(for_, typed[: min(name_max, WHICH_BEGUN_MAX)])
            answer = await self.which(for_, " ".join(typed[:end]))
            return {**answer, "rest": " ".join(typed[end:])}
        if len(words) > WHICH_WORDS_MAX:
            raise UsageError("That is too long for a name.", "One or two words are enough.")
        telling = telling_words(words)
        first, *others = self.places.get(for_) or self._of_trades(for_)
        can_be_done = 1 if for_ in self.places else _TRADES_NOW
        fitting = list(first())
        if for_ == "ask" and not words:  # a question can be about any offer or request
            fitting += self._others_requests()
        # Without search words, consider only the candidates for which the action is possible.
        for number, tier in enumerate((lambda: fitting, *(others if telling else ()))):
            there = list(tier())
            named = named_by(telling, there)
            if named.is_guess:
                named = self._otherwise(telling, there) or named
            is_now = number < can_be_done
            if named.found and not is_now and for_ in _STEPS:
                # The step is impossible for all matches, so do not ask the user to choose. The
                # first match serves to explain why.
                return {**_answer(BestNamed(named.found[:1], is_guess=False), words), "now": False}
            if named.found:
                return {**_answer(named, words), "now": is_now}
        if telling and for_ in {"take", "ask"} and (found := await self._searched(words)):
            return {**_answer(BestNamed(found, is_guess=True), words), "now": True}
        if not telling or not fitting:
            raise self._nothing[for_]()
        raise RefusedError(_("Nothing here is called “{text}”.", text=words[:40]), known(fitting))

    def names(self) -> tuple[list[str], list[str]]:
        """Return the names of known people and the names of the user's own listings."""
        own = [one.name for one in self._own(*Side) if one.name]
        return [one.name for one in self._people() if one.name], own

    def subjects(self, threads: Iterable[Json]) -> list[Subject]:
        """Return the trades, bids, quotes, threads and listings that a sentence can refer to."""
        trades = (
            one | {"is_rated": one["fulfilled"] and self._is_rated(one)} for one in self._trades()
        )
        found = between_people(trades, self._talking.quotes(), threads)
        lots: dict[Literal["own", "offer", "request"], list[Candidate]] = {
            "own": self._own(*Side),
            "offer": self._others_offers(),
            "request": self._others_requests(),
        }
        return found + [
            Subject(kind, one.id, one.name, one.who, STEPS_OF_LOTS[kind])
            for kind, there in lots.items()
            for one in there
        ]

    def _otherwise(self, words: Sequence[str], there: list[Candidate]) -> BestNamed | None:
        """Match by ordinal ("the first") or by synonym ("Leiter" for ladder), or return None."""
        if (one := placed(words, there)).found:
            return one
        same = self._node.market.meanings.same
        # In "Tom's sled", drop the owner's name and compare only "sled".
        asked = [
            (" ".join(w for w in words if not named_by([w], [_owner(one)]).found), one)
            for one in there
        ]
        alike = [(same(thing, one.name), one) for thing, one in asked if thing and one.name]
        best = max((likeness for likeness, _ in alike), default=0)
        called = [one for likeness, one in alike if likeness == best >= _NEARLY]
        return BestNamed(called, is_guess=best < SURE) if called else None

    def _name_end(self, purpose: str, typed: Sequence[str]) -> int:
        """Return the number of leading words in `typed` that form a name.

        Prefers the longest prefix that clearly names a candidate. Failing that, the name is a
        leading pronoun such as "it", or ends at the first significant word.
        """
        ends = [at for at, word in enumerate(typed, 1) if telling_words(word)]
        for tier in self.places.get(purpose) or self._of_trades(purpose):
            among = list(tier())
            for end in reversed(ends):
                if is_surely_named(telling_words(" ".join(typed[:end])), among):
                    return end
        is_pointing = typed[:1] and typed[0].casefold() in POINTING
        return 1 if is_pointing or not ends else ends[0]

    # --- offers and requests -----------------------------------------------------------------

    def _own(self, *sides: Side, paused: bool | None = None) -> list[Candidate]:
        """Return the listings of all the user's devices as candidates, oldest first.

        `paused` selects only paused or only active listings. None selects both.
        """
        node = self._node
        books = {Side.OFFER: node.market.offers, Side.REQUEST: node.market.requests}
        lots = [lot for side in sides for me in node.circle.own for lot in books[side].by(me)]
        resting = node.own_offers.paused()
        if Side.OFFER in sides:
            there = {lot.id for lot in lots}
            newest = {node.own_offers.newest(first) for first in resting} - there
            lots += filter(None, (resting_lot(node, lot) for lot in newest))
        found: dict[str, Candidate] = {}
        for lot in sorted(lots, key=lambda lot: (lot.at_ms, lot.id)):
            if paused is None or (node.own_offers.first(lot.id) in resting) is paused:
                one = self._lot(lot)
                # An edited offer has two versions while a proposal for the old one is open. List it
                # only once.
                found[one.id] = one if lot.remaining else found.get(one.id, one)
        return list(found.values())

    def _others(self, side: Side) -> list[Candidate]:
        found = self._node.market.near(side, own=False, radius_m=_ANYWHERE_M, limit=API_LIST_MAX)
        return [self._lot(lot) for lot, _ in found]

    def _others_offers(self) -> list[Candidate]:
        return self._others(Side.OFFER)

    def _others_requests(self) -> list[Candidate]:
        return self._others(Side.REQUEST)

    def _wanted(self) -> list[Candidate]:
        """Return the listings that the user can quote for: own offers with bids, and requests."""
        asked = {bid.about for bid in self._node.quotes.unanswered()}
        own = [one for one in self._own(Side.OFFER) if bytes.fromhex(one.id) in asked]
        return [*own, *self._others_requests()]

    async def _searched(self, text: str) -> list[Candidate]:
        """Return other people's offers found by a search of brands, descriptions and synonyms."""
        found = await self._node.market.search(
            Side.OFFER, text, own=False, radius_m=_ANYWHERE_M, limit=WHICH_SHOWN + 1
        )
        return [self._lot(lot) for lot, _ in found]

    def _lot(self, lot: BookLot) -> Candidate:
        node = self._node
        said = said_in(node.chains.reader.record(lot.id))
        is_own = lot.author in node.circle.own
        much = lot.remaining or self._resting_amount(lot)
        ride = _RIDE if lot.unit == Unit.SEAT else ""
        minor = lot.price.total_minor(much, node.clock())
        return Candidate(
            (said.first if said and said.first else lot.id).hex(),
            "offer" if isinstance(said, Offer) else "request",
            said.name if said else lot.category,
            "" if is_own else node.names.shown(lot.author),
            _deal(
                much,
                str(lot.unit),
                _("any price")
                if lot.price.minor >= ANY_PRICE_MINOR
                else show_money(minor, lot.price.currency),
            ),
            more=f"{lot.category} {said.brand or '' if said else ''} {ride}",
            further=_times_of(lot),
        )

    def _resting_amount(self, lot: BookLot) -> int:
        """Return the quantity that a pause withholds from an offer, or else the reserved quantity."""
        stock = self._node.chains.reader.lot(lot.id)
        return (put_by(self._node.chains, lot.author, stock) or stock.reserved) if stock else 0

    def _quotes(self) -> list[Candidate]:
        return [_price(one, "quote") for one in self._talking.quotes()["quotes"]]

    def _bids(self) -> list[Candidate]:
        return [_price(one, "bid") for one in self._talking.quotes()["bids"] if not one["answered"]]

    # --- trades ------------------------------------------------------------------------------

    def _trades(self) -> list[Json]:
        newest = self._trading.newest(WHICH_TRADES_MAX)
        is_open = self._trading.newest(only_open=True)
        return list({trade["id"]: trade for trade in (*is_open, *newest)}.values())

    def _of_trades(self, purpose: str) -> _Tiers:
        trades = self._trades()
        fitting = [trade for trade in trades if self._fits(purpose, trade)]
        still = [trade for trade in trades if trade["state"] not in _GONE]
        if purpose in {"say", "trade"}:
            fitting = still or trades[:1]
        if purpose == "paid":
            still = [
                trade
                for trade in still
                if any(leg["own"] and leg["total_minor"] for leg in trade["legs"])
            ]
        told = [trade for trade in trades if purpose in _told(trade)]
        shown = _asking if purpose in {"accept", "decline"} else _trade
        return [partial(map, shown, chosen) for chosen in (fitting, told, still, trades)]

    def _fits(self, purpose: str, trade: Json) -> bool:
        """Return whether the action `purpose` is currently possible for a trade in JSON form."""
        commands = [turn["command"].split() for turn in trade["your_turn"]]
        is_party, state = trade["role"] != "observer", trade["state"]
        match purpose:
            case "decline":
                return trade["role"] != "taker" and state == "PROPOSED" and bool(commands)
            case "return":
                return bool(trade["return_code"]) or any("return" in line for line in commands)
            case "kept":
                return trade["keep"] is not None and trade["keep"]["thing"] is None
            case "accept" if self._is_asked_for_day(trade):
                return True
            case "receive":
                # Skip commands with options: goods that are not handed over yet need `--amount`.
                return any(line[1:2] == ["receive"] and len(line) == 3 for line in commands)
            case "remind":
                return is_party and (
                    bool(trade["waiting_for"])
                    or state == "CONFIRMED"
                    or any(
                        leg["own"] and leg["handed_over"] and leg["total_minor"] and not leg["paid"]
                        for leg in trade["legs"]
                    )
                )
            case "later":
                return bool(trade["can_ask_later"]) and state not in {"PROPOSED", "RESERVED"}
            case "cancel":
                return is_party and (state in _PROMISED or any("cancel" in one for one in commands))
            case "dispute":
                return trade["role"] == "taker" and any(
                    leg["handed_over"] and not leg["returned"] for leg in trade["legs"]
                )
            case "rate":
                is_handed = state in {"IN_CUSTODY", "DELIVERED"} or any(
                    leg["returned"] and leg["lent_s"] for leg in trade["legs"]
                )
                return (trade["fulfilled"] or is_handed) and not self._is_rated(trade)
            case _ if purpose in _MONEY:
                return _is_paid_for(purpose, trade, commands)
            case _:
                return purpose in _TURNS and any(line[1:2] == [purpose] for line in commands)

    def _is_asked_for_day(self, trade: Json) -> bool:
        """Return whether another party has requested a new handover date that we have not accepted."""
        asked = trade["day_asked"]
        return trade["state"] in _MEETING and asked is not None and not asked["said"]

    def _is_rated(self, trade: Json) -> bool:
        found = self._node.desk.trade(bytes.fromhex(trade["id"]))
        return any(
            one.author in self._node.circle.own for one in ratings_of(self._node.chains, found)
        )

    # --- people and devices ------------------------------------------------------------------

    def _people(self) -> list[Candidate]:
        """Return one candidate for each other person whose name this node knows."""
        node = self._node
        known_here = dict.fromkeys((*node.chains.heads, *node.circle.vouched_for()))
        return [
            Candidate(key.hex(), "person", name, detail=_("key {key}", key=key.hex()[:8]))
            for key in node.names.one_of_each(known_here)
            if key not in node.circle.own and (name := node.names.of(key))
        ]

    def _devices(self) -> list[Candidate]:
        node = self._node
        return [
            Candidate(
                key.hex(),
                "device",
                node.names.shown(key),
                detail=_("key {key}", key=key.hex()[:8]),
            )
            for key in sorted(node.circle.own - {node.chains.author})
        ]


_RIDE: Final = "ride lift fahrt mitfahrt lift rit trajet viaje"
"""Extra search words, in several languages, that match a listing for seats in a car."""
_ANYWHERE_M: Final = 20_000_000
_TRADES_NOW: Final = 2
"""Number of leading tiers of trades for which the requested step is possible now.

These are the trades that `_fits` selects, and those that list the command in `your_turn`.
"""
_NEARLY: Final = 0.6
"""Minimum similarity of two product names for one to be suggested for the other.

An example is "bike" and "child's bicycle".
"""


def _told(trade: Json) -> set[str]:
    """Return the purposes that correspond to the commands in a trade's `your_turn` list."""
    lines = [turn["command"].split() for turn in trade["your_turn"]]
    return {"paid" if "--money" in line else line[1] for line in lines}


def _is_paid_for(purpose: str, trade: Json, commands: Sequence[Sequence[str]]) -> bool:
    """Return whether the money step `purpose` (`pay`, `paid` or `refund`) applies to a trade."""
    legs: list[dict[str, Any]] = trade["legs"]
    if purpose == "paid":
        return any("--money" in line for line in commands)
    if purpose == "refund":
        return any(leg["own"] and leg["paid_minor"] for leg in legs)
    is_over = trade["state"] in _GONE - {"SETTLED"} or trade["state"] == "NO_SHOW"
    return (
        trade["role"] == "taker"
        and not is_over
        and any(leg["committed"] and leg["total_minor"] and not leg["paid"] for leg in legs)
    )


def _price(said: Json, kind: str) -> Candidate:
    who = said["other_name"] or said["other"][:8]
    money = show_money(said["total_minor"], said["currency"])
    return Candidate(said["id"], kind, said["name"] or "?", who, money, gives=kind == "bid")


def _owner(one: Candidate) -> Candidate:
    return Candidate("", "person", one.who)


def _trade(trade: Json) -> Candidate:
    """Return a trade as a candidate, named after the goods that the user receives or gives."""
    takes = trade["role"] in {"taker", "observer"}
    legs: list[dict[str, Any]] = [leg for leg in trade["legs"] if leg["own"] is not takes]
    leg = (legs or trade["legs"])[0]
    who, key = (
        (leg["lister_name"], leg["lister"]) if takes else (trade["taker_name"], trade["taker"])
    )
    minor, unit = leg["total_minor"], leg["unit"]
    price = "" if minor is None else show_money(minor, leg["currency"])
    detail = _deal(leg["amount"], unit, price)
    name = who or (key or "")[:8]
    is_swap = any(each["lister"] == trade["taker"] for each in trade["legs"])
    things = [each["name"] or "?" for each in (trade["legs"] if is_swap else [leg])]
    asked = _("asked {time}", time=show_moment(trade["at_ms"], local_zone()))
    return Candidate(
        trade["id"],
        "trade",
        " + ".join(things),
        name,
        detail,
        gives=not takes,
        further=(asked,),
        asked_ms=trade["at_ms"],
    )


def _asking(trade: Json) -> Candidate:
    """Return a proposed trade as a candidate whose detail includes the time of the proposal."""
    one = _trade(trade)
    return one._replace(detail=", ".join((one.detail, *one.further)), further=())


def _times_of(lot: BookLot) -> tuple[str, ...]:
    """Return phrases for a listing's times, to distinguish it from another at the same price."""
    zone = local_zone()
    found = [_("listed {time}", time=show_moment(lot.at_ms, zone))]
    if lot.until_ms is not None:
        found.insert(0, _("until {time}", time=show_until(lot.until_ms, zone)))
    if lot.window is not None:
        found.insert(0, _("from {time}", time=show_until(lot.window.from_ms, zone)))
    return tuple(found)


def _deal(amount: int, unit: str | None, price: str) -> str:
    """Format a quantity and a price, such as "3 for €2". A single piece shows only the price."""
    if unit is None or (amount == 1 and unit == Unit.PIECE and price):
        return price
    much = show_amount(TypedAmount(amount, Unit(unit)))
    return _("{amount} for {price}", amount=much, price=price) if price else much


def _answer(named: BestNamed, text: str) -> Json:
    """Build the response of `GET /v1/which`, with a question unless there is one sure match."""
    found, is_sure = told_apart(named.found), len(named.found) == 1 and not named.is_guess
    shown = [one._asdict() for one in found[:API_LIST_MAX]]
    for one in shown:
        del one["more"], one["further"], one["asked_ms"]
    return {"found": shown, "question": None if is_sure else question(found, text)}
