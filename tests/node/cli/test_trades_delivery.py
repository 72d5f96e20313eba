"""A delivery through the CLI with three daemons, where the recipient is not at home."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from tests.node.cli.neighbours import Capture, Neighbour
from tests.polling import until

pytestmark = pytest.mark.e2e


@pytest.fixture(scope="module")
def three_nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Neighbour]]:
    folder = tmp_path_factory.mktemp("d")
    places = {"Anna": "52.375,4.884", "Bo": "52.377,4.884", "Cyd": "52.376,4.886"}
    people = [Neighbour(folder / name[0].lower(), name, at) for name, at in places.items()]
    try:
        for one in people:
            code, _, said = one.up()
            assert code == 0, said
        yield people
    finally:
        for one in people:
            one.down()


@pytest.mark.long
def test_a_carrier_returns_undelivered_goods_and_the_seller_relists_them(
    three_nodes: list[Neighbour], capsys: Capture
) -> None:
    anna, bo, cyd = three_nodes
    for one in (bo, cyd):
        link = anna.run_text(capsys, "invite").strip()
        assert one.code("join", link) == 0
    goods = anna.run_json(
        capsys, "offer", "Oil", "--category", "fluids/oil", "--amount", "1l", "--price", "4EUR"
    )["id"]
    room = cyd.run_json(
        capsys, "offer", "Bike", "--carry", "52.377,4.884", "--amount", "5kg", "--price", "1EUR"
    )
    assert room["lot"]["category"] == "carriage"
    until(
        lambda: all(
            {goods, room["id"]} <= {lot["id"] for lot in one.run_json(capsys, "book")["lots"]}
            for one in three_nodes
        )
    )
    ask = ["propose", goods[:8], "--carrier", room["id"][:8]]
    assert "Use --cargo to specify how much space they need, in g" in bo.run_failing(
        capsys, 2, *ask
    )
    bo.run_failing(capsys, 2, "propose", goods[:8], "--room", "900g")
    trade = bo.run_json(capsys, *ask, "--room", "900g")["id"]
    for one in (anna, cyd):
        until(lambda one=one: trade in str(one.run_json(capsys, "trade", "list")))
        one.run_json(capsys, "accept", trade[:8])
    for one in three_nodes:
        until(
            lambda one=one: one.run_json(capsys, "trade", "show", trade[:8])["state"] == "CONFIRMED"
        )
    assert "delivered by Cyd" in bo.run_text(capsys, "trade", "show", trade[:8])
    code = cyd.run_json(capsys, "trade", "show", trade[:8])["code"]
    anna.run_json(capsys, "handover", trade[:8], "--code", *code.split())
    until(lambda: "with Cyd (in transit)" in cyd.run_text(capsys, "trade", "show", trade[:8]))
    shown = cyd.run_json(capsys, "trade", "show", trade[:8])
    assert {turn["step"] for turn in shown["your_turn"]} >= {"handover", "return"}

    # Bo is not at home, so the goods go back and Anna relists them.
    told = until(lambda: anna.run_json(capsys, "trade", "show", trade[:8])["return_code"])
    assert "return code" in anna.run_text(capsys, "trade", "show", trade[:8])
    assert "return code again" in cyd.run_failing(capsys, 4, "return", trade[:8], "--code", code)
    assert cyd.run_json(capsys, "return", trade[:8], "--code", *told.split())["state"] == "RETURNED"
    until(lambda: anna.run_json(capsys, "trade", "show", trade[:8])["state"] == "RETURNED")
    back = anna.run_json(capsys, "putback", trade[:8])
    assert back["custody"][0]["words"] == "back with Anna (the seller), on offer again"
    (lot,) = [lot for lot in anna.run_json(capsys, "book")["lots"] if lot["id"] == goods]
    assert lot["remaining"] == 1000
