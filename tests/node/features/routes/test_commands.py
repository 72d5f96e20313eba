"""The `route` commands, and the sentences that lead to them, against one real daemon."""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest
from tests.node.cli.neighbours import Neighbour, cli_error_lines, cli_output, run_in_terminal

from passby.node.cli.root_group import run
from passby.node.parsing.times import local_zone

pytestmark = pytest.mark.e2e

Capture = pytest.CaptureFixture[str]
WORKDAYS = [0, 1, 2, 3, 4]


@pytest.fixture(scope="module")
def daemon(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Neighbour]:
    neighbour = Neighbour(tmp_path_factory.mktemp("routes") / "lotte", "Lotte", "52.375,4.884")
    code, _, error = neighbour.up()
    assert code == 0, error
    yield neighbour
    neighbour.down()


@pytest.fixture
def lotte(daemon: Neighbour, capsys: Capture) -> Iterator[Neighbour]:
    """Yield the node, and afterwards delete everything that the test saved or published."""
    yield daemon
    for route in routes(daemon, capsys):
        daemon.run_json(capsys, "route", "remove", route["id"])
    for ride in daemon.run_json(capsys, "ride")["rides"]:
        daemon.run_json(capsys, "ride", "--drop", ride["id"])
    for search in daemon.run_json(capsys, "wish", "list")["wishes"]:
        daemon.run_json(capsys, "wish", "drop", search["id"])
    for lot in public(daemon, capsys):
        daemon.run_json(capsys, "close", lot["id"])


def routes(node: Neighbour, capsys: Capture) -> Any:
    return node.run_json(capsys, "route", "list")["routes"]


def public(node: Neighbour, capsys: Capture) -> Any:
    books = (node.run_json(capsys, "book", "--own", *side) for side in ((), ("--wanted",)))
    return list({lot["id"]: lot for book in books for lot in book["lots"]}.values())


def printed(node: Neighbour, capsys: Capture, line: str) -> str:
    """Run a CLI command line, assert that it succeeds, and return stderr followed by stdout."""
    capsys.readouterr()
    assert run([*line.split(), "--home", str(node.path)]) == 0
    output = capsys.readouterr()
    return output.err + output.out


def paste_hint(text: str, label: str) -> None:
    line = next(line for line in text.splitlines() if label in line)
    assert run(shlex.split(line.partition(": passby ")[2])) == 0


def test_a_route_can_be_added_listed_and_removed(lotte: Neighbour, capsys: Capture) -> None:
    paste_hint(cli_output(lotte, capsys, "route"), "You have no routes")
    for line in ("route list", "routes", "my routes", "ride", "commute"):
        shown = cli_output(lotte, capsys, line)
        assert "home → Utrecht" in shown, line
        assert "Monday to Friday at 07:30, back at 17:15" in shown, line
    assert "Nothing that you are looking for" in cli_output(lotte, capsys, "route pickups")
    assert "No such listing on your way" in cli_error_lines(lotte, capsys, "route request flour")[0]
    cli_output(lotte, capsys, "route remove Utrecht")
    assert routes(lotte, capsys) == []


def test_route_publish_creates_requests_and_prints_a_command_that_withdraws_them(
    lotte: Neighbour, capsys: Capture
) -> None:
    cli_output(lotte, capsys, "route add to Haarlem daily at 7:30")
    shown = printed(lotte, capsys, "route publish brake fluid")
    assert {(lot["side"], lot["name"]) for lot in public(lotte, capsys)} == {
        ("request", "brake fluid")
    }
    paste_hint(shown, "To withdraw")
    assert public(lotte, capsys) == []


@pytest.mark.parametrize(
    ("line", "weekdays", "minute", "vehicle"),
    [
        ("I drive to work in Diemen every weekday at 8", WORKDAYS, 480, "car"),
        ("commute from home to Diemen every weekday at 8", WORKDAYS, 480, "car"),
        ("commute add --to Diemen --at 7:30 --by bicycle", WORKDAYS, 450, "bicycle"),
        ("I cycle to Diemen on Tuesdays --at 9:00", [1], 540, "bicycle"),
        ("ride to Diemen on Sundays --at 9:30", [6], 570, "car"),
        ("ich fahre jeden Werktag um 8 nach Diemen", WORKDAYS, 480, "car"),
        ("jeden Freitag fahre ich um 7 Uhr zur Arbeit nach Diemen", [4], 420, "car"),
    ],
)
def test_a_sentence_about_a_recurring_journey_saves_a_route_and_publishes_nothing(
    lotte: Neighbour, capsys: Capture, line: str, weekdays: list[int], minute: int, vehicle: str
) -> None:
    cli_output(lotte, capsys, line)
    (route,) = routes(lotte, capsys)
    assert route["name"] == "home → Diemen"
    assert (route["weekdays"], route["depart_minute"]) == (weekdays, minute)
    assert route["vehicle"] == vehicle
    assert public(lotte, capsys) == []


