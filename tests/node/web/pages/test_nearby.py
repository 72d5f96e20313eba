"""The search page and the form for alerts and wanted listings, on real nodes."""

from __future__ import annotations

import re

import pytest
from tests.node.web.browsers import Browser, words

from passby.node.cli import run
from passby.node.web.http_base import SHOWN_NEAR

pytestmark = pytest.mark.e2e


def test_on_my_way_is_explained_and_is_not_part_of_the_title(both: tuple[Browser, Browser]) -> None:
    _anna, bo = both
    preview = bo.get("/look?what=flour+on+my+way+to+work")
    assert "are matched along all your routes" in words(preview)
    assert "Add your commute" in words(preview)
    assert "Add your commute" not in bo.read("/look?what=flour")
    bo.post("/look", what="flour on my way to work", who="me")
    searches = bo.read("/things?view=alerts")
    assert "Flour" in searches
    assert "on my way" not in searches


def publish(browser: Browser, *lots: tuple[str, int]) -> str:
    """Offer one piece of each (name, price in cents), and return the last listing's ID."""
    listings = [
        {"side": "offer", "name": name, "unit": "H87", "amount": 1}
        | {"price": {"minor": minor, "per_amount": 1, "currency": "EUR"}}
        for name, minor in lots
    ]
    return str(browser.home.post("/v1/lots", {"lots": listings})["results"][-1]["id"])


def titles(browser: Browser, path: str) -> list[str]:
    return re.findall(r'<h3><a href="/thing/\w+">(.*?)</a>', browser.get(path).page)


def test_results_are_paged_in_order_without_gaps(both: tuple[Browser, Browser]) -> None:
    anna, bo = both
    hammers = [(f"Hammer {cents}", cents) for cents in range(1, SHOWN_NEAR + 6)]
    bo.home.wait_for_offer(publish(anna, *reversed(hammers)))
    path = "/near?q=hammer&sort=price"
    assert f"{SHOWN_NEAR}+ results" in bo.read(path)
    assert titles(bo, path) + titles(bo, f"{path}&page=2") == [name for name, _ in hammers]
    assert "Next page" not in bo.read(f"{path}&page=2")
    assert titles(bo, f"{path}&min=0,03&max=0.04") == ["Hammer 3", "Hammer 4"]
    assert titles(bo, f"{path}&only=food") == []
    assert len(titles(bo, f"{path}&only=tools&only=food&sort=nonsense&page=-1")) == SHOWN_NEAR


def test_the_command_line_shares_the_search(
    both: tuple[Browser, Browser], capsys: pytest.CaptureFixture[str]
) -> None:
    anna, bo = both
    bo.home.wait_for_offer(publish(anna, ("Duck eggs", 300), ("Quail eggs", 500), ("Eggs", 0)))
    options = ["--only", "sale", "--sort", "price-desc", "--max-price", "5"]
    assert run(["search", "egss", *options, "--home", str(bo.home.home.path)]) == 0
    output = capsys.readouterr()
    assert "Showing results for “eggs”." in output.err
    assert re.findall(r"(?:Duck |Quail )eggs|Eggs", output.out) == ["Quail eggs", "Duck eggs"]
