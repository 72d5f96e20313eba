"""What neighbours tell each other of where others are: peer exchange, the shared table, dial back.

    peers    asker  [cell, own addresses]          answerer  addresses
    table    asker  [kind, key b32, own addresses] answerer  [addresses of providers, of nodes]
    reach    asker  port u16                       answerer  status u8 ‖ IP address text

The first two are canonical msgpack. An address that is not of the one kind read here is passed
over: a later version may know more.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from enum import IntEnum
from hashlib import sha256
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import Final, Self

from base58 import b58encode

from passby.protocol.codec import Value, decode, encode
from passby.protocol.errors import Code, RemoteError
from passby.protocol.keys import KEY_BYTES, SIGNATURE_BYTES, SigningKey, is_point, verify
from passby.protocol.limits import (
    AT_MS_MAX,
    EXCHANGE_MAX,
    EXCHANGE_OWN_MAX,
    EXCHANGE_TOLD_MAX,
    MULTIADDR_MAX,
    NEWS_MAX,
    NEWS_MISSED_MAX,
    NEWS_RECORDS_MAX,
    PEER_RECORD_MAX,
    TABLE_ANSWER_MAX,
    TABLE_TOLD_MAX,
)

DAY_MS: Final = 24 * 3600 * 1000
_ADDRESS: Final = re.compile(
    r"/(?:ip4/[0-9.]{7,15}|ip6/[0-9a-f:]{2,39})/tcp/[0-9]{1,5}/p2p/([1-9A-HJ-NP-Za-km-z]{32,63})",
    re.ASCII,
)
"""No names, which would make a resolver ask, and no relays."""


def peer_in(address: str) -> str | None:
    """Return whom an address leads to; None for one of a kind that is not told."""
    match = _ADDRESS.fullmatch(address)
    return None if match is None else match[1]


def _told(members: object, most: int) -> tuple[str, ...]:
    """Return the addresses of a list of texts that are of the kind that is told."""
    if not isinstance(members, list) or len(members) > most:
        raise RemoteError(Code.BAD_FIELD, "no list of addresses")
    if not all(isinstance(text, str) and len(text) <= MULTIADDR_MAX for text in members):
        raise RemoteError(Code.BAD_FIELD, "an address that is no text")
    return tuple(text for text in members if peer_in(text) is not None)


def _list(addresses: Sequence[str], most: int) -> list[Value]:
    fit: list[Value] = [text for text in addresses if peer_in(text) is not None]
    return fit[:most]


# --- peer exchange -----------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class PeersAsked:
    """A question about others of a cell, 0 for any, and where the asker may be said to be."""

    cell: int
    own: tuple[str, ...] = ()


def encode_peers_asked(asked: PeersAsked) -> bytes:
    """Return the question's bytes."""
    return encode([asked.cell, _list(asked.own, EXCHANGE_OWN_MAX)])


def parse_peers_asked(packed: bytes) -> PeersAsked:
    """Read a question."""
    match decode(packed, EXCHANGE_MAX):
        case [int(cell), own] if 0 <= cell < 2**64 and not isinstance(cell, bool):
            return PeersAsked(cell, _told(own, EXCHANGE_OWN_MAX))
        case _:
            raise RemoteError(Code.BAD_FIELD, "no question for peers")


def encode_peers_told(addresses: Sequence[str]) -> bytes:
    """Return the answer's bytes; of too many addresses the first ones."""
    return encode(_list(addresses, EXCHANGE_TOLD_MAX))


def parse_peers_told(packed: bytes) -> tuple[str, ...]:
    """Read an answer."""
    return _told(decode(packed, EXCHANGE_MAX), EXCHANGE_TOLD_MAX)


# --- the shared table --------------------------------------------------------------------


class TableKind(IntEnum):
    """What is asked of the table."""

    FIND = 0
    PROVIDE = 1
    """Find, and keep the asker as a provider."""


@dataclass(frozen=True, slots=True)
class TableAsked:
    """A question to the table, and where the asker can be dialled."""

    kind: TableKind
    key: bytes
    own: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class TableTold:
    """What a node of the table knows: who provides the key, and which nodes are nearer to it."""

    providers: tuple[str, ...]
    nodes: tuple[str, ...]


