"""The responses of the routes for peers, bans and the block list."""

from typing import Literal, NotRequired, TypedDict

from passby.node.api.ledger_types import PartialChainJson


class PeerJson(TypedDict):
    """A connected peer.

    Attributes:
        peer_id: The peer's libp2p id.
        author, name: The peer's device key and its owner's name. Each is null until it is known.
        partial: Null, unless your node stores the peer's own chain only in part.
        anchor: True if your node reconnects to this peer whenever the connection drops.
        addresses: The peer's network addresses.
        address: The remote end of a direct connection as `HOST:PORT`, or null if there is none.
        relayed: True if the peer is connected only through a relay.
        relay: The peer id of that relay, or null.
        version: The passby version that the peer reports, or null if it is unknown.
        direction: `in` if the peer opened the connection, or `out` if your node did.
        since_ms: When the connection was opened.
        rtt_ms: The round-trip time, or null if it has not been measured yet.
        score: The peer's score, which is 0 normally and negative after protocol violations.
        synced: True if your node has finished syncing with this peer.
        chains_behind: The number of chains that are not yet in sync with this peer.
        entries_behind: The number of entries that the peer has announced and your node has yet to
            fetch, in chains that your node already stores.
    """

    peer_id: str
    author: str | None
    name: str | None
    partial: PartialChainJson | None
    anchor: bool
    addresses: list[str]
    address: str | None
    relayed: bool
    relay: str | None
    version: str | None
    direction: Literal["in", "out"]
    since_ms: int
    rtt_ms: float | None
    score: float
    synced: bool
    chains_behind: int
    entries_behind: int


class UnreachablePeer(TypedDict):
    """The node of someone you know, which your node has tried and failed to reach.

    Attributes:
        peer_id, author: The node's peer id and device key.
        name: Its owner's name, or the start of the key if the name is unknown.
        since_ms: When your node was last connected to it.
    """

    peer_id: str
    author: str
    name: str
    since_ms: int


class BanJson(TypedDict):
    """A temporary ban, which the node imposes automatically for protocol violations.

    Attributes:
        whom: The banned peer id or subnet.
        kind: Whether the ban applies to one node or to a range of IP addresses.
        subnet: The subnet in which a banned peer was last seen. It is null if the peer is local, or
            if the ban itself applies to a subnet.
        times: How many times the peer or subnet has been banned so far.
        until_ms: When the ban expires.
    """

    whom: str
    kind: Literal["peer", "subnet"]
    subnet: str | None
    times: int
    until_ms: int


class PeerList(TypedDict):
    """The node's connections.

    Attributes:
        peers: The connected peers.
        missed: The unreachable nodes of people you know, most recently seen first.
        bans: The bans in force.
        notes: Sentences about the chains that your node stores only in part.
    """

    peers: list[PeerJson]
    missed: list[UnreachablePeer]
    bans: list[BanJson]
    notes: list[str]


class LiftedBan(TypedDict):
    """A ban that was lifted.

    Attributes:
        whom: The peer id or subnet that is no longer banned.
    """

    whom: str


class BlockJson(TypedDict):
    """An entry of your block list.

    Attributes:
        kind: What is blocked: `person` (all of a person's devices), `author` (a single device),
            `peer` (a libp2p peer id) or `subnet` (a range of IP addresses).
        value: The blocked key, peer id or subnet.
        name: The blocked person's name, if known.
        since_ms: When you added the block.
    """

    kind: Literal["person", "author", "peer", "subnet"]
    value: str
    name: str | None
    since_ms: int


class BlockChange(BlockJson):
    """A block that was added or removed. The optional fields are absent after a removal.

    Attributes:
        changed: True if the block is new.
        vouched: The devices of the blocked person that you still vouch for.
        holds_mail: True if the blocked node is your mailbox.
    """

    changed: NotRequired[bool]
    vouched: NotRequired[list[str]]
    holds_mail: NotRequired[bool]


class BlockListJson(TypedDict):
    """Your block list.

    Attributes:
        blocked: One element per block, oldest first.
    """

    blocked: list[BlockJson]
