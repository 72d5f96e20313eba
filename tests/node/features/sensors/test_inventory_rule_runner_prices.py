"""A rule never publishes a price that the user has not seen."""

from __future__ import annotations

import msgspec
import pytest
from tests.node.features.items.test_history_exchange import FLUID
from tests.node.features.sensors.test_inventory_rule_runner import (
    ParticipantWithClock,
    lane,
    rule_runner,
)
from tests.node.street import Household, Street

from passby.node.features.items.standards.item_draft import ThingDraft, ThingNotes
from passby.node.features.sensors.inventory_rule_runner import RuleDraft, RuleDrafts
from passby.node.features.sensors.registry import Sensors
from passby.node.market.expiry_price import price_label
from passby.node.market.inventory_rules import READY, InventoryRule
from passby.protocol.errors import RefusedError

__all__ = ["lane"]

DAY_MS = 86_400_000


async def with_bottle(lane: Street) -> Household:
    (ann,) = await lane.start_connected("ann")
    product = msgspec.structs.replace(FLUID, best_before_ms=ann.clock() + 35 * DAY_MS)
    notes = ThingNotes(paid_minor=1200, currency="EUR")
    await ann.things.add([ThingDraft(product=product, amount=946, notes=notes)])
    return ann


@pytest.mark.parametrize(("price", "state"), [(None, "open"), ("3 EUR", "done")])
async def test_an_automatic_rule_publishes_without_approval_only_if_the_rule_states_a_price(
    lane: Street, price: str | None, state: str
) -> None:
    ann = await with_bottle(lane)
    rule = InventoryRule(best_before_days=35, then="offer", price=price, alone=True)
    drafts, _ = rule_runner(ann, rule)
    await drafts.check()
    assert [draft.state for draft in drafts.every()] == [state]


@pytest.mark.parametrize("shown", ["", "6.00-2.40EUR"])
async def test_approval_is_refused_if_the_price_has_changed(lane: Street, shown: str) -> None:
    ann = await with_bottle(lane)
    days = 0
    node = ParticipantWithClock(ann.participant, lambda: ann.clock() + days * DAY_MS)
    sensors = Sensors(None, ann.clock)
    drafts = RuleDrafts(None, node, ann.things, sensors, lambda: [READY["spoils"]], "EUR")
    await drafts.check()
    (draft,) = drafts.proposed()
    assert price_label(draft.lot["price"]) == "6.00-2.40EUR"
    assert "12.00 EUR" in draft.price_reason
    days = 28
    with pytest.raises(RefusedError, match=r"now 3\.60 EUR"):
        await drafts.agree(draft.id, shown)
    assert not ann.participant.market.offers.by(ann.author)
    assert (await drafts.agree(draft.id, "3.60-2.40EUR")).state == "done"


def test_an_offer_drafted_by_a_rule_in_an_older_release_still_loads() -> None:
    stored = (
        b'{"id":"ab12cd34","key":"k","thing":"00","name":"Oil","then":"offer","reason":"",'
        b'"lot":{"price":{"minor":600,"per_amount":946,"currency":"EUR"}},"made_ms":1}'
    )
    draft = msgspec.json.decode(stored, type=RuleDraft)
    assert (draft.state, draft.is_suggested, draft.price_reason) == ("open", False, "")
