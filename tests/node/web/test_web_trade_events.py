"""Each step of a trade appears on every screen of both parties, in the app and in the CLI."""

import re
import time
from contextlib import ExitStack
from functools import partial
from typing import NamedTuple
from unittest.mock import patch

import pytest
from tests.node.web.browsers import CELL, Browser, page_text
from tests.node.web.every_state import DAY_MS, listing_body, publish_listings
from tests.polling import until

from passby.node.cli import run
from passby.node.clock import machine_clock
from passby.node.home.initialize import create_home
from passby.node.lab.demo.local_cluster import LocalNode, free_ports
from passby.node.trade._model.steps import STEPS

pytestmark = pytest.mark.e2e


class Row(NamedTuple):
    """A trade step, and what the web app and the CLI must show after it.

    Attributes:
        step: its name, after "<" if the buyer takes it.
        label, cli: the status in the app and in the CLI, for both parties.
        news: a part of the other party's notification, or "" if the step does not concern them.
        home: a text on the seller's and on the buyer's home page, or "" if the trade is absent.
        price: the price in euros that both parties see.
    """

    step: str
    label: str
    cli: str
    news: str
    home: tuple[str, str]
    fields: dict = {}  # noqa: RUF012
    price: int = 40


AT_DOOR = ("Scan pickup code", "Show pickup code")
REQUEST = Row(
    "<request", "Requested", "asked", "Bo requested", ("Bo requested", "Waiting for Anna")
)
ACCEPT = Row("accept", "Awaiting pickup", "agreed", "Anna accepted your request", AT_DOOR)
HANDOVER = Row(
    "handover",
    "Picked up",
    "handed over",
    "Anna handed over",
    ("Bo owes you €40", "Is everything OK?"),
)
DISCOUNT = {"problem": "damaged", "remedy": "discount", "amount_minor": 1000}
ISSUE = Row(
    "<issue",
    "Issue reported",
    "Issue reported",
    "Discount of €10 requested",
    ("Issue reported", "From Anna"),
    DISCOUNT,
)
ON_LOAN = ("On loan", "not returned yet")
STORIES = {
    "Broom": (
        REQUEST,
        Row("cancel", "Declined", "declined", "Anna declined", ("", "Anna declined")),
        Row(
            "cancel-reason",
            "Declined",
            "declined",
            "Reason given: Too far",
            ("", "Too far"),
            {"reason": "Too far"},
        ),
    ),
    "Bucket": (
        REQUEST,
        Row("<cancel", "Cancelled", "withdrawn", "Bo withdrew", ("Bo withdrew", "")),
    ),
    "Kettle": (
        REQUEST,
        Row("close", "Declined", "declined", "no longer available", ("", "no longer available")),
    ),
    "Lamp": (
        REQUEST,
        ACCEPT,
        Row(
            "cancel", "Cancelled", "cancelled", "Anna cancelled the pickup", ("", "Anna cancelled")
        ),
    ),
    "Chair": (
        REQUEST,
        ACCEPT,
        Row(
            "<later",
            "Awaiting pickup",
            "agreed",
            "Bo suggested a new date",
            ("Bo suggested a new time", AT_DOOR[1]),
        ),
        Row("later", "Awaiting pickup", "agreed", "Anna agreed to the new date", AT_DOOR),
        Row(
            "<price",
            "Awaiting pickup",
            "agreed",
            "New price suggested: €35",
            ("Bo suggested a new price: €35", AT_DOOR[1]),
            {"amount_minor": 3500},
        ),
        Row(
            "price",
            "Awaiting pickup",
            "agreed",
            "New price accepted: €35",
            AT_DOOR,
            {"amount_minor": 3500},
            35,
        ),
        HANDOVER._replace(home=("Bo owes you €35", "Is everything OK?"), price=35),
        Row(
            "<receive",
            "Awaiting payment",
            "received",
            "Bo confirmed receiving",
            ("Bo owes you €35", "You owe Anna €35"),
            price=35,
        ),
        Row(
            "<pay",
            "Awaiting payment",
            "received",
            "I have paid",
            ("marked this as paid", "to confirm your payment"),
            price=35,
        ),
        Row("paid", "Completed", "paid", "Anna received your payment", ("", ""), price=35),
        Row(
            "refund",
            "Completed",
            "paid",
            "refunded €5",
            ("", "refunded €5"),
            {"amount_minor": 500},
            35,
        ),
        Row(
            "<say",
            "Completed",
            "paid",
            "Thanks a lot",
            ("Thanks a lot", ""),
            {"text": "Thanks a lot"},
            35,
        ),
    ),
    "Mirror": (
        REQUEST,
        ACCEPT,
        HANDOVER,
        ISSUE,
        Row(
            "decline-issue",
            "Issue reported",
            "Issue reported",
            "Discount declined",
            ("Bo owes you €40", "You owe Anna €40"),
        ),
        Row(
            "<dispute",
            "In dispute",
            "In dispute",
            "Dispute opened",
            ("Dispute opened", "From Anna"),
        ),
        Row(
            "<close-issue",
            "Awaiting payment",
            "received",
            "Issue closed",
            ("Bo owes you €40", "You owe Anna €40"),
        ),
        ISSUE,
        Row(
            "accept-issue",
            "Awaiting payment",
            "received",
            "Discount of €10 accepted",
            ("Bo owes you €30", "You owe Anna €30"),
            price=30,
        ),
        Row("paid", "Completed", "paid", "Anna received your payment", ("", ""), price=30),
    ),
    "Ladder": (
        REQUEST._replace(home=("Bo wants to borrow", "Waiting for Anna")),
        ACCEPT,
        Row("<return-date", "Awaiting pickup", "agreed", "Suggested return date", AT_DOOR),
        Row("deposit-paid", "Awaiting pickup", "agreed", "€20 marked as paid", AT_DOOR),
        HANDOVER._replace(label=ON_LOAN[0], cli=ON_LOAN[1]),
        Row(
            "<receive", *ON_LOAN, "Bo confirmed receiving", ("Bo owes you €40", "You owe Anna €40")
        ),
        Row("paid", *ON_LOAN, "Anna received your payment", ("For Bo", "From Anna")),
        Row(
            "<return",
            *["Deposit to be paid back"] * 2,
            "has been returned",
            ("Relist item", "From Anna"),
        ),
        Row(
            "putback",
            *["Deposit to be paid back"] * 2,
            "",
            ("Deposit to be paid back", "From Anna"),
        ),
        Row(
            "<deposit-returned",
            "Returned",
            "returned",
            "marked as paid back",
            ("marked as paid back", ""),
        ),
    ),
    "Plant": (
        REQUEST._replace(price=0),
        ACCEPT._replace(price=0),
        Row(
            "<collected",
            "Completed",
            "finished",
            "Marked as collected",
            ("Marked as collected", ""),
            price=0,
        ),
    ),
}


