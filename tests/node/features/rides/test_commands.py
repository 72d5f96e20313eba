"""`passby ride` against a real daemon: routes, what is published, and errors."""

from __future__ import annotations

import io
import sys
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest
from tests.node.cli.neighbours import Neighbour
from tests.polling import until

pytestmark = pytest.mark.e2e

WAY = ("ride", "--from", "home", "--to", "52.31,4.60")


@pytest.fixture
def ann(tmp_path: Path) -> Iterator[Neighbour]:
    neighbour = Neighbour(tmp_path / "ann", "Ann", "52.375,4.884")
    code, _, fault = neighbour.up()
    assert code == 0, fault
    yield neighbour
    neighbour.down()


def test_a_ride_publishes_listings_only_when_asked_and_dropping_it_withdraws_them(
    ann: Neighbour, capsys: pytest.CaptureFixture[str]
) -> None:
    quiet = ann.run_json(capsys, *WAY, "--capacity", "20kg", "--capacity", "200l")
    assert quiet["capacity"] == {"GRM": 20_000, "MLT": 200_000}
    assert quiet["published"] == []
    wish = ("--publish", "Eggs", "--category", "food/eggs", "--amount", "6 pieces")
    told = ann.run_json(capsys, *WAY, *wish, "--price", "2EUR")
    cells = [one["cell"] for one in told["published"]]
    assert len(cells) == len(set(cells)) >= 3
    assert {one["side"] for one in told["published"]} == {"request"}
    words = ann.run_text(capsys, "ride")
    assert "Public, signed with your device's key" in words
    assert "Exact positions stay private" in words
    offered = ann.run_json(
        capsys, *WAY, "--offer-seats", "2", "--boot", "200", "--boot-price", "5EUR"
    )
    assert [one["name"] for one in offered["published"]] == ["Seat in a car", "Room in the boot"]
    gone = ann.run_json(capsys, "ride", "--drop", told["id"])
    assert gone["taken_back"] == gone["published"] == len(cells)
    assert ann.run_json(capsys, "ride", "--drop", offered["id"])["taken_back"] == 2
    assert ann.run_json(capsys, "ride", "--drop", quiet["id"])["published"] == 0
    assert ann.run_json(capsys, "ride")["rides"] == []


