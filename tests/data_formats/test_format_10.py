"""Data format 10 loads intact: favourites, chat photos, a return date, a grade, renamed settings.

`python -m tests.data_formats.test_format_10` wrote the sample. It added an offline lender's offer
to that of format 3, and ran a node that saved it, requested it and sent two photos to the lender.
It then recorded the first photo as delivered. Later releases must not rewrite it.
"""

import io
import os
import tempfile
from contextlib import closing
from pathlib import Path

import pytest
import trio
from PIL import Image
from tests.data_formats.sample import SampleNode
from tests.data_formats.test_format_5 import write_sample
from tests.node.street import BRAKE_FLUID, HOME
from tests.polling import until

from passby.ledger.entry_drafts import compose_batch
from passby.ledger.side_databases import ValueStore
from passby.ledger.store_sqlite import SqliteStore
from passby.node.api.client import Client
from passby.node.home import config
from passby.node.home._persistent_maps import PersistentMaps
from passby.node.home._state import database
from passby.node.market.listing import draft_of, read_listed
from passby.node.messages.message_store import MessageStore
from passby.node.trust.own_device_identity import Identity
from passby.protocol._chat_photos import photo_in
from passby.protocol.keys import Certificate, SigningKey

pytestmark = pytest.mark.e2e

ARCHIVE = Path(__file__).with_name("format_10.tar.xz")
LENDER = SigningKey(bytes(range(32)))
LOAN = BRAKE_FLUID | {"name": "Tent", "grade": "very_good", "lent_s": 86_400}
RETURN_AFTER_MS = 5 * 86_400_000
SETTINGS = {"pickup_address": "Mill Lane 7", "port_mapping": "false", "web_language": "node"}


@pytest.mark.parametrize("is_restored", [False, True])
def test_a_format_10_data_directory_and_its_backup_load_without_data_loss(tmp_path, is_restored):
    node = SampleNode(tmp_path, sample=ARCHIVE)
    assert 'pickup_address = "Mill Lane 7"' in node.home.config_path.read_text()
    watches = price_watches(node)
    if is_restored:
        node.restore()
    with node.running():
        (favourite,) = node.get("/v1/favourites")["favourites"]
        assert (favourite["name"], favourite["author_name"]) == ("Tent", "Lender")
        assert node.get(f"/v1/lots/{favourite['id']}")["grade"] == "very_good"
        trade = until(lambda: loan_request(node))
        assert trade["return_date"]["suggested_ms"] == node.now_ms + RETURN_AFTER_MS
        assert photo_widths(node) == [8, 9]
        settings = node.get("/v1/settings")
    assert (settings["place"], settings["page_language"]) == ("Mill Lane 7", "home")
    assert settings["ports"] == "leave"
    assert price_watches(node) == watches != {}


def test_queued_chat_photos_and_their_delivery_states_are_unchanged_by_starting_the_node(tmp_path):
    node = SampleNode(tmp_path, sample=ARCHIVE)
    stored = photo_deliveries(node)
    assert all(stored)
    with node.running():
        photos = photo_messages(node)
    assert [message["photo_state"] for message in photos] == ["sent", "waiting"]
    assert photo_deliveries(node) == stored


def price_watches(node):
    return database.read_all(node.home.path / database.NAME)["favourite-prices"]


def photo_deliveries(node):
    with closing(ValueStore(node.home.path / "delivery.db")) as store:
        maps = store.every()
    return maps.get("photo_outbox"), maps.get("photo_results")


def loan_request(node):
    for trade in node.get("/v1/trades")["trades"]:
        if trade["legs"][0]["lister"] == LENDER.public.hex():
            return node.get(f"/v1/trades/{trade['id']}")
    return None


def photo_messages(node):
    threads = node.get("/v1/threads")["threads"]
    (thread,) = (thread for thread in threads if thread["other_name"] == "Lender")
    messages = node.get(f"/v1/threads/{thread['id']}")["messages"]
    return [message for message in messages if "photo" in message]


def photo_widths(node):
    paths = [f"/v1/chat-photos/{message['photo']}" for message in photo_messages(node)]
    return [Image.open(io.BytesIO(Client(node.home, "").content(path))).width for path in paths]


def use(node):
    certificate = Certificate.issue(SigningKey(bytes(32)), LENDER.public, node.now_ms)
    genesis = Identity(LENDER, "Lender", certificate.raw, bytes(16), bytes(32)).genesis()
    drafts = [genesis, draft_of(read_listed(LOAN), HOME, node.now_ms)]
    with closing(SqliteStore(node.home.database_path)) as store:
        batch = compose_batch(LENDER, store.view([]), drafts, node.now_ms, os.urandom)
        store.commit([batch], durable=True)
    lot = batch.appended[-1].record.entry.id.hex()
    node.home.write_config(config.render(node.home.config()))
    for name, value in SETTINGS.items():
        node.command("config", "set", name, value)
    with node.running():
        node.unlock()
        node.post("/v1/favourites", lot=lot)
        node.post("/v1/trades", lot=lot, return_by_ms=node.now_ms + RETURN_AFTER_MS)
        for width in (8, 9):
            Image.new("RGB", (width, 8)).save(png := io.BytesIO(), "PNG")
            photo = Client(node.home, "").call("POST", "/v1/chat-photos", body=png.getvalue())
            node.post("/v1/questions", lot=lot, text="", photo=photo["photo"])
    record_deliveries(node)
    (node.home.path / "log").unlink()


def record_deliveries(node):
    """Store what the lender's receipts for both messages and for the first photo would cause."""
    chat = MessageStore(node.home.path / "talk.json")
    messages = [stored.message for stored in chat if photo_in(stored.message)]
    for message in messages:
        chat.keep(message, "sent")
    trio.run(chat.save)
    with closing(PersistentMaps(node.home.path / "delivery.db")) as maps:
        maps.map("photo_results", bool, 1).put(LENDER.public + messages[0].id, True)
        trio.run(maps.save)
    with node.running():
        until(lambda: photo_deliveries(node)[0])


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        write_sample(Path(scratch), ARCHIVE, use)