def test_the_test_scenarios_cover_every_step_that_changes_a_trade():
    covered = {row.step.lstrip("<") for story in STORIES.values() for row in story}
    assert STEPS.keys() - covered == {"check", "queue", "rate"}


@pytest.fixture(scope="module")
def browsers(tmp_path_factory):
    """Return the browsers of Anna, of Bo, and of a second device of Anna."""
    nodes = []
    with ExitStack() as stack:
        for name, port in zip(("Anna", "Bo", "Anna"), free_ports(3), strict=True):
            as_person = partial(create_home, entropy=name.encode().ljust(32))
            with patch("passby.node.lab.demo.local_cluster.create_home", as_person):
                node = LocalNode(
                    tmp_path_factory.mktemp("n") / name, name, CELL, port, machine_clock()
                )
            node.start()
            stack.callback(node.stop)
            nodes.append(node)
        for node in nodes:
            node.wait_until_up()
        nodes[1].post("/v1/join", {"address": nodes[0].get("/v1/invite")["link"]})
        nodes[2].post("/v1/join", {"address": nodes[0].get("/v1/id")["addresses"][0]})
        yield [Browser(node) for node in nodes]


def take(row, actor, other, listing, trade):
    """Perform the trade step in `row` through the API of `actor`, and return the trade's id."""
    step, fields = row.step.lstrip("<"), dict(row.fields)
    if step == "request":
        return actor.post("/v1/trades", {"lot": listing, "seen": [{"deposit_minor": 2000}]})["id"]
    if row.step in ("<later", "<return-date"):
        fields["until_ms"] = time.time_ns() // 1_000_000 + 3 * DAY_MS
    if step in ("handover", "return"):
        fields["code"] = other.get(f"/v1/trades/{trade}")[
            "code" if step == "handover" else "return_code"
        ]
    actor.post(
        f"/v1/lots/{listing}/close" if step == "close" else f"/v1/trades/{trade}/{step}", fields
    )
    return trade


