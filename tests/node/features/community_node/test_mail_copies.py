"""Mail that one node of a community has reported as stored survives the loss of that node."""

from unittest.mock import patch

import pytest
import trio
from tests.node.features.community_node.town import simulated_test
from tests.node.strangers import message_states, publish, received_texts

from passby.node.features.mailbox.server import MailboxServer
from passby.protocol.direct_messages import MessageKind
from passby.protocol.errors import LocalError

pytestmark = pytest.mark.slow


async def absent_seller(town):
    elm, oak = await town.community("Elm", "Oak")
    ann, ben = await town.member("Ann", elm.link), await town.member("Ben", elm.link)
    lot = await publish(ann.node)
    await trio.sleep(5)
    await ann.crash()
    return elm, oak, ann, ben, lot


@simulated_test
async def test_mail_is_delivered_by_a_partner_node_after_the_mailbox_node_and_the_sender_crash(
    town,
):
    elm, oak, ann, ben, lot = await absent_seller(town)
    ben.write(ann, lot, "Still there?")
    with trio.fail_after(30):
        while message_states(ben, lot) != ["held"]:  # noqa: ASYNC110 - the very first moment
            await trio.sleep(0.001)
    await elm.crash()
    await ben.crash()
    await ann.start()
    await trio.sleep(30)
    assert received_texts(ann, lot) == ["Still there?"]
    await ann.crash()
    await elm.start()
    await trio.sleep(30)
    assert elm.mail_for(ann) == oak.mail_for(ann) == []


@simulated_test
async def test_mail_is_not_reported_as_stored_until_the_partner_node_has_a_copy(town):
    _elm, oak, ann, ben, lot = await absent_seller(town)
    with patch.object(oak.node.part(MailboxServer).room, "_save", side_effect=LocalError("full")):
        ben.write(ann, lot, "Still there?")
        await trio.sleep(30)
        assert message_states(ben, lot) == ["waiting"]
    await trio.sleep(60)
    assert message_states(ben, lot) == ["held"]


@simulated_test
async def test_a_partner_node_syncs_new_and_withdrawn_mail_after_being_offline(town):
    elm, oak, ann, ben, lot = await absent_seller(town)
    ben.write(ann, lot, "Wrong chat")
    await trio.sleep(20)
    (withdrawn,) = oak.mail_for(ann)
    await oak.crash()
    ben.node.messenger.take_back(MessageKind.SAY, lot)
    ben.write(ann, lot, "Still there?")
    await trio.sleep(40)
    assert message_states(ben, lot) == ["held"]
    (new,) = elm.mail_for(ann)
    assert new.id != withdrawn.id
    await oak.start()
    await trio.sleep(30)
    assert oak.mail_for(ann) == elm.mail_for(ann) == [new]
