"""Notifications about peer data that no honest passby node would produce."""

from __future__ import annotations

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import street

from passby.node.clock import machine_clock
from passby.node.notifications.from_events import NotificationProducer
from passby.node.notifications.notice_store import NoticeStore
from passby.protocol.direct_messages import Bid, MessageBody, MessageKind, MessageText


@pytest.mark.parametrize(
    ("kind", "body", "shown"),
    [
        (MessageKind.BID, Bid(1, 5, "QQQ"), "5 minor units of QQQ"),
        (MessageKind.SAY, MessageText("later?", until_ms=2**53 - 1), f"{2**53 - 1} ms"),
    ],
)
async def test_invalid_currencies_and_times_are_shown_verbatim(
    kind: MessageKind, body: MessageBody, shown: str
) -> None:
    async with street(MemoryNetworkFactory()) as lane:
        ann, ben = await lane.start_connected("ann", "ben")
        book = NoticeStore(None, machine_clock)
        NotificationProducer(ann.participant, book)
        lot = await ann.list()
        await eventually(lambda: ben.has_lot(lot))
        ben.participant.messenger.say(ann.author, kind, lot, body)
        await eventually(lambda: len(book.latest()) == 1)
        assert shown in book.latest()[0].text
