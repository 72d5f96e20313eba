"""Fuzz targets for input from strangers: identify, DHT responses, community links and boards."""

from __future__ import annotations

import msgspec
from tests.fuzz.target import Target

from passby.node.features.guest_hosting._tunnel.wire import Response
from passby.node.features.public_offers.board_protocol import parse_consent
from passby.node.net_libp2p.identify import PeerInfo, decode_info, encode_info
from passby.node.net_libp2p.kad_messages import (
    Message,
    Rpc,
    parse_response,
    peer_text,
    public_address,
)
from passby.protocol import _community_messages as community
from passby.protocol.codec import read_uvarint
from passby.protocol.community_link import CommunityLink
from passby.protocol.errors import UsageError

_ADDRESS = "/ip4/80.1.0.2/tcp/4001"
_INFO = encode_info(
    PeerInfo("kubo/0.40.1", frozenset({"/ipfs/kad/1.0.0"}), (_ADDRESS,), _ADDRESS), bytes(36)
)
_PEER = Message.Peer(id=b"\x12\x20" + bytes(32), addrs=[bytes.fromhex("04 50010002 06 0fa1")])
_PROVIDERS = Message(type="GET_PROVIDERS", closerPeers=[_PEER], providerPeers=[_PEER])
_LINK = CommunityLink(bytes(32), (_ADDRESS,), 0x85196953FFFFFFF, "Elm Street")


def _read_providers(payload: bytes) -> list[tuple[str, str | None]]:
    response = parse_response(payload, Rpc.GET_PROVIDERS)
    return [
        (peer_text(entry.peer), public_address(address))
        for entry in (*response.closer, *response.providers)
        for address in entry.addresses
    ]


TARGETS = [
    Target(
        "identify",
        decode_info,
        None,
        (_INFO[read_uvarint(_INFO, 0, len(_INFO))[1] :],),
        ("node.net_libp2p.identify.decode_info",),
    ),
    Target(
        "dht-response",
        _read_providers,
        None,
        (_PROVIDERS.SerializeToString(),),
        ("node.net_libp2p.kad_messages.parse_response",),
    ),
    Target(
        "community-link",
        lambda data: CommunityLink.parse(data.decode(errors="surrogateescape")),
        None,
        (_LINK.text().encode(),),
        ("protocol.community_link.parse",),
        refusal=UsageError,
        text=True,
    ),
    Target(
        "community-request",
        lambda data: community.parse(data, community.AnyRequest),
        None,
        tuple(
            map(
                msgspec.msgpack.encode,
                (community.GetLink(), community.Users(((bytes(32), bytes(32)),), (bytes(32),))),
            )
        ),
        ("protocol._community_messages.parse",),
    ),
    Target(
        "board-consent",
        parse_consent,
        None,
        (bytes(range(64)),),
        ("node.features.public_offers.board_protocol.parse_consent",),
    ),
    Target(
        "tunnel-response",
        Response.parse,
        None,
        (b"\x00market.example.org",),
        ("node.features.guest_hosting._tunnel.wire.parse",),
    ),
]
