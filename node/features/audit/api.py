"""The API route that compares this node's ledger with a connected peer's."""

from __future__ import annotations

from contextlib import closing
from typing import TYPE_CHECKING, Final

from passby.node.feature import NodeFeature, route
from passby.node.features.audit.comparison_json import Comparison, compared_chain
from passby.protocol.errors import Code, DamagedError, RefusedError, RemoteError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.ledger.replica_comparison import ChainComparison, Replica
    from passby.node.api.service import Service
    from passby.node.features.audit.peer_replica import PeerReplica
    from passby.node.network.interface import PeerId
    from passby.node.participant import Participant

_COMPARE_WITHIN_S: Final = 50
"""Deadline for a comparison in seconds. The CLI waits 60 seconds for a response."""
_PEER_ID_PART_MIN: Final = 6
"""Minimum length of an abbreviated peer id."""


class AuditFeature(NodeFeature):
    """Compares this node's ledger with its peers' ledgers, and lets them do the same."""

    def __init__(self, node: Service) -> None:
        self._node = node.participant

    @staticmethod
    def take_part(node: Participant) -> None:
        from passby.node.features.audit.peer_replica import ReplicaServer

        server = ReplicaServer(
            node.network, node.chains, lambda peer: node.replication.synced_peers.get(peer, False)
        )
        node.add("replica_server", server)

    @route("GET /v1/ledger/compare")
    async def compare(self, peer: str = "") -> Comparison:
        """Compare every chain with a connected peer's copy, without changing either ledger.

        The request fails if it takes more than 50 seconds.

        Args:
            peer: The name of the peer's owner, or its peer id.

        Raises:
            RefusedError: the peer is not connected, is too old or does not respond properly.
        """
        import trio

        from passby.node.features.audit.peer_replica import PeerReplica

        peer_id = self._find_peer(peer.strip())
        replica = PeerReplica(self._node.network, peer_id)
        try:
            with trio.fail_after(_COMPARE_WITHIN_S):
                await _load(replica, peer)
                results = await trio.to_thread.run_sync(self._compare_snapshot, replica)
        except trio.TooSlowError:
            raise _failure(peer, _("the request timed out")) from None
        except RemoteError as error:
            if error.penalty:
                self._node.network.penalise(peer_id, error.penalty)
            is_old = error.code is Code.VERSION
            reason = _("their passby version is too old") if is_old else error.detail
            raise _failure(peer, reason) from error
        name_of = self._node.names.of
        return {
            "peer": peer_id,
            "chains": [compared_chain(result, name_of(result.author)) for result in results],
        }

    def _compare_snapshot(self, replica: Replica) -> list[ChainComparison]:
        from passby.ledger.reader_sqlite import SqliteReader
        from passby.ledger.replica_comparison import compare_replicas

        # Use a separate connection, so that a slow peer does not hold up the node's other reads.
        with closing(SqliteReader.open(self._node.chains.reader.path)) as reader:
            reader.begin_snapshot()
            return compare_replicas(reader, replica)

    def _find_peer(self, text: str) -> PeerId:
        from passby.protocol.text_folding import folded

        node, part = self._node, text.strip("…")
        matches = [
            peer
            for peer in node.network.peers()
            if (len(part) >= _PEER_ID_PART_MIN and (peer.startswith(part) or peer.endswith(part)))
            or (
                (author := node.peer_identities.of(peer)) is not None
                and folded(text)
                in {folded(node.names.shown(author)), author.hex()[:8], author.hex()}
            )
        ]
        if len(matches) == 1:
            return matches[0]
        raise RefusedError(
            _("Several connected peers match “{text}”.", text=text[:60])
            if matches
            else _("No connected peer matches “{text}”.", text=text[:60]),
            "Use a name or peer id from `passby neighbour list`.",
        )


async def _load(replica: PeerReplica, peer: str) -> None:
    try:
        await replica.load()
    except DamagedError as error:
        # Left as it is, this error would advise repairing our own ledger.
        raise _failure(peer, _("their ledger is damaged")) from error


def _failure(peer: str, reason: str) -> RefusedError:
    return RefusedError(
        _("Could not compare with {peer}: {reason}.", peer=peer[:60], reason=reason),
        "Try again, or ask them for an export and compare with that file.",
    )