def cell_key(network_id: bytes, cell: int, at_ms: int) -> bytes:
    """Return the key under which nodes of a topic cell are found on the day of `at_ms`, UTC."""
    day = at_ms // DAY_MS
    said = b"passby cell" + network_id + cell.to_bytes(8, "big") + day.to_bytes(4, "big")
    return sha256(said).digest()


def peer_key(network_id: bytes, peer: str, at_ms: int) -> bytes:
    """Return the key under which a peer is found, by who knows its id, on the day of `at_ms`."""
    day = at_ms // DAY_MS
    said = b"passby peer" + network_id + peer.encode() + day.to_bytes(4, "big")
    return sha256(said).digest()


def table_distance(peer: str, key: bytes) -> int:
    """Return how far a peer's point is from a key: XOR, as Kademlia has it."""
    return int.from_bytes(sha256(peer.encode()).digest(), "big") ^ int.from_bytes(key, "big")


def encode_table_asked(asked: TableAsked) -> bytes:
    """Return the question's bytes."""
    return encode([int(asked.kind), asked.key, _list(asked.own, EXCHANGE_OWN_MAX)])


def parse_table_asked(packed: bytes) -> TableAsked:
    """Read a question."""
    match decode(packed, EXCHANGE_MAX):
        case [int(kind), bytes(key), own] if (
            kind in tuple(TableKind) and not isinstance(kind, bool) and len(key) == KEY_BYTES
        ):
            return TableAsked(TableKind(kind), key, _told(own, EXCHANGE_OWN_MAX))
        case _:
            raise RemoteError(Code.BAD_FIELD, "no question to the table")


def encode_table_told(told: TableTold) -> bytes:
    """Return the answer's bytes; of too many addresses the first ones."""
    return encode([_list(told.providers, TABLE_TOLD_MAX), _list(told.nodes, TABLE_TOLD_MAX)])


def parse_table_told(packed: bytes) -> TableTold:
    """Read an answer."""
    match decode(packed, TABLE_ANSWER_MAX):
        case [providers, nodes]:
            return TableTold(_told(providers, TABLE_TOLD_MAX), _told(nodes, TABLE_TOLD_MAX))
        case _:
            raise RemoteError(Code.BAD_FIELD, "no answer of the table")


# --- whose node a peer is ----------------------------------------------------------------

WHO_PREFIX: Final = b"\x01PW1"
NONCE_BYTES: Final = 32
WHO_BYTES: Final = KEY_BYTES + SIGNATURE_BYTES


def _who(author: bytes, peer: str, asker: str, nonce: bytes) -> bytes:
    return WHO_PREFIX + encode([author, peer, asker, nonce])


def parse_nonce(packed: bytes) -> bytes:
    """Return what an asker drew."""
    if len(packed) != NONCE_BYTES:
        raise RemoteError(Code.BAD_FIELD, "no nonce")
    return packed


def encode_who(key: SigningKey, peer: str, asker: str, nonce: bytes) -> bytes:
    """Return the device's word, to this asker alone, that `peer` is its node."""
    return key.public + key.sign(_who(key.public, peer, asker, nonce))


def parse_who(packed: bytes, peer: str, asker: str, nonce: bytes) -> bytes:
    """Return whose node a peer has proven to be."""
    author, signature = packed[:KEY_BYTES], packed[KEY_BYTES:]
    if (
        len(packed) != WHO_BYTES
        or not is_point(author)
        or not verify(author, signature + _who(author, peer, asker, nonce))
    ):
        raise RemoteError(Code.BAD_SIGNATURE, "it is nobody's node whose key it has")
    return author


# --- dial back ---------------------------------------------------------------------------


class ReachStatus(IntEnum):
    """What became of a dial back."""

    REACHED = 0
    NOT_REACHED = 1
    NOT_NOW = 2
    """Asked too often, or it cannot be said from there."""


def encode_reach_asked(port: int) -> bytes:
    """Return the question's bytes."""
    return port.to_bytes(2, "big")


def parse_reach_asked(packed: bytes) -> int:
    """Return the port that is asked about."""
    port = int.from_bytes(packed, "big")
    if len(packed) != 2 or not port:
        raise RemoteError(Code.BAD_FIELD, "no port")
    return port


