"""Sending questions and replies with the CLI, and what each side then sees."""

from __future__ import annotations

import pytest
from tests.node.cli.neighbours import Capture, Pair, connected_pair
from tests.polling import until

from passby.node.api import market_endpoints
from passby.node.api.client import Client
from passby.node.home.data_directory import Home

pytestmark = [pytest.mark.e2e, pytest.mark.long]

LADDER = ["offer", "Ladder", "--category", "tools/ladder", "--price", "10EUR"]
CHAIR = ["offer", "Chair", "--category", "furniture/chair", "--price", "5EUR"]


def test_chat_commands_find_a_conversation_by_listing_title_or_person_name(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    ladder = anna.run_json(capsys, *LADDER)["id"]
    anna.run_json(capsys, *CHAIR)
    until(lambda: len(bo.run_json(capsys, "book")["lots"]) == 2)
    assert "Nothing matches “spoon”" in bo.run_failing(capsys, 4, "ask", "spoon", "Is it?")
    bo.run_json(capsys, "ask", "ladder", "How wide is it?")
    until(lambda: anna.run_json(capsys, "messages")["unread"] == 1)
    assert "1 new  Bo   Ladder" in anna.run_text(capsys, "messages")
    assert "Bo: How wide is it?" in anna.run_text(capsys, "messages", "ladder")
    assert anna.run_json(capsys, "messages")["unread"] == 0
    anna.run_json(capsys, "answer", "45 cm")
    until(lambda: "Anna: 45 cm" in bo.run_text(capsys, "messages", "anna"))
    assert "Nobody is waiting" in anna.run_failing(capsys, 1, "answer", "45 cm")
    bo.run_json(capsys, "ask", "chair", "Is it oak?")
    bo.run_json(capsys, "say", "anna", "And how old?")
    said = until(lambda: anna.run_json(capsys, "messages", "chair")["messages"][1:])
    assert [one["text"] for one in said] == ["And how old?"]
    # The resulting trade continues the thread, and still accepts messages by its id.
    trade = bo.run_json(capsys, "propose", ladder)["id"]
    assert bo.run_json(capsys, "say", trade[:8], "At six?")["talk"][-1]["text"] == "At six?"
    thread = until(lambda: anna.run_json(capsys, "messages", "ladder")["messages"][2:] or None)
    assert thread[0]["about"] == trade


def test_a_price_as_the_first_message_of_a_trade_is_sent_as_plain_chat_text(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    ladder = anna.run_json(capsys, *LADDER)["id"]
    until(lambda: ladder in [lot["id"] for lot in bo.run_json(capsys, "book")["lots"]])
    bo.run_json(capsys, "propose", ladder)
    sent = bo.run_json(capsys, "say", "anna", "8", "euro")
    assert (sent["last"]["kind"], sent["last"]["text"]) == ("say", "8 euro")


def test_a_message_is_sent_even_if_the_only_listing_sells_out_during_the_command(
    tmp_path, capsys, monkeypatch
):
    with connected_pair(tmp_path, "Anna", "Bo") as (anna, bo):
        ladder = anna.run_json(capsys, *LADDER)["id"]
        until(lambda: bo.run_json(capsys, "book")["lots"])
        trade = bo.run_json(capsys, "propose", ladder)["id"]
        until(lambda: anna.run_json(capsys, "trade", "list")["trades"])
        seller, buyer = (Client(Home(person.path), "") for person in (anna, bo))
        resolve = market_endpoints.resolve_name

        def resolve_then_sell_out(*args, **query):
            response = resolve(*args, **query)
            seller.call("POST", f"/v1/trades/{trade}/accept", body={})
            until(lambda: not buyer.call("GET", "/v1/book")["lots"])
            return response

        monkeypatch.setattr(market_endpoints, "resolve_name", resolve_then_sell_out)
        sent = bo.run_json(capsys, "say", trade, "On", "my", "way")
        assert "On my way" in [message.get("text") for message in sent["talk"]]
        assert sent["state"] != "PROPOSED"


def test_a_message_goes_to_an_open_trade_rather_than_a_cancelled_one(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    lots = [
        anna.run_json(capsys, "offer", name, "--price", "5EUR")["id"] for name in ("Tent", "Wok")
    ]
    until(lambda: set(lots) <= {lot["id"] for lot in bo.run_json(capsys, "book")["lots"]})
    tent, wok = (bo.run_json(capsys, "propose", lot)["id"] for lot in lots)
    bo.run_json(capsys, "say", tent, "Is tonight okay?")
    bo.run_json(capsys, "say", wok, "Sorry, I changed my mind")
    bo.run_json(capsys, "trade", "cancel", wok, "--yes")
    assert bo.run_json(capsys, "message", "send", "anna", "I'll come at five")["name"] == "Tent"
    assert bo.run_json(capsys, "message", "send", "anna", "Sorry about the wok")["name"] == "Wok"
