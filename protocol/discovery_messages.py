"""Wire formats for peer discovery: peer exchange, the DHT, dial-back and address updates.

    protocol   request                            response
    peers      [cell, own addresses]              addresses
    table      [kind, key b32, own addresses]     [addresses of providers, of nodes]
    reach      port u16                           status u8 ‖ IP address as text

`peers` (peer exchange) and `table` (the DHT) use canonical msgpack. Addresses in an unsupported
form are skipped, not rejected, because a later version may support more forms.

The module also defines identity proofs, signed peer records and observed addresses. See
docs/reference/protocol/discovery.md.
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
_DIRECT_ADDRESS: Final = re.compile(
    r"/(?:ip4/[0-9.]{7,15}|ip6/[0-9a-f:]{2,39})/tcp/[0-9]{1,5}/p2p/([1-9A-HJ-NP-Za-km-z]{32,63})",
    re.ASCII,
)
"""Matches a direct TCP multiaddr and captures its peer id.

Excludes relayed addresses, and host names because they would trigger DNS queries.
"""


def peer_in(address: str) -> str | None:
    """Return the peer id in a direct IP and TCP multiaddr, or None for any other form."""
    match = _DIRECT_ADDRESS.fullmatch(address)
    return None if match is None else match[1]


def _parse_addresses(members: object, most: int) -> tuple[str, ...]:
    """Validate a list of multiaddrs from a peer and return those in the supported form."""
    if not isinstance(members, list) or len(members) > most:
        raise RemoteError(Code.BAD_FIELD, "invalid address list")
    if not all(isinstance(address, str) and len(address) <= MULTIADDR_MAX for address in members):
        raise RemoteError(Code.BAD_FIELD, "address is not a string")
    return tuple(address for address in members if peer_in(address) is not None)


def _supported_addresses(addresses: Sequence[str], max_count: int) -> list[Value]:
    supported: list[Value] = [address for address in addresses if peer_in(address) is not None]
    return supported[:max_count]


# --- peer exchange -----------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class PeersRequest:
    """Peer exchange request for the addresses of nodes near an H3 cell, or anywhere if `cell` is 0.

    `own` lists the client's own addresses, which the server may pass on to other nodes.
    """

    cell: int
    own: tuple[str, ...] = ()


def encode_peers_asked(asked: PeersRequest) -> bytes:
    """Encode a peer exchange request."""
    return encode([asked.cell, _supported_addresses(asked.own, EXCHANGE_OWN_MAX)])


def parse_peers_asked(packed: bytes) -> PeersRequest:
    """Parse a peer exchange request, skipping addresses in an unsupported form."""
    match decode(packed, EXCHANGE_MAX):
        case [int(cell), own] if 0 <= cell < 2**64 and not isinstance(cell, bool):
            return PeersRequest(cell, _parse_addresses(own, EXCHANGE_OWN_MAX))
        case _:
            raise RemoteError(Code.BAD_FIELD, "invalid peer exchange request")


def encode_peers_told(addresses: Sequence[str]) -> bytes:
    """Encode a peer exchange response with the first EXCHANGE_TOLD_MAX supported addresses."""
    return encode(_supported_addresses(addresses, EXCHANGE_TOLD_MAX))


def parse_peers_told(packed: bytes) -> tuple[str, ...]:
    """Parse a peer exchange response, skipping addresses in an unsupported form."""
    return _parse_addresses(decode(packed, EXCHANGE_MAX), EXCHANGE_TOLD_MAX)


# --- distributed hash table (DHT) --------------------------------------------------------


class TableKind(IntEnum):
    """Kind of a request to the distributed hash table (DHT)."""

    FIND = 0
    PROVIDE = 1
    """Look up the key, and also register the client as one of its providers."""


@dataclass(frozen=True, slots=True)
class DhtRequest:
    """DHT request for a key. `own` lists the addresses at which the client can be dialled."""

    kind: TableKind
    key: bytes
    own: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class DhtResponse:
    """DHT response: the addresses of the key's providers, and of nodes close to the key."""

    providers: tuple[str, ...]
    nodes: tuple[str, ...]


def cell_key(network_id: bytes, cell: int, at_ms: int) -> bytes:
    """Return the DHT key for finding the nodes in a topic cell on the UTC day of `at_ms`."""
    day = at_ms // DAY_MS
    preimage = b"passby cell" + network_id + cell.to_bytes(8, "big") + day.to_bytes(4, "big")
    return sha256(preimage).digest()


