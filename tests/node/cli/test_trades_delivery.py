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


def test_a_carrier_returns_undelivered_goods_and_the_seller_relists_them(
    three_nodes: list[Neighbour], capsys: Capture
) -> None:
    anna, bo, cyd = three_nodes
    for one in (bo, cyd):
        link = anna.shows(capsys, "invite").strip()
        assert one.code("join", link) == 0
    goods = anna.says(
        capsys, "offer", "Oil", "--category", "fluids/oil", "--amount", "1l", "--price", "4EUR"
    )["id"]
    room = cyd.says(
        capsys, "offer", "Bike", "--carry", "52.377,4.884", "--amount", "5kg", "--price", "1EUR"
    )
    assert room["lot"]["category"] == "carriage"
    until(
        lambda: all(
            {goods, room["id"]} <= {lot["id"] for lot in one.says(capsys, "book")["lots"]}
            for one in three_nodes
        )
    )
    ask = ["propose", goods[:8], "--carrier", room["id"][:8]]
    assert "Use --cargo to specify how much space they need, in g" in bo.refuses(capsys, 2, *ask)
    bo.refuses(capsys, 2, "propose", goods[:8], "--room", "900g")
    trade = bo.says(capsys, *ask, "--room", "900g")["id"]
    for one in (anna, cyd):
        until(lambda one=one: trade in str(one.says(capsys, "trade", "list")))
        one.says(capsys, "accept", trade[:8])
    for one in three_nodes:
        until(lambda one=one: one.says(capsys, "trade", "show", trade[:8])["state"] == "CONFIRMED")
    assert "delivered by Cyd" in bo.shows(capsys, "trade", "show", trade[:8])
    code = cyd.says(capsys, "trade", "show", trade[:8])["code"]
    anna.says(capsys, "handover", trade[:8], "--code", *code.split())
    until(lambda: "with Cyd (in transit)" in cyd.shows(capsys, "trade", "show", trade[:8]))
    shown = cyd.says(capsys, "trade", "show", trade[:8])
    assert {turn["step"] for turn in shown["your_turn"]} >= {"handover", "return"}

    # Bo is not at home, so the goods go back and Anna relists them.
    told = until(lambda: anna.says(capsys, "trade", "show", trade[:8])["return_code"])
    assert "return code" in anna.shows(capsys, "trade", "show", trade[:8])
    assert "return code again" in cyd.refuses(capsys, 4, "return", trade[:8], "--code", code)
    assert cyd.says(capsys, "return", trade[:8], "--code", *told.split())["state"] == "RETURNED"
    until(lambda: anna.says(capsys, "trade", "show", trade[:8])["state"] == "RETURNED")
    back = anna.says(capsys, "putback", trade[:8])
    assert back["custody"][0]["words"] == "back with Anna (the seller), on offer again"
    (lot,) = [lot for lot in anna.says(capsys, "book")["lots"] if lot["id"] == goods]
    assert lot["remaining"] == 1000
