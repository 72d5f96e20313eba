"""The network logs and counts failed dials, protocol violations and bans."""

from __future__ import annotations

import logging
import socket

import pytest
import trio

from passby.node.net_libp2p import Libp2pNetwork, limits
from passby.node.network.counts import DialFailure
from passby.node.network.dial_race import connect_first
from passby.node.network.interface import DialError, Stream
from passby.protocol.errors import Code, RemoteError


def _network(seed: int) -> Libp2pNetwork:
    return Libp2pNetwork(bytes([seed]) * 32, ["/ip4/127.0.0.1/tcp/0"])


@pytest.mark.slow
async def test_a_silent_server_is_a_handshake_failure_and_not_a_filtered_port(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(limits, "DIAL_S", 2)
    ann = _network(1)
    with socket.create_server(("127.0.0.1", 0)) as server:
        address = f"/ip4/127.0.0.1/tcp/{server.getsockname()[1]}/p2p/{_network(2).peer_id}"
        async with ann.run():
            with pytest.raises(DialError, match="handshake failed"):
                await ann.connect(address)
    assert ann.gate.counts.failed_dials == {DialFailure.HANDSHAKE: 1}


async def test_the_error_for_several_addresses_names_the_cause_at_each() -> None:
    ann, ben, cleo = _network(1), _network(2), _network(3)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        async with ann.run(), ben.run():
            addresses = [
                f"/ip4/127.0.0.1/tcp/{closed.getsockname()[1]}/p2p/{cleo.peer_id}",
                ben.addresses()[0].replace(ben.peer_id, cleo.peer_id),
            ]
            with pytest.raises(DialError, match=r"connection refused.*different peer ID"):
                await connect_first(ann, addresses)


async def test_a_violation_is_counted_and_the_ban_is_logged_with_the_peer(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def reject(_stream: Stream) -> None:
        raise RemoteError(Code.BAD_SIGNATURE, "forged", penalty=1000)

    caplog.set_level(logging.INFO, "passby")
    ann, ben = _network(1), _network(2)
    ann.handle("/test/1", reject)
    async with ann.run(), ben.run():
        await ben.connect(ann.addresses()[0], keep=False)
        await ben.open_stream(ann.peer_id, "/test/1")
        with trio.fail_after(60):
            while not ann.gate.counts.disconnections:  # noqa: ASYNC110
                await trio.sleep(0.01)
    assert [
        (fields["kind"], fields.get("cause"))
        for fields in map(vars, caplog.records)
        if fields.get("peer") == ben.peer_id and "kind" in fields
    ] == [
        ("connected", None),
        ("rejected", "bad-signature"),
        ("banned", None),
        ("disconnected", "refused"),
    ]
    assert (ann.gate.counts.stream_rejects, ann.gate.counts.bans) == ({Code.BAD_SIGNATURE: 1}, 1)
