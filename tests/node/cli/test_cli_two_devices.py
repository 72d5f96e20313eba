"""One user with a laptop and a phone: each device can continue the other's listings and trades."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.node.cli.neighbours import Capture, Neighbour, join
from tests.polling import until

from passby.node.home.data_directory import Home
from passby.protocol.keys import Certificate

pytestmark = [pytest.mark.e2e, pytest.mark.long]

Three = tuple[Neighbour, Neighbour, Neighbour]
MACHINE = ["offer", "Sewing machine", "--category", "tools/sewing", "--price", "20EUR"]


class Phone(Neighbour):
    """A second device of an existing user."""

    def __init__(self, path: Path, of: Neighbour, capsys: Capture) -> None:
        self.path = path
        words = path.with_suffix(".words")
        root = Certificate.parse(Home.open(of.path).certificate).root.hex()
        listen = ["--listen", "/ip4/127.0.0.1/tcp/0", "--no-mdns", "--yes"]
        place = ["--at", "52.375,4.884", "--name", "Ida's phone"]
        key = self.run_json(capsys, "init", *place, "--for", root, *listen)["author"]
        made = of.run_json(capsys, "device", "add", key, "--words-file", str(words))
        self.run_json(capsys, "device", "accept", made["certificate"])


@pytest.fixture
def three(tmp_path: Path, capsys: Capture) -> Iterator[Three]:
    """Yield three connected nodes: one user's laptop and phone, and another user's node."""
    laptop = Neighbour.__new__(Neighbour)
    laptop.path = tmp_path / "laptop"
    listen = ["--listen", "/ip4/127.0.0.1/tcp/0", "--no-mdns", "--yes"]
    made = laptop.run_json(capsys, "init", "--name", "Ida", "--at", "52.375,4.884", *listen)
    (tmp_path / "phone.words").write_text(made["words"], encoding="utf-8")
    ben = Neighbour(tmp_path / "ben", "Ben", "52.377,4.884")
    phone = Phone(tmp_path / "phone", laptop, capsys)
    try:
        for one in (laptop, phone, ben):
            code, _, said = one.up()
            assert code == 0, said
        join(laptop, phone)
        join(ben, laptop)
        join(ben, phone)
        yield laptop, phone, ben
    finally:
        for one in (laptop, phone, ben):
            one.down()


def test_the_phone_sells_the_laptops_offer_and_queues_the_handover_if_the_laptop_is_off(
    three: Three, capsys: Capture
) -> None:
    laptop, phone, ben = three
    lot = laptop.run_json(capsys, *MACHINE)["id"][:8]
    until(lambda: lot in phone.run_text(capsys, "book"))
    # The user cannot buy, on the phone, the offer that she listed on the laptop.
    wish = ["request", "Sewing machine", "--category", "tools/sewing", "--price", "30EUR"]
    assert lot not in phone.run_text(capsys, *wish)
    assert "your own" in phone.run_failing(capsys, 4, "propose", lot)
    assert phone.run_json(capsys, "edit", lot, "--price", "15EUR")["remaining"] == 1
    until(lambda: "15.00" in ben.run_text(capsys, "book"))
    trade = ben.run_json(capsys, "propose", lot)["id"]
    until(lambda: phone.code("trade", "show", trade) == 0)
    assert phone.run_json(capsys, "accept", trade)["legs"][0]["reserved"]
    code = until(lambda: ben.run_json(capsys, "trade", "show", trade)["code"])
    until(lambda: phone.run_json(capsys, "trade", "show", trade)["legs"][0]["committed"])
    laptop.down()
    wrong = ["handover", trade, "--code", "inch win canvas entire"]
    assert "isn't the recipient's pickup code" in phone.run_failing(capsys, 4, *wrong)
    assert phone.code("handover", trade, "--code", code) == 0
    assert "once that device is online" in capsys.readouterr().err
    assert laptop.up()[0] == 0
    until(lambda: ben.run_json(capsys, "trade", "show", trade)["state"] == "IN_CUSTODY")
    for one in three:
        assert one.run_json(capsys, "audit")["exit"] == 0


def test_the_phone_shows_the_pickup_code_for_a_request_made_on_the_laptop(
    three: Three, capsys: Capture
) -> None:
    laptop, phone, ben = three
    lot = ben.run_json(capsys, *MACHINE)["id"][:8]
    until(lambda: lot in laptop.run_text(capsys, "book"))
    trade = laptop.run_json(capsys, "propose", lot)["id"]
    until(lambda: ben.code("accept", trade) == 0)
    code = until(lambda: laptop.run_json(capsys, "trade", "show", trade)["code"])
    until(lambda: phone.code("trade", "show", trade) == 0)
    laptop.down()
    until(lambda: phone.run_json(capsys, "trade", "show", trade)["code"] == code)
    until(lambda: ben.run_json(capsys, "trade", "show", trade)["legs"][0]["committed"])
    assert ben.run_json(capsys, "handover", trade, "--code", code)["state"] == "IN_CUSTODY"
