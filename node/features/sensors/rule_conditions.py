"""Evaluates inventory rules for an item, and works out the listing that a rule drafts.

Conditions use sensor readings where available, and otherwise the amounts that the user has
recorded. A stale or rejected reading never fires a rule. `Verdict.held_back` explains this to the
user.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Any, Final, NamedTuple

import msgspec

from passby.ledger.open_lots import said_in
from passby.node.features.items.inventory import OwnThing
from passby.node.features.sensors.quantities import QUANTITIES, written_unit
from passby.node.features.sensors.registry import SensorStatus
from passby.node.market.expiry_price import Goods, Suggester, original_share
from passby.node.market.expiry_price_text import SuggestedPrice, suggestion_json
from passby.node.market.inventory_rules import InventoryRule, below_in, kilometres_in
from passby.node.market.listing_edit_entries import Lister
from passby.node.parsing.amounts import TypedAmount, parse_amount, show_amount
from passby.node.parsing.prices import parse_price
from passby.protocol.i18n import gettext as _
from passby.protocol.item_events import ItemEventKind
from passby.protocol.payloads import Offer
from passby.protocol.text_folding import folded
from passby.protocol.units import Unit

REFILLED_PART: Final = 0.05
"""Hysteresis for stock rules, as a fraction of the item's full amount.

A measured level must rise this far above the threshold before the rule resets. Otherwise a noisy
sensor would fire the rule repeatedly.
"""

_DAY_MS: Final = 24 * 3_600_000
AMOUNTS: Final = {Unit.MILLILITRE: "amount", Unit.GRAM: "weight", Unit.PIECE: "count"}
"""Maps an item's unit to the sensor quantity that measures its stock."""


class RunsOut(NamedTuple):
    """Forecast of the days until an item is used up: the 5th, 50th and 95th percentiles."""

    early: float
    likely: float
    late: float


class Verdict(NamedTuple):
    """The result of evaluating an inventory rule for an item.

    Attributes:
        holds: whether all the conditions are met by reliable data.
        reason: sentences for the user that explain how each condition is met.
        held_back: why the rule does not fire although its conditions appear to be met, or "".
    """

    holds: bool
    reason: str = ""
    held_back: str = ""


class LeftNow(NamedTuple):
    """The remaining and the full amount of an item, in the item's unit.

    `sensor` is the sensor that measured the remainder, or None if it comes from the inventory.
    """

    amount: int
    whole: int
    sensor: SensorStatus | None


def left_now(thing: OwnThing, sensors: list[SensorStatus]) -> LeftNow:
    """Return an item's remaining stock, from a sensor if possible, else from the inventory.

    Sensors with a current value are preferred to those with a stale one.
    """
    life = thing.life
    unit = life.product.unit if life.product else Unit.PIECE
    for sensor in sorted(sensors, key=lambda sensor: sensor.is_stale):
        if sensor.steady is None:
            continue
        if sensor.said.quantity in ("level", "fuel"):
            return LeftNow(round(life.whole * sensor.steady / 100), life.whole, sensor)
        if sensor.said.quantity == AMOUNTS.get(unit):
            return LeftNow(round(sensor.steady), life.whole, sensor)
    return LeftNow(life.amount, life.whole, None)