def peer_key(network_id: bytes, peer: str, at_ms: int) -> bytes:
    """Return the DHT key for finding a node by its peer id on the UTC day of `at_ms`."""
    day = at_ms // DAY_MS
    preimage = b"passby peer" + network_id + peer.encode() + day.to_bytes(4, "big")
    return sha256(preimage).digest()


def table_distance(peer: str, key: bytes) -> int:
    """Return the Kademlia XOR distance between the SHA-256 hash of a peer id and a DHT key."""
    return int.from_bytes(sha256(peer.encode()).digest(), "big") ^ int.from_bytes(key, "big")


def encode_table_asked(asked: DhtRequest) -> bytes:
    """Encode a DHT request."""
    return encode([int(asked.kind), asked.key, _supported_addresses(asked.own, EXCHANGE_OWN_MAX)])


def parse_table_asked(packed: bytes) -> DhtRequest:
    """Parse a DHT request, skipping addresses in an unsupported form."""
    match decode(packed, EXCHANGE_MAX):
        case [int(kind), bytes(key), own] if (
            kind in tuple(TableKind) and not isinstance(kind, bool) and len(key) == KEY_BYTES
        ):
            return DhtRequest(TableKind(kind), key, _parse_addresses(own, EXCHANGE_OWN_MAX))
        case _:
            raise RemoteError(Code.BAD_FIELD, "invalid DHT request")


def encode_table_told(told: DhtResponse) -> bytes:
    """Encode a DHT response, truncating each list to TABLE_TOLD_MAX addresses."""
    return encode(
        [
            _supported_addresses(told.providers, TABLE_TOLD_MAX),
            _supported_addresses(told.nodes, TABLE_TOLD_MAX),
        ]
    )


def parse_table_told(packed: bytes) -> DhtResponse:
    """Parse a DHT response, skipping addresses in an unsupported form."""
    match decode(packed, TABLE_ANSWER_MAX):
        case [providers, nodes]:
            return DhtResponse(
                _parse_addresses(providers, TABLE_TOLD_MAX), _parse_addresses(nodes, TABLE_TOLD_MAX)
            )
        case _:
            raise RemoteError(Code.BAD_FIELD, "invalid DHT response")


# --- identity proof: which device key a peer has -----------------------------------------

WHO_PREFIX: Final = b"\x01PW1"
NONCE_BYTES: Final = 32
WHO_BYTES: Final = KEY_BYTES + SIGNATURE_BYTES


def _identity_signing_input(author: bytes, peer: str, asker: str, nonce: bytes) -> bytes:
    return WHO_PREFIX + encode([author, peer, asker, nonce])


def parse_nonce(packed: bytes) -> bytes:
    """Check the length of the nonce in an identity proof request, and return the nonce."""
    if len(packed) != NONCE_BYTES:
        raise RemoteError(Code.BAD_FIELD, "no nonce")
    return packed


def encode_who(key: SigningKey, peer: str, asker: str, nonce: bytes) -> bytes:
    """Return a signed proof that the node with the peer id `peer` has the device key `key`.

    The proof is valid only for the requesting peer `asker` and its nonce.
    """
    return key.public + key.sign(_identity_signing_input(key.public, peer, asker, nonce))


def parse_who(packed: bytes, peer: str, asker: str, nonce: bytes) -> bytes:
    """Verify a peer's identity proof and return the peer's device key.

    Raises:
        RemoteError: the proof is malformed, or was not signed for these peer ids and this nonce.
    """
    author, signature = packed[:KEY_BYTES], packed[KEY_BYTES:]
    if (
        len(packed) != WHO_BYTES
        or not is_point(author)
        or not verify(author, signature + _identity_signing_input(author, peer, asker, nonce))
    ):
        raise RemoteError(Code.BAD_SIGNATURE, "node key is not certified by an author")
    return author


# --- dial-back ---------------------------------------------------------------------------


class ReachStatus(IntEnum):
    """Result of a dial-back, in which a peer tests whether the client's port is reachable."""

    REACHED = 0
    NOT_REACHED = 1
    NOT_NOW = 2
    """The peer cannot run the test now, for example because the client is rate limited."""


def encode_reach_asked(port: int) -> bytes:
    """Encode a dial-back request, which asks a peer to test whether `port` is reachable."""
    return port.to_bytes(2, "big")


def parse_reach_asked(packed: bytes) -> int:
    """Parse a dial-back request and return the TCP port to test."""
    port = int.from_bytes(packed, "big")
    if len(packed) != 2 or not port:
        raise RemoteError(Code.BAD_FIELD, "no port")
    return port


