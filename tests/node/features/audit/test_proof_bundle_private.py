"""Anyone can audit a private trade, but its buyer and price stay hidden unless revealed."""

from __future__ import annotations

import json
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from tests.node.delivery import Delivery
from tests.node.features.audit.copies import Capture, append, passby, passby_json
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, street
from tests.node.trade.two_traders import Pair, Trader
from tests.protocol.chains import T0
from tests.vectors.make import FOLDER
from tests.vectors.opened_bundles import Purchase, Writer, opened_bundles

from passby.ledger.audit import audit
from passby.ledger.store_sqlite import SqliteStore
from passby.node.features.audit.proof_bundle import check_bundle
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RemoteError
from passby.protocol.trade import TradeState

VECTORS = json.loads((FOLDER / "opened_bundles.json").read_text())


def test_the_stored_test_vectors_match_freshly_generated_private_trade_bundles() -> None:
    assert opened_bundles() == VECTORS


@pytest.mark.parametrize("case", VECTORS, ids=lambda case: case["name"])
def test_the_audit_verifies_a_private_trades_proof_bundle_offline(
    case: Any, tmp_path: Path, capsys: Capture
) -> None:
    path, data = tmp_path / "file", bytes.fromhex(case["bundle"])
    path.write_bytes(data)
    code, output = passby(capsys, "audit", path)
    if "reject" in case:
        assert (code, "is not a valid proof" in output, "opening" in output) == (2, True, True)
        with pytest.raises(RemoteError) as raised:
            check_bundle(data, T0)
        assert raised.value.code.name == case["reject"]
        return
    is_opened = case["opening"] is not None
    assert code == 0
    assert data.startswith(b"passby bundle 2\n" if is_opened else b"passby bundle 1\n")
    for secret in ("Bo (", case["buyer"], "15.75 EUR", "15.50 EUR"):
        assert (secret in output) is is_opened
    result = passby_json(capsys, "audit", path)
    assert (result["state"], result["revealed"]) == ("SETTLED", is_opened)
    fields = result["trade"] | result["trade"]["offers"][0]
    for key in ("buyer", "buyer_name", "total_minor", "paid_minor"):
        assert fields[key] == case[key]


def write_ledger(path: Path, *chains: Sequence[Record]) -> Path:
    with closing(SqliteStore(path)) as store:
        for records in chains:
            append(store, records)
    return path


def export_and_verify(capsys: Capture, ledger: Path, author: bytes) -> Any:
    proof = ledger.with_suffix(".proof")
    assert passby(capsys, "audit", ledger)[0] == 1
    assert passby(capsys, "proof", author.hex(), "--from", ledger, "--out", proof)[0] == 0
    result = passby_json(capsys, "audit", proof)
    assert result["exit"] == 1
    (proven,) = result["proven"]
    assert proven["author"] == author.hex()
    return proven


def test_overselling_to_two_private_buyers_yields_a_proof(tmp_path: Path, capsys: Capture) -> None:
    anna = Writer("Anna")
    watch = anna.offer_watch()
    first, second = Purchase("Bo", anna, watch), Purchase("Cleo", anna, watch)
    first.deal.reserve(1)
    anna.lots[watch.id].remaining = 1
    second.deal.reserve(1)
    chains = (writer.records() for writer in (first.chain, second.chain, anna))
    proven = export_and_verify(capsys, write_ledger(tmp_path / "copy.db", *chains), anna.public)
    assert proven["kind"] == "STOCK"


def test_a_private_buyers_fork_yields_a_proof_that_does_not_identify_the_buyer(
    tmp_path: Path, capsys: Capture
) -> None:
    anna = Writer("Anna")
    sale = Purchase("Bo", anna, anna.offer_watch())
    sale.deal.agree()
    confirmed = sale.chain.records()
    sale.chain.chain.pop()
    fork = Record(sale.chain.write(EntryType.CANCEL, [sale.deal.propose.id], facts=(1,)))
    ledger = write_ledger(tmp_path / "copy.db", confirmed, anna.records(), [fork])
    assert export_and_verify(capsys, ledger, sale.chain.public)["kind"] == "FORK"
    assert sale.buyer.public not in ledger.with_suffix(".proof").read_bytes()


async def assert_clean_audit(bystander: Household, trade: bytes, *sellers: Household) -> None:
    """Wait until a third party has synced a private trade, and assert that its audit is clean."""
    chains, seller = bystander.participant.chains, sellers[0].participant.chains
    await eventually(lambda: chains.reader.record(trade) is not None)
    proposal = chains.reader.record(trade)
    assert proposal is not None
    await eventually(
        lambda: (
            chains.head_seq(proposal.entry.author) == seller.head_seq(proposal.entry.author)
            and all(
                chains.head_seq(each.author) == each.participant.chains.head_seq(each.author)
                for each in sellers
            )
        )
    )
    assert chains.private_trades.is_private(proposal.entry)
    assert chains.private_trades.opened(proposal.entry) is None
    report = audit(chains.reader, bystander.clock(), signatures=True)
    assert (report.findings, report.trades) == ([], 1)


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("kind", ["settled", "cancelled", "loan"])
async def test_a_third_partys_audit_of_a_private_trade_has_no_findings(
    kind: str, tmp_path: Path
) -> None:
    async with street(MemoryNetworkFactory(), tmp_path) as lane:
        anna, ben, cleo = await lane.start_connected("Anna", "Ben", "Cleo")
        pair = Pair(Trader(anna), Trader(ben), lane)
        if kind == "cancelled":
            trade = await pair.ben.propose(await pair.listed(500))
            await pair.anna.wait_for_state(trade, "PROPOSED")
            await pair.ben.step(trade, "cancel")
            await pair.anna.wait_for_state(trade, "CANCELLED")
        elif kind == "loan":
            trade = await pair.hand_over(await pair.agreed(await pair.listed(0, lent_s=86_400)))
            await pair.give_back(trade)
        else:
            trade = await pair.hand_over(await pair.agreed(await pair.listed(500)))
            await pair.ben.step(trade, "receive")
            await pair.anna.step(trade, "paid")
            await pair.anna.wait_for_state(trade, "SETTLED")
        await assert_clean_audit(cleo, bytes.fromhex(trade), anna)


@pytest.mark.slow
async def test_a_bystanders_audit_of_a_delivery_has_no_findings(tmp_path: Path) -> None:
    async with street(MemoryNetworkFactory(), tmp_path) as lane:
        delivery = await Delivery.under_way(lane)
        carrier = delivery.cyd.participant.trading.trade_service
        await carrier.handover(delivery.id, delivery.ben.code(delivery.id), None)
        buyer = Trader(delivery.ben)
        await buyer.wait_for_trade(delivery.id.hex(), lambda shown: shown["legs"][1]["handed_over"])
        await buyer.step(delivery.id.hex(), "receive")
        await delivery.wait_for_state(TradeState.DELIVERED)
        dora = await lane.open("dora")
        await dora.join(*delivery.all)
        await assert_clean_audit(dora, delivery.id, delivery.ann, delivery.cyd)
