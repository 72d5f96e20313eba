"""Prekeys and the record of a deleted chat (data format 7) load intact.

`python -m tests.data_formats.test_format_7` wrote the sample. It ran a node on that of format 3,
sent a message to an offline neighbour and deleted that chat. Later releases must not rewrite it.
"""

import tempfile
from pathlib import Path

import pytest
from tests.data_formats.sample import SampleNode
from tests.data_formats.test_format_5 import write_sample

from passby.node.home._state import database
from passby.node.messages.message_store import MessageStore
from passby.protocol._prekeys import announced_in

pytestmark = pytest.mark.e2e

ARCHIVE = Path(__file__).with_name("format_7.tar.xz")
DELETED = "This chat has been deleted."


def write(node, text):
    thread = node.get("/v1/threads")["threads"][0]["id"]
    node.post(f"/v1/threads/{thread}/say", text=text)
    return thread


def test_a_format_7_node_reuses_its_stored_prekey_and_keeps_a_deleted_message_hidden(tmp_path):
    node = SampleNode(tmp_path, sample=ARCHIVE)
    with node.running():
        assert DELETED not in str(node.get("/v1/threads"))
        write(node, "Hello")
    prekeys = {
        stored.message.body.text: announced_in(stored.message)
        for stored in MessageStore(node.home.path / "talk.json")
        if stored.state == "waiting"
    }
    assert prekeys["Hello"] == prekeys[DELETED] is not None


def test_restoring_the_format_7_backup_restores_no_prekeys(tmp_path):
    node = SampleNode(tmp_path, sample=ARCHIVE)
    stored = database.read_all(node.home.path / database.NAME)["prekeys"]
    node.restore()
    assert stored
    assert not database.read_all(node.home.path / database.NAME)["prekeys"]


def use(node):
    with node.running():
        node.post(f"/v1/threads/{write(node, DELETED)}/delete")
    (node.home.path / "log").unlink()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        write_sample(Path(scratch), ARCHIVE, use)
