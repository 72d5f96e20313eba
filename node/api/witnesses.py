"""Witnesses as the local API shows them: the own one, the neighbours', and what they vouch for."""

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
"""Before paying in advance: how old a cosignature may be, which is how far clocks may differ."""


class WitnessesApi(ApiComponent):
    """The witness in this node, and those that its policy names."""

    @route("GET /v1/witnesses")
    async def show(self) -> Json:
        """Return what this node cosigned, and who of the neighbours is a witness."""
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
        """Return which neighbours have seen the chain of an entry as it is held here.

        Args:
            id: that of an entry up to which they must have seen it; or of a trade, for the
                newest promise of who gives the goods.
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
        """Return up to where a chain is to be seen for an offer, or for a trade."""
        if entry.body.type == EntryType.PROPOSE:
            leg = self._node.desk.trade(entry.id).legs[0]
            if (promise := newest_promise(leg)) is not None:
                return promise[:2]
            if leg.offer is not None:
                return leg.offer.author, leg.offer.seq
        return entry.author, entry.seq

    @route("POST /v1/witness")
    def turn(self, *, on: bool) -> Json:
        """Begin to cosign for neighbours, or end it."""
        self._node.own_witness.is_on = on
        return {"on": on, "vkey": str(self._node.own_witness.verifier)}

    async def check(self, trade_id: bytes) -> Trade:
        """Ask the witnesses once more before something is paid in advance.

        The newest promise of each lister must be under a tree that a quorum has cosigned within
        FRESH_WITHIN_S, and that shows nothing which took the promise back.

        Raises:
            RefusedError: not a trade that is waiting for goods, or no policy to ask by.
            NoQuorumError: too few witnesses vouch for it now.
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
