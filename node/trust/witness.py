"""This node's witness, which cosigns and serves checkpoints, and the client for peers' witnesses.

The witness cosigns only chains that it stores itself, complete and without a fork. Anyone who
relies on its cosignature can therefore fetch the entries from it. If its copy is still too short,
it responds with BUSY, and the client retries once sync has delivered the entries.
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Final, assert_never

import msgspec
import trio

from passby.ledger.checkpoint import (
    SignedCheckpoint,
    VerifierKey,
    WitnessKey,
    author_of,
    chain_key,
    merged,
    origin_of,
    parse_checkpoint,
    sign_checkpoint,
)
from passby.ledger.fraud_proof import proof_in
from passby.ledger.merkle import BLOCK, block_of, consistency_proof, root_at
from passby.ledger.witness import (
    AddCheckpoint,
    AskKey,
    AskNewest,
    Conflict,
    Cosign,
    Cosigned,
    CosignedTree,
    Forked,
    Question,
    Refuse,
    Reply,
    WitnessRefusal,
    cosignature,
    encode_answer,
    encode_question,
    encode_reply,
    encode_request,
    parse_key_answer,
    parse_newest_answer,
    parse_question,
    parse_reply,
    parse_request,
    witness,
)
from passby.node.network.interface import Network, PeerId, Stream
from passby.node.network.limits import ASK_WITHIN_S
from passby.node.network.rpc import ask, read_framed
from passby.node.network.token_bucket import Buckets
from passby.node.storage.chains import Chains
from passby.node.trust.limits import QUORUM_RETRY_FIRST_S, QUORUM_RETRY_MAX_S, WITNESS_CHAINS_MAX
from passby.protocol.errors import LocalError, RemoteError
from passby.protocol.keys import SigningKey
from passby.protocol.limits import (
    ADD_CHECKPOINT_MAX,
    CHECKPOINT_ANSWER_MAX,
    CHECKPOINT_QUESTION_MAX,
    WITNESS_REPLY_MAX,
)

WITNESS_PEER_RATE_PER_S: Final = 5
"""Average witness and checkpoint requests per second allowed from one peer.

A response costs up to 5 ms.
"""
WITNESS_PEER_BURST: Final = 50
"""Burst size of witness and checkpoint requests from one peer.

A trade of six offers makes two or three requests to a witness per offer.
"""
WITNESS_CHAIN_S: Final = 24 * 3600
"""Seconds for which a chain keeps one of the witness's places after it was last cosigned."""
WITNESS_PEERS_METERED_MAX: Final = 1024
"""Maximum number of peers tracked by the witness rate limiter.

The oldest is evicted first, which resets its limit.
"""
WITNESS_STREAMS_PER_PEER_MAX: Final = 4
"""Maximum number of concurrent witness requests from one peer. They buffer up to 540 kB."""
WITNESS_TRIES_MAX: Final = 8
"""Maximum attempts to store a cosigned tree. A retry means that another request won the race."""

WITNESS_PROTOCOL: Final = "/passby/witness/1"
CHECKPOINT_PROTOCOL: Final = "/passby/checkpoint/1"
_BUSY: Final = Refuse(WitnessRefusal.BUSY)
log = logging.getLogger(__name__)


