"""The responses of the routes for the ledger and for witnesses."""

from typing import Literal, NotRequired, TypedDict

from passby.node.api.common_types import EntryFields, EntryJson, PersonJson

LedgerCondition = Literal["ok", "incomplete", "damaged"]


class HeadRef(TypedDict):
    """The newest entry of a chain.

    Attributes:
        seq, id: The entry's sequence number and id.
    """

    seq: int
    id: str


class ChainHead(PersonJson, HeadRef):
    """A chain and its newest entry.

    Attributes:
        at_ms: The entry's time.
        frozen_from: If the chain is proven to break a protocol rule, for example by a fork, the
            sequence number of its first invalid entry. The node does not trust that entry or any
            later one.
    """

    at_ms: int
    frozen_from: int | None


class ChainHeads(TypedDict):
    """The chains that your node stores.

    Attributes:
        heads: One element per chain, ordered by key.
    """

    heads: list[ChainHead]


class EntryWithBytes(EntryJson):
    """A ledger entry with its encoded form.

    Attributes:
        raw: The entry's encoded bytes, in hex.
    """

    raw: str


class ChainLog(TypedDict):
    """A page of one chain.

    Attributes:
        entries: The entries, newest first.
        sealed_at: If the chain's device is revoked, the sequence number of its last valid entry.
    """

    entries: list[EntryJson]
    sealed_at: int | None


class ExportExtent(TypedDict):
    """What a complete export contains. `passby audit FILE` uses it to detect a truncated file.

    Attributes:
        export: An ID that all chains of one export share. It tells concatenated exports apart.
        chains: The number of chains in the export.
        last_seq: The sequence number of this chain's newest entry when the export began.
    """

    export: str
    chains: int
    last_seq: int


class PrunedBlocks(TypedDict):
    """What remains of the pruned entries of a chain.

    Attributes:
        checkpoint: The checkpoint under which they were pruned, as a signed note.
        blocks: The Merkle root of each pruned block of 256 entries in hex, by the block's last
            sequence number.
    """

    checkpoint: str
    blocks: dict[str, str]


class ChainStatus(TypedDict, total=False):
    """The fields of an export that concern a whole chain.

    Attributes:
        proof: The encoded proof of misbehaviour against the chain's author in hex, or null. Present
            only on the first line of a chain.
        statements: The certificates, revocations and fork resolutions of the chain's device, in
            hex. Present only on the first line of a chain.
        checkpoint: The chain's stored checkpoint with its cosignatures, as a signed note, or null.
            Present only on the first line of a chain.
        pruned: The chain's pruned blocks, or null. Present only on the first line of a chain.
        extent: Where the chain and the export end. Present only on the first line of a chain.
    """

    proof: str | None
    statements: list[str]
    checkpoint: str | None
    pruned: PrunedBlocks | None
    extent: ExportExtent


class ExportedEntry(EntryFields, ChainStatus):
    """One line of a ledger export.

    Attributes:
        record: The encoded entry and its payload, in hex. The entry's other fields are decoded from
            it, and `passby audit FILE` checks that they agree with it.
    """

    record: str


class PartialChainJson(PersonJson):
    """A chain that your node stores only in part.

    Attributes:
        entries_held: The number of entries stored, not counting older entries that are retained for
            your trades.
        entries_known: The sequence number of the newest entry that your node knows to exist.
        outdated: True if the newest entries are missing. The author's listings are then hidden.
        remedy: What would fetch the rest: `vouch` for the author, `connect` to a node that has it,
            or `unblock` the author.
    """

    entries_held: int
    entries_known: int
    outdated: bool
    remedy: Literal["vouch", "connect", "unblock"]


class PartialChainsJson(TypedDict):
    """The chains that your node stores only in part.

    Attributes:
        chains: Up to 200 chains. Outdated chains come first, and then the longest.
        total: The number of such chains.
    """

    chains: list[PartialChainJson]
    total: int


class PublishedStatement(TypedDict):
    """The ledger entry that carries a root statement.

    Attributes:
        entry, seq: The entry's id and sequence number. Both are null if the statement revokes this
            device.
    """

    entry: str | None
    seq: int | None


class ErasedEntry(TypedDict):
    """An entry whose payload was erased.

    Attributes:
        id: The entry's id.
        erased: Always true.
        own: True if this device signed the entry.
        warning: Present if the entry is your listing and peers keep some or all of it. Says why.
    """

    id: str
    erased: bool
    own: bool
    warning: NotRequired[str]


class StockChange(TypedDict):
    """One change to an offer's stock.

    Attributes:
        kind: `listed` (the initial amount), `added`, `taken_off` (removed by the seller),
            `set_aside` (reserved for a buyer) or `handed_over`.
        amount, at_ms: The amount and time of the change.
    """

    kind: Literal["listed", "added", "taken_off", "set_aside", "handed_over"]
    amount: int
    at_ms: int


class Recount(TypedDict):
    """An offer's remaining amount, recalculated from the signed entries.

    Attributes:
        id: The offer's id.
        lines: The changes to the offer's stock, which add up to `left`.
        left: The recalculated amount, or null if the recalculation failed.
        stored: The remaining amount according to the node's database, or null if it has none.
        signatures: The number of signatures checked.
        fault: Why the recalculation failed, or null. `damaged`, `missing` and `pruned` mean that
            your node's copies of the entries are corrupt, absent or deleted. The string `false`
            means that the seller signed stock totals that do not add up.
        at_ms: When the node recalculated the amount.
    """

    id: str
    lines: list[StockChange]
    left: int | None
    stored: int | None
    signatures: int
    fault: Literal["damaged", "missing", "pruned", "false"] | None
    at_ms: int


class WitnessRole(TypedDict):
    """This node's role as a witness.

    Attributes:
        on: True if this node cosigns checkpoints for its peers.
        vkey: The public key with which others verify this node's cosignatures.
    """

    on: bool
    vkey: str


class CosignedChain(PersonJson):
    """A chain whose checkpoint this node has cosigned.

    Attributes:
        size, root: The length and Merkle root of the chain at that checkpoint.
        at_ms: The time of the cosignature.
    """

    size: int
    root: str
    at_ms: int


class PeerWitness(TypedDict):
    """A peer that acts as a witness.

    Attributes:
        peer, vkey: The peer's id, and the public key that verifies its cosignatures.
        policy_name: The witness's name in your `policy.txt`, or null if it is not listed there.
    """

    peer: str
    vkey: str
    policy_name: str | None


class WitnessOverview(WitnessRole):
    """This node's work as a witness, and the witnesses that it knows.

    Attributes:
        cosigned: The chains that this node has cosigned, most recent first.
        witnesses: The peers that act as witnesses.
    """

    cosigned: list[CosignedChain]
    witnesses: list[PeerWitness]


class ChainConfirmation(PersonJson):
    """A peer whose copy of a chain matches yours.

    Attributes:
        at_ms: When the peer confirmed the chain.
    """

    at_ms: int


class ChainConfirmations(PersonJson):
    """The result of comparing a seller's chain with the copies of people you know.

    Attributes:
        proven_false: True if there is proof that the seller cheated.
        asked: The number of peers that your node asked to confirm the chain.
        until_ms: The time of the last entry that was compared, or null if none was.
        seen_by: The peers whose copy matches yours.
    """

    proven_false: bool
    asked: int
    until_ms: int | None
    seen_by: list[ChainConfirmation]
