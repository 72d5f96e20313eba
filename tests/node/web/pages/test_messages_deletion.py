"""Deleting a chat, in the app and on the command line."""

import base64
from contextlib import suppress
from pathlib import Path

import pytest
from tests.node.web.browsers import publish_listing

from passby.node.cli import run
from passby.node.lab.demo.local_cluster import wait_for

pytestmark = pytest.mark.e2e


def chats(browser):
    return {thread["name"]: thread["id"] for thread in browser.home.get("/v1/threads")["threads"]}


def ask(anna, bo, item, text):
    lot = publish_listing(anna, name=item)
    bo.home.wait_for_offer(lot)
    bo.home.post("/v1/questions", {"lot": lot, "text": text})
    return wait_for("the chat", lambda: chats(anna).get(item))


def is_on_disk(browser, text):
    """Search all files for the text, and for its base64 form at each alignment."""
    forms = [text.encode(), *(base64.b64encode(text.encode()[skip:])[:24] for skip in range(3))]
    for path in filter(Path.is_file, browser.home.home.path.rglob("*")):
        with suppress(FileNotFoundError):
            if any(map(path.read_bytes().__contains__, forms)):
                return True
    return False


def test_a_deleted_chat_leaves_no_text_on_disk(browser_pair):
    anna, bo = browser_pair
    secret = "The key is under the flowerpot"
    path = f"/messages/{ask(anna, bo, 'Harp', secret)}"
    wait_for("the saved message", lambda: is_on_disk(anna, secret))
    assert f'href="{path}/delete"' in anna.get(path).page
    assert "keeps their copy" in anna.get(f"{path}/delete").page
    anna.post(f"{path}/delete")
    assert "Harp" not in chats(anna)
    assert "Harp" in chats(bo)
    wait_for("the erasure", lambda: not is_on_disk(anna, secret))


def test_message_delete_requires_confirmation_and_an_unambiguous_chat(browser_pair, capsys):
    anna, bo = browser_pair
    for item in ("Oak table", "Oak bench"):
        ask(anna, bo, item, "How wide is it?")
    home = ["--home", str(anna.home.home.path)]
    other_name = anna.home.get("/v1/threads")["threads"][0]["other_name"]
    assert run(["message", "list", other_name, *home]) == 0
    assert f"about “Oak table”: passby message list {chats(anna)['Oak table'][:8]}" in (
        capsys.readouterr().err
    )
    assert run(["message", "delete", other_name, "--yes", *home]) == 2
    choices = capsys.readouterr().err
    for item in ("Oak table", "Oak bench"):
        assert f"“{item}”: passby message delete {chats(anna)[item][:8]}" in choices
    for words, exit_code in {
        "oak bench": 2,
        "oak --yes": 2,
        "ben --yes": 2,
        "table --yes": 0,
    }.items():
        assert run(["message", "delete", *words.split(), *home]) == exit_code
    assert chats(anna).keys() & {"Oak table", "Oak bench"} == {"Oak bench"}


def test_the_trade_page_offers_to_delete_its_chat(browser_pair):
    anna, bo = browser_pair
    thread = ask(anna, bo, "Cello", "Is it in tune?")
    trade = bo.home.post("/v1/trades", {"lot": anna.home.get(f"/v1/threads/{thread}")["lot"]})["id"]
    anna.home.wait_for_trade(trade)
    assert f'href="/messages/{thread}/delete"' in anna.get(f"/trade/{trade}").page
