"""Histories of things between neighbours: shown to whoever looks at an offer, kept by who buys.

    question = hops u8 ‖ id b32        of the entry that the offer names; hops: how often to pass on
    answer   = a history, see `ledger.thing_history`, or nothing

A history is checked by itself, whoever gives it. The lister is asked first, then neighbours who may
have looked before.
"""

from __future__ import annotations

import logging
from collections import OrderedDict
from collections.abc import Awaitable, Callable
from typing import Final

import trio

from passby.ledger.item_provenance import CheckedHistory, ThingHistory, check, read_history
from passby.node.network.interface import Network, PeerId, Stream
from passby.node.network.limits import ASK_WITHIN_S
from passby.node.network.peer_identity import PeerIdentities
from passby.node.network.rpc import Buckets, ask, read_framed
from passby.protocol.codec import encode_uvarint
from passby.protocol.entry import HASH_BYTES
from passby.protocol.errors import Code, RemoteError
from passby.protocol.limits import THING_HISTORY_MAX

HISTORIES_FALSE_MAX: Final = 1024
"""False histories of which it is remembered who gave them; the oldest is forgotten first."""
HISTORIES_KEPT_BYTES: Final = 32 * 2**20
"""Histories of others' things that were looked at, in memory; the oldest is forgotten first."""
HISTORY_ASKED_BYTES: Final = 512
"""What an own question counts for at least, also where nothing comes."""
HISTORY_CHECKED_AT_ONCE: Final = 32 * 1024
"""Bytes of a history that is checked while all else waits, ten milliseconds; a longer one, with up
to ten thousand signatures, is checked in a thread."""
HISTORY_HOPS_MAX: Final = 2
"""How often a question for a history is passed on, as for photos."""
HISTORY_PEER_BURST: Final = 8 * 2**20
"""And at once: four of the largest."""
HISTORY_PEER_BYTES_PER_S: Final = 64 * 1024
"""Bytes of histories that one peer is given on average; most have two kilobytes."""
HISTORY_PEER_PASSED_BURST: Final = 64
"""And at once: a list of offers."""
HISTORY_PEER_PASSED_PER_S: Final = 1.0
"""Questions of a peer that are passed on, on average: each costs up to eight."""
HISTORY_PEERS_ASKED: Final = 4
"""Neighbours asked for a history one after the other, its lister first."""
HISTORY_PEERS_METERED_MAX: Final = 1024
"""Peers whose rate is remembered; the oldest is forgotten first, and begins anew."""
HISTORY_QUESTION_BYTES: Final = 4 * 1024
"""What a question counts for besides its answer: a history is put together before its length is
known."""
THING_PROTOCOL: Final = "/passby/thing/1"
OwnHistory = Callable[[bytes], Awaitable[bytes | None]]
"""Returns the history behind an own entry about a thing; None if it is none."""
log = logging.getLogger(__name__)