@pytest.mark.parametrize(
    "line",
    [
        "ride to Utrecht tomorrow 14:00",
        "heading to Haarlem tomorrow at 3pm",
        "I drive to Utrecht tomorrow at 10am with 2 people",
    ],
)
def test_a_one_off_ride_publishes_nothing_until_the_user_offers_a_seat(
    lotte: Neighbour, capsys: Capture, line: str
) -> None:
    shown = printed(lotte, capsys, line)
    assert len(lotte.run_json(capsys, "ride")["rides"]) == 1
    assert routes(lotte, capsys) == public(lotte, capsys) == []
    paste_hint(shown, "To offer a seat")
    assert [lot["remaining"] for lot in public(lotte, capsys)] == [1]


def test_recurring_seats_are_offered_for_the_next_departure(
    lotte: Neighbour, capsys: Capture
) -> None:
    line = "ride offer to Utrecht every weekday 7:15, 2 seats, 3 euro each"
    assert "only the next departure" in printed(lotte, capsys, line)
    (lot,) = public(lotte, capsys)
    assert (lot["remaining"], lot["price"]["minor"]) == (2, 300)
    (ride,) = lotte.run_json(capsys, "ride")["rides"]
    departure = datetime.fromtimestamp(ride["from_ms"] / 1000, local_zone())
    assert (departure.hour, departure.minute) == (7, 15)
    assert departure.weekday() in WORKDAYS


@pytest.mark.parametrize("days", ["every other Monday at 7:15", "every weekday"])
def test_seats_without_a_clear_departure_are_refused(
    lotte: Neighbour, capsys: Capture, days: str
) -> None:
    cli_error_lines(lotte, capsys, f"ride to Utrecht {days}, 2 seats")
    assert public(lotte, capsys) == []


def test_the_cli_asks_for_confirmation_before_publishing_seats_on_a_ride(
    lotte: Neighbour, capsys: Capture
) -> None:
    line = "ride to Utrecht tomorrow 14:00, 2 seats"
    with pytest.raises(AssertionError, match=r"(?s)Seat in a car.*2 seats.*Publish this ride\?"):
        run_in_terminal(lotte, line, "n")  # raises because the exit code is not 0
    assert public(lotte, capsys) == []
    run_in_terminal(lotte, line, "y")
    assert [lot["remaining"] for lot in public(lotte, capsys)] == [2]


