"""How the web of trust adds the partners of settled trades."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import street

from passby.ledger.reader_sqlite import SqliteReader
from passby.node.trust.web_of_trust import WebOfTrust
from passby.protocol.trade import TradeState


def settled_with(partner: bytes) -> SimpleNamespace:
    propose = SimpleNamespace(author=partner, seq=1)
    return SimpleNamespace(
        id=partner,
        propose=propose,
        taker=partner,
        legs=(),
        state=TradeState.SETTLED,
        parties=lambda: [partner],
    )


async def test_each_new_trade_partners_vouches_are_read_once_and_extend_the_web_of_trust(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with street(MemoryNetworkFactory()) as lane:
        ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
        await ben.vouch(cem)
        chains = ann.participant.chains
        await eventually(lambda: chains.reader.vouched_by(ben.author))
        circle = WebOfTrust(chains, None)
        partners = [*(number.to_bytes(32) for number in range(50)), ben.author]
        reads, read = [], SqliteReader.vouched_by
        monkeypatch.setattr(
            SqliteReader, "vouched_by", lambda reader, key: reads.append(key) or read(reader, key)
        )
        for partner in partners:
            circle.see_trade(settled_with(partner))
        assert reads == partners
        assert all(map(circle.is_near, partners))
        circle.catch_up()
        assert circle.has(cem.author)