def test_the_exact_location_from_a_seller_is_used_for_the_detour(
    ann: Neighbour, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    ben = Neighbour(tmp_path / "ben", "Ben", "52.375,4.890")
    assert ben.up()[0] == 0
    try:
        ben.run_json(capsys, "join", ann.run_json(capsys, "invite")["link"])
        words = ("give", "Eggs", "--category", "food/eggs", "--amount", "6 pieces")
        lot = ann.run_json(capsys, *words)["id"]
        until(lambda: ben.run_json(capsys, "book")["lots"])
        way = ("ride", "--from", "52.375,4.86", "--to", "52.375,4.91")
        (stop,) = ben.run_json(capsys, *way)["stops"]
        assert not stop["exact"]
        ben.run_json(capsys, "ride", "--ask", lot)
        until(lambda: ann.run_json(capsys, "quotes")["bids"])
        window = f"{datetime.now(UTC).date()}T00:00/P2D"
        place = ("--place", "52.37512,4.88401", "--window", window)
        ann.run_json(capsys, "quote", lot, "--lot", lot, "--price", "free", *place)
        until(lambda: ben.run_json(capsys, "quotes")["quotes"])
        assert "at 52.37512,4.88401" in ben.run_text(capsys, "quotes")
        ((stop,),) = (ride["stops"] for ride in ben.run_json(capsys, "ride")["rides"])
        assert stop["exact"]
        assert stop["likelihood"] == 1
        assert "exact" in ben.run_text(capsys, "ride")
    finally:
        ben.down()


@pytest.mark.parametrize(
    ("words", "says"),
    [
        (("ride", "--from", "home", "--to", "nowhere"), "Could not find a place"),
        (("ride", "--from", "52.3,4.9"), "needs a start and a destination"),
        (("ride", "--from", "52.3,4.9", "--to", "52.3,4.9"), "differs from its start"),
        ((*WAY, "--window", "2020-01-01/2020-01-02"), "is in the past"),
        ((*WAY, "--at", "2020-01-01 10:00"), "in the past"),
        ((*WAY, "--speed", "2000"), "between 1 and 400"),
        (("ride", "--from", "home", "--heading", "90", "--speed", "0"), "between 1 and 400"),
        (("ride", "--from", "home", "--heading", "90"), "--heading needs a speed"),
        (("ride", "--heading", "90", "--speed", "30"), "position is missing"),
        ((*WAY, "--heading", "90", "--speed", "30"), "either --to or --heading"),
        ((*WAY, "--price", "2EUR"), "--publish"),
        ((*WAY, "--seat-price", "2EUR"), "--offer-seats"),
        ((*WAY, "--boot-price", "2EUR"), "--boot"),
        ((*WAY, "--capacity", "5l", "--capacity", "2l"), "twice"),
        ((*WAY, "--follow", "--offer-seats", "1"), "--follow"),
        (("ride", "--track", __file__), "is not a valid GPS track"),
    ],
)
def test_an_invalid_ride_gives_a_one_line_error_with_advice(
    ann_once: Neighbour, capsys: pytest.CaptureFixture[str], words: tuple[str, ...], says: str
) -> None:
    assert says in ann_once.run_failing(capsys, 2, *words)


@pytest.fixture(scope="module")
def ann_once(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Neighbour]:
    neighbour = Neighbour(tmp_path_factory.mktemp("ride") / "ann", "Ann", "52.375,4.884")
    code, _, fault = neighbour.up()
    assert code == 0, fault
    yield neighbour
    neighbour.down()


def test_reading_gps_positions_from_stdin_skips_invalid_lines(
    ann_once: Neighbour, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    nonsense = ("nonsense", "", "52", "nan,4,1,20", "52,4,0001-01-01", "99,4,1,20")
    moves = ("52.37,4.95,270,30", "52.37,4.93,270,0", "52.37,4.93,270,2000", "52.37,4.92,90,31")
    lines = "\n".join((moves[0], *nonsense, *moves[1:]))
    monkeypatch.setattr(sys, "stdin", io.StringIO(lines))
    assert ann_once.code("ride", "--follow") == 0
    capsys.readouterr()
    (ride,) = ann_once.run_json(capsys, "ride")["rides"]
    assert ride["places"] == [[52.37, 4.92]]
    assert ride["heading_deg"] == 90
    fixes = (
        "lat,lon,time\n52.3700,4.9000,2026-11-22T10:00:00Z\n52.3700,4.9010,2026-11-22T10:00:10Z\n"
    )
    monkeypatch.setattr(sys, "stdin", io.StringIO(fixes))
    assert ann_once.code("ride", "--follow") == 0
    capsys.readouterr()
    (ride,) = ann_once.run_json(capsys, "ride")["rides"]
    assert ride["heading_deg"] == pytest.approx(90, abs=1)
    assert 20 < ride["speed_km_h"] < 28


def test_a_seat_offer_matches_only_the_ride_request_with_the_same_destination_and_time(
    ann: Neighbour, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    ben = Neighbour(tmp_path / "ben", "Ben", "52.375,4.890")
    assert ben.up()[0] == 0
    try:
        ben.run_json(capsys, "join", ann.run_json(capsys, "invite")["link"])
        for elsewhere in ("to Zaandam tomorrow at 9:00", "to the station tomorrow at 18:00"):
            ben.run_json(capsys, "request", "ride", *elsewhere.split())
        asked = ben.run_json(capsys, "request", "ride", "to the station tomorrow 9:00")
        words = "to the station tomorrow at 9:00, 2 seats"
        offered = ann.run_json(capsys, "ride", *words.split())
        (seats,) = offered["published"]
        until(lambda: ben.run_json(capsys, "book")["lots"])
        (match,) = ben.run_json(capsys, "matches")["matches"]
        assert (match["offer"]["id"], match["request"]["id"]) == (seats["id"], asked["id"])
        assert match["offer"]["remaining"] == 2
        assert match["offer"]["way"]["to"] == "Amsterdam"
        assert "Seat in a car: within Amsterdam" in ben.run_text(capsys, "book")
    finally:
        ben.down()
