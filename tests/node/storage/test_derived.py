"""After any change to the ledger, a maintained index equals one that is built from nothing."""

from random import Random

import pytest
import trio
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import street
from tests.node.trust.test_reputation import settled_trade

from passby.node.api.own_listing_index import OwnListingIndex
from passby.node.features.community_node.offer_moderation import flag
from passby.node.features.community_node.reported_offers import ReportedOfferIds
from passby.node.storage.trade_index import TradeIndex
from passby.node.trust.display_names import Names
from passby.protocol.entry_types import FlagReason


async def contents(authors, trades, names, reported, listings):
    await listings.refresh()
    return {
        "trades": [list(trades.of_parties([author])) for author in authors],
        "names": [names.of(author) for author in authors],
        "owners": [names.owners.person_of(author) for author in authors],
        "reported": await reported.ids(),
        "listings": list(listings.every()),
    }


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
async def test_indexes_match_freshly_built_ones_after_erasure_truncation_and_eviction(
    seed, autojump_clock
):
    random = Random(seed)
    async with street(MemoryNetworkFactory()) as lane:
        ann, ben, cem = people = await lane.start_connected("ann", "ben", "cem")
        node, chains, authors = (
            ann.participant,
            ann.participant.chains,
            [each.author for each in people],
        )
        await settled_trade(ann, ben)
        await settled_trade(ben, cem)
        await node.own_offers.pause(await ann.list())
        lot = await ann.list()
        await ben.participant.names.publish("Benjamin")
        await eventually(lambda: cem.has_lot(lot))
        await flag(
            cem.participant, cem.participant.chains.reader.record(lot), FlagReason.UNSAFE, ""
        )
        await eventually(chains.reader.flagged)
        for other in (ben, cem):
            await other.stop()
        maintained = chains.trade_index, node.names, ReportedOfferIds(chains), OwnListingIndex(node)
        assert all((await contents(authors, *maintained)).values())
        for _ in range(12):
            author = random.choice(sorted(chains.heads))
            record = random.choice(chains.reader.log(author, None, 100))
            change = "erase" if author == ann.author else random.choice(["erase", "cut", "forget"])
            if change == "erase":
                await chains.erase(record.entry.id)
            elif change == "cut":
                await chains.call(
                    lambda store, last=record.entry: store.cut(last.author, last.seq, "")
                )
                await chains.quarantine(author)
            else:
                await chains.forget([author])
            await trio.sleep(7.31)  # self-repair may restore truncated entries
            fresh = (
                TradeIndex(lambda: chains.reader, _buyer_of=chains.private_trades.buyer_of),
                Names(chains),
                ReportedOfferIds(chains),
                OwnListingIndex(node),
            )
            assert await contents(authors, *maintained) == await contents(authors, *fresh)
