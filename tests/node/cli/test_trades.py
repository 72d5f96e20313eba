"""Full trades through the CLI on real daemons: bid, quote, address, chat, code, rating, receipt."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from tests.node.cli.neighbours import Capture, Neighbour, Pair, join, run_in_terminal
from tests.polling import until

from passby.node.cli.trade_state_text import day

pytestmark = pytest.mark.e2e


@pytest.fixture(scope="module")
def pair(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pair]:
    folder = tmp_path_factory.mktemp("w")
    anna = Neighbour(folder / "a", "Anna", "52.375,4.884")
    bo = Neighbour(folder / "b", "Bo", "52.377,4.884")
    assert anna.code("config", "set", "place", "Lindengracht 12, bell 3") == 0
    assert anna.code("config", "set", "pay_to", "NL91 ABNA 0417 1643 00") == 0
    try:
        for one in (anna, bo):
            code, _, said = one.up()
            assert code == 0, said
        join(anna, bo)
        yield anna, bo
    finally:
        anna.down()
        bo.down()


def test_a_quoted_trade_runs_through_address_messages_rating_and_receipt(
    pair: Pair, capsys: Capture, tmp_path: Path
) -> None:
    """The buyer bids, the seller replies with a price quote, and both complete the trade."""
    anna, bo = pair
    fluid = ["offer", "Brake fluid", "--category", "fluids/brake-fluid", "--price", "4EUR"]
    lot = anna.run_json(capsys, *fluid, "--amount", "946 ml", "--per-person", "500 ml")["id"][:8]
    until(lambda: lot in bo.run_text(capsys, "book"))
    assert "per person" in bo.run_failing(capsys, 4, "propose", lot, "--amount", "946 ml")
    bo.run_json(capsys, "bid", lot, "--price", "1.20", "--amount", "473 ml")
    until(lambda: "1.20 EUR" in anna.run_text(capsys, "quotes"))
    assert f"to reply: passby trade quote {lot} --price" in anna.run_text(capsys, "quotes")
    assert "1 bid to answer: passby trade quotes" in anna.run_text(capsys, "status")
    anna.run_json(capsys, "quote", lot, "--lot", lot, "--price", "1.50", "--valid", "2 hours")
    assert "to answer" not in anna.run_text(capsys, "status")
    assert "no open bids or quotes" in anna.run_text(capsys, "quotes")
    quote = until(lambda: bo.run_json(capsys, "quotes")["quotes"])[0]
    assert "1 quote to review: passby trade quotes" in bo.run_text(capsys, "status")
    assert f"--quote {quote['id'][:8]}" in bo.run_text(capsys, "quotes")
    mark = bo.run_json(capsys, "propose", lot, "--quote", quote["id"][:8])["id"][:8]

    def confirmed() -> Any:
        found = bo.run_json(capsys, "trade", "show", mark)
        told = {said["kind"] for said in found["talk"]}
        return found if found["code"] and {"place", "payment"} <= told else None

    trade = until(confirmed)
    assert trade["legs"][0]["total_minor"] == 150
    assert trade["payments"][0]["epc"].splitlines()[7] == "EUR1.50"
    shown = bo.run_text(capsys, "trade", "show", mark)
    assert "pickup at Lindengracht 12, bell 3" in shown
    assert "NL91ABNA0417164300" in shown
    assert "only once you have the goods" in shown  # warns against giving the code before the goods
    bo.run_json(capsys, "say", mark, "I am at the gate")
    until(lambda: f"trade show {mark}" in anna.run_text(capsys, "status"))
    assert "I am at the gate" in anna.run_text(capsys, "trade", "show", mark)
    assert "waiting for your reply" not in bo.run_text(capsys, "status")
    (tmp_path / "words").write_text(trade["code"] + "\n", encoding="utf-8")
    until(lambda: anna.run_json(capsys, "trade", "show", mark)["legs"][0]["committed"])
    anna.run_json(capsys, "handover", mark, "--code-file", str(tmp_path / "words"))
    until(lambda: bo.run_json(capsys, "trade", "show", mark)["legs"][0]["handed_over"])
    same = bo.run_failing(capsys, 2, "dispute", mark, "--amount", "473 ml", "--text", "hm")
    assert "nothing to dispute" in same
    bo.run_json(capsys, "dispute", mark, "--amount", "400 ml", "--text", "Some had leaked")
    until(lambda: anna.run_json(capsys, "trade", "show", mark)["state"] == "DISPUTED")
    until(lambda: "Some had leaked" in anna.run_text(capsys, "trade", "show", mark, "--evidence"))
    assert "once it's complete" in bo.run_failing(capsys, 4, "rate", mark, "5")
    bo.run_json(capsys, "receive", mark)
    until(lambda: anna.run_json(capsys, "trade", "show", mark)["legs"][0]["disputed"] is False)
    assert anna.run_json(capsys, "receive", mark, "--money")["state"] == "SETTLED"
    until(lambda: bo.run_json(capsys, "trade", "show", mark)["state"] == "SETTLED")
    rated = run_in_terminal(bo, f"rate {mark} 5 as described", "y")
    assert "rated it 5 out of 5: as described" in rated
    assert rated.index("“Private buyer”") < rated.index("Publish this rating?")
    until(lambda: anna.run_json(capsys, "trade", "show", mark)["ratings"])
    page = tmp_path / "receipt.html"
    assert "Saved to" in bo.run_text(capsys, "trade", "receipt", mark, "--html", str(page))
    assert "one and 50/100 EUR" in page.read_text(encoding="utf-8")
    assert "closed" in anna.run_json(capsys, "close", lot)
    until(lambda: lot not in bo.run_text(capsys, "book"))
    for one in pair:
        assert one.run_json(capsys, "audit")["exit"] == 0


def test_a_trade_is_rescheduled_and_both_sides_see_who_cancelled_it(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    lot = anna.run_json(capsys, "give", "Chairs", "--category", "home/chairs")["id"][:8]
    until(lambda: lot in bo.run_text(capsys, "book"))
    mark = bo.run_json(capsys, "propose", lot)["id"][:8]
    until(lambda: mark in anna.run_text(capsys, "trade", "list"))
    assert "Bo requested Chairs" in anna.run_text(capsys, "trade", "show", mark)
    anna.run_json(capsys, "accept", mark)
    until(lambda: "Agreed: Chairs" in bo.run_text(capsys, "trade", "show", mark))
    assert "Nobody has proposed" in bo.run_failing(capsys, 2, "later", mark)
    asked = bo.run_text(capsys, "later", mark, "2 weeks", "--text", "I have a cold")
    assert "you proposed" in asked
    (day_asked,) = until(lambda: anna.run_json(capsys, "trade", "show", mark)["asked_later"])
    yes = f"passby trade reschedule {mark} {day(day_asked['until_ms'])} --home {anna.path}"
    until(lambda: f"you: {yes} (to reschedule to" in anna.run_text(capsys, "trade", "list"))
    shown = anna.run_text(capsys, "trade", "show", mark)
    assert "Bo proposed" in shown
    assert re.search(r"Can we meet .+ instead\? I have a cold", shown)
    assert f"to agree {yes}" in " ".join(shown.split())
    assert f"To agree: `{yes}`" in anna.run_failing(capsys, 4, "accept", mark)
    assert "agreed by everyone" in anna.run_text(capsys, "later", mark)
    agreed = until(lambda: bo.run_json(capsys, "trade", "show", mark)["put_off_until_ms"])
    (handover,) = bo.run_json(capsys, "trade", "show", mark)["waiting_for"]
    assert handover["by_ms"] == agreed
    # The agreed day stays in force until all parties accept another.
    bo.run_json(capsys, "later", mark, "3 weeks")
    assert bo.run_json(capsys, "trade", "show", mark)["put_off_until_ms"] == agreed
    bo.run_json(capsys, "cancel", mark, "--reason", "Found some")
    early = "by Bo, 2 weeks before the deadline"
    for one in pair:
        until(lambda one=one: early in one.run_text(capsys, "trade", "list", "--all"))
        shown = one.run_text(capsys, "trade", "show", mark)
        assert "Trade cancelled: Chairs" in shown
        assert f"cancelled {early}" in " ".join(shown.split())
        assert "Bo cancelled the trade: Found some" in shown
        until(lambda one=one: "agreed trade:" in one.run_text(capsys, "reputation", "Bo"))
        assert one.run_json(capsys, "audit")["exit"] == 0
        assert "cancelled after acceptance" in one.run_text(capsys, "audit")
    anna.run_json(capsys, "close", lot)


def test_an_offer_keeps_its_id_when_edited_paused_and_resumed(pair: Pair, capsys: Capture) -> None:
    anna, bo = pair
    eggs = ["offer", "Eggs", "--category", "food/eggs", "--amount", "12 pieces", "--price"]
    lot = anna.run_json(capsys, *eggs, "1EUR per 6 pieces")["id"][:8]
    assert "Describe the change" in anna.run_failing(capsys, 2, "edit", lot)
    until(lambda: lot in bo.run_text(capsys, "book"))
    asked = bo.run_json(capsys, "propose", lot, "--amount", "6 pieces")["id"][:8]
    until(lambda: asked in anna.run_text(capsys, "trade", "list"))
    changed = anna.run_text(capsys, "edit", lot, "--name", "Brown eggs", "--price", "1EUR each")
    price = "1.00 EUR each instead of 1.00 EUR per 6 pc"
    assert changed == f"Updated: Brown eggs instead of Eggs, {price}. ({lot})\n"
    until(lambda: f"{lot}  Brown eggs  12 pc" in bo.run_text(capsys, "book"))
    # The requester is quoted the new price, and can still be accepted at the old one.
    (quote,) = until(lambda: bo.run_json(capsys, "quotes")["quotes"])
    assert (quote["name"], quote["amount"], quote["total_minor"]) == ("Brown eggs", 6, 600)
    anna.run_json(capsys, "accept", asked)
    trade = until(lambda: (t := bo.run_json(capsys, "trade", "show", asked))["code"] and t)
    assert trade["legs"][0]["total_minor"] == 100
    assert bo.run_json(capsys, "quotes")["quotes"] == []
    until(lambda: f"{lot}  Brown eggs  6 pc" in bo.run_text(capsys, "book"))
    bo.run_json(capsys, "cancel", asked)
    until(lambda: f"{lot}  Brown eggs  12 pc" in bo.run_text(capsys, "book"))
    dozen = bo.run_json(capsys, "propose", lot, "--amount", "12 pieces")["id"][:8]
    until(lambda: dozen in anna.run_text(capsys, "trade", "list"))
    anna.run_json(capsys, "edit", lot, "--price", "2EUR each")
    (quote,) = until(lambda: bo.run_json(capsys, "quotes")["quotes"])
    taken = bo.run_json(capsys, "propose", quote["lot"], "--quote", quote["id"])["id"]
    until(lambda: bo.run_json(capsys, "trade", "show", taken)["code"])
    assert bo.run_json(capsys, "trade", "show", dozen)["state"] == "CANCELLED"
    bo.run_json(capsys, "cancel", taken)
    until(lambda: f"{lot}  Brown eggs  12 pc" in bo.run_text(capsys, "book"))
    assert "Paused until" in anna.run_text(capsys, "pause", lot, "--until", "2 weeks")
    again = f"Brown eggs. To resume: passby listing resume {lot} --home {anna.path}"
    assert again in anna.run_text(capsys, "book", "--own")
    until(lambda: lot not in bo.run_text(capsys, "book"))
    assert "Now: Brown eggs, 12 pc" in anna.run_text(capsys, "resume", lot)
    assert f"({lot})" in anna.run_text(capsys, "pause", "--all")
    assert "nothing to pause" in anna.run_text(capsys, "pause", "--all")
    assert f"({lot})" in anna.run_text(capsys, "resume", "--all")
    assert "nothing to resume" in anna.run_text(capsys, "resume", "--all")
    until(lambda: lot in bo.run_text(capsys, "book"))
    anna.run_json(capsys, "close", lot)


def test_a_wanted_listing_can_be_closed_only_by_its_owner(pair: Pair, capsys: Capture) -> None:
    anna, bo = pair
    need = ["request", "Eggs", "--category", "food/eggs", "--price", "2EUR", "--amount", "6 pieces"]
    wish = bo.run_json(capsys, *need)["id"][:8]
    until(lambda: wish in anna.run_text(capsys, "book", "--wanted"))
    assert "isn't one of your listings" in anna.run_failing(capsys, 4, "close", wish)
    assert "Closed your request for “Eggs”" in bo.run_text(capsys, "close", wish)
    until(lambda: wish not in anna.run_text(capsys, "book", "--wanted"))


def test_the_book_command_lists_the_nearest_offers_first_with_all_their_details(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    swap = ["--swap", "6 pieces of food/eggs", "--text", "Lids are tight", "--pay", "cash"]
    ride = ["--carry", "52.35,4.95", "--amount", "20kg", "--price", "1EUR per 5kg"]
    jam = anna.run_json(capsys, "offer", "Jam", "--category", "jars/jam", "--price", "free", *swap)
    van = anna.run_json(capsys, "offer", "Van", "--category", "jars/van", *ride, "--window", "9-10")
    own = bo.run_json(capsys, "give", "Jars", "--category", "jars/empty", "--per-person", "1 piece")
    want = [own["id"], jam["id"], van["id"]]
    until(lambda: len(bo.run_json(capsys, "book", "--category", "jars")["lots"]) == len(want))
    found = [lot["id"] for lot in bo.run_json(capsys, "book", "--category", "jars")["lots"]]
    assert found[0] == own["id"]  # 802 m nearer than the others, which single precision hides
    assert set(found) == set(want)
    near = bo.run_json(capsys, "book", "--category", "jars", "--radius", "500 m")["lots"]
    assert [lot["id"] for lot in near] == [own["id"]]
    lids = ["book", "--text", "lids", "--radius"]
    assert bo.run_json(capsys, *lids, "500 m")["lots"] == []
    assert [lot["id"] for lot in bo.run_json(capsys, *lids, "1 km")["lots"]] == [jam["id"]]
    listed = bo.run_text(capsys, "book", "--category", "jars")
    assert "in exchange for eggs (6 pc)" in listed
    assert "to Diemen" in listed
    assert "09:00 to 10:00" in listed
    assert "Lids are tight" in bo.run_text(capsys, "book", jam["id"][:8])
    assert "cash" in bo.run_text(capsys, "book", jam["id"][:8])
    assert "limit per person" in bo.run_text(capsys, "book", own["id"][:8])
    assert "No matching listings" in bo.run_text(capsys, "book", "--text", "no such thing")
    assert "not both" in bo.run_failing(capsys, 2, "book", jam["id"][:8], "--own")
    for one, lot in ((anna, jam), (anna, van), (bo, own)):
        one.run_json(capsys, "close", lot["id"][:8])
    until(lambda: not bo.run_json(capsys, "book", "--category", "jars")["lots"])
    assert "has ended" in bo.run_failing(capsys, 4, "book", jam["id"][:8])


def test_swaps_and_loans_are_labelled_in_listing_route_and_trade_output(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    rye = ["give", "Rye bread", "--category", "own/bread", "--swap", "6 pieces of food/eggs"]
    drill = ["offer", "Drill", "--category", "own/drill", "--price", "5EUR", "--lend", "1 day"]
    told = anna.run_text(capsys, *rye)
    assert "Rye bread, in exchange for eggs (6 pc)." in told
    assert "Drill, to borrow for 1 day, 5.00 EUR." in anna.run_text(capsys, *drill)
    until(lambda: len(bo.run_json(capsys, "book", "--category", "own")["lots"]) == 2)
    way = ["--from", "52.375,4.86", "--to", "52.375,4.91", "--category", "own"]
    beside = bo.run_text(capsys, "ride", *way)
    assert "in exchange for eggs (6 pc)" in beside
    assert "Drill, to borrow for 1 day" in beside
    (bread,) = bo.run_json(capsys, "book", "--category", "own/bread")["lots"]
    assert f'propose {bread["id"][:8]} --give "YOURS=6 pc"' in bo.run_text(
        capsys, "book", bread["id"]
    )
    eggs = bo.run_json(capsys, "give", "Eggs", "--category", "food/eggs", "--amount", "6 pieces")[
        "id"
    ]
    line = f'propose {bread["id"][:8]} --give "{eggs[:8]}=6 pc"'
    assert line in bo.run_text(capsys, "ride", *way[:4], "--category", "own/bread")
    assert line in bo.run_text(capsys, "book", bread["id"])
    trade = bo.run_json(capsys, *shlex.split(line))["id"][:8]
    until(lambda: trade in anna.run_text(capsys, "trade", "list"))
    for one in pair:
        (row,) = (
            line for line in one.run_text(capsys, "trade", "list").splitlines() if trade in line
        )
        assert "Rye bread    1 pc  6 pc of Eggs" in row
    assert f"you: passby accept {trade} --home {anna.path}" in anna.run_text(
        capsys, "trade", "list"
    )
    bo.run_json(capsys, "cancel", trade)
    until(lambda: trade not in anna.run_text(capsys, "trade", "list"))
    for lot in anna.run_json(capsys, "book", "--own", "--category", "own")["lots"]:
        anna.run_json(capsys, "close", lot["id"][:8])


def test_repeat_accepts_synonyms_of_weekly_and_handover_takes_the_code_as_arguments(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    lot = anna.run_json(capsys, "give", "Eggs", "--category", "food/eggs", "--until", "5 days")[
        "id"
    ]
    assert "won't resume" in anna.run_text(capsys, "pause", lot, "--until", "2 weeks")
    for every in ("saturday", "every week", "week", "weekly", "1 week"):
        assert "every 7 days" in anna.run_text(capsys, "repeat", lot, "--every", every)
    assert "won't resume" not in anna.run_text(capsys, "pause", lot, "--until", "2 weeks")
    anna.run_json(capsys, "resume", lot)
    until(lambda: lot[:8] in bo.run_text(capsys, "book"))
    trade = bo.run_json(capsys, "propose", lot)["id"]
    until(lambda: trade[:8] in anna.run_text(capsys, "trade", "list"))
    anna.run_json(capsys, "accept", trade)
    code = until(lambda: bo.run_json(capsys, "trade", "show", trade)["code"])
    until(lambda: anna.run_json(capsys, "trade", "show", trade)["legs"][0]["committed"])
    assert "once" in anna.run_failing(capsys, 2, "handover", trade, "lake", "--code", code)
    assert anna.run_json(capsys, "handover", trade, *code.split())["legs"][0]["handed_over"]


def test_accept_reports_that_the_trade_is_waiting_for_the_buyer(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    lot = anna.run_json(capsys, "offer", "Ladder", "--price", "10EUR")["id"]
    until(lambda: lot[:8] in bo.run_text(capsys, "book"))
    trade = bo.run_json(capsys, "propose", lot)["id"]
    until(lambda: trade[:8] in anna.run_text(capsys, "trade", "list"))
    # The buyer's node has normally confirmed by now. The second call makes that certain.
    for _ in range(2):
        accepted = anna.run_json(capsys, "accept", trade)
        assert [(step["party"], step["name"]) for step in accepted["waiting_for"]] == [
            (accepted["taker"], "Bo")
        ]
        until(lambda: anna.run_json(capsys, "trade", "show", trade)["state"] == "CONFIRMED")
    assert accepted["waiting_for"][0]["step"] == "receipt"
    # The seller must hand over first, so the text output does not mention the buyer's step.
    assert accepted["waiting_for"][0]["words"] not in anna.run_text(capsys, "accept", trade)


def test_a_proposal_to_a_blocked_neighbour_is_refused(pair: Pair, capsys: Capture) -> None:
    anna, bo = pair
    lot = anna.run_json(capsys, "give", "Jars", "--category", "own/jars")["id"][:8]
    until(lambda: lot in bo.run_text(capsys, "book"))
    told = bo.run_text(capsys, "block", "Anna")
    assert (
        f"You still vouch for this person. To withdraw that: passby neighbour vouch"
        f" {anna.run_json(capsys, 'id')['author'][:8]}" in told
    )
    assert bo.run_text(capsys, "reputation", "Anna").startswith("You have blocked Anna")
    refused = bo.run_failing(capsys, 4, "propose", lot)
    bo.run_json(capsys, *refused.split("`")[1].split()[1:4])
    assert "You have blocked" in refused
    assert "blocked" not in bo.run_text(capsys, "reputation", "Anna")
    until(lambda: lot in bo.run_text(capsys, "book"))
    anna.run_json(capsys, "close", lot)
    # After unblocking, new listings reach the other side again.
    lids = anna.run_json(capsys, "give", "Lids", "--category", "own/lids")["id"][:8]
    until(lambda: lids in bo.run_text(capsys, "book"))
    anna.run_json(capsys, "close", lids)
