"""Requesting several listings as one bundle, including changed or invalid selections."""

import html
import re

import pytest
from tests.node.web.browsers import page_text, publish_listing
from tests.polling import until

from passby.node.cli import run

pytestmark = pytest.mark.e2e
PRICE = {"minor": 500, "per_amount": 1, "currency": "EUR"}


def review(author, buyer, *lots):
    """Return the page on which the buyer checks a bundle of listings before requesting it."""
    for lot in lots:
        buyer.home.wait_for_offer(lot)
    return buyer.get(f"/bundle/{author}/review", **{f"item-{lot}": "on" for lot in lots})


def key_of(person):
    return person.home.get("/v1/id")["author"]


def submit(buyer, answer):
    form = answer.page[answer.page.index('method="post" action="/bundle') :]
    fields = re.findall(r'type="hidden" name="(\w+)" value="([^"]*)"', form)
    action = re.findall('action="([^"]*)"', form)[0]
    return buyer.post(html.unescape(action), **{name: html.unescape(text) for name, text in fields})


@pytest.mark.parametrize(
    ("command", "warning", "total"),
    [(("remove",), "“Desk” is no longer available.", 5), (("edit", "--price", "9EUR"), "Desk", 14)],
)
def test_a_multi_item_request_is_not_sent_if_an_item_changes_before_confirmation(
    browser_pair, command, warning, total
):
    anna, bo = browser_pair
    lamp, desk = (publish_listing(anna, name=name, price=PRICE) for name in ("Lamp", "Desk"))
    page, before = review(key_of(anna), bo, lamp, desk), len(bo.home.get("/v1/trades")["trades"])
    assert anna.home.run_command("listing", command[0], desk, *command[1:]).returncode == 0
    path = re.findall('action="(/bundle[^"]*)"', html.unescape(page.page))[0]
    until(lambda: f"Total €{total} " in bo.read(path))
    refused = submit(bo, page)
    assert warning in page_text(refused)
    assert len(bo.home.get("/v1/trades")["trades"]) == before
    sent = submit(bo, refused)
    assert f"€{total}" in bo.read(sent.location)
    assert submit(bo, refused).location == sent.location


def test_too_many_items_and_separate_pickup_times_are_refused(browser_pair):
    anna, bo = browser_pair
    lots = [publish_listing(anna, name=f"Book {number}") for number in range(7)]
    assert "Choose up to 6 items." in page_text(review(key_of(anna), bo, *lots))
    soon_ms = anna.home.get(f"/v1/lots/{lots[0]}")["at_ms"] + 3_600_000
    windows = [
        {"from_ms": at_ms, "until_ms": at_ms + 3_600_000} for at_ms in (soon_ms, soon_ms + 10**7)
    ]
    lots = [publish_listing(anna, name="Cake", window=window) for window in windows]
    assert "different pickup times" in page_text(review(key_of(anna), bo, *lots))


def test_cli_output_for_a_bundle_shows_every_item_and_the_total_price(browser_pair, capsys):
    anna, bo = browser_pair
    lots = [publish_listing(anna, name=name, price=PRICE) for name in ("Kettle", "Toaster")]
    trade = submit(bo, review(key_of(anna), bo, *lots)).location.rpartition("/")[2]

    def lines(user, *arguments):
        assert run([*arguments, "--home", str(user.home.home.path)]) == 0
        output = capsys.readouterr().out
        return [line for line in output.splitlines() if "Kettle" in line]

    until(lambda: trade in str(anna.home.get("/v1/trades")))
    for user, *arguments in (
        (anna, "trade", "list"),
        (anna, "accept", trade),
        (bo, "trade", "list"),
        (bo, "trade", "show", trade),
    ):
        assert re.search(r"Toaster.* 10\.00 EUR", lines(user, *arguments)[0]), arguments
    until(lambda: bo.home.get(f"/v1/trades/{trade}")["code"])
    assert all("Toaster" in line for line in lines(bo, "notifications") if "Anna:" in line)
    assert "Kettle + Toaster" in lines(bo, "trade", "remind", trade)[0]
    code = bo.home.get(f"/v1/trades/{trade}")["code"].split()
    assert "Toaster to Bo for 10.00 EUR" in lines(anna, "handover", trade, *code)[0]
    assert "10.00 EUR for “Kettle + Toaster”" in lines(anna, "trade", "remind", trade)[0]


def test_after_a_bundles_pickup_the_buyer_sees_the_issue_link_and_one_review_covers_all_items(
    browser_pair,
):
    anna, bo = browser_pair
    lots = [publish_listing(anna, name=name) for name in ("Vase", "Rug")]
    path = submit(bo, review(key_of(anna), bo, *lots)).location
    until(lambda: "Accept Bo’s request?" in anna.read(path))
    assert anna.post(f"{path}/yes").status == 303
    until(lambda: "Show Anna your pickup code" in bo.read(path))
    assert "I have an issue" not in bo.read(path)
    code = " ".join(re.findall(r"<b>(\w+)</b>", bo.get(f"{path}/words").page))
    anna.home.wait_for_state(path.rpartition("/")[2], "CONFIRMED")
    assert anna.post(f"{path}/hand-over", code=code).status == 303
    until(lambda: "I have an issue Tell Anna which item" in bo.read(path))
    assert bo.post(f"{path}/received").status == 303
    assert bo.post(f"{path}/rate", stars="5").status == 303
    until(lambda: re.search(r"★ (Vase \+ Rug|Rug \+ Vase)", anna.read("/profile")))
