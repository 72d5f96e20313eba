"""The wire format of the IPFS DHT, and the filter for the addresses in it."""

from __future__ import annotations

from contextlib import suppress

import pytest
from base58 import b58decode
from hypothesis import given
from hypothesis import strategies as st
from multiaddr import Multiaddr

from passby.node.net_libp2p.kad_messages import (
    FIELDS_MAX,
    Message,
    PeerEntry,
    Rpc,
    encode_announcement,
    encode_query,
    parse_response,
    public_address,
)
from passby.protocol.errors import RemoteError

PEER = "12D3KooWLU2znyJMtDiHArqAGbZn8CgUGp92kxDBtefftEEaHSZS"
RSA_PEER = "QmaCpDMGvV2BGHeYERUEnRQAwe3N8SzbUtfsmvsqQLuvuJ"
TCP = Multiaddr("/ip4/80.1.0.2/tcp/4411").to_bytes()


def providers(number: int) -> bytes:
    entry = Message.Peer(id=b58decode(PEER), addrs=[TCP])
    message = Message(type="GET_PROVIDERS", closerPeers=[entry], providerPeers=[entry] * number)
    return message.SerializeToString()


def test_requests_have_the_field_numbers_of_the_specification():
    assert encode_query(Rpc.FIND_NODE, b"k") == b"\x05\x08\x04\x12\x01k"
    assert encode_query(Rpc.GET_PROVIDERS, b"k") == b"\x05\x08\x03\x12\x01k"
    assert encode_announcement(b"k", PEER, [f"/ip4/80.1.0.2/tcp/4411/p2p/{PEER}"]) == (
        b"\x39\x08\x02\x12\x01k\x4a\x32\x0a\x26" + b58decode(PEER) + b"\x12\x08" + TCP
    )


@pytest.mark.parametrize(
    "address",
    [
        "/ip4/80.1.0.2/tcp/4411",
        "/ip6/2a0e:0:1::2/tcp/1",
        f"/ip4/80.1.0.2/tcp/4001/p2p/{PEER}/p2p-circuit",
        f"/ip4/80.1.0.2/tcp/4001/p2p/{RSA_PEER}/p2p-circuit",
    ],
)
def test_public_tcp_addresses_are_decoded(address):
    assert public_address(Multiaddr(address).to_bytes()) == address


@pytest.mark.parametrize(
    "address",
    [
        *(f"/ip4/{ip}/tcp/1" for ip in ("127.0.0.1", "10.0.0.1", "192.168.1.1", "100.64.0.1")),
        *(f"/ip4/{ip}/tcp/1" for ip in ("0.0.0.0", "169.254.1.1", "224.0.0.1", "255.255.255.255")),  # noqa: S104
        *(f"/ip6/{ip}/tcp/1" for ip in ("::1", "fd00::1", "fe80::1", "ff0e::1", "::ffff:a00:1")),
        *(f"/ip6/{ip}/tcp/1" for ip in ("64:ff9b::a00:1", "2002:a00:1::1")),
        f"/ip4/10.0.0.1/tcp/4001/p2p/{PEER}/p2p-circuit",
        "/ip4/80.1.0.2/tcp/0",
        "/ip4/80.1.0.2/tcp/443/ws",
        "/ip4/80.1.0.2/udp/4001/quic-v1",
        "/dns4/neighbour.example/tcp/4411",
    ],
)
def test_addresses_other_than_public_tcp_addresses_are_filtered_out(address):
    assert public_address(Multiaddr(address).to_bytes()) is None


def test_a_truncated_dht_response_yields_its_complete_peer_entries():
    response = parse_response(providers(10)[:-1], Rpc.GET_PROVIDERS)
    entry = PeerEntry(b58decode(PEER), (TCP,))
    assert response == ([entry], [entry] * 9)


def test_the_number_of_parsed_entries_is_bounded():
    response = parse_response(providers(2 * FIELDS_MAX), Rpc.GET_PROVIDERS)
    assert len(response.providers) == FIELDS_MAX - 2


def test_invalid_peer_ids_are_skipped():
    entries = [Message.Peer(id=peer, addrs=[TCP]) for peer in (b"", b"short", bytes(38))]
    payload = Message(type="FIND_NODE", closerPeers=entries).SerializeToString()
    assert parse_response(payload, Rpc.FIND_NODE).closer == []


@pytest.mark.parametrize("payload", [b"", providers(1), b"\x08\x04\x42\x02\x0a\x05"])
def test_an_empty_mismatched_or_malformed_response_is_an_error(payload):
    with pytest.raises(RemoteError):
        parse_response(payload, Rpc.FIND_NODE)


@given(st.integers(0, len(providers(2))), st.binary(max_size=20))
def test_a_damaged_response_raises_only_remote_errors(offset, damage):
    payload = providers(2)
    with suppress(RemoteError):
        parse_response(payload[:offset] + damage + payload[offset + 1 :], Rpc.GET_PROVIDERS)
