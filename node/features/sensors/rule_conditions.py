"""Whether a rule holds for a thing, and by what: what was written down, or what a sensor says.

A reading that is old or doubted fires nothing; `Verdict.held_back` says so, for who wonders why.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Any, Final, NamedTuple

import msgspec

from passby.ledger.lot_views import said_in
from passby.node.features.items.inventory import OwnThing
from passby.node.features.sensors.quantities import QUANTITIES, written_unit
from passby.node.features.sensors.registry import SensorNow
from passby.node.market.inventory_rules import WhenRule, below_in, kilometres_in
from passby.node.market.offer_entries import Lister
from passby.node.parsing.amounts import TypedAmount, parse_amount, show_amount
from passby.node.parsing.prices import parse_price
from passby.protocol.i18n import gettext as _
from passby.protocol.item_events import Happened
from passby.protocol.payloads import Offer
from passby.protocol.text_folding import folded
from passby.protocol.units import Unit

REFILLED_PART: Final = 0.05
"""By how much of the whole a level must rise above a rule's limit until the rule is over: a sensor
that trembles would ask again and again."""

_DAY_MS: Final = 24 * 3_600_000
AMOUNTS: Final = {Unit.MILLILITRE: "amount", Unit.GRAM: "weight", Unit.PIECE: "count"}
"""What is measured of a thing that is counted in a unit."""


class RunsOut(NamedTuple):
    """In how many days it is used up: at the earliest, most likely, at the latest (5, 50, 95 %)."""

    early: float
    likely: float
    late: float


class Verdict(NamedTuple):
    """What a rule says of a thing.

    Attributes:
        holds: it is so.
        reason: by what, as a sentence; of each condition.
        held_back: why nothing is done although it would be so; "" for no such thing.
    """

    holds: bool
    reason: str = ""
    held_back: str = ""


class LeftNow(NamedTuple):
    """How much of a thing is there, by its newest source.

    `sensor` has said so; None if it was written down.
    """

    amount: int
    whole: int
    sensor: SensorNow | None


def left_now(thing: OwnThing, sensors: list[SensorNow]) -> LeftNow:
    """Return how much of a thing there is: by a sensor that measures it, or by what is written."""
    life = thing.life
    unit = life.product.unit if life.product else Unit.PIECE
    for one in sorted(sensors, key=lambda one: one.is_stale):
        if one.steady is None:
            continue
        if one.said.quantity in ("level", "fuel"):
            return LeftNow(round(life.whole * one.steady / 100), life.whole, one)
        if one.said.quantity == AMOUNTS.get(unit):
            return LeftNow(round(one.steady), life.whole, one)
    return LeftNow(life.amount, life.whole, None)


def judge_rule(
    rule: WhenRule,
    thing: OwnThing,
    sensors: list[SensorNow],
    used_ms: int,
    now_ms: int,
    also: tuple[int, int] = (0, 0),
    lasts: RunsOut | None = None,
    *,
    has_fired: bool = False,
) -> Verdict:
    """Tell whether a rule holds for a thing.

    Args:
        rule: one that `check_when` has let pass.
        thing: one that is here.
        sensors: those that measure it.
        used_ms: when something happened to it the last time.
        now_ms: the time.
        also: how much of the same there is besides, and was once, in the thing's unit.
        lasts: in how many days it is used up; None if that cannot be told.
        has_fired: it held before, and holds until that is clearly over.
    """
    reasons: list[str] = []
    relied: SensorNow | None = None
    if rule.below is not None:
        left = _with(left_now(thing, sensors), also)
        if not _is_below(rule.below, left, thing, has_fired=has_fired):
            return Verdict(holds=False)
        relied = left.sensor
        reasons.append(_left_words(left, thing, now_ms))
    if rule.under_least:
        left = _with(left_now(thing, sensors), also)
        if left.amount >= thing.notes.least + _tremble(left, has_fired=has_fired):
            return Verdict(holds=False)
        relied = left.sensor
        unit = thing.life.product.unit if thing.life.product else Unit.PIECE
        least = show_amount(TypedAmount(thing.notes.least, unit))
        reasons.append(_left_words(left, thing, now_ms))
        reasons.append(_("You want to have {amount} at least.", amount=least))
    if rule.reaches is not None:
        counter = next((one for one in sensors if one.said.quantity == "distance"), None)
        if counter is None or counter.value is None or counter.value < kilometres_in(rule.reaches):
            return Verdict(holds=False)
        relied = counter
        reasons.append(_("It has gone {number} km.", number=f"{counter.value:,.0f}"))
    by_time = _by_time(rule, thing, used_ms, now_ms, lasts)
    if by_time is None:
        return Verdict(holds=False)
    reasons += by_time
    doubt = _doubt(relied)
    if not doubt and relied is not None and relied.steady != relied.value:
        latest = [one._replace(steady=one.value) for one in sensors]
        if not judge_rule(rule, thing, latest, used_ms, now_ms, also, lasts, has_fired=True).holds:
            doubt = _("Its latest value says that there is enough again.")
    return Verdict(not doubt, " ".join(reasons), doubt)


def _by_time(
    rule: WhenRule, thing: OwnThing, used_ms: int, now_ms: int, lasts: RunsOut | None
) -> list[str] | None:
    """Return the reasons of the conditions that time decides; None if one does not hold."""
    reasons: list[str] = []
    until_ms = thing.life.best_before_ms
    good_days = None if until_ms is None else (until_ms - now_ms) / _DAY_MS
    good = _("It is good for {days} days more.", days=max(int(good_days or 0), 0))
    if rule.is_open:
        if thing.life.opened_ms is None:
            return None
        reasons.append(_("It is open."))
    if rule.best_before_days is not None:
        if good_days is None or good_days > rule.best_before_days:
            return None
        reasons.append(good)
    if rule.runs_out_days is not None:
        if lasts is not None and lasts.likely <= rule.runs_out_days:
            reasons.append(lasts_words(lasts))
        elif good_days is not None and good_days <= rule.runs_out_days:
            reasons.append(good)
        else:
            return None
    if rule.unused_days is not None:
        idle = (now_ms - used_ms) // _DAY_MS
        if idle < rule.unused_days:
            return None
        reasons.append(_("Nothing has happened to it for {days} days.", days=idle))
    return reasons


def lasts_words(lasts: RunsOut) -> str:
    """Return when something is used up, as a sentence."""
    return _(
        "As it is used, it lasts for about {days} days more, {early} to {late}.",
        days=round(lasts.likely),
        early=round(lasts.early),
        late=round(lasts.late),
    )


def _with(left: LeftNow, also: tuple[int, int]) -> LeftNow:
    return left._replace(amount=left.amount + also[0], whole=left.whole + also[1])


def _doubt(sensor: SensorNow | None) -> str:
    """Return why what a sensor says is not relied on."""
    if sensor is None:
        return ""
    if sensor.doubt is not None:
        return sensor.doubt.words
    return _("The last value is over a day old.") if sensor.is_stale else ""


def _is_below(text: str, left: LeftNow, thing: OwnThing, *, has_fired: bool) -> bool:
    below = below_in(text)
    more = _tremble(left, has_fired=has_fired)
    if below.part is not None:
        return left.amount <= below.part * left.whole + more
    unit = thing.life.product.unit if thing.life.product else None
    return (
        below.amount is not None
        and below.amount.unit is unit
        and left.amount <= below.amount.value + more
    )


def _tremble(left: LeftNow, *, has_fired: bool) -> float:
    """Return how much more there must be than a rule's limit until the rule is over.

    What was written down does not tremble.
    """
    return REFILLED_PART * left.whole if has_fired and left.sensor is not None else 0


def _left_words(left: LeftNow, thing: OwnThing, now_ms: int) -> str:
    unit = thing.life.product.unit if thing.life.product else Unit.PIECE
    much = show_amount(TypedAmount(left.amount, unit)) if left.amount else _("nothing")
    if left.sensor is None:
        return _("There is {amount} left.", amount=much)
    minutes = max((now_ms - (left.sensor.steady_ms or left.sensor.at_ms)) // 60_000, 0)
    value, measured = left.sensor.steady, written_unit(QUANTITIES[left.sensor.said.quantity].unit)
    return _(
        "{sensor} said {value} {unit} {minutes} minutes ago: {amount} is left.",
        sensor=left.sensor.said.title,
        value=f"{value:g}",
        unit=measured,
        minutes=minutes,
        amount=much,
    )


# What a rule would put on the market for a thing: how much, and at which price.

USED_UP_MS: Final = 7 * 24 * 3_600_000
"""For so long after the last of it a thing is missed; who has done without longer needs none."""

# Where a thing can be had if no neighbour has any: what its maker offers, or the maker's page.


class MakerWay(NamedTuple):
    """How the maker is found.

    Attributes:
        words: that as a sentence or two.
        offer: what the maker offers near here, hex of its id; "" for nothing.
        link: the maker's page; "" where none is known, or it is no https address.
    """

    words: str
    offer: str = ""
    link: str = ""


def maker_way(thing: OwnThing, node: Lister) -> MakerWay:
    """Return where more of a thing can be had from its maker, as far as that is known."""
    product = thing.life.product
    nobody = _("No neighbour has answered for three days.")
    if product is None:
        return MakerWay(nobody)
    maker = product.brand or _("Its maker")
    for lot in node.market.offers.by(product.maker) if product.maker else ():
        said = said_in(node.chains.reader.record(lot.id))
        if not isinstance(said, Offer) or not lot.remaining:
            continue
        is_same = folded(said.name) == folded(product.name)
        if is_same or (product.gtin and said.gtin == product.gtin):
            words = _("{maker} offers it on this market.", maker=maker)
            return MakerWay(f"{nobody} {words}", offer=lot.id.hex())
    if product.link and product.link.startswith("https://"):
        words = _("{maker} has a page about it.", maker=maker)
        return MakerWay(f"{nobody} {words}", link=product.link)
    if product.brand:
        return MakerWay(f"{nobody} {_('It is made by {maker}.', maker=product.brand)}")
    return MakerWay(nobody)


# Things of the same kind together: where there is a second bottle, nothing is missing.


class SameThings:
    """How much there is of things that are called alike and counted alike.

    Args:
        things: those that are here, or are missed.
        sensors: by the id of the thing that they measure.
    """

    def __init__(
        self, things: Iterable[OwnThing], sensors: Mapping[bytes | None, list[SensorNow]]
    ) -> None:
        self._sensors = sensors
        self._amount, self._whole = Counter[str](), Counter[str]()
        for thing in things:
            left = left_now(thing, sensors.get(thing.id, []))
            self._amount[alike(thing)] += left.amount
            self._whole[alike(thing)] += left.whole

    def besides(self, thing: OwnThing) -> tuple[int, int]:
        """Return how much there is besides a thing, and how much that was once."""
        left, name = left_now(thing, self._sensors.get(thing.id, [])), alike(thing)
        return self._amount[name] - left.amount, self._whole[name] - left.whole


def is_missed(thing: OwnThing, now_ms: int) -> bool:
    """Tell whether the last of a thing was used up just now."""
    life = thing.life
    return life.last is Happened.USED and not life.amount and now_ms - life.last_ms < USED_UP_MS


def alike(thing: OwnThing) -> str:
    """Return what is the same for things that are called alike and counted alike."""
    product = thing.life.product
    return f"{folded(product.name)}/{product.unit.value}" if product else thing.id.hex()


def lot_of(
    rule: WhenRule, thing: OwnThing, sensors: list[SensorNow], currency: str
) -> dict[str, Any] | None:
    """Return what would be listed; None for a rule that only reminds.

    Args:
        rule: one that `check_when` has let pass.
        thing: of which there is too little, or too much.
        sensors: those that measure it.
        currency: of a price that names none.
    """
    product = thing.life.product
    if rule.then == "remind" or product is None:
        return None
    left = left_now(thing, sensors)
    if rule.then == "ask":
        wanted = max(left.whole, thing.notes.least if rule.under_least else 0)
        most = max(wanted - left.amount, 0) or left.whole
        if left.sensor is not None:
            most = _round_up(most, wanted)
    else:
        most = max(left.amount, 1)
    unit, amount = product.unit, most
    if rule.amount is not None:
        typed = parse_amount(rule.amount)
        unit, amount = typed.unit, typed.value if rule.then == "ask" else min(typed.value, most)
    if rule.wanted is not None:
        product = msgspec.structs.replace(product, name=rule.wanted, category=None, gtin=None)
    return {
        "side": "request" if rule.then == "ask" else "offer",
        "name": product.name,
        "category": product.category or "",
        "unit": unit.value,
        "amount": amount,
        "price": _price(rule, thing, amount, currency),
        **({"gtin": product.gtin} if product.gtin else {}),
        **(
            {"best_before_ms": thing.life.best_before_ms}
            if rule.then != "ask" and thing.life.best_before_ms
            else {}
        ),
    }


def _price(rule: WhenRule, thing: OwnThing, amount: int, currency: str) -> dict[str, Any]:
    """Return the price that a rule names; else half of what an offer has cost, or a gift."""
    if rule.price is not None:
        typed = parse_price(rule.price, currency)
        minor, currency = typed.minor, typed.currency
    elif rule.then == "offer" and thing.notes.paid_minor:
        minor = thing.notes.paid_minor * amount // (2 * thing.life.whole)
        currency = thing.notes.currency or currency
    else:
        minor = 0
    return {"minor": minor, "per_amount": amount, "currency": currency}


def _round_up(amount: int, most: int) -> int:
    """Return a round amount of at least `amount`: an exact one would tell what a sensor has said.

    Nothing above `most`.
    """
    step: int = 10 ** (len(str(amount)) - 1)
    return min(-(-amount // step) * step, most)
