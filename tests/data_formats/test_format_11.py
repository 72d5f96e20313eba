"""Data format 11 loads intact: a community's other nodes, their guests, and copies of their mail.

`python -m tests.data_formats.test_format_11` wrote the sample, by adding these to that of format 3.
Later releases must not rewrite it.
"""

import tempfile
from contextlib import closing
from pathlib import Path

import pytest
import trio
from tests.data_formats.sample import SampleNode
from tests.data_formats.test_format_5 import write_sample
from tests.node.street import HOME

from passby.node.features.community_node._partner_users import users_file
from passby.node.features.community_node._roster import Roster
from passby.node.features.guest_hosting._failover.recovery import hosted_elsewhere
from passby.node.features.mailbox._mail_store import Deposit, MailStore
from passby.protocol._community_messages import Hello, Users
from passby.protocol.community_link import CommunityLink
from passby.protocol.keys import SigningKey

pytestmark = pytest.mark.e2e

ARCHIVE = Path(__file__).with_name("format_11.tar.xz")
KEY, GUEST, ROOT = (SigningKey(bytes([number]) * 32).public for number in (1, 2, 3))
OAK = CommunityLink(KEY, ("/ip4/127.0.0.1/tcp/1",), HOME, "Oak")


def test_a_format_11_data_directory_loads_without_data_loss(tmp_path):
    node = SampleNode(tmp_path, sample=ARCHIVE)
    with node.running():
        (oak,) = node.get("/v1/street/nodes")["nodes"]
    assert (oak["name"], oak["state"], oak["url"]) == ("Oak", "offline", "https://oak.example")
    assert hosted_elsewhere(node.home, ROOT) == {GUEST}
    with mail_store(node) as store:
        assert store.get(mail(node).id) == mail(node)


def mail(node):
    return Deposit(GUEST, bytes(200), node.now_ms, copy_of=OAK.peer_id, is_received=True)


def mail_store(node):
    return closing(MailStore(node.home.mail_path, lambda: node.now_ms))


def use(node):
    roster = Roster(node.home.path, "")
    roster.add(OAK, node.now_ms)
    roster.note_answer(OAK.peer_id, Hello(OAK.text(), "https://oak.example", ()))
    users_file(node.home.path).write({OAK.peer_id: Users(((GUEST, ROOT),))})
    with mail_store(node) as store:
        trio.run(store.add, mail(node), OAK.peer_id)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        write_sample(Path(scratch), ARCHIVE, use)