def test_the_commute_command_treats_a_file_name_as_a_gps_track_and_not_as_a_route(
    lotte: Neighbour, capsys: Capture, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    track = tmp_path / "home to work.csv"
    fixes = (f"52.37,{4.88 + step / 100},2026-11-23T08:0{step}:00Z" for step in range(9))
    track.write_text("\n".join(("lat,lon,time", *fixes)))
    monkeypatch.chdir(tmp_path)
    assert lotte.run_json(capsys, "commute", track.name)["commutes"] == []
    assert routes(lotte, capsys) == []


@pytest.mark.parametrize(
    "line",
    [
        "flour on my way to work",
        "wish save flour on the way home",
        "tell me when someone has flour on my way to work",
        "notify me about flour along my route",
        "sag mir Bescheid wenn es flour auf dem Weg zur Arbeit gibt",
    ],
)
def test_asking_for_an_item_on_my_way_saves_a_search_and_publishes_nothing(
    lotte: Neighbour, capsys: Capture, line: str
) -> None:
    shown = printed(lotte, capsys, line)
    assert "matched along all your routes" in shown
    assert "passby route add" in shown
    (search,) = lotte.run_json(capsys, "wish", "list")["wishes"]
    assert search["lot"]["name"] == "flour"
    assert public(lotte, capsys) == []


def test_a_request_title_keeps_the_product_grade_but_omits_the_phrase_on_my_way_home(
    lotte: Neighbour, capsys: Capture
) -> None:
    cli_output(lotte, capsys, "I need DOT 5.1 brake fluid on my way home")
    (lot,) = public(lotte, capsys)
    assert (lot["name"], lot["remaining"]) == ("DOT 5.1 brake fluid", 1)


def test_route_add_accepts_two_place_names_without_from_and_to(
    lotte: Neighbour, capsys: Capture
) -> None:
    assert "Destination" in cli_error_lines(lotte, capsys, "route add Den Haag --at 8")[0]
    cli_output(lotte, capsys, "route add Den Haag Utrecht --at 8")
    (route,) = routes(lotte, capsys)
    assert [round(place["longitude"], 1) for place in route["places"]] == [4.3, 5.1]


def test_edit_changes_only_the_given_options(lotte: Neighbour, capsys: Capture) -> None:
    cli_output(lotte, capsys, "route add --to Utrecht --via Breukelen --at 7:30 --duration 60")
    (saved,) = routes(lotte, capsys)
    cli_output(lotte, capsys, "route edit Utrecht --days tue,fri --back 5:30 --detour 0")
    changes = {"weekdays": [1, 4], "return_minute": 17 * 60 + 30, "limit_s": 0}
    assert routes(lotte, capsys) == [saved | changes]
    cli_output(lotte, capsys, "route edit Utrecht --to Haarlem --no-via --no-back")
    (edited,) = routes(lotte, capsys)
    assert (edited["id"], len(edited["places"]), edited["return_minute"]) == (saved["id"], 2, None)
    assert "Haarlem" in edited["name"]
    assert edited["duration_s"] < saved["duration_s"]
    assert "Nothing to change." in cli_error_lines(lotte, capsys, "route edit Haarlem")[0]


def test_a_commute_mentioned_in_the_text_of_a_listing_is_not_published(
    lotte: Neighbour, capsys: Capture
) -> None:
    route = "I drive from Landshut to Munich every weekday at 7:30 and back at 5pm"
    for line in (f"wish I need engine oil, {route}", f"request engine oil. {route}"):
        shown = printed(lotte, capsys, line)
        assert "is not part of the title and was not saved" in shown
        assert "passby route add" in shown
    assert run(["sell", f"sofa, 20 euro, {route}", "--home", str(lotte.path)]) != 0
    assert "looks like your route" in capsys.readouterr().err
    (search,) = lotte.run_json(capsys, "wish", "list")["wishes"]
    (request,) = public(lotte, capsys)
    assert search["lot"]["name"] == request["name"] == "engine oil"
    assert not request["text"]


@pytest.mark.parametrize("command", ["commute", "route add"])
def test_adding_a_route_without_waypoints_warns_that_a_straight_line_is_assumed(
    lotte: Neighbour, capsys: Capture, command: str
) -> None:
    line = f"{command} from Haarlem to Utrecht every weekday at 7:30"
    shown = printed(lotte, capsys, line)
    assert "straight line" in shown
    hint = shown[shown.index("route edit") :].partition("TOWN")[0]
    assert "Leiden" in printed(lotte, capsys, f"{hint} Leiden")
    assert "--via TOWN" not in printed(lotte, capsys, f"{line} --via Gouda")


@pytest.mark.parametrize(
    ("times", "back"),
    [
        ("--at 18:00 --back 6:30", "06:30 the next day"),
        ("at 18:00, back at 7:30", "07:30 the next day"),
        ("at 18 Uhr --back 6:30", "06:30 the next day"),
        ("--at 14:00 --back 5:30", "17:30"),
        ("--at 15:30 --back 9:30", "21:30"),
        ("--at 14:00 --back 5:30 --duration 180", "05:30 the next day"),
        ("--at 18:00 --back 19:00", "19:00"),
        ("--at 2pm --back 6:30", "18:30"),
        ("--at 14:00 --back 6", "18:00"),
        ("--at 4pm --back 5", "17:00"),
    ],
)
def test_an_ambiguous_return_time_is_read_as_pm_if_that_leaves_time_at_the_destination(
    lotte: Neighbour, capsys: Capture, times: str, back: str
) -> None:
    assert f"back at {back}\n" in printed(lotte, capsys, f"route add to Utrecht {times}")


def test_route_edit_uses_the_new_vehicle_to_decide_whether_a_return_time_is_am_or_pm(
    lotte: Neighbour, capsys: Capture
) -> None:
    printed(lotte, capsys, "route add to Gouda --at 14:00")
    edit = "route edit Gouda --back 5:30"
    assert "back at 17:30" in printed(lotte, capsys, edit)
    assert "back at 05:30 the next day" in printed(lotte, capsys, f"{edit} --by bicycle")


def test_route_add_warns_if_a_postcode_resolves_only_to_the_centre_of_a_large_district(
    lotte: Neighbour, capsys: Capture
) -> None:
    shown = printed(lotte, capsys, "route add --from Leeds --to YO231NA --at 7:30")
    assert "only the middle of a large postcode district" in shown