class Histories:
    """Gives neighbours the histories of own things, and gets those of theirs."""

    def __init__(self, network: Network, identities: PeerIdentities) -> None:
        self.own: OwnHistory = _none
        """Gives those of this home, if a feature keeps any."""
        self.warned_of: Callable[[bytes], Awaitable[bool]] = _no
        """Tells whether a person must look at an offer before it is bought, if a feature knows."""
        self.bytes_asked = 0
        """What all questions to neighbours and their answers have counted for."""
        self._network = network
        self._identities = identities
        self._kept: OrderedDict[bytes, bytes] = OrderedDict()
        self._kept_bytes = 0
        self._coming: dict[bytes, trio.Event] = {}
        self._false: OrderedDict[tuple[bytes, bytes], tuple[Code, str]] = OrderedDict()
        """What was wrong with the history behind an entry, as this person's device gave it. An
        error itself would hold on to all that was read."""
        self._given = Buckets[PeerId](
            HISTORY_PEER_BYTES_PER_S, HISTORY_PEER_BURST, HISTORY_PEERS_METERED_MAX
        )
        self._passed = Buckets[PeerId](
            HISTORY_PEER_PASSED_PER_S, HISTORY_PEER_PASSED_BURST, HISTORY_PEERS_METERED_MAX
        )
        network.handle(THING_PROTOCOL, self._serve)

    async def get(self, entry: bytes, lister: bytes) -> tuple[ThingHistory, CheckedHistory] | None:
        """Return a thing's history and what it says; None if nobody here has it.

        Args:
            entry: the id of the entry that an offer names.
            lister: who offers it, who is asked first.

        Raises:
            RemoteError: the lister gives one that is false, and nobody here a true one.
        """
        while (coming := self._coming.get(entry)) is not None:
            await coming.wait()
        found = await self._find(entry, lister, HISTORY_HOPS_MAX, None)
        if found is None:
            if (fault := self._false.get((entry, lister))) is not None:
                raise RemoteError(*fault)
            return None
        return await _checked(found)

    async def _find(
        self, entry: bytes, lister: bytes, hops: int, asker: PeerId | None
    ) -> bytes | None:
        if (own := await self.own(entry)) is not None:
            return own
        if (kept := self._kept.get(entry)) is not None:
            self._kept.move_to_end(entry)
            return kept
        if (coming := self._coming.get(entry)) is not None:
            # A neighbour who waited here for a history that is coming might wait for itself.
            if asker is None:
                await coming.wait()
            return self._kept.get(entry)
        self._coming[entry] = trio.Event()
        try:
            return await self._fetch(entry, lister, hops, asker)
        finally:
            self._coming.pop(entry).set()

    async def _fetch(
        self, entry: bytes, lister: bytes, hops: int, asker: PeerId | None
    ) -> bytes | None:
        peers = [peer for peer in self._network.peers() if peer != asker]
        peers.sort(key=lambda peer: self._identities.of(peer) != lister)
        del peers[HISTORY_PEERS_ASKED:]
        for further in (0, hops) if hops else (0,):
            for peer in peers:
                if found := await self._ask(peer, entry, further):
                    self._keep(entry, found)
                    return found
        return None

    async def _ask(self, peer: PeerId, entry: bytes, hops: int) -> bytes:
        """Return the history that a peer gives, checked; nothing if it has none."""
        question = bytes([hops]) + entry
        framed = encode_uvarint(len(question)) + question
        try:
            answer = await ask(self._network, peer, THING_PROTOCOL, framed, THING_HISTORY_MAX)
        except RemoteError as error:
            answer = self._refused(peer, error)
        self.bytes_asked += max(len(answer), HISTORY_ASKED_BYTES)
        try:
            if answer:
                history, _ = await _checked(answer)
                if history.thing.id != entry:
                    raise RemoteError(Code.BAD_FIELD, "another history than was asked for")
        except RemoteError as error:
            if (author := self._identities.of(peer)) is not None:
                self._false[entry, author] = error.code, error.detail
                if len(self._false) > HISTORIES_FALSE_MAX:
                    self._false.popitem(last=False)
            return self._refused(peer, error)
        return answer

    def _refused(self, peer: PeerId, error: RemoteError) -> bytes:
        log.debug("%s gives no history: %s", peer, error)
        if error.penalty:
            self._network.penalise(peer, error.penalty)
        return b""

    def _keep(self, entry: bytes, history: bytes) -> None:
        self._kept[entry] = history
        self._kept_bytes += len(history)
        while self._kept_bytes > HISTORIES_KEPT_BYTES:
            _, gone = self._kept.popitem(last=False)
            self._kept_bytes -= len(gone)

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(ASK_WITHIN_S):
            question = await read_framed(stream, 1 + HASH_BYTES)
            if len(question) != 1 + HASH_BYTES or question[0] > HISTORY_HOPS_MAX:
                raise RemoteError(Code.MALFORMED, "no question for a history")
            hops, entry = question[0], question[1:]
            said = b""
            # To look costs, too, also where the answer is too much for this peer now.
            if self._given.take(stream.peer, trio.current_time(), HISTORY_QUESTION_BYTES):
                said = await self._said(entry, hops, stream.peer)
            if not self._given.take(stream.peer, trio.current_time(), len(said)):
                said = b""
            await stream.send_all(encode_uvarint(len(said)) + said)

    async def _said(self, entry: bytes, hops: int, asker: PeerId) -> bytes:
        found = await self.own(entry) or self._kept.get(entry)
        if not found and hops and self._passed.take(asker, trio.current_time()):
            found = await self._find(entry, b"", hops - 1, asker)
        return found or b""


async def _none(_entry: bytes) -> None:
    return None


async def _no(_lot: bytes) -> bool:
    return False


async def _checked(data: bytes) -> tuple[ThingHistory, CheckedHistory]:
    """Return a history and what it says, checked in a thread if that takes long."""

    def read() -> tuple[ThingHistory, CheckedHistory]:
        history = read_history(data)
        return history, check(history)

    if len(data) <= HISTORY_CHECKED_AT_ONCE:
        return read()
    return await trio.to_thread.run_sync(read)
