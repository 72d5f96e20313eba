"""The simulator's invariant checker reports where two parties' API responses disagree."""

from __future__ import annotations

from typing import Any

import pytest

from passby.node.lab.simulate.invariants import UserSnapshot, disagreements, lost

ANN, BEN = "a" * 64, "b" * 64
HOUR_MS = 3_600_000
LATER_MS = 10 * HOUR_MS
LEG: dict[str, Any] = {
    "name": "jam",
    "first": "1a",
    "lister": ANN,
    "amount": 2,
    "total_minor": 100,
    "currency": "EUR",
    "handover_until_ms": LATER_MS,
    "back_by_ms": None,
    "lent_s": None,
    "handed_amount": None,
    "received_amount": None,
    "paid_minor": None,
    "disputed": False,
    "reserved": True,
    "committed": True,
    "released": False,
    "handed_over": False,
    "returned": False,
    "received": False,
    "paid": False,
    "to": 0,
}
HAND_OVER = {"step": "handover", "number": 1, "by_ms": LATER_MS, "words": "to hand over to Ben"}
TRADE: dict[str, Any] = {
    "id": "7e",
    "state": "CONFIRMED",
    "fulfilled": False,
    "put_off_until_ms": None,
    "faults": [],
    "called_off": [],
    "taker": BEN,
    "taker_name": "Ben",
    "respond_by_ms": HOUR_MS,
    "commit_by_ms": HOUR_MS,
    "return_code": None,
}
LOT: dict[str, Any] = {
    "id": "1a",
    "author": ANN,
    "side": "offer",
    "name": "jam",
    "remaining": 3,
    "reserved": 2,
    "price": {"minor": 50, "per_amount": 1, "currency": "EUR"},
    "until_ms": LATER_MS,
    "text": None,
    "lent_s": None,
    "step": 1,
    "minimum": 1,
}


def street(
    ann: dict[str, Any] | None = None,
    ben: dict[str, Any] | None = None,
    leg: dict[str, Any] | None = None,
    lot: dict[str, Any] | None = None,
    now_ms: int = HOUR_MS,
) -> dict[str, UserSnapshot]:
    """Return both parties' views of a trade in which Ben gets two of Ann's five jars.

    The arguments override the consistent values. `ann` changes her view of the trade. The others
    change Ben's view of the trade, its leg and the listing.
    """
    hers = TRADE | {
        "role": "lister",
        "legs": [LEG | {"own": True}],
        "code": None,
        "your_turn": [HAND_OVER],
        "waiting_for": [],
    }
    his = TRADE | {
        "role": "taker",
        "legs": [LEG | {"own": False} | (leg or {})],
        "code": "able baby cabin dad",
        "your_turn": [],
        "waiting_for": [{**HAND_OVER, "party": ANN, "name": "Ann"}],
    }
    return {
        "Ann": UserSnapshot(ANN, now_ms, [hers | (ann or {})], [LOT], [], []),
        "Ben": UserSnapshot(BEN, now_ms, [his | (ben or {})], [], [], [LOT | (lot or {})]),
    }


def test_consistent_views_have_no_disagreements() -> None:
    assert disagreements(street()) == []


@pytest.mark.parametrize(
    ("change", "found"),
    [
        ({"ben": {"state": "RESERVED"}}, "jam for Ben: state is CONFIRMED for Ann, RESERVED"),
        ({"leg": {"total_minor": 90}}, "jam for Ben: total_minor of jam is 100 for Ann, 90"),
        ({"ben": {"put_off_until_ms": LATER_MS}}, "jam for Ben: put_off_until_ms is None for Ann"),
        ({"ann": {"your_turn": []}}, "jam for Ben: Ben waits for Ann to hand over to Ben, who is"),
        ({"ben": {"code": None}}, "jam for Ben: Ann is told to hand over to Ben, and Ben has no"),
        ({"lot": {"remaining": 5}}, "jam: remaining is 3 for Ann, 5 for Ben"),
        ({"lot": {"id": "2b"}}, "jam: Ann offers it, Ben does not see it"),
        ({"ann": {"legs": [LEG | {"own": True, "released": True}]}}, "jam: Ann has set aside 2"),
    ],
)
def test_the_checker_describes_each_field_on_which_the_two_parties_disagree(
    change: dict[str, Any], found: str
) -> None:
    assert any(one.startswith(found) for one in disagreements(street(**change)))


def test_a_stuck_trade_is_reported_after_its_deadline() -> None:
    nobody = {"your_turn": [], "waiting_for": []}
    assert disagreements(street(nobody, nobody)) == []
    late = street(nobody, nobody, now_ms=LATER_MS + 1)
    assert disagreements(late) == ["jam for Ben: it is CONFIRMED, and nobody can go on with it"]


def test_a_trade_unknown_to_one_party_is_reported() -> None:
    seen = street()
    seen["Ben"] = seen["Ben"]._replace(trades=[])
    assert disagreements(seen) == ["jam for Ben: Ann has it, Ben does not"]


def test_state_lost_in_a_restart_is_reported() -> None:
    before = street()["Ann"]
    assert lost("Ann", before, before) == []
    assert lost("Ann", before, before._replace(trades=[], own=[])) == [
        "jam for Ben: Ann has lost it",
        "jam: Ann has lost the offer",
    ]
    back = street(ann={"legs": [LEG | {"own": True, "committed": False}]})["Ann"]
    assert lost("Ann", before, back) == ["jam for Ben: Ann has forgotten that it was committed"]
