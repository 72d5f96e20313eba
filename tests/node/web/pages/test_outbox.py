"""A queued message is sent once, however often the browser submits it."""

from __future__ import annotations

import json
import re
from secrets import token_hex

import pytest
from tests.node.web.browsers import Browser, publish_listing
from tests.node.web.http_client import PageResponse

from passby.node.lab.demo.local_cluster import wait_for

pytestmark = pytest.mark.e2e


def _send(browser: Browser, **fields: str) -> PageResponse:
    (session,) = re.findall(r'"passby-session" data-id="(\w+)"', browser.get("/sign-out").page)
    return browser.post("/outbox", **{"session": session, "id": token_hex(16), **fields})


def _texts(browser: Browser, chat: str) -> list[str]:
    thread = browser.home.get(f"/v1/threads/{chat.rpartition('/')[2]}")
    return [message["text"] for message in thread["messages"] if message["text"]]


def test_queued_messages_are_deduplicated_by_id_and_not_by_text(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    lot = publish_listing(anna, name="Ladder")
    bo.home.wait_for_offer(lot)
    question = {"id": token_hex(16), "to": f"/thing/{lot}/question", "text": "How long?"}
    (chat,) = {json.loads(_send(bo, **question).page)["chat"] for _ in range(2)}
    reply = {"id": token_hex(16), "to": chat, "text": "How long?"}
    assert _send(bo, **reply).status == 200
    # The chat's subject changes from the listing to the trade between the two attempts.
    bo.home.post("/v1/trades", {"lot": lot})
    assert _send(bo, **reply).status == 200
    assert _texts(bo, chat) == ["How long?"] * 2
    (thread,) = wait_for("the chat", lambda: anna.home.get("/v1/threads")["threads"])
    wait_for("both messages", lambda: _texts(anna, thread["id"]) == ["How long?"] * 2)


def test_messages_that_cannot_be_sent_are_refused_with_a_reason(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    lot = publish_listing(anna, name="Violin")
    bo.home.wait_for_offer(lot)
    valid = {"to": f"/thing/{lot}/question", "text": "Hello"}
    for wrong in ({"id": ""}, {"text": " "}, {"to": "/node"}, {"to": f"/trade/{'0' * 64}/say"}):
        refused = _send(bo, **valid | wrong)
        assert refused.status == 422, wrong
        assert json.loads(refused.page)["error"]
    assert _send(bo, **valid, session="another").status == 401
    assert _send(Browser(bo.home, "door"), **valid).status == 422
    assert _send(Browser(bo.home, "look"), **valid).status == 403
    assert "Hello" not in str(bo.home.get("/v1/threads"))
