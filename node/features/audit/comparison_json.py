"""The result of a replica comparison as JSON, for the API and the CLI."""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal, TypedDict

if TYPE_CHECKING:
    from passby.ledger.replica_comparison import ChainComparison


class ComparedChain(TypedDict):
    """One chain in a comparison of two ledgers.

    Attributes:
        author, name: The key of the chain's device, and its owner's name or null.
        relation: The state of your copy relative to the other.
        differs: True if any difference was found, including in payloads or status.
        ours, theirs: The sequence number of the newest entry in each copy, or 0 if it lacks the
            chain.
        seq: The sequence number at which the copies start to differ, or null.
        linked: False if the copies do not overlap, so that a fork cannot be ruled out.
        damaged: The damaged copy, or null.
        resolved: True if the chain is forked and its author has already resolved that fork.
        payloads_missing_ours, payloads_missing_theirs: The sequence numbers of the payloads that
            only the other copy has. At most 1,000 are looked up. The second list is always empty
            for a peer.
        status_differs: True if the copies disagree on whether the chain is frozen or its device is
            revoked.
        gap_ours, gap_theirs: A sequence number below the head of that copy that only the other copy
            has, or null. A peer is asked about 50 gaps, and any others are reported without asking.
            The second value is always null for a peer.
        proof: For a fork, a proof bundle in hex. Otherwise null.
    """

    author: str
    name: str | None
    relation: Literal["equal", "behind", "ahead", "forked", "damaged"]
    differs: bool
    ours: int
    theirs: int
    seq: int | None
    linked: bool
    damaged: Literal["ours", "theirs"] | None
    resolved: bool
    payloads_missing_ours: list[int]
    payloads_missing_theirs: list[int]
    status_differs: bool
    gap_ours: int | None
    gap_theirs: int | None
    proof: str | None


class Comparison(TypedDict):
    """The comparison of this node's ledger with a peer's.

    Attributes:
        peer: The peer's id.
        chains: One element for each chain that either node stores.
    """

    peer: str
    chains: list[ComparedChain]


def compared_chain(result: ChainComparison, name: str | None) -> ComparedChain:
    """Convert one chain's result to JSON. A fork's proof becomes a proof bundle in hex."""
    from passby.node.features.audit.proof_bundle import Bundle, BundleSubject, encode_bundle

    proof = None
    if result.proof is not None:
        proof = encode_bundle(Bundle(BundleSubject.AUTHOR, result.author, (), (result.proof,)))
    return {
        "author": result.author.hex(),
        "name": name,
        "relation": result.relation.value,
        "differs": result.differs,
        "ours": result.ours,
        "theirs": result.theirs,
        "seq": result.seq,
        "linked": result.linked,
        "damaged": result.damaged.value if result.damaged else None,
        "resolved": result.resolved,
        "payloads_missing_ours": list(result.payloads_missing_ours),
        "payloads_missing_theirs": list(result.payloads_missing_theirs),
        "status_differs": result.status_differs,
        "gap_ours": result.gap_ours,
        "gap_theirs": result.gap_theirs,
        "proof": proof.hex() if proof else None,
    }