def encode_reach_told(status: ReachStatus, seen_at: str) -> bytes:
    """Encode a dial-back response. `seen_at` is the client's IP address, or "" if unknown."""
    return bytes([status]) + seen_at.encode("ascii")


def parse_reach_told(packed: bytes) -> tuple[ReachStatus, str]:
    """Parse a dial-back response into (status, our IP address as the peer sees it, or "")."""
    try:
        status, seen_at = ReachStatus(packed[0]), packed[1:].decode("ascii")
        if seen_at and str(ip_address(seen_at)) != seen_at:
            raise ValueError(seen_at)
    except (ValueError, IndexError) as error:
        raise RemoteError(Code.BAD_FIELD, "invalid dial-back response") from error
    return status, seen_at


# Address updates, which let nodes reconnect to peers whose addresses have changed.
#
#     record   signature b64 ‖ 01 'P' 'P' '1' ‖ msgpack [key b32, at_ms, multiaddr text]
#     update   msgpack [IP address text, [multiaddr text], [record b], [peer id text]]
#
# A peer record states one address of a node and is signed with the key of that node's peer id, so
# anyone can forward a record but nobody can forge one. Each record has a single address because the
# forwarding node vouches that it saw the owner there, which may be true of only one of several
# addresses.

RECORD_PREFIX: Final = b"\x01PP1"
_CIRCUIT: Final = "/p2p-circuit/p2p/"
_PEER_ID: Final = re.compile(r"[1-9A-HJ-NP-Za-km-z]{32,63}", re.ASCII)
_ED25519_ID_PREFIX: Final = b"\x00\x24\x08\x01\x12\x20"
"""Bytes that precede the Ed25519 key in a libp2p peer id (identity multihash of a protobuf)."""


def peer_id_of(public: bytes) -> str:
    """Return the libp2p peer id of an Ed25519 public key."""
    return b58encode(_ED25519_ID_PREFIX + public).decode("ascii")


def relay_in(address: str) -> str | None:
    """Return the relay's own multiaddr from a relayed address, or None if it is not relayed."""
    relay, separator, _peer = address.rpartition(_CIRCUIT)
    return relay if separator else None


def owner_in(address: str) -> str | None:
    """Return the destination's peer id in a multiaddr that is direct or goes through one relay.

    Returns None for any other form of address.
    """
    relay, separator, peer = address.rpartition(_CIRCUIT)
    if not separator:
        return peer_in(address)
    return peer if peer_in(relay) is not None and _PEER_ID.fullmatch(peer) else None


@dataclass(frozen=True, slots=True)
class PeerRecord:
    """A node's signed, dated statement that it can be dialled at an address.

    Attributes:
        peer: the peer id of the signing node, which is also the destination of `address`.
        address: a full multiaddr.
        at_ms: the time of signing by the node's own clock, in Unix milliseconds. Records with the
            same time are valid together and replace all earlier records.
        raw: the record's wire bytes.
    """

    peer: str
    address: str
    at_ms: int
    raw: bytes

    @classmethod
    def issue(cls, key: SigningKey, address: str, at_ms: int) -> Self:
        """Sign a record stating that the node with the transport key `key` is at `address`."""
        message = RECORD_PREFIX + encode([key.public, at_ms, address])
        return cls(peer_id_of(key.public), address, at_ms, key.sign(message) + message)

    @classmethod
    def parse(cls, raw: bytes) -> Self:
        """Parse a peer record and verify its signature.

        Raises:
            RemoteError: the record is malformed, its signature is invalid, or its address leads to
                a node other than the signer.
        """
        start = SIGNATURE_BYTES + len(RECORD_PREFIX)
        if raw[SIGNATURE_BYTES:start] != RECORD_PREFIX:
            raise RemoteError(Code.MALFORMED, "invalid signed peer record")
        match decode(raw[start:], PEER_RECORD_MAX):
            case [bytes(key), int(at_ms), str(address)] if (
                len(key) == KEY_BYTES
                and not isinstance(at_ms, bool)
                and 0 <= at_ms <= AT_MS_MAX
                and len(address) <= MULTIADDR_MAX
            ):
                peer = peer_id_of(key)
            case _:
                raise RemoteError(Code.BAD_FIELD, "peer record lacks a key, time or address")
        if not address.endswith(f"/p2p/{peer}"):
            raise RemoteError(Code.BAD_FIELD, "peer record is for a different peer")
        if not is_point(key) or not verify(key, raw):
            raise RemoteError(Code.BAD_SIGNATURE, "peer record has an invalid signature")
        return cls(peer, address, at_ms, raw)


