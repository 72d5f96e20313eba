"""Inventory rules: firing, publishing their drafts, and restocking from a neighbour."""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence

import msgspec
import pytest
import trio
from tests.node.features.items.test_history_exchange import (
    FLUID,
    offer_item,
    trade_until_handover,
    wait_for_item,
)
from tests.node.features.items.test_private_purchases import sell_new
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street

from passby.geo.book_lots import Side
from passby.ledger.entry_drafts import Draft
from passby.node.clock import Clock
from passby.node.features.items.standards.item_draft import ThingDraft, ThingNotes
from passby.node.features.sensors.inventory_rule_runner import RuleDraft, RuleDrafts
from passby.node.features.sensors.reading_types import SensorReading
from passby.node.features.sensors.registry import Sensors, SensorSettings
from passby.node.market.inventory_rules import READY, InventoryRule, check_when
from passby.node.participant import Participant
from passby.node.storage.writer_tasks import Noter
from passby.protocol.entry import Record
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.item_events import ItemEventKind

LOW = InventoryRule(thing="brake fluid", below="200 ml", then="ask", price="5 EUR")


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


def rule_runner(home: Household, *rules: InventoryRule) -> tuple[RuleDrafts, Sensors]:
    node = home.participant
    sensors = Sensors(None, home.clock)
    return RuleDrafts(None, node, home.things, sensors, lambda: rules, "EUR"), sensors


class ParticipantWithClock:
    """A participant wrapper that gives the rules a different clock."""

    def __init__(self, node: Participant, clock: Clock) -> None:
        self.chains, self.market = node.chains, node.market
        self.location_privacy, self.clock = node.location_privacy, clock
        self._node = node

    async def append_drafts(
        self, drafts: Sequence[Draft], note: Noter | None = None
    ) -> list[Record]:
        """Append the drafts through the wrapped participant."""
        return await self._node.say(drafts, note)


def level_reading(percent: float, at_ms: int) -> SensorReading:
    return SensorReading(sensor="shelf", value=percent, unit="%", at_ms=at_ms)


