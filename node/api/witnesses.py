"""API routes for witnesses: this node's own witness role and its peers' cosignatures."""

from __future__ import annotations

from typing import Final

from passby.ledger.checkpoint import author_of
from passby.ledger.witness_policy import NONE, readable
from passby.node.api.ledger import find_lot
from passby.node.api.limits import API_LIST_MAX
from passby.node.api.routing import ApiComponent
from passby.node.feature import route
from passby.node.parsing.json_value import Json
from passby.node.trust.quorum import NoQuorumError, newest_promise
from passby.protocol.entry import Entry
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import gettext as _
from passby.protocol.trade import Trade, TradeState

FRESH_WITHIN_S: Final = 120
"""Maximum age in seconds of a cosignature that is checked before paying in advance.

This equals the tolerated difference between clocks.
"""


class WitnessesApi(ApiComponent):
    """Routes for this node's witness role and for checking chains with other witnesses."""

    @route("GET /v1/witnesses")
    async def show(self) -> Json:
        """Return the checkpoints that this node has cosigned, and the peers that act as witnesses."""
        node = self._node
        names = {str(key): readable(name) for name, key in node.quorum.policy.witnesses.items()}
        known = await node.quorum.known()
        cosigned = node.chains.reader.all_witnessed()
        cosigned.sort(key=lambda found: (-found[1].at_s, found[0]))
        return {
            "on": node.own_witness.is_on,
            "vkey": str(node.own_witness.verifier),
            "cosigned": [
                {
                    "author": (author := author_of(origin)).hex(),
                    "name": node.names.of(author),
                    "size": held.size,
                    "root": held.root.hex(),
                    "at_ms": held.at_s * 1000,
                }
                for origin, held in cosigned[:API_LIST_MAX]
            ],
            "witnesses": [
                {"peer": peer, "vkey": str(key), "policy_name": names.get(str(key))}
                for peer, key in known.items()
            ],
        }

    @route("GET /v1/witnesses/{id}")
    async def seen(self, id: str) -> Json:
        """Return the peers that confirm our version of an author's chain, up to a given entry.

        Args:
            id: the ID of the entry. For a trade, the seller's latest `commit` or `reserve` is used.
        """
        node = self._node
        author, seq = self._place(find_lot(node, id).entry)
        is_false = node.chains.is_frozen(author)
        seen = None if is_false else await node.neighbour_witnesses.seen(author, seq)
        last = node.chains.reader.record_at(author, seen.entries) if seen else None
        return {
            "author": author.hex(),
            "name": node.names.of(author),
            "proven_false": is_false or node.chains.is_frozen(author),
            "asked": seen.asked if seen else 0,
            "until_ms": last.entry.at_ms if last else None,
            "seen_by": [
                {"author": one.hex(), "name": node.names.of(one), "at_ms": at_s * 1000}
                for one, at_s in (seen.by if seen else {}).items()
            ],
        }

    def _place(self, entry: Entry) -> tuple[bytes, int]:
        """Return the author and sequence number up to which a chain must be witnessed for `entry`."""
        if entry.body.type == EntryType.PROPOSE:
            leg = self._node.desk.trade(entry.id).legs[0]
            if (promise := newest_promise(leg)) is not None:
                return promise[:2]
            if leg.offer is not None:
                return leg.offer.author, leg.offer.seq
        return entry.author, entry.seq

    @route("POST /v1/witness")
    def turn(self, *, on: bool) -> Json:
        """Enable or disable cosigning the checkpoints of peers."""
        self._node.own_witness.is_on = on
        return {"on": on, "vkey": str(self._node.own_witness.verifier)}

    async def check(self, trade_id: bytes) -> Trade:
        """Check a confirmed trade with the witnesses again, before the user pays in advance.

        Each seller's latest `commit` or `reserve` must be covered by a checkpoint that a quorum has
        cosigned within `FRESH_WITHIN_S`. The checkpoint must not include an entry that withdraws
        the commitment.

        Raises:
            RefusedError: the trade is not in the CONFIRMED state, or there is no witness policy.
            NoQuorumError: too few witnesses have cosigned.
        """
        node = self._node
        if node.quorum.policy.quorum == NONE:
            raise RefusedError(
                "This node has no policy, so it does not know whom to ask.",
                "Name witnesses that you trust in policy.txt; `passby policy show` tells where.",
            )
        since_s = node.clock() // 1000 - FRESH_WITHIN_S
        cover = await node.quorum.renew(node.desk.trade(trade_id), since_s)
        trade = node.desk.trade(trade_id)
        if trade.state is not TradeState.CONFIRMED:
            raise RefusedError(
                _(
                    "This trade is {state}: nothing is to be paid in advance.",
                    state=trade.state.value,
                ),
                "`passby trade show` says what comes next.",
            )
        if cover is not None and not cover.reached:
            raise NoQuorumError(cover)
        return trade
