"""The main use case on five real daemons: a commuter buys leftover brake fluid on her route."""

from __future__ import annotations

import csv
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.node.founding_story import (
    ADDRESS,
    DRIVE,
    Cast,
    departure,
    invite,
    notifications,
    peer_names,
    restart,
    running_cast,
)
from tests.node.web.browsers import Browser

from passby.node.cli import run
from passby.node.lab.demo.local_cluster import LocalNode, wait_for

pytestmark = pytest.mark.e2e


class Terminal:
    """Runs commands for one user and returns what they print."""

    def __init__(self, node: LocalNode, capsys: pytest.CaptureFixture[str]) -> None:
        self.node = node
        self._capsys = capsys

    def __call__(self, line: str, exit_code: int = 0) -> str:
        self._capsys.readouterr()
        home = [] if "--home" in line else ["--home", str(self.node.home.path)]
        actual = run([*shlex.split(line), *home])
        output = "".join(self._capsys.readouterr())
        assert actual == exit_code, output
        return output

    def until(self, line: str, text: str) -> str:
        """Repeat a command until it prints `text`, and return that output."""
        outputs = [""]

        def has_text() -> bool:
            outputs[0] = self(line)
            return text in outputs[0]

        try:
            wait_for(f"“{text}” in `passby {line}`", has_text)
        except Exception as error:
            error.add_note(outputs[0])
            raise
        return outputs[0]

    def paste(self, output: str, command: str) -> str:
        """Run the first `passby COMMAND ...` line that `output` suggests, and return its output."""
        hint = re.search(f"passby ({command} .*)", output)
        assert hint, output
        return self(hint[1])


@pytest.fixture
def cast(tmp_path: Path) -> Iterator[Cast]:
    with running_cast(tmp_path) as running:
        yield running


def test_a_commuter_finds_and_buys_leftover_brake_fluid_along_her_route(
    cast: Cast, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    volt, sam, nina, hugo, dana = (Terminal(node, capsys) for node in cast)
    _register_the_bottle(volt, sam, tmp_path / "codes.csv")
    nina("garage add Volvo V70 2009")
    _save_the_commute(dana, hugo)
    _list_half_of_the_bottle(sam)
    nina.until("news", "which fits your Volvo V70 2009")
    news = _notify_the_driver_once(dana)
    _pick_up(dana, sam, news)
    _subscribe_to_refills(dana, volt, hugo)
    for user in (dana, sam, volt):
        report = user.node.audit()
        assert (report["exit"], report["findings"]) == (0, [])


def _register_the_bottle(volt: Terminal, sam: Terminal, codes: Path) -> None:
    volt(f"maker mint 10 bottles of 946 ml DOT 5.1 brake fluid --out {codes}")
    with codes.open(newline="") as file:
        sam(f"thing add {next(csv.DictReader(file))['code']}")
    sam("thing open brake fluid")
    sam(f"config set place '{ADDRESS}'")


def _save_the_commute(dana: Terminal, hugo: Terminal) -> None:
    dana(f"join {invite(hugo.node)}")
    dana("garage add Volvo V70 2012")
    dana("wish save DOT 5.1 brake fluid")
    assert peer_names(dana.node) == {"Hugo"}
    assert "Sam" not in peer_names(hugo.node)
    dana(f"route add --from home --to Utrecht --days daily --at {departure()}")
    dana.until("peers", "Nina")


def _list_half_of_the_bottle(sam: Terminal) -> None:
    words = "half of the brake fluid for Volvo V70, expires in five weeks, cost 12 euro new"
    suggestion = sam(f"thing offer {words}", exit_code=2)
    assert "Suggested price: 6.00 EUR, falling to 2.40 EUR" in suggestion
    assert sam.node.get("/v1/book", own=1)["lots"] == []
    assert "473 ml, 6.00 EUR" in sam.paste(suggestion, "item offer")


def _notify_the_driver_once(dana: Terminal) -> str:
    """Assert that the driver is notified of the offer only once, and return the CLI output."""
    news = dana.until("news", "On your way")
    offer = "“DOT 5.1 brake fluid.*”, €6"
    assert re.search(rf"{offer}, estimated \d min detour, .* at about \d", news)
    first = notifications(dana.node, "brake fluid")
    restart(dana.node)
    for latitude, longitude in DRIVE:
        ahead = dana(f"position report {latitude},{longitude} --heading 135 --speed 80")
        assert re.search("On your way: DOT 5.1 brake fluid.*, 473 ml, 6.00 EUR, Sam", ahead)
    dana("position clear")
    assert len(first) == 1
    assert notifications(dana.node, "brake fluid") == first
    return news


def _pick_up(dana: Terminal, sam: Terminal, news: str) -> None:
    (pickup,) = dana.node.get("/v1/pickups")["pickups"]
    pages = [
        Browser(dana.node).read(path) for path in ("/", f"/routes/pickups/{pickup['lot']['id']}")
    ]
    requested = dana.paste(news, "route request")
    assert "Requested" in requested
    for shown in (*pages, requested):
        assert "Only the seller sees your name and the price you agree on." in shown
    assert "directions" not in dana("trade show brake fluid")
    sam.paste(sam.until("news", "passby accept"), "accept")
    trade = dana.until("trade show brake fluid", "directions")
    assert re.search(r"directions +https://\S+Norbruislaan", trade)
    (code,) = re.findall(r"your pickup code +(.+)", trade)
    sam.until("trade show brake fluid", "CONFIRMED")
    sam(f"handover brake fluid --code '{code}'")
    dana.until("trade show brake fluid", "IN_CUSTODY")
    dana("receive brake fluid")
    sam.until("trade show brake fluid", "DELIVERED")
    dana.until("thing list", "brake fluid")
    history = dana("thing show brake fluid")
    for fact in ("473 ml", "Volt", "opened", "confirmed that serial number 1 exists"):
        assert fact.casefold() in history.casefold(), history
    sam.until("thing show brake fluid", "473 ml")


def _subscribe_to_refills(dana: Terminal, volt: Terminal, hugo: Terminal) -> None:
    dana("thing measure Volvo 128,000 km")
    volt("maker refill brake fluid for 19.90 euro every 15000 km")
    offer = dana.until("news", "Volt offers refills")
    assert "Volvo V70 2012 reaches 143000 km" in dana.paste(offer, "item refill subscribe")
    hugo("offer 400 ml DOT 5.1 brake fluid for 3 euro")
    wait_for("both sources", lambda: len(dana.node.get("/v1/refills")["refills"][0]["sources"]) > 1)
    assert notifications(dana.node, "Time for a refill") == []
    dana("thing measure Volvo 143,000 km")
    due = dana.until("news", "Time for a refill")
    assert "Hugo has 400 ml spare for €3. Volt sells 946 ml for €19.90." in due