class OwnWitness:
    """This node's witness: serves requests to cosign checkpoints, and queries for checkpoints.

    Args:
        network: the network on which the two protocol handlers are registered immediately.
        chains: the ledger, which also records the trees that were cosigned before.
        checkpoints: supplies the checkpoints to serve, and compares others with the stored chains.
        key: the witness key, which is used for nothing else.
        note: called before a cosignature is sent, with the number of entries by which the cosigned
            tree grew.
    """

    def __init__(
        self,
        network: Network,
        chains: Chains,
        checkpoints: Checkpoints,
        key: WitnessKey,
        note: Callable[[int], None],
    ) -> None:
        self._chains = chains
        self._checkpoints = checkpoints
        self._key = key
        self._on_cosigned = note
        self._capacity = network.gate.capacity
        self.is_on = True
        """Whether this node cosigns checkpoints."""
        self.is_known: Callable[[bytes], bool] = lambda _author: False
        """Returns whether an author is vouched for, which gives it priority over strangers."""
        self._served_s: dict[bytes, float] = {}
        """The trio time at which each recently cosigned chain was last cosigned, oldest first."""
        self._rate_limits = Buckets[PeerId](
            WITNESS_PEER_RATE_PER_S, WITNESS_PEER_BURST, WITNESS_PEERS_METERED_MAX
        )
        self._open_requests: Counter[PeerId] = Counter()
        network.handle(WITNESS_PROTOCOL, self._serve_witness)
        network.handle(CHECKPOINT_PROTOCOL, self._serve_checkpoint)

    @property
    def verifier(self) -> VerifierKey:
        """The public key by which other nodes identify this witness."""
        return self._key.verifier

    def served(self) -> list[bytes]:
        """Return the other authors whose chains were cosigned within `WITNESS_CHAIN_S`."""
        since_s = trio.current_time() - WITNESS_CHAIN_S
        for author in [candidate for candidate, at_s in self._served_s.items() if at_s < since_s]:
            del self._served_s[author]
        return list(self._served_s)

    def _has_place(self, author: bytes) -> bool:
        served = self.served()
        if author in self._served_s or author == self._chains.author:
            return True
        if len(served) >= self._capacity.with_guests(WITNESS_CHAINS_MAX):
            stranger = next(
                (candidate for candidate in served if not self.is_known(candidate)), None
            )
            if stranger is None or not self.is_known(author):
                return False
            del self._served_s[stranger]
        return True

    def _record_served(self, author: bytes) -> None:
        if author != self._chains.author:
            self._served_s.pop(author, None)
            self._served_s[author] = trio.current_time()

    async def add(self, request: AddCheckpoint) -> Reply:
        """Validate a cosigning request, and return the cosignature or a refusal.

        The cosigned state of the chain's Merkle tree is stored durably before a cosignature is
        returned.
        """
        origin = request.signed.head.origin
        for _ in range(WITNESS_TRIES_MAX):
            stored = self._chains.reader.witnessed(origin)
            verdict = self._validate(stored, request)
            match verdict:
                case Cosign(held=new_tree):
                    if await self._chains.swap_witnessed(
                        origin, stored, new_tree, self._on_cosigned
                    ):
                        self._record_served(author_of(origin))
                        return Cosigned((cosignature(new_tree, self._key),))
                case Forked(proof=proof, reply=reply):
                    await self._chains.accuse(proof)
                    return reply
                case Conflict() | Refuse():
                    return verdict
                case _:
                    assert_never(verdict)
        return _BUSY

    def _validate(
        self, stored: CosignedTree, request: AddCheckpoint
    ) -> Cosign | Conflict | Refuse | Forked:
        chains = self._chains
        try:
            author = author_of(request.signed.head.origin)
        except RemoteError:
            return Refuse(WitnessRefusal.UNKNOWN)
        if not self.is_on or chains.head_seq(author) == 0:
            return Refuse(WitnessRefusal.UNKNOWN)
        if not self._has_place(author):
            return _BUSY
        verdict = witness(stored, request, chain_key(author), chains.now_ms() // 1000)
        if not isinstance(verdict, Cosign):
            return verdict
        if chains.is_frozen(author):
            evidence = chains.reader.evidence(author)
            return Refuse(WitnessRefusal.INCONSISTENT, proof_in(evidence[0]) if evidence else None)
        own_head = chains.heads.get(chains.author)
        if chains.clock_guard.doubt(own_head.at_ms if own_head else None) is not None:
            # Cosignature times must never decrease, so one from a wrong clock would block later
            # ones.
            return _BUSY
        agrees = self._checkpoints.agrees(request.signed, author)
        if agrees is None:
            return _BUSY
        return verdict if agrees else Refuse(WitnessRefusal.INCONSISTENT)

    def answer(self, question: Question) -> VerifierKey | SignedCheckpoint | Refuse:
        match question:
            case AskKey():
                return self.verifier if self.is_on else Refuse(WitnessRefusal.UNKNOWN)
            case AskNewest(author, size):
                return self._checkpoints.newest(author, size) or Refuse(WitnessRefusal.UNKNOWN)
            case unknown:
                assert_never(unknown)

    # --- protocol handlers -----------------------------------------------------------

    async def _serve_witness(self, stream: Stream) -> None:
        async def reply(body: bytes) -> bytes:
            try:
                request = parse_request(body)
            except RemoteError:
                return encode_reply(Refuse(WitnessRefusal.MALFORMED))
            return encode_reply(await self.add(request))

        await self._serve(stream, ADD_CHECKPOINT_MAX, encode_reply(_BUSY), reply)

    async def _serve_checkpoint(self, stream: Stream) -> None:
        async def reply(body: bytes) -> bytes:
            try:
                question = parse_question(body)
            except RemoteError:
                return encode_answer(Refuse(WitnessRefusal.MALFORMED))
            return encode_answer(self.answer(question))

        await self._serve(stream, CHECKPOINT_QUESTION_MAX, encode_answer(_BUSY), reply)

    async def _serve(
        self,
        stream: Stream,
        max_bytes: int,
        busy: bytes,
        reply: Callable[[bytes], Awaitable[bytes]],
    ) -> None:
        """Read one request of at most `max_bytes`, and send the response."""
        with self._track_request(stream.peer) as admitted, trio.move_on_after(ASK_WITHIN_S):
            if not admitted:
                await stream.send_all(busy)
                return
            body = await read_framed(stream, max_bytes)
            try:
                response = await reply(body)
            except LocalError as error:
                log.warning("cannot answer %s on %s: %s", stream.peer, stream.protocol, error)
                response = busy
            await stream.send_all(response)

    @contextmanager
    def _track_request(self, peer: PeerId) -> Iterator[bool]:
        """Count a request as open, and yield whether it is within the peer's limits."""
        self._open_requests[peer] += 1
        try:
            yield self._open_requests[
                peer
            ] <= WITNESS_STREAMS_PER_PEER_MAX and self._rate_limits.take(peer, trio.current_time())
        finally:
            self._open_requests[peer] -= 1
            if not self._open_requests[peer]:
                del self._open_requests[peer]


# The checkpoints that this node signs, stores and serves.
#
# A checkpoint states the Merkle root of the first N entries of a chain. This device's checkpoints
# are signed on demand. Another author's checkpoint is accepted only if our copy of that chain has
# the same root.


class Checkpoints:
    """Signs this device's checkpoints, and checks others' against the stored chains."""

    def __init__(self, chains: Chains, key: SigningKey) -> None:
        self._chains = chains
        self._key = key

    def agrees(self, signed: SignedCheckpoint, author: bytes) -> bool | None:
        """Return whether our copy of the author's chain has the checkpoint's Merkle root.

        Returns None if that cannot be determined, because our copy is short, partial or pruned.
        """
        head = signed.head
        if head.size > self._chains.head_seq(author) or self._chains.skipped_to(author):
            return None
        reader = self._chains.reader
        if head.size % BLOCK and block_of(head.size) in reader.pruned(author).blocks:
            return None
        return root_at(reader.tree(author), head.size) == head.root

    def proof(self, author: bytes, old: int, size: int) -> tuple[bytes, ...]:
        """Return the Merkle consistency proof from a chain's first `old` entries to `size`."""
        return consistency_proof(self._chains.reader.tree(author), old, size)

    def newest(self, author: bytes, least: int) -> SignedCheckpoint | None:
        """Return the newest checkpoint of a chain, or None if none covers `least` entries.

        For this device's own chain, a checkpoint is signed now. For a chain that is frozen because
        its author cheated, returns None.
        """
        if self._chains.is_frozen(author):
            return None
        checkpoint = (
            self._sign() if author == self._chains.author else self._stored_checkpoint(author)
        )
        return checkpoint if checkpoint is not None and checkpoint.head.size >= least else None

    def _sign(self) -> SignedCheckpoint | None:
        # The cached heads refer only to committed entries, so a crash cannot undo this checkpoint.
        size = self._chains.head_seq(self._chains.author)
        if size == 0:
            return None
        root = root_at(self._chains.reader.tree(self._chains.author), size)
        signed = sign_checkpoint(self._key, size, root)
        stored = self._chains.reader.checkpoint(self._chains.author)
        return (
            merged(signed, stored) if stored is not None and stored.head == signed.head else signed
        )

    def _stored_checkpoint(self, author: bytes) -> SignedCheckpoint | None:
        stored = self._chains.reader.checkpoint(author)
        witnessed = self._chains.reader.witnessed(origin_of(author))
        if witnessed.size > (stored.head.size if stored else 0):
            return parse_checkpoint(witnessed.note)
        return stored


# The client side: asking peers for their witness key, for checkpoints and for cosignatures.
#
# Peers are not trusted. A witness key is only the peer's claim, and the code that counts a
# cosignature (see `quorum`) verifies it against that key.

ADD_TRIES_MAX: Final = 6
"""Maximum consecutive cosigning requests to one witness.

Two are needed to agree on the old size, and the rest give sync time to deliver the entries.
"""
WITNESS_KNOWN_S: Final = 60
"""Seconds for which a peer's witness key, or its failure to respond in time, is cached."""

Adder = Callable[[AddCheckpoint], Awaitable[Reply]]
"""A function that sends a cosigning request to a witness and returns its reply."""


class _CachedKey(msgspec.Struct, frozen=True):
    """A peer's cached witness key (None if it gave none), with the query time and the expiry."""

    key: VerifierKey | None
    asked_s: float
    until_s: float


class WitnessPeers:
    """The client for all reachable witnesses: this node's own and those of connected peers."""

    def __init__(
        self, network: Network, chains: Chains, checkpoints: Checkpoints, own: OwnWitness
    ) -> None:
        self._network = network
        self._chains = chains
        self._checkpoints = checkpoints
        self._own = own
        self._key_cache: dict[PeerId, _CachedKey] = {}

    async def keys(self) -> dict[PeerId, VerifierKey]:
        """Return the unverified witness keys of the connected peers that report one."""
        keys_by_peer: dict[PeerId, VerifierKey] = {}

        async def query_peer(peer: PeerId) -> None:
            try:
                key = await self.key_of(peer)
            except RemoteError as error:
                log.info("could not fetch the witness key of %s: %s", peer, error)
                return
            if key is not None:
                keys_by_peer[peer] = key

        async with trio.open_nursery() as nursery:
            for peer in self._network.connected_since():
                nursery.start_soon(query_peer, peer)
        return dict(sorted(keys_by_peer.items()))

    async def key_of(self, peer: PeerId | None) -> VerifierKey | None:
        """Return the witness key that `peer` claims, or None if it is not a witness.

        Results are cached. Pass None as `peer` for this node's own witness.

        Raises:
            RemoteError: the request failed. The failure is cached, and later calls return None
                until it expires.
        """
        if peer is None:
            return self._own.verifier
        now_s = trio.current_time()
        connected = self._network.connected_since()
        cached = self._key_cache.get(peer)
        # After a reconnect, the peer may have a new key or may respond where it did not before.
        if (
            cached is not None
            and peer in connected
            and connected[peer] <= cached.asked_s
            and now_s < cached.until_s
        ):
            return cached.key
        for disconnected in [other for other in self._key_cache if other not in connected]:
            del self._key_cache[disconnected]
        try:
            response = parse_key_answer(await self._query(peer, AskKey()))
        except RemoteError:
            # A peer that times out would delay every round, so cache its failure for longer. One
            # that has just disconnected may be back soon.
            is_silent = trio.current_time() - now_s >= ASK_WITHIN_S
            ttl_s = WITNESS_KNOWN_S if is_silent else QUORUM_RETRY_MAX_S
            self._key_cache[peer] = _CachedKey(None, now_s, now_s + ttl_s)
            raise
        if isinstance(response, Refuse):
            self._key_cache[peer] = _CachedKey(None, now_s, now_s + QUORUM_RETRY_MAX_S)
            return None
        self._key_cache[peer] = _CachedKey(response, now_s, now_s + WITNESS_KNOWN_S)
        return response

    async def newest(self, peer: PeerId, question: AskNewest) -> SignedCheckpoint | None:
        """Return a peer's newest checkpoint of a chain, or None if it refuses or has none."""
        response = parse_newest_answer(await self._query(peer, question), question)
        return None if isinstance(response, Refuse) else response

    async def cosign(self, peer: PeerId | None, author: bytes, signed: SignedCheckpoint) -> Reply:
        """Ask a witness to cosign a checkpoint, and return its final reply.

        The witness needs a consistency proof from the size that it last cosigned. If our guess of
        that size is wrong, it reports the right one and the request is repeated. The request is
        also retried while the witness is BUSY, as when it lacks the newest entries. Pass None as
        `peer` for this node's own witness.
        """
        add: Adder = self._own.add if peer is None else partial(self._send_cosign_request, peer)
        size = signed.head.size
        author_only = signed.only_by(chain_key(author))
        # Guess the old size: a witness that cosigned our stored checkpoint has seen the chain up to
        # there.
        stored = self._chains.reader.checkpoint(author)
        old_size = stored.head.size if stored is not None and stored.head.size <= size else 0
        proof = self._checkpoints.proof(author, old_size, size) if old_size else ()
        request = AddCheckpoint(old_size, proof, author_only)
        pause_s = QUORUM_RETRY_FIRST_S
        reply = await add(request)
        for _ in range(ADD_TRIES_MAX - 1):
            match reply:
                case Conflict(old_size) if request.old != old_size <= size:
                    proof = self._checkpoints.proof(author, old_size, size) if old_size else ()
                    request = AddCheckpoint(old_size, proof, author_only)
                case Refuse(WitnessRefusal.BUSY):
                    await trio.sleep(pause_s)
                    pause_s *= 2
                case _:
                    break
            reply = await add(request)
        return reply

    async def _send_cosign_request(self, peer: PeerId, request: AddCheckpoint) -> Reply:
        data = encode_request(request)
        response = await ask(self._network, peer, WITNESS_PROTOCOL, data, WITNESS_REPLY_MAX)
        return parse_reply(response)

    async def _query(self, peer: PeerId, question: AskKey | AskNewest) -> bytes:
        data = encode_question(question)
        return await ask(self._network, peer, CHECKPOINT_PROTOCOL, data, CHECKPOINT_ANSWER_MAX)