def judge_rule(
    rule: InventoryRule,
    thing: OwnThing,
    sensors: list[SensorStatus],
    used_ms: int,
    now_ms: int,
    also: tuple[int, int] = (0, 0),
    lasts: RunsOut | None = None,
    *,
    has_fired: bool = False,
) -> Verdict:
    """Evaluate the conditions of an inventory rule for an item.

    Args:
        rule: a rule that `check_when` has validated.
        thing: the inventory item.
        sensors: the sensors that measure the item.
        used_ms: the time of the last event in the item's history.
        now_ms: the current time.
        also: the (remaining, full) amounts of other items of the same product, in the item's unit.
        lasts: the forecast of when the item runs out, or None if there is none.
        has_fired: whether the rule has already fired, in which case hysteresis applies.
    """
    reasons: list[str] = []
    deciding_sensor: SensorStatus | None = None
    if rule.below is not None:
        left = _add_stock(left_now(thing, sensors), also)
        if not _is_below(rule.below, left, thing, has_fired=has_fired):
            return Verdict(holds=False)
        deciding_sensor = left.sensor
        reasons.append(_describe_stock(left, thing, now_ms))
    if rule.under_least:
        left = _add_stock(left_now(thing, sensors), also)
        if left.amount >= thing.notes.least + _hysteresis(left, has_fired=has_fired):
            return Verdict(holds=False)
        deciding_sensor = left.sensor
        unit = thing.life.product.unit if thing.life.product else Unit.PIECE
        minimum_text = show_amount(TypedAmount(thing.notes.least, unit))
        reasons.append(_describe_stock(left, thing, now_ms))
        reasons.append(_("Your minimum stock is {amount}.", amount=minimum_text))
    if rule.reaches is not None:
        odometer = next((sensor for sensor in sensors if sensor.said.quantity == "distance"), None)
        if (
            odometer is None
            or odometer.value is None
            or odometer.value < kilometres_in(rule.reaches)
        ):
            return Verdict(holds=False)
        deciding_sensor = odometer
        reasons.append(_("The odometer reads {number} km.", number=f"{odometer.value:,.0f}"))
    time_reasons = _time_reasons(rule, thing, used_ms, now_ms, lasts)
    if time_reasons is None:
        return Verdict(holds=False)
    reasons += time_reasons
    doubt = _unreliable_reason(deciding_sensor)
    if (
        not doubt
        and deciding_sensor is not None
        and deciding_sensor.steady != deciding_sensor.value
    ):
        unsmoothed = [sensor._replace(steady=sensor.value) for sensor in sensors]
        if not judge_rule(
            rule, thing, unsmoothed, used_ms, now_ms, also, lasts, has_fired=True
        ).holds:
            doubt = _("The latest reading shows that there is enough again.")
    return Verdict(not doubt, " ".join(reasons), doubt)


def _time_reasons(
    rule: InventoryRule, thing: OwnThing, used_ms: int, now_ms: int, lasts: RunsOut | None
) -> list[str] | None:
    """Evaluate a rule's expiry, run-out, opened and idle conditions.

    Returns a sentence for each condition that the rule has, or None if any of them is not met.
    """
    reasons: list[str] = []
    best_before_ms = thing.life.best_before_ms
    days_to_expiry = None if best_before_ms is None else (best_before_ms - now_ms) / _DAY_MS
    expiry_text = _("It expires in {days} days.", days=max(round(days_to_expiry or 0), 0))
    if rule.is_open:
        if thing.life.opened_ms is None:
            return None
        reasons.append(_("It has been opened."))
    if rule.best_before_days is not None:
        if days_to_expiry is None or days_to_expiry > rule.best_before_days:
            return None
        reasons.append(expiry_text)
    if rule.runs_out_days is not None:
        if lasts is not None and lasts.likely <= rule.runs_out_days:
            reasons.append(lasts_words(lasts))
        elif days_to_expiry is not None and days_to_expiry <= rule.runs_out_days:
            reasons.append(expiry_text)
        else:
            return None
    if rule.unused_days is not None:
        idle_days = (now_ms - used_ms) // _DAY_MS
        if idle_days < rule.unused_days:
            return None
        reasons.append(_("It hasn't been used for {days} days.", days=idle_days))
    return reasons


def lasts_words(lasts: RunsOut) -> str:
    """Format a forecast of when an item runs out as a translated sentence."""
    return _(
        "At the current rate of use, it will last about {days} more days ({early} to {late}).",
        days=round(lasts.likely),
        early=round(lasts.early),
        late=round(lasts.late),
    )


def _add_stock(left: LeftNow, others: tuple[int, int]) -> LeftNow:
    return left._replace(amount=left.amount + others[0], whole=left.whole + others[1])


def _unreliable_reason(sensor: SensorStatus | None) -> str:
    """Return why a sensor's value is unreliable (rejected or stale), or "" if it is fine."""
    if sensor is None:
        return ""
    if sensor.doubt is not None:
        return sensor.doubt.words
    return _("The last reading is over a day old.") if sensor.is_stale else ""


