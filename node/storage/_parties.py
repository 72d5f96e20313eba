"""Resolves devices to the parties of a trade.

The ledger names a party by the device that signed, but the party is that device's owner.
"""

from __future__ import annotations

from collections.abc import Collection

from passby.node.storage.chains import Chains
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.limits import FUTURE_MAX_S
from passby.protocol.trade import Trade


def party_of(chains: Chains, device: bytes, parties: Collection[bytes]) -> bytes | None:
    """Return the one of `parties` that belongs to the same person as `device`, or None."""
    if device in parties:
        return device
    person = chains.reader.person_of(device)
    if person == device:
        return None
    return min(
        (party for party in parties if chains.reader.person_of(party) == person), default=None
    )


def own_party(chains: Chains, trade: Trade) -> bytes:
    """Return the user's party in a trade, or this device's key if the user only observes it."""
    return party_of(chains, chains.author, trade.parties()) or chains.author


def is_unproven_request(chains: Chains, trade: Trade) -> bool:
    """Return whether a trade is a private request to the user, unaccepted and of no known buyer.

    A first-time buyer's request starts out like this, until their first record has been stored.
    """
    if trade.buyer is not None or not chains.private_trades.is_private(trade.propose):
        return False
    me = own_party(chains, trade)
    own_legs = [leg for leg in trade.legs if leg.lister == me]
    return bool(own_legs) and not any(leg.reserves for leg in own_legs)


def devices_of(chains: Chains, device: bytes) -> list[bytes]:
    """Return the known devices of a device's owner, including revoked ones, oldest first."""
    devices = chains.reader.devices(chains.reader.person_of(device))
    return [other.key for other in devices if other.begun] or [device]


def ratings_by(chains: Chains, trade_id: bytes, party: bytes) -> list[Record]:
    """Return a party's rating entries for a trade: the review, and then any reply.

    Once the party's device is revoked, its owner's other devices can add what it left unwritten.
    """
    proposal = chains.reader.record(trade_id)
    is_buyer = proposal is not None and party == chains.private_trades.buyer_of(proposal.entry)
    signer = proposal.entry.author if proposal and is_buyer else party
    own = list(chains.reader.noted(EntryType.RATING, trade_id, signer))
    if party not in chains.sealed:
        return own
    later = [
        record
        for device in devices_of(chains, party)
        if device != party
        for record in chains.reader.noted(EntryType.RATING, trade_id, device)
        if record.entry.seq <= chains.sealed.get(device, record.entry.seq)
    ]
    return own + sorted(later, key=lambda record: (record.entry.at_ms, record.entry.seq))


def revoked_at_ms(chains: Chains, device: bytes) -> int | None:
    """Return when a device was revoked, or None if it was not."""
    if device not in chains.sealed:
        return None
    devices = chains.reader.devices(chains.reader.person_of(device))
    return next((other.seal.at_ms for other in devices if other.key == device and other.seal), None)


def is_after_revocation(chains: Chains, device: bytes, at_ms: int) -> bool:
    """Return whether a message is dated after its device's revocation, allowing for clock skew."""
    revoked_ms = revoked_at_ms(chains, device)
    return revoked_ms is not None and at_ms > revoked_ms + FUTURE_MAX_S * 1000


def is_confirmed_after_revocation(chains: Chains, trade: Trade) -> bool:
    """Return whether a private buyer's confirm is dated after their device was revoked.

    A revocation voids only the later entries in the device's own chain, and not in a trade chain.
    """
    revoked_ms = trade.buyer and revoked_at_ms(chains, trade.buyer)
    return isinstance(revoked_ms, int) and bool(trade.confirm and trade.confirm.at_ms > revoked_ms)


def set_up_at_ms(chains: Chains) -> int:
    """Return when this device was set up. Copies of older messages are not new to its user."""
    genesis = chains.reader.record_at(chains.author, 1)
    return genesis.entry.at_ms if genesis else chains.now_ms()
