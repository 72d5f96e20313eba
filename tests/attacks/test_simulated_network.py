"""The attacks numbered in README.md, on ten in-memory nodes that must keep trading."""

from __future__ import annotations

import http.client
import socket
import stat
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import pytest
import trio
from nacl.bindings import (
    crypto_core_ed25519_add,
    crypto_core_ed25519_scalar_add,
    crypto_core_ed25519_scalar_mul,
    crypto_core_ed25519_scalar_reduce,
    crypto_hash_sha512,
    crypto_scalarmult_ed25519_base_noclamp,
)
from tests.attacks.forgeries import FORGERIES, SMALL_ORDER, genesis, offer
from tests.attacks.process import EGGS, pair
from tests.attacks.test_forged_proofs import fork
from tests.ledger.authors import Author
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import HOME, Household, street

from passby.geo.cells import topic_cell
from passby.ledger.fraud_proof import verify_proof
from passby.ledger.ingest import SignatureCheck
from passby.node.clock import machine_clock
from passby.node.features.audit.proof_bundle import (
    Bundle,
    BundleSubject,
    check_bundle,
    encode_bundle,
)
from passby.protocol.entry import Record, parse_entry
from passby.protocol.errors import RemoteError
from passby.protocol.gossip_topics import topic_for
from passby.protocol.keys import SigningKey, is_point, verify
from passby.protocol.trade import TradeState

pytestmark = pytest.mark.long

FORGER = SigningKey(b"forger" + bytes(26))
TOPIC = topic_for(topic_cell(HOME))
TOWN = 10
TORSION = bytes.fromhex("c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a")
"""A point of order 8."""


class Town:
    """Test nodes connected in a ring with shortcuts, so that each has four peers."""

    def __init__(self, folk: list[Household]) -> None:
        self.folk = folk

    async def trade(self, lister: int, taker: int) -> None:
        """Run a trade between two nodes, given by index, from the offer to the payment."""
        ann, ben = self.folk[lister], self.folk[taker]
        lot = await ann.list()
        await eventually(lambda: ben.has_lot(lot))
        trade = (await ben.participant.trading.trade_service.propose(lot, 473)).id
        await ann.wait_for_trade(trade, TradeState.PROPOSED)
        await ann.participant.trading.trade_service.accept(trade)
        for one in (ann, ben):
            await one.wait_for_trade(trade, TradeState.CONFIRMED)
        await eventually(
            lambda: ann.participant.trading.trade_service.trade(trade).legs[0].commit is not None
        )
        await ann.participant.trading.trade_service.handover(trade, ben.code(trade), None)
        await ben.wait_for_trade(trade, TradeState.IN_CUSTODY)
        await ben.participant.trading.trade_service.receive(trade, None)
        await ann.wait_for_trade(trade, TradeState.DELIVERED)
        await ann.participant.trading.trade_service.paid(trade, None)
        for one in (ann, ben):
            await one.wait_for_trade(trade, TradeState.SETTLED)

    @asynccontextmanager
    async def keeps_trading(self) -> AsyncIterator[None]:
        """Assert that trades across the network settle during the attack in the block."""
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self.trade, 0, TOWN // 2)
            nursery.start_soon(self.trade, 3, 4)
            yield
        assert not [one.name for one in self.folk if one.participant.chains.is_frozen(one.author)]


@pytest.fixture
async def town() -> AsyncIterator[Town]:
    async with street(MemoryNetworkFactory()) as here:
        folk = [await here.open(f"house {number}") for number in range(TOWN)]
        for number, one in enumerate(folk):
            await one.join(folk[(number + 1) % TOWN], folk[(number + 3) % TOWN])
        for one in folk:
            await one.vouch(*(other for other in folk if other is not one))
        yield Town(folk)


async def publish(through: Household, data: bytes) -> None:
    """Publish arbitrary bytes by gossip from the test node `through`."""
    await through.network.publish(TOPIC, data)


def scores(town: Town, whose: Household) -> list[float]:
    return [
        found.score
        for one in town.folk
        if (found := one.network.peers().get(whose.network.peer_id)) is not None
    ]


@asynccontextmanager
async def stranger(town: Town) -> AsyncIterator[Household]:
    """Add an attacker's node to the network."""
    mallory = await town.folk[0].street.open("mallory")
    await mallory.join(town.folk[0], town.folk[1], town.folk[5])
    await eventually(lambda: len(scores(town, mallory)) == 3)
    yield mallory


@pytest.mark.slow
async def test_attack_01_an_entry_with_a_flipped_byte_is_rejected_and_its_sender_penalised(
    town: Town,
) -> None:
    await _is_rejected_and_scored(town, "flipped byte")


@pytest.mark.slow
async def test_attack_02_a_non_canonical_entry_is_rejected_and_its_sender_penalised(
    town: Town,
) -> None:
    await _is_rejected_and_scored(town, "non-canonical")


@pytest.mark.slow
async def test_attack_03_a_malleated_signature_is_rejected_and_its_sender_penalised(
    town: Town,
) -> None:
    await _is_rejected_and_scored(town, "malleated")
    assert not is_point(SMALL_ORDER)