def _is_below(text: str, left: LeftNow, thing: OwnThing, *, has_fired: bool) -> bool:
    threshold = below_in(text)
    margin = _hysteresis(left, has_fired=has_fired)
    if threshold.part is not None:
        return left.amount <= threshold.part * left.whole + margin
    unit = thing.life.product.unit if thing.life.product else None
    return (
        threshold.amount is not None
        and threshold.amount.unit is unit
        and left.amount <= threshold.amount.value + margin
    )


def _hysteresis(left: LeftNow, *, has_fired: bool) -> float:
    """Return the margin by which stock must exceed the threshold for a fired rule to reset.

    The margin is 0 for amounts that the user has recorded, which have no sensor noise.
    """
    return REFILLED_PART * left.whole if has_fired and left.sensor is not None else 0


def _describe_stock(left: LeftNow, thing: OwnThing, now_ms: int) -> str:
    unit = thing.life.product.unit if thing.life.product else Unit.PIECE
    amount_text = show_amount(TypedAmount(left.amount, unit)) if left.amount else _("nothing")
    if left.sensor is None:
        return _("There is {amount} left.", amount=amount_text)
    minutes = max((now_ms - (left.sensor.steady_ms or left.sensor.at_ms)) // 60_000, 0)
    value, sensor_unit = (
        left.sensor.steady,
        written_unit(QUANTITIES[left.sensor.said.quantity].unit),
    )
    return _(
        "{sensor} reported {value} {unit} {minutes} minutes ago: {amount} left.",
        sensor=left.sensor.said.title,
        value=f"{value:g}",
        unit=sensor_unit,
        minutes=minutes,
        amount=amount_text,
    )


USED_UP_MS: Final = 7 * 24 * 3_600_000
"""Milliseconds for which a used-up item can still trigger a request for more.

A user who has done without the item for longer does not need it.
"""

# Where to get an item if no neighbour has it: the maker's offer, or the maker's website.


class MakerSuggestion(NamedTuple):
    """A suggestion to get an item from its maker, after no neighbour answered a request.

    Attributes:
        words: the suggestion in one or two sentences.
        offer: the hex ID of the maker's offer nearby, or "" if there is none.
        link: the maker's web page, or "" if no HTTPS link is known.
    """

    words: str
    offer: str = ""
    link: str = ""


def maker_way(thing: OwnThing, node: Lister) -> MakerSuggestion:
    """Suggest where to get more of an item from its maker: an offer, a link or the brand."""
    product = thing.life.product
    no_answer_text = _("No neighbour has replied in three days.")
    if product is None:
        return MakerSuggestion(no_answer_text)
    maker = product.brand or _("The maker")
    for lot in node.market.offers.by(product.maker) if product.maker else ():
        payload = said_in(node.chains.reader.record(lot.id))
        if not isinstance(payload, Offer) or not lot.remaining:
            continue
        is_same = folded(payload.name) == folded(product.name)
        if is_same or (product.gtin and payload.gtin == product.gtin):
            suggestion = _("{maker} offers it on passby.", maker=maker)
            return MakerSuggestion(f"{no_answer_text} {suggestion}", offer=lot.id.hex())
    if product.link and product.link.startswith("https://"):
        suggestion = _("{maker} has a product page for it.", maker=maker)
        return MakerSuggestion(f"{no_answer_text} {suggestion}", link=product.link)
    if product.brand:
        return MakerSuggestion(
            f"{no_answer_text} {_('It is made by {maker}.', maker=product.brand)}"
        )
    return MakerSuggestion(no_answer_text)


# Stock is summed over items of the same product, so a spare bottle prevents a request.


class SameThings:
    """The total stock of each group of items that have the same name and unit.

    Args:
        things: the items that are in stock or were recently used up.
        sensors: the sensors, by the ID of the item that they measure.
    """

    def __init__(
        self, things: Iterable[OwnThing], sensors: Mapping[bytes | None, list[SensorStatus]]
    ) -> None:
        self._sensors = sensors
        self._amount, self._whole = Counter[str](), Counter[str]()
        for thing in things:
            left = left_now(thing, sensors.get(thing.id, []))
            self._amount[alike(thing)] += left.amount
            self._whole[alike(thing)] += left.whole

    def besides(self, thing: OwnThing) -> tuple[int, int]:
        """Return the (remaining, full) amounts of the other items with the same name and unit."""
        left, key = left_now(thing, self._sensors.get(thing.id, [])), alike(thing)
        return self._amount[key] - left.amount, self._whole[key] - left.whole


def was_recently_used_up(thing: OwnThing, now_ms: int) -> bool:
    """Return whether an item was used up within the last `USED_UP_MS` milliseconds."""
    life = thing.life
    return (
        life.last is ItemEventKind.USED and not life.amount and now_ms - life.last_ms < USED_UP_MS
    )


def alike(thing: OwnThing) -> str:
    """Return a grouping key that is equal for items with the same name and unit."""
    product = thing.life.product
    return f"{folded(product.name)}/{product.unit.value}" if product else thing.id.hex()


def lot_of(
    rule: InventoryRule, thing: OwnThing, sensors: list[SensorStatus], currency: str
) -> dict[str, Any] | None:
    """Build the listing that an inventory rule proposes for an item, in the API's JSON form.

    Returns None if the rule only reminds the user, or if the item has no product description.

    Args:
        rule: a rule that `check_when` has validated.
        thing: the item to restock or to offer.
        sensors: the sensors that measure the item.
        currency: the default currency for prices.
    """
    product = thing.life.product
    if rule.then == "remind" or product is None:
        return None
    left = left_now(thing, sensors)
    if rule.then == "ask":
        target = max(left.whole, thing.notes.least if rule.under_least else 0)
        default_amount = max(target - left.amount, 0) or left.whole
        if left.sensor is not None:
            default_amount = _round_up(default_amount, target)
    else:
        default_amount = max(left.amount, 1)
    unit, amount = product.unit, default_amount
    if rule.amount is not None:
        parsed = parse_amount(rule.amount)
        unit, amount = (
            parsed.unit,
            parsed.value if rule.then == "ask" else min(parsed.value, default_amount),
        )
    if rule.wanted is not None:
        product = msgspec.structs.replace(product, name=rule.wanted, category=None, gtin=None)
    return {
        "side": "request" if rule.then == "ask" else "offer",
        "name": product.name,
        "category": product.category or "",
        "unit": unit.value,
        "amount": amount,
        "price": _listing_price(rule, thing, amount, currency),
        **({"gtin": product.gtin} if product.gtin else {}),
        **(
            {"best_before_ms": thing.life.best_before_ms}
            if rule.then != "ask" and thing.life.best_before_ms
            else {}
        ),
    }


def suggestion_for(
    rule: InventoryRule, thing: OwnThing, lot: dict[str, Any], suggest: Suggester
) -> SuggestedPrice | None:
    """Suggest a price for the listing `lot` from `lot_of`, based on the item's best-before date.

    Returns None unless the rule offers the item without naming a price, and the date is to come.
    """
    best_before_ms = thing.life.best_before_ms
    if not rule.leaves_price_open or best_before_ms is None:
        return None
    amount, currency = lot["amount"], lot["price"]["currency"]
    original_minor = original_share(thing.notes.paid_minor, amount, thing.life.whole)
    goods = Goods(lot["name"], Unit(lot["unit"]), amount, currency, best_before_ms, original_minor)
    suggestion = suggest(goods)
    return None if suggestion is None else suggestion_json(suggestion, goods)


def _listing_price(
    rule: InventoryRule, thing: OwnThing, amount: int, currency: str
) -> dict[str, Any]:
    """Return the price for a rule's listing.

    This is the rule's own price if it has one. Otherwise an offer costs half of what the user paid
    for that amount, if known, and anything else is free. `suggestion_for` gives a better price
    for an item that expires.
    """
    if rule.price is not None:
        parsed = parse_price(rule.price, currency)
        minor, currency = parsed.minor, parsed.currency
    elif rule.then == "offer" and thing.notes.paid_minor:
        minor = thing.notes.paid_minor * amount // (2 * thing.life.whole)
        currency = thing.notes.currency or currency
    else:
        minor = 0
    return {"minor": minor, "per_amount": amount, "currency": currency}


def _round_up(amount: int, limit: int) -> int:
    """Round an amount up to one significant digit, but not above `limit`.

    An exact amount in a public request would reveal the sensor's reading.
    """
    step: int = 10 ** (len(str(amount)) - 1)
    return min(-(-amount // step) * step, limit)