async def test_low_stock_is_requested_from_neighbours_and_replenished(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    (bottle,) = await ann.things.add([ThingDraft(product=FLUID, amount=946)])
    drafts, sensors = rule_runner(ann, LOW)
    await sensors.listen("shelf", SensorSettings(title="Shelf", quantity="level", thing=bottle.id))
    await sensors.take([level_reading(18, ann.clock())])
    await drafts.check()
    (draft,) = drafts.every()
    assert "18 %" in draft.reason
    assert (draft.lot["side"], draft.lot["amount"]) == ("request", 800)
    assert not ann.participant.market.requests.by(ann.author)
    agreed = await drafts.agree(draft.id)
    request = bytes.fromhex(agreed.entry)
    await eventually(lambda: request in ben.participant.market.requests)
    (more,) = await ben.things.add([ThingDraft(product=FLUID, amount=900)])
    await trade_until_handover(ben, ann, await offer_item(ben, more), 776)
    await eventually(lambda: len([one for one in ann.things.every() if one.is_here]) == 2)
    came = await wait_for_item(ann)
    whole = await ann.things.merge(bottle, came)
    assert whole.life.amount == 946 + 776
    await sensors.take([level_reading(100, ann.clock() + 1)])
    await drafts.check()
    assert len(list(drafts.every())) == 1


@pytest.mark.parametrize("lie", ["jump", "old", "unit"])
async def test_an_implausible_reading_fires_no_rule_and_the_reason_is_shown(
    lane: Street, lie: str
) -> None:
    (ann,) = await lane.start_connected("ann")
    (bottle,) = await ann.things.add([ThingDraft(product=FLUID, amount=946)])
    rule = InventoryRule(reaches="15000 km") if lie == "jump" else LOW
    drafts, sensors = rule_runner(ann, rule)
    quantity = "distance" if lie == "jump" else "level"
    await sensors.listen("shelf", SensorSettings(title="S", quantity=quantity, thing=bottle.id))
    now_ms = ann.clock()
    if lie == "jump":
        km = [SensorReading(sensor="shelf", value=value, unit="km", at_ms=now_ms + at)
              for at, value in enumerate((15_100.0, 90_000.0))]  # fmt: skip
        await sensors.take(km)
    elif lie == "old":
        await sensors.take([level_reading(5, now_ms - 2 * 24 * 3_600_000)])
    else:
        await sensors.take([level_reading(5, now_ms)])
        await sensors.take([SensorReading(sensor="shelf", value=5, unit="km", at_ms=now_ms + 1)])
    await drafts.check()
    assert not list(drafts.every())
    assert drafts.held_back(bottle.id)


async def test_an_automatic_rule_stays_within_its_limits_and_can_be_undone(lane: Street) -> None:
    (ann,) = await lane.start_connected("ann")
    alone = InventoryRule(
        below="50 %", then="ask", price="5 EUR", alone=True, per_month="8 EUR", times=5
    )
    drafts, _ = rule_runner(ann, alone)
    for name in ("Brake fluid", "Engine oil"):
        product = msgspec.structs.replace(FLUID, name=name)
        (bottle,) = await ann.things.add([ThingDraft(product=product, amount=1000)])
        await ann.things.happened(bottle, ItemEventKind.USED, amount=600)
        await drafts.check()
    asked, done = drafts.every()
    assert [(one.state, one.alone) for one in (asked, done)] == [("open", False), ("done", True)]
    assert drafts.refuse(asked.id).state == "no"
    await eventually(lambda: ann.participant.market.requests.by(ann.author))
    assert (await drafts.undo(done.id)).state == "undone"
    await eventually(lambda: not ann.participant.market.requests.by(ann.author))


@pytest.mark.parametrize("answered", [False, True])
async def test_an_unanswered_restock_request_leads_to_one_reminder_with_the_makers_link(
    lane: Street, answered: bool
) -> None:
    (ann,) = await lane.start_connected("ann")
    node, sensors = ann.participant, Sensors(None, ann.clock)
    ahead_ms = 0
    home = ParticipantWithClock(node, lambda: ann.clock() + ahead_ms)
    rules = [READY["least"]]
    drafts = RuleDrafts(
        None, home, ann.things, sensors, lambda: rules, "EUR", lambda _request: answered
    )
    told: list[RuleDraft] = []
    drafts.on_draft(told.append)
    product = msgspec.structs.replace(FLUID, link="https://example.org/fluid", brand="Brakewell")
    notes = ThingNotes(least=300)
    (bottle,) = await ann.things.add([ThingDraft(product=product, amount=946, notes=notes)])
    await drafts.check()
    assert told == []
    await ann.things.happened(bottle, ItemEventKind.USED, amount=700)
    await drafts.check()
    assert "minimum stock is 300 ml" in told[0].reason
    request = bytes.fromhex((await drafts.agree(told[0].id)).entry)
    await eventually(lambda: request in node.market.requests)
    for days in (2, 3, 4, 9):
        ahead_ms = days * 24 * 3_600_000 + 60_000
        await drafts.check()
        assert len(told) == (1 if answered or days < 3 else 2)
    if not answered:
        assert (told[1].then, told[1].link) == ("remind", "https://example.org/fluid")
        assert (await drafts.agree(told[1].id)).state == "done"


async def test_a_used_up_item_is_requested_only_if_the_inventory_has_no_spare(lane: Street) -> None:
    (ann,) = await lane.start_connected("ann")
    things = ann.things
    drafts, _ = rule_runner(ann, READY["low"])
    one, other = await things.add([ThingDraft(product=FLUID, amount=946)] * 2)
    await things.happened(one, ItemEventKind.USED, amount=946)
    await drafts.check()
    assert not list(drafts.every())
    await things.happened(other, ItemEventKind.USED, amount=946)
    await drafts.check()
    assert [draft.lot["amount"] for draft in drafts.every() if draft.lot] == [946]


async def test_removing_a_rule_dismisses_the_pending_listings_that_it_drafted(lane: Street) -> None:
    (ann,) = await lane.start_connected("ann")
    drafts, _ = rule_runner(ann, LOW)
    (bottle,) = await ann.things.add([ThingDraft(product=FLUID, amount=946)])
    await ann.things.happened(bottle, ItemEventKind.USED, amount=900)
    await drafts.check()
    drafts.drop(READY["low"])
    assert [one.state for one in drafts.every()] == ["open"]
    drafts.drop(LOW)
    assert [one.state for one in drafts.every()] == ["no"]


def test_preset_rules_are_valid_and_rules_without_a_condition_or_spending_limit_are_refused() -> (
    None
):
    assert len(READY) == 10
    for rule in READY.values():
        check_when(rule, "EUR")
    with pytest.raises(UsageError, match="limit"):
        check_when(InventoryRule(below="20 %", then="ask", price="5 EUR", alone=True), "EUR")
    with pytest.raises(UsageError, match="needs a condition"):
        check_when(InventoryRule(then="remind"), "EUR")


async def test_a_double_approval_or_a_crash_publishes_only_one_request(lane: Street) -> None:
    (ann,) = await lane.start_connected("ann")
    (bottle,) = await ann.things.add([ThingDraft(product=FLUID, amount=1000)])
    await ann.things.happened(bottle, ItemEventKind.USED, amount=900)
    drafts, _ = rule_runner(ann, LOW)
    await drafts.check()
    (draft,) = drafts.every()
    refused: list[str] = []

    async def agree() -> None:
        try:
            await drafts.agree(draft.id)
        except RefusedError as error:
            refused.append(error.message)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(agree)
        nursery.start_soon(agree)
    assert len(refused) == 1
    drafts._save_draft(draft)  # the stored state if the node had stopped before saving the result
    again = await drafts.agree(draft.id)
    assert again.state == "done"
    await eventually(lambda: ann.participant.market.requests.by(ann.author))
    assert len(list(ann.participant.market.own(Side.REQUEST))) == 1


async def test_editing_a_rule_does_not_reset_its_budget(lane: Street) -> None:
    (ann,) = await lane.start_connected("ann")
    (bottle,) = await ann.things.add([ThingDraft(product=FLUID, amount=1000)])
    await ann.things.happened(bottle, ItemEventKind.USED, amount=900)
    rule = InventoryRule(
        below="50 %", then="ask", price="5 EUR", alone=True, per_month="8 EUR", times=9
    )
    rules = [rule]
    node = ann.participant
    drafts = RuleDrafts(None, node, ann.things, Sensors(None, ann.clock), lambda: rules, "EUR")
    await drafts.check()
    await drafts.undo(next(drafts.every()).id)
    rules[0] = msgspec.structs.replace(rule, below="40 %")
    await drafts.check()
    assert [(one.state, one.alone) for one in drafts.every()] == [("open", False), ("undone", True)]


async def test_records_of_automatic_spending_are_not_evicted_by_newer_rule_drafts(
    lane: Street,
) -> None:
    (ann,) = await lane.start_connected("ann")
    drafts, _ = rule_runner(ann)
    spent = RuleDraft(
        id="spent", key="k", thing="", name="", then="ask", reason="", lot=None,
        made_ms=ann.clock(), state="done", alone=True,
    )  # fmt: skip
    drafts._save_draft(spent)
    for number in range(600):
        one = msgspec.structs.replace(spent, id=f"{number}", state="no", alone=False)
        drafts._save_draft(one)
    kept = [one.id for one in drafts.every()]
    assert (len(kept), kept[0], kept[-1]) == (500, "599", "spent")


@pytest.mark.parametrize(
    ("wanted", "name", "is_meant"),
    [
        ("oil", "Engine oil", True),
        ("oil", "Toilet paper", False),
        ("oil", "Aluminium foil", False),
        ("Milch", "Vollmilch", True),
        ("battery", "AA battery", True),
        ("tea", "Steak", False),
    ],
)
async def test_a_rule_applies_only_to_items_whose_name_matches(
    lane: Street, wanted: str, name: str, is_meant: bool
) -> None:
    (ann,) = await lane.start_connected("ann")
    product = msgspec.structs.replace(FLUID, name=name)
    (thing,) = await ann.things.add([ThingDraft(product=product, amount=1)])
    drafts, _ = rule_runner(ann)
    assert drafts.is_about(InventoryRule(thing=wanted, below="20 %"), thing) is is_meant


async def test_a_rule_for_all_items_opens_at_most_twenty_drafts_at_a_time(lane: Street) -> None:
    (ann,) = await lane.start_connected("ann")
    made = [
        ThingDraft(product=msgspec.structs.replace(FLUID, name=f"Jar {number}"), amount=1)
        for number in range(30)
    ]
    await ann.things.add(made)
    drafts, _ = rule_runner(ann, InventoryRule(unused_days=0, then="remind"))
    await drafts.check()
    assert len(list(drafts.every())) == 20
    drafts.refuse(next(drafts.every()).id)
    await drafts.check()
    assert len(list(drafts.every())) == 21


@pytest.mark.slow
async def test_a_sensor_reading_rechecks_rules_only_for_items_of_the_same_product(
    lane: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    (ann,) = await lane.start_connected("ann")
    other = msgspec.structs.replace(FLUID, name="Engine oil")
    bottle, _, _ = await ann.things.add(
        [ThingDraft(product=product, amount=100) for product in (FLUID, FLUID, other)]
    )
    judged: list[str] = []
    drafts, sensors = rule_runner(ann, LOW)
    await sensors.listen("shelf", SensorSettings(title="S", quantity="level", thing=bottle.id))
    monkeypatch.setattr(
        drafts, "is_about", lambda _rule, thing: judged.append(thing.life.product.name)
    )
    async with trio.open_nursery() as nursery:
        nursery.start_soon(drafts.run)
        await eventually(lambda: len(judged) == 3)
        await sensors.take([level_reading(18, ann.clock())])
        await eventually(lambda: len(judged) > 3)
        nursery.cancel_scope.cancel()
    assert judged[3:] == [FLUID.name, FLUID.name]


def test_a_rule_with_an_invalid_distance_is_refused() -> None:
    with pytest.raises(UsageError):
        check_when(InventoryRule(reaches="far away"), "EUR")


async def test_an_offer_drafted_by_a_rule_is_updated_as_the_item_is_used_up(lane: Street) -> None:
    (ann,) = await lane.start_connected("ann")
    things = ann.things
    (bottle,) = await things.add([ThingDraft(product=FLUID, amount=900)])
    drafts, _ = rule_runner(ann, InventoryRule(unused_days=0, then="give"))
    await drafts.check()
    bottle = await things.happened(bottle, ItemEventKind.USED, amount=500)
    (draft,) = drafts.proposed()
    assert (draft.state, draft.lot["amount"]) == ("open", 400)
    await things.happened(bottle, ItemEventKind.USED, amount=400)
    assert [one.state for one in drafts.proposed()] == ["no"]
    with pytest.raises(RefusedError):
        await drafts.agree(draft.id)


async def test_the_explanation_of_a_restock_suggestion_reflects_the_latest_sensor_reading(
    lane: Street,
) -> None:
    (ann,) = await lane.start_connected("ann")
    (bottle,) = await ann.things.add([ThingDraft(product=FLUID, amount=1000)])
    now_ms = ann.clock()
    sensors, node = (
        Sensors(None, lambda: now_ms),
        ParticipantWithClock(ann.participant, lambda: now_ms),
    )
    drafts = RuleDrafts(None, node, ann.things, sensors, lambda: [LOW], "EUR")
    await sensors.listen("shelf", SensorSettings(title="Shelf", quantity="level", thing=bottle.id))

    async def reason_after(*levels: float) -> str:
        nonlocal now_ms
        for level in levels:
            now_ms += 600_000
            await sensors.take([level_reading(level, now_ms)])
        await drafts.check()
        return drafts.proposed()[0].reason

    assert await reason_after(18, 10) == "Shelf reported 18 % 10 minutes ago: 180 ml left."
    assert await reason_after(10) == "Shelf reported 10 % 0 minutes ago: 100 ml left."
    now_ms += 25 * 3_600_000
    assert (await reason_after()).endswith("The last reading is over a day old.")
    assert (await reason_after(10, 10, 100)).endswith("there is enough again.")
    (draft,) = drafts.proposed()
    await sensors.take([level_reading(100, now_ms + 1)])
    with pytest.raises(RefusedError, match="no longer applies"):
        await drafts.agree(draft.id)
    assert not ann.participant.market.requests.by(ann.author)


@pytest.mark.slow
@pytest.mark.parametrize("alone", [True, False])
async def test_an_inventory_rule_lists_a_privately_bought_item_without_publishing_its_history(
    lane: Street, alone
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    _, item = await sell_new(ann, ben)
    drafts, _ = rule_runner(ben, InventoryRule(unused_days=0, then="give", alone=alone))
    await drafts.check()
    (draft,) = drafts.every()
    if not alone:
        draft = await drafts.agree(draft.id)
    offer = ben.participant.chains.reader.record(bytes.fromhex(draft.entry))
    assert (draft.state, offer.entry.body.refs) == ("done", ())
    assert not ben.things.get(item.id).published
