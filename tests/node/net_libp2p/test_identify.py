"""Identify messages are read within bounds, whatever a peer sends."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from passby.node.net_libp2p.identify import PeerInfo, decode_info, encode_info, read_info
from passby.node.net_libp2p.peer_versions import version_in
from passby.protocol.errors import RemoteError

# isort: split
from libp2p.identity.identify.pb.identify_pb2 import Identify

KUBO = PeerInfo(
    "kubo/0.40.1",
    frozenset(f"/ipfs/example/{number}" for number in range(20)),
    ("/ip4/192.0.2.7/tcp/4001", "/ip6/2001:db8::7/udp/4001/quic-v1"),
    "/ip4/198.51.100.1/tcp/50000",
)


def _trickle(data: bytes) -> Any:
    """Return a stream that delivers `data` one byte at a time."""
    remaining = iter(data)

    class Trickle:
        async def receive_some(self, _max_bytes: int) -> bytes:
            return next((bytes([byte]) for byte in remaining), b"")

    return Trickle()


async def test_an_identify_message_sent_in_two_parts_is_merged() -> None:
    second = Identify(signedPeerRecord=b"record").SerializeToString()
    data = encode_info(KUBO, b"key") + bytes([len(second)]) + second
    assert await read_info(_trickle(data)) == KUBO


@pytest.mark.parametrize("data", [b"", b"\x05ab", b"\x81\x40", b"\xff\xff\xff", b"\x00" * 11])
async def test_an_empty_truncated_or_oversized_message_raises_an_error_without_a_penalty(
    data: bytes,
) -> None:
    with pytest.raises(RemoteError) as error:
        await read_info(_trickle(data))
    assert error.value.penalty == 0


def test_unreadable_fields_are_skipped() -> None:
    message = Identify(
        agent_version="passby/1\x1b[2J",
        protocols=["/a/1", "/b" * 100],
        listen_addrs=[b"\xff\xff\x7f", b"\x04\x7f\x00\x00\x01"],
        observed_addr=b"\x04\x7f",
    )
    assert decode_info(message.SerializeToString()) == PeerInfo(
        protocols=frozenset(["/a/1"]), listen_addresses=("/ip4/127.0.0.1",)
    )


@given(st.binary(max_size=64), st.sampled_from([b"", b"\x12", b"\x1a", b"\x22", b"\x32"]))
def test_decoding_arbitrary_bytes_yields_printable_fields_or_a_remote_error(
    data: bytes, field: bytes
) -> None:
    try:
        info = decode_info(field + bytes([len(data)]) + data)
    except RemoteError:
        return
    assert "".join([info.agent, *info.protocols, *info.listen_addresses]).isprintable()


def test_an_identify_push_leaves_the_fields_that_it_omits_unchanged() -> None:
    updated = KUBO.updated(PeerInfo(listen_addresses=("/ip4/192.0.2.8/tcp/1",)))
    assert (updated.protocols, updated.listen_addresses) == (
        KUBO.protocols,
        ("/ip4/192.0.2.8/tcp/1",),
    )


@pytest.mark.parametrize("agent", ["kubo/0.40.1", "passby", "passby/", "passby/" + "1" * 99])
def test_a_non_passby_or_malformed_agent_string_yields_no_version(agent: str) -> None:
    assert version_in(agent) is None