async def _is_rejected_and_scored(town: Town, forgery: str) -> None:
    first = genesis(FORGER, machine_clock() - 60_000)
    for one in town.folk:
        await one.participant.chains.admit([first], SignatureCheck.EACH)
    async with stranger(town) as mallory, town.keeps_trading():
        forged = FORGERIES[forgery](FORGER, first)
        with trio.fail_after(60):
            while not any(score < 0 for score in scores(town, mallory)):
                await publish(mallory, forged)
                await trio.sleep(0.3)
    assert {one.participant.chains.head_seq(FORGER.public) for one in town.folk} == {1}


def with_torsion(key_seed: bytes, body: bytes) -> bytes:
    """Sign with an order-8 point added to R, which only cofactored verifiers accept."""
    stretched = crypto_hash_sha512(key_seed)
    clamped = bytearray(stretched[:32])
    clamped[0] &= 248
    clamped[31] = clamped[31] & 127 | 64
    secret = crypto_core_ed25519_scalar_reduce(bytes(clamped) + bytes(32))
    nonce = crypto_core_ed25519_scalar_reduce(crypto_hash_sha512(stretched[32:] + body))
    point = crypto_core_ed25519_add(crypto_scalarmult_ed25519_base_noclamp(nonce), TORSION)
    public = SigningKey(key_seed).public
    challenge = crypto_core_ed25519_scalar_reduce(crypto_hash_sha512(point + public + body))
    product = crypto_core_ed25519_scalar_mul(challenge, secret)
    return point + crypto_core_ed25519_scalar_add(nonce, product) + body


@pytest.mark.slow
async def test_attack_04_a_signature_with_a_torsion_component_is_rejected_by_every_node(
    town: Town,
) -> None:
    first = genesis(FORGER, machine_clock() - 60_000)
    good = offer(FORGER, first, machine_clock())
    raw = with_torsion(b"forger" + bytes(26), good.entry.raw[64:])
    assert raw[64:] == good.entry.raw[64:]
    assert not verify(FORGER.public, raw)
    bad = Record(parse_entry(raw), good.salt, good.payload)
    bundle = Bundle(BundleSubject.ENTRY, bad.entry.id, ((first,), (bad,)), ())
    with pytest.raises(RemoteError):
        check_bundle(encode_bundle(bundle), machine_clock())
    branch = offer(FORGER, first, good.entry.at_ms, "other branch").entry
    verify_proof(fork((good.entry,), (branch,)))
    with pytest.raises(RemoteError, match="not covered by a signature"):
        verify_proof(fork((bad.entry,), (branch,)))
    async with town.keeps_trading():
        for number, one in enumerate(town.folk):
            check = SignatureCheck.EACH if number % 2 else SignatureCheck.RUNS
            await one.participant.chains.admit([first], check)
            with suppress(RemoteError):
                await one.participant.chains.admit([bad], check)
    assert {one.participant.chains.head_seq(FORGER.public) for one in town.folk} == {1}


@pytest.mark.slow
async def test_attack_07_a_backdated_entry_is_proven_misbehaviour(town: Town) -> None:
    liar = Author("backdater")
    liar.genesis()
    liar.note()
    liar.append_entry(200, at_ms=liar.records[-1].entry.at_ms - 1)
    for one in town.folk:
        one.participant.web_of_trust.follow([liar.public])
    async with town.keeps_trading():
        await town.folk[2].participant.chains.admit(liar.records, SignatureCheck.RUNS)
        await eventually(
            lambda: all(one.participant.chains.is_frozen(liar.public) for one in town.folk)
        )


@pytest.mark.slow
async def test_attack_13_entries_that_one_peer_withholds_are_fetched_from_another(
    town: Town,
) -> None:
    author = Author("cut short")
    author.genesis()
    for _ in range(9):
        author.note()
    victim, withholder, other = town.folk[0], town.folk[1], town.folk[3]
    victim.participant.web_of_trust.follow([author.public])
    async with town.keeps_trading():
        await withholder.participant.chains.admit(author.records[:4], SignatureCheck.RUNS)
        await eventually(lambda: victim.participant.chains.head_seq(author.public) == 4)
        await other.participant.chains.admit(author.records, SignatureCheck.RUNS)
        await eventually(lambda: victim.participant.chains.head_seq(author.public) == 10)


@pytest.mark.e2e
def test_attack_26_the_local_api_refuses_cross_origin_browser_requests(tmp_path: Path) -> None:
    with pair(tmp_path) as both:
        socket_path = both.ann.home.socket_path
        assert stat.S_IMODE(socket_path.stat().st_mode) & 0o077 == 0
        for header in ("Origin: https://evil.example", "Sec-Fetch-Site: cross-site"):
            with socket.socket(socket.AF_UNIX) as link:
                link.settimeout(60)
                link.connect(str(socket_path))
                link.sendall(
                    f"GET /v1/status HTTP/1.1\r\nHost: passby\r\n{header}\r\n\r\n".encode()
                )
                assert link.recv(65536).startswith(b"HTTP/1.1 409")
        # The TCP listener does not speak HTTP.
        page = http.client.HTTPConnection("127.0.0.1", both.port, timeout=60)
        page.request("POST", "/v1/lots", body=str(EGGS), headers={"Origin": "https://evil"})
        with pytest.raises((http.client.HTTPException, OSError)):
            page.getresponse()
        page.close()
        both.trade()