def encode_reach_told(status: ReachStatus, seen_at: str) -> bytes:
    """Return the answer's bytes; `seen_at` is empty where the asker is seen at no IP address."""
    return bytes([status]) + seen_at.encode("ascii")


def parse_reach_told(packed: bytes) -> tuple[ReachStatus, str]:
    """Return what became of it, and the IP address at which the asker is seen, or ""."""
    try:
        status, seen_at = ReachStatus(packed[0]), packed[1:].decode("ascii")
        if seen_at and str(ip_address(seen_at)) != seen_at:
            raise ValueError(seen_at)
    except (ValueError, IndexError) as error:
        raise RemoteError(Code.BAD_FIELD, "no answer about a dial") from error
    return status, seen_at


# Where peers say that they are, so that neighbours who lost each other meet again.
#
#     record   signature b64 ‖ 01 'P' 'P' '1' ‖ msgpack [key b32, at_ms, multiaddr text]
#     news     msgpack [IP address text, [multiaddr text], [record b], [peer id text]]
#
# A record is a peer's own word on one of its addresses, signed by the key of its peer id: so
# anybody may hand it on, and nobody can make one up. It has one address, since whoever hands it
# on vouches that its owner was seen there, and of several that may be so for one.

RECORD_PREFIX: Final = b"\x01PP1"
_CIRCUIT: Final = "/p2p-circuit/p2p/"
_PEER_ID: Final = re.compile(r"[1-9A-HJ-NP-Za-km-z]{32,63}", re.ASCII)
_ED25519_ID: Final = b"\x00\x24\x08\x01\x12\x20"
"""What libp2p has before an Ed25519 key in a peer id: an identity multihash of a protobuf."""


def peer_id_of(public: bytes) -> str:
    """Return the peer id of an Ed25519 key."""
    return b58encode(_ED25519_ID + public).decode("ascii")


def relay_in(address: str) -> str | None:
    """Return the relay's own address in one that leads through a relay; None for any other."""
    relay, found, _peer = address.rpartition(_CIRCUIT)
    return relay if found else None


def owner_in(address: str) -> str | None:
    """Return whom an address leads to, directly or by one relay; None for one of another kind."""
    relay, found, peer = address.rpartition(_CIRCUIT)
    if not found:
        return peer_in(address)
    return peer if peer_in(relay) is not None and _PEER_ID.fullmatch(peer) else None


@dataclass(frozen=True, slots=True)
class PeerRecord:
    """A peer's signed and dated word that it can be dialled at an address.

    Attributes:
        peer: whose word it is, and whom the address leads to.
        address: a full multiaddr.
        at_ms: when it was signed, Unix milliseconds by its owner's clock. All that were signed at
            once are valid together, and replace those of before.
        raw: as on the wire.
    """

    peer: str
    address: str
    at_ms: int
    raw: bytes

    @classmethod
    def issue(cls, key: SigningKey, address: str, at_ms: int) -> Self:
        """Sign that the node whose transport key this is can be dialled at `address`."""
        message = RECORD_PREFIX + encode([key.public, at_ms, address])
        return cls(peer_id_of(key.public), address, at_ms, key.sign(message) + message)

    @classmethod
    def parse(cls, raw: bytes) -> Self:
        """Read and verify a record."""
        start = SIGNATURE_BYTES + len(RECORD_PREFIX)
        if raw[SIGNATURE_BYTES:start] != RECORD_PREFIX:
            raise RemoteError(Code.MALFORMED, "not a peer's word on its address")
        match decode(raw[start:], PEER_RECORD_MAX):
            case [bytes(key), int(at_ms), str(address)] if (
                len(key) == KEY_BYTES
                and not isinstance(at_ms, bool)
                and 0 <= at_ms <= AT_MS_MAX
                and len(address) <= MULTIADDR_MAX
            ):
                peer = peer_id_of(key)
            case _:
                raise RemoteError(Code.BAD_FIELD, "no key, time and address")
        if not address.endswith(f"/p2p/{peer}"):
            raise RemoteError(Code.BAD_FIELD, "a peer's word on somebody else's address")
        if not is_point(key) or not verify(key, raw):
            raise RemoteError(Code.BAD_SIGNATURE, "a peer's address that it has not signed")
        return cls(peer, address, at_ms, raw)