def inbox_row(browser, name):
    """Return whether the inbox marks the conversation about a listing as unread, and its text."""
    answer = browser.get("/messages")
    row = re.search(
        rf'<li( class="new")?>\s*<img class="avatar"(?:(?!</li>).)*>{name}<.*?</li>',
        answer.page,
        re.DOTALL,
    )
    return bool(row[1]), page_text(answer._replace(page=row[0]))


def has_badge(browser):
    return 'Inbox <span class="count">' in browser.get("/trades").page


def check(row, browser, name, trade, cli, *, is_seller, is_notified):
    home, on_home = browser.read("/"), row.home[not is_seller]
    if on_home:
        assert on_home in home
    else:
        assert f"/trade/{trade}" not in browser.get("/").page
    is_unread, preview = inbox_row(browser, name)
    assert row.label in preview
    if is_notified:
        assert is_unread
        assert has_badge(browser)
        assert row.news in cli(browser, "notifications")
        assert row.news in browser.read("/notifications")
    line = next(
        line for line in cli(browser, "trade", "list", "--all").splitlines() if name in line
    )
    assert row.cli in line
    assert (f"{row.price}.00 EUR" if row.price else "free") in line
    heading = browser.read(f"/trade/{trade}").partition("Chat with")[0]
    assert re.search(
        f"{name}”? {f'€{row.price}' if row.price else 'Free'} .*?· {row.label}", heading
    )
    until(lambda: browser.get(f"/trade/{trade}") and not has_badge(browser))


@pytest.mark.long
@pytest.mark.parametrize("name", STORIES)
def test_each_trade_step_is_shown_to_both_parties_in_the_app_and_the_cli(browsers, capsys, name):
    def cli(browser, *arguments):
        capsys.readouterr()
        assert run([*arguments, "--home", str(browser.home.home.path)]) == 0
        return capsys.readouterr().out

    def has_arrived():
        views = [browser.home.get(f"/v1/trades/{trade}") for browser in browsers]
        news = [notice["text"] for notice in other.home.get("/v1/news")["notices"] if notice["new"]]
        entries = [[entry["id"] for entry in view["entries"]] for view in views]
        is_waiting = any(
            step["step"] in ("confirm", "commit") for view in views for step in view["waiting_for"]
        )
        return (
            row.news in " ".join(news)
            and entries[0] == entries[1] == entries[2]
            and all(view["view"]["prices_minor"] == [row.price * 100] for view in views)
            and not is_waiting
            and all(view["view"]["label"] == row.label for view in views)
        )

    (anna, bo, second), trade = browsers, None
    price = {"minor": STORIES[name][0].price * 100, "per_amount": 1, "currency": "EUR"}
    loan = {"lent_s": 7 * 86_400, "deposit_minor": 2000} if name == "Ladder" else {}
    (listing,) = publish_listings(anna.home, listing_body(name, price=price, **loan))
    bo.home.wait_for_offer(listing)
    for row in STORIES[name]:
        actor, other = (bo, anna) if row.step.startswith("<") else (anna, bo)
        trade = take(row, actor.home, other.home, listing, trade)
        until(has_arrived)
        assert second.get("/").status == 200
        assert row.label in inbox_row(second, name)[1]
        assert f" · {row.label}" in second.read(f"/trade/{trade}")
        for browser in (anna, bo):
            check(
                row,
                browser,
                name,
                trade,
                cli,
                is_seller=browser is anna,
                is_notified=browser is other and bool(row.news),
            )
