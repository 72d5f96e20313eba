"""Converting another owner's item history into a local draft."""

from __future__ import annotations

import pytest

from passby.node.features.items.standards.epcis_import import draft_of
from passby.protocol.errors import UsageError
from passby.protocol.item_event_payloads import Detail, Product
from passby.protocol.item_events import ItemEventKind, LifeStep, next_step, signed_work
from passby.protocol.keys import SigningKey
from passby.protocol.units import Unit

FLUID = Product(name="Brake fluid", unit=Unit.MILLILITRE)


def history_of(*happened: tuple[ItemEventKind, int, Detail]) -> list[LifeStep]:
    steps = [next_step(None, 1, ItemEventKind.MADE, FLUID, bytes(16), amount=500)]
    for at_ms, (kind, amount, said) in enumerate(happened, 2):
        steps.append(next_step(steps[-1].id, at_ms, kind, said, bytes(16), amount=amount))
    return steps


def test_an_item_imported_from_a_history_has_its_remaining_amount_and_past_events() -> None:
    work = Detail(text="Filled up", signed=signed_work(SigningKey(bytes(32)), bytes(32), 3, "x"))
    steps = history_of(
        (ItemEventKind.USED, 100, Detail()),
        (ItemEventKind.REPAIRED, 0, work),
        (ItemEventKind.RECEIVED, 400, Detail()),
        (ItemEventKind.OPENED, 0, Detail(text="At last")),
    )
    draft = draft_of(steps)
    assert (draft.product, draft.amount, draft.at_ms) == (FLUID, 400, 1)
    assert [(one.kind, one.at_ms, one.detail) for one in draft.events] == [
        (ItemEventKind.REPAIRED, 3, Detail(text="Filled up")),
        (ItemEventKind.OPENED, 5, Detail(text="At last")),
    ]
    assert "2 owners" in draft.notes.text


def test_importing_a_history_fails_if_it_is_invalid_has_no_description_or_the_item_is_used_up() -> (
    None
):
    with pytest.raises(UsageError, match="none of this item left"):
        draft_of(history_of((ItemEventKind.WASTED, 500, Detail())))
    with pytest.raises(UsageError, match="didn't include a description"):
        draft_of([step.withheld() for step in history_of()])
    with pytest.raises(UsageError, match="history is invalid"):
        draft_of(history_of((ItemEventKind.OPENED, 0, Detail()))[1:])