@dataclass(frozen=True, slots=True)
class AddressNews:
    """What one neighbour tells the other, as a question and as its answer.

    Attributes:
        seen_at: the IP address at which the reader is seen; empty where it is seen at none.
        own: where the writer can be dialled.
        records: signed addresses: the writer's, if others may hear of them, and those of peers that
            the reader misses.
        missed: peers that the writer was connected with, and would like to find again.
    """

    seen_at: str = ""
    own: tuple[str, ...] = ()
    records: tuple[PeerRecord, ...] = ()
    missed: tuple[str, ...] = ()


def encode_address_news(news: AddressNews) -> bytes:
    """Return the bytes; of too much the first."""
    own: list[Value] = [text for text in news.own if owner_in(text) is not None]
    records: list[Value] = [record.raw for record in news.records]
    missed: list[Value] = list(news.missed)
    return encode(
        [
            news.seen_at,
            own[:EXCHANGE_OWN_MAX],
            records[:NEWS_RECORDS_MAX],
            missed[:NEWS_MISSED_MAX],
        ]
    )


def parse_address_news(packed: bytes) -> AddressNews:
    """Read what a neighbour tells; addresses of a kind not known here are passed over."""
    match decode(packed, NEWS_MAX):
        case [str(seen_at), list(own), list(records), list(missed)] if (
            len(own) <= EXCHANGE_OWN_MAX
            and len(records) <= NEWS_RECORDS_MAX
            and len(missed) <= NEWS_MISSED_MAX
        ):
            pass
        case _:
            raise RemoteError(Code.BAD_FIELD, "no news of addresses")
    if seen_at and not _is_ip(seen_at):
        raise RemoteError(Code.BAD_FIELD, "seen at what is no IP address")
    signed = [PeerRecord.parse(_bytes(raw)) for raw in records]
    return AddressNews(
        seen_at,
        tuple(text for text in map(_address, own) if owner_in(text) is not None),
        tuple(record for record in signed if owner_in(record.address) is not None),
        tuple(_peer(text) for text in missed),
    )


def _is_ip(text: str) -> bool:
    try:
        return str(ip_address(text)) == text
    except ValueError:
        return False


def _address(text: Value) -> str:
    if not isinstance(text, str) or len(text) > MULTIADDR_MAX:
        raise RemoteError(Code.BAD_FIELD, "an address that is no text")
    return text


def _bytes(raw: Value) -> bytes:
    if not isinstance(raw, bytes):
        raise RemoteError(Code.BAD_FIELD, "a record that is no bytes")
    return raw


def _peer(text: Value) -> str:
    if not isinstance(text, str) or _PEER_ID.fullmatch(text) is None:
        raise RemoteError(Code.BAD_FIELD, "a peer id that is none")
    return text


# Where a peer is seen: an IP address and a TCP port, in the bytes that libp2p has for them.
#
# 04 ‖ address b4 ‖ 06 ‖ port u16 /ip4/192.0.2.7/tcp/4411 29 ‖ address b16 ‖ 06 ‖ port u16
# /ip6/2001:db8::1/tcp/4411

SEEN_ADDRESS_MAX: Final = 20
"""Bytes of one, of IPv6."""
_V4, _V6, _TCP = b"\x04", b"\x29", b"\x06"


@dataclass(frozen=True, slots=True)
class SeenAddress:
    """One end of a TCP connection, as the other end sees it."""

    ip: IPv4Address | IPv6Address
    port: int

    def __str__(self) -> str:
        return f"/ip{self.ip.version}/{self.ip}/tcp/{self.port}"

    @property
    def packed(self) -> bytes:
        family = _V4 if self.ip.version == 4 else _V6
        return family + self.ip.packed + _TCP + self.port.to_bytes(2, "big")


def parse_seen_address(packed: bytes) -> SeenAddress:
    """Read an address."""
    family, ip, tcp, port = packed[:1], packed[1:-3], packed[-3:-2], packed[-2:]
    number = int.from_bytes(port, "big")
    if tcp == _TCP and number:
        if family == _V4 and len(ip) == 4:
            return SeenAddress(IPv4Address(ip), number)
        if family == _V6 and len(ip) == 16:
            return SeenAddress(IPv6Address(ip), number)
    raise RemoteError(Code.BAD_FIELD, "no address of a TCP connection")
