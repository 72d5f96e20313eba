"""The search page and the form for alerts and wanted listings, on real nodes."""

from __future__ import annotations

import re
from datetime import date, datetime, timedelta

import pytest
from tests.node.web.browsers import Browser, page_text

from passby.node.cli import run
from passby.node.web.http_base import SHOWN_NEAR

pytestmark = [pytest.mark.e2e, pytest.mark.long]


def test_the_alert_form_recognises_a_commute_in_the_search_text_and_omits_it_from_the_title(
    browser_pair: tuple[Browser, Browser],
) -> None:
    """For "flour on my way to work", it explains route matching and saves "Flour"."""
    _anna, bo = browser_pair
    preview = bo.get("/look?what=flour+on+my+way+to+work")
    assert "are matched along all your routes" in page_text(preview)
    assert "Add your commute" in page_text(preview)
    assert "Add your commute" not in bo.read("/look?what=flour")
    bo.post("/look", what="flour on my way to work", who="me")
    searches = bo.read("/things?view=alerts")
    assert "Flour" in searches
    assert "on my way" not in searches


def publish(browser: Browser, *lots: tuple[str, int], currency: str = "EUR") -> str:
    """Offer one piece of each (name, price in cents), and return the last listing's ID."""
    listings = [
        {"side": "offer", "name": name, "unit": "H87", "amount": 1}
        | {"price": {"minor": minor, "per_amount": 1, "currency": currency}}
        for name, minor in lots
    ]
    return str(browser.home.post("/v1/lots", {"lots": listings})["results"][-1]["id"])


def titles(browser: Browser, path: str) -> list[str]:
    return re.findall(r'<h3><a href="/thing/\w+">(.*?)</a>', browser.get(path).page)


def test_results_are_paged_in_order_without_gaps(browser_pair: tuple[Browser, Browser]) -> None:
    anna, bo = browser_pair
    hammers = [(f"Hammer {cents}", cents) for cents in range(1, SHOWN_NEAR + 6)]
    bo.home.wait_for_offer(publish(anna, *reversed(hammers)))
    path = "/near?q=hammer&sort=price"
    assert f"{SHOWN_NEAR}+ results" in bo.read(path)
    assert titles(bo, path) + titles(bo, f"{path}&page=2") == [name for name, _ in hammers]
    assert "Next page" not in bo.read(f"{path}&page=2")
    assert titles(bo, f"{path}&min=0,03&max=0.04") == ["Hammer 3", "Hammer 4"]
    assert titles(bo, f"{path}&only=food") == []
    assert len(titles(bo, f"{path}&only=tools&only=food&sort=nonsense&page=-1")) == SHOWN_NEAR


def test_cli_search_also_corrects_typos_filters_and_sorts(
    browser_pair: tuple[Browser, Browser], capsys: pytest.CaptureFixture[str]
) -> None:
    anna, bo = browser_pair
    bo.home.wait_for_offer(publish(anna, ("Duck eggs", 300), ("Quail eggs", 500), ("Eggs", 0)))
    options = ["--only", "sale", "--sort", "price-desc", "--max-price", "5"]
    assert run(["search", "egss", *options, "--home", str(bo.home.home.path)]) == 0
    output = capsys.readouterr()
    assert "Showing results for “eggs”." in output.err
    assert re.findall(r"(?:Duck |Quail )eggs|Eggs", output.out) == ["Quail eggs", "Duck eggs"]


def test_search_price_filters_use_the_users_currency_unless_another_is_given(
    browser_pair: tuple[Browser, Browser], capsys: pytest.CaptureFixture[str]
) -> None:
    anna, bo = browser_pair
    publish(anna, ("Euro teapot", 900))
    bo.home.wait_for_offer(publish(anna, ("Swiss teapot", 500), currency="CHF"))
    assert titles(bo, "/near?q=teapot&max=10") == ["Euro teapot"]
    assert titles(bo, "/near?q=teapot&only=sale&sort=price") == ["Euro teapot", "Swiss teapot"]
    search = ["search", "teapot", "--home", str(bo.home.home.path), "--max-price", "10 CHF"]
    assert run(search) == 0
    assert re.findall(r"(?:Euro|Swiss) teapot", capsys.readouterr().out) == ["Swiss teapot"]
    assert run([*search, "--min-price", "1"]) != 0
    assert "same currency" in capsys.readouterr().err


def test_a_wanted_listing_ends_on_the_picked_day(browser_pair: tuple[Browser, Browser]) -> None:
    _anna, bo = browser_pair
    day = date.today() + timedelta(days=40)  # noqa: DTZ011 - the node has the same clock
    page = bo.get("/look?what=a+sledge&until=40+days").page
    assert re.search(f'type="date" name="until"[^>]* value="{day}"', page)
    lot = bo.post("/look", what="a sledge", until=str(day)).location.split("/")[2].split("?")[0]
    until_ms = bo.home.get(f"/v1/lots/{lot}")["until_ms"]
    assert f"{datetime.fromtimestamp(until_ms // 1000).astimezone():%F %R}" == f"{day} 23:59"
    refused = bo.post("/look", what="a sledge", until="2020-01-01")
    assert refused.status == 422
    assert "For example" not in page_text(refused)
