"""Item events, and the item state that replaying them gives."""

from __future__ import annotations

import contextlib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from passby.protocol.errors import RemoteError
from passby.protocol.item_event_payloads import Detail, Product
from passby.protocol.item_events import (
    ItemEventKind,
    LifeStep,
    encode_steps,
    is_signed,
    next_step,
    read_steps,
    replay_item_events,
    signed_work,
)
from passby.protocol.keys import SigningKey
from passby.protocol.units import Unit

FLUID = Product(name="Brake fluid DOT 4", unit=Unit.MILLILITRE, opened_for_s=1000)
SALT = bytes(16)


def build_history(*happened: tuple[ItemEventKind, int]) -> list[LifeStep]:
    steps = [next_step(None, 1, ItemEventKind.MADE, FLUID, SALT, amount=946)]
    for at_ms, (kind, amount) in enumerate(happened, 2):
        steps.append(next_step(steps[-1].id, at_ms, kind, Detail(), SALT, amount=amount))
    return steps


def test_using_or_giving_away_part_of_an_item_reduces_its_amount() -> None:
    life = replay_item_events(
        build_history(
            (ItemEventKind.OPENED, 0), (ItemEventKind.USED, 246), (ItemEventKind.HANDED_ON, 500)
        )
    )
    assert (life.amount, life.whole, life.opened_ms, life.best_before_ms) == (
        200,
        946,
        2,
        1_000_002,
    )


def test_receiving_part_of_an_item_creates_a_new_item() -> None:
    steps = build_history((ItemEventKind.RECEIVED, 473))
    life = replay_item_events(steps)
    assert (life.thing, life.amount, life.owners) == (steps[-1].id, 473, 2)


def test_receiving_the_whole_amount_keeps_the_item_id() -> None:
    steps = build_history((ItemEventKind.RECEIVED, 946))
    assert replay_item_events(steps).thing == steps[0].id


@pytest.mark.parametrize(
    "happened",
    [
        [(ItemEventKind.USED, 947)],
        [(ItemEventKind.WASTED, 946), (ItemEventKind.OPENED, 0)],
        [(ItemEventKind.LOST, 3)],
        [(ItemEventKind.MADE, 946)],
        [(ItemEventKind.RECYCLED, 0)],
    ],
)
def test_an_impossible_event_sequence_is_refused(happened: list[tuple[ItemEventKind, int]]) -> None:
    with pytest.raises(RemoteError):
        replay_item_events(build_history(*happened))


def test_a_history_with_withheld_payloads_still_replays() -> None:
    steps = build_history((ItemEventKind.OPENED, 0), (ItemEventKind.USED, 46))
    read = read_steps(encode_steps(step.withheld() for step in steps))
    life = replay_item_events(read)
    assert life.product is None
    assert (life.head, life.amount) == (steps[-1].id, 900)


def test_a_payload_must_match_its_events_hash() -> None:
    (step,) = build_history()
    other = next_step(None, 1, ItemEventKind.MADE, Product(name="Water"), SALT, amount=946)
    swapped = LifeStep(step.event, step.id, other.salt, other.payload)
    with pytest.raises(RemoteError):
        read_steps(encode_steps([swapped]))


def test_a_third_partys_signature_on_repair_work_verifies_only_for_the_signed_event() -> None:
    garage = SigningKey(bytes(32))
    work = Detail(text="New pads", signed=signed_work(garage, SALT * 2, 5, "New pads"))
    assert is_signed(work, SALT * 2, 5)
    assert not is_signed(work, SALT * 2, 6)


@given(st.binary(max_size=200))
def test_arbitrary_bytes_round_trip_as_a_history_or_are_refused(data: bytes) -> None:
    with contextlib.suppress(RemoteError):
        assert encode_steps(read_steps(data)) == data
