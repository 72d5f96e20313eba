"""Assertions that a node outside a private trade stores nothing that identifies the buyer."""

import msgpack

from passby.node.storage.trade_queries import terms_in
from passby.protocol.entry import encode_record


def assert_hidden(bystander, buyer, trade_id, *sums):
    """Check that a trade's records on a bystander's node contain nothing of the buyer's.

    Nor may the buyer's own chain refer to the trade.
    """
    assert_records_hidden(
        bystander.chains.reader, buyer.chains.reader, buyer.identity, trade_id, *sums
    )
    trade = bystander.trading.trade_service.trade(trade_id)
    assert (trade.taker, terms_in(bystander.chains, trade)) == (trade.propose.author, None)
    assert not any(leg.paid_minor for leg in trade.legs)


def assert_records_hidden(reader, buyer_reader, identity, trade_id, *sums):
    """Assert that a trade's public records and the buyer's chain cannot be linked."""
    proposal = reader.record(trade_id).entry
    chain, own = proposal.author, list(buyer_reader.log(identity.key.public, None, 99))
    public = b"".join(map(encode_record, (*reader.trade(trade_id), *reader.log(chain, None, 99))))
    secrets = [
        identity.key.public[:8],
        identity.person[:8],
        identity.box.public[:8],
        identity.name.encode(),
        *(record.entry.id[:8] for record in own),
        *map(msgpack.packb, sums),
    ]
    assert [secret for secret in secrets if secret in public] == []
    signed = b"".join(map(encode_record, own))
    assert [key for key in (trade_id, chain, *proposal.body.refs) if key[:8] in signed] == []
