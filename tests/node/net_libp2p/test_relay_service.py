"""The reservations that passby's relay grants follow circuit relay v2."""

from __future__ import annotations

import pytest
from libp2p.peer.envelope import unmarshal_envelope
from libp2p.peer.id import ID
from libp2p.relay.circuit_v2.pb.circuit_pb2 import HopMessage, Reservation, Voucher
from multiaddr import Multiaddr
from tests.node.net_libp2p.test_relay import new_network, running

from passby.node.net_libp2p import Libp2pNetwork, host
from passby.node.net_libp2p.circuit import HOP, RelayStream


async def reserve(relay: Libp2pNetwork, client: Libp2pNetwork) -> Reservation:
    async with running(relay, client):
        await client.connect(relay.addresses()[0])
        hop = RelayStream(await client.open_stream(relay.peer_id, HOP))
        await hop.send(HopMessage(type=HopMessage.RESERVE))
        return (await hop.message(HopMessage)).reservation


async def test_a_reservation_has_the_public_addresses_and_a_signed_voucher() -> None:
    relay, client = (
        new_network("relay", serves=lambda _peer: True),
        new_network("client", listens=False),
    )
    public = "/ip4/93.184.216.34/tcp/4411"  # only announced, never dialled
    relay.public_addresses = lambda: [public, f"{public}/p2p/{client.peer_id}/p2p-circuit"]
    reservation = await reserve(relay, client)
    assert list(reservation.addrs) == [Multiaddr(f"{public}/p2p/{relay.peer_id}").to_bytes()]
    envelope = unmarshal_envelope(reservation.voucher)
    envelope.validate("libp2p-relay-rsvp")
    assert envelope.payload_type == b"\x03\x02"
    assert str(ID.from_pubkey(envelope.public_key)) == relay.peer_id
    voucher = Voucher.FromString(envelope.raw_payload)
    assert (str(ID(voucher.relay)), str(ID(voucher.peer))) == (relay.peer_id, client.peer_id)
    assert voucher.expiration == reservation.expire


async def test_a_reservation_does_not_reveal_the_relays_other_interfaces(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    vpn = "/ip4/93.184.216.34/tcp/4411"  # never dialled
    monkeypatch.setattr(host, "expand_wildcard", lambda address: [address, vpn])
    relay, client = (
        new_network("relay", serves=lambda _peer: True),
        new_network("client", listens=False),
    )
    reservation = await reserve(relay, client)
    assert reservation.expire
    assert not reservation.addrs