@dataclass(frozen=True, slots=True)
class AddressUpdate:
    """Address update that two peers exchange. Request and response have the same format.

    Attributes:
        seen_at: the recipient's IP address as the sender sees it, or "" if unknown.
        own: the addresses at which the sender can be dialled.
        records: signed addresses of the sender, if it allows them to be forwarded, and of former
            peers that the recipient is looking for.
        missed: the ids of former peers that the sender wants to reconnect to.
    """

    seen_at: str = ""
    own: tuple[str, ...] = ()
    records: tuple[PeerRecord, ...] = ()
    missed: tuple[str, ...] = ()


def encode_address_news(news: AddressUpdate) -> bytes:
    """Encode an address update, truncating each list to its limit."""
    own: list[Value] = [address for address in news.own if owner_in(address) is not None]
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


def parse_address_news(packed: bytes) -> AddressUpdate:
    """Parse an address update and verify its peer records.

    Addresses in an unsupported form are skipped.

    Raises:
        RemoteError: the update is malformed or a peer record is invalid.
    """
    match decode(packed, NEWS_MAX):
        case [str(seen_at), list(own), list(records), list(missed)] if (
            len(own) <= EXCHANGE_OWN_MAX
            and len(records) <= NEWS_RECORDS_MAX
            and len(missed) <= NEWS_MISSED_MAX
        ):
            pass
        case _:
            raise RemoteError(Code.BAD_FIELD, "invalid address update")
    if seen_at and not _is_ip(seen_at):
        raise RemoteError(Code.BAD_FIELD, "observed address is not an IP address")
    verified_records = [PeerRecord.parse(_check_record_bytes(raw)) for raw in records]
    return AddressUpdate(
        seen_at,
        tuple(text for text in map(_address, own) if owner_in(text) is not None),
        tuple(record for record in verified_records if owner_in(record.address) is not None),
        tuple(_peer(text) for text in missed),
    )


def _is_ip(text: str) -> bool:
    try:
        return str(ip_address(text)) == text
    except ValueError:
        return False


def _address(text: Value) -> str:
    if not isinstance(text, str) or len(text) > MULTIADDR_MAX:
        raise RemoteError(Code.BAD_FIELD, "address is not a string")
    return text


def _check_record_bytes(raw: Value) -> bytes:
    if not isinstance(raw, bytes):
        raise RemoteError(Code.BAD_FIELD, "record is not a byte string")
    return raw


def _peer(text: Value) -> str:
    if not isinstance(text, str) or _PEER_ID.fullmatch(text) is None:
        raise RemoteError(Code.BAD_FIELD, "invalid peer id")
    return text


# Observed addresses: the IP address and TCP port that a peer connects from, as a binary multiaddr.
#
#     04 ‖ address b4 ‖ 06 ‖ port u16        /ip4/192.0.2.7/tcp/4411
#     29 ‖ address b16 ‖ 06 ‖ port u16       /ip6/2001:db8::1/tcp/4411

SEEN_ADDRESS_MAX: Final = 20
"""Maximum size in bytes of an encoded `SeenAddress`, reached by IPv6 addresses."""
_V4, _V6, _TCP = b"\x04", b"\x29", b"\x06"


@dataclass(frozen=True, slots=True)
class SeenAddress:
    """IP address and port of one end of a TCP connection, as observed by the other end."""

    ip: IPv4Address | IPv6Address
    port: int

    def __str__(self) -> str:
        return f"/ip{self.ip.version}/{self.ip}/tcp/{self.port}"

    @property
    def packed(self) -> bytes:
        family = _V4 if self.ip.version == 4 else _V6
        return family + self.ip.packed + _TCP + self.port.to_bytes(2, "big")


def parse_seen_address(packed: bytes) -> SeenAddress:
    """Parse a binary multiaddr that consists of an IP address and a non-zero TCP port.

    Raises:
        RemoteError: `packed` has any other form.
    """
    family, ip, tcp, port = packed[:1], packed[1:-3], packed[-3:-2], packed[-2:]
    port_number = int.from_bytes(port, "big")
    if tcp == _TCP and port_number:
        if family == _V4 and len(ip) == 4:
            return SeenAddress(IPv4Address(ip), port_number)
        if family == _V6 and len(ip) == 16:
            return SeenAddress(IPv6Address(ip), port_number)
    raise RemoteError(Code.BAD_FIELD, "not a TCP address")
