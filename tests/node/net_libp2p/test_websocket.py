"""The WebSocket transport: dialling, certificates, proxies and limits."""

from __future__ import annotations

import ssl
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from ipaddress import ip_address, ip_network
from pathlib import Path

import pytest
import trio
import trio.testing
from tests.node.networks import echo, eventually, read_all
from tests.node.web.self_signed_certificate import write_certificate

from passby.node.net_libp2p import Libp2pNetwork
from passby.node.net_libp2p.websocket_listener import UPGRADES_MAX, client_address
from passby.node.net_libp2p.websocket_stream import HANDSHAKE_BYTES_MAX
from passby.node.network.connection_gate import SUBNET_BANS
from passby.node.network.interface import DialError, ip_of
from passby.node.network.known_peers import place_of
from passby.node.network.websocket_address import websocket_address

ECHO = "/passby/echo/1"
REQUEST = (
    b"GET / HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
    b"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
)


@pytest.fixture(autouse=True)
def _without_proxy(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("https_proxy", "HTTPS_PROXY", "no_proxy", "NO_PROXY"):
        monkeypatch.delenv(name, raising=False)


def _hub() -> Libp2pNetwork:
    hub = Libp2pNetwork(bytes(32), ["/ip4/127.0.0.1/tcp/0/ws"])
    hub.handle(ECHO, echo)
    return hub


def _client(seed: int = 1) -> Libp2pNetwork:
    return Libp2pNetwork(bytes([seed]) * 32, [])


def _port(hub: Libp2pNetwork) -> int:
    return hub.websocket.listeners[0].port


def _address(hub: Libp2pNetwork, port: int = 0) -> str:
    return f"/ip4/127.0.0.1/tcp/{port or _port(hub)}/ws/p2p/{hub.peer_id}"


@asynccontextmanager
async def _proxy(
    port: int, prepare: Callable[[trio.SocketStream], Awaitable[tuple[trio.abc.Stream, bytes]]]
) -> AsyncIterator[int]:
    """Forward connections to `port`. `prepare` returns the stream and the first bytes to send."""

    async def copy(source: trio.abc.Stream, sink: trio.abc.Stream) -> None:
        with suppress(trio.BrokenResourceError, trio.ClosedResourceError):
            async for data in source:
                await sink.send_all(data)
        await trio.aclose_forcefully(sink)

    async def serve(tcp: trio.SocketStream) -> None:
        client, first = await prepare(tcp)
        async with await trio.open_tcp_stream("127.0.0.1", port) as server:
            await server.send_all(first)
            async with trio.open_nursery() as copiers:
                copiers.start_soon(copy, client, server)
                copiers.start_soon(copy, server, client)

    async with trio.open_nursery() as nursery:
        listeners = await trio.open_tcp_listeners(0, host="127.0.0.1")
        await nursery.start(trio.serve_listeners, serve, listeners)
        yield listeners[0].socket.getsockname()[1]
        nursery.cancel_scope.cancel()


def _forwarding_for(ip: str):
    async def add_header(tcp: trio.SocketStream) -> tuple[trio.abc.Stream, bytes]:
        header = f"\r\nX-Forwarded-For: {ip}\r\n".encode()
        return tcp, bytes(await tcp.receive_some()).replace(b"\r\n", header, 1)

    return add_header


def _terminating_tls(folder: Path, days: float = 90):
    write_certificate(folder / "chain.pem", folder / "key.pem", "localhost", days)
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(folder / "chain.pem", folder / "key.pem")

    async def wrap(tcp: trio.SocketStream) -> tuple[trio.abc.Stream, bytes]:
        return trio.SSLStream(tcp, context, server_side=True, https_compatible=True), b""

    return wrap


@pytest.mark.parametrize(
    ("multiaddr", "port", "host_header", "path"),
    [
        ("/ip4/192.0.2.0/tcp/1234/ws", 1234, "192.0.2.0:1234", "/"),
        ("/ip4/192.0.2.0/tcp/1234/tls/sni/foo.example.com/ws", 1234, "foo.example.com:1234", "/"),
        ("/ip4/192.0.2.0/ws", 80, "192.0.2.0", "/"),
        ("/ip6/2001:db8::1/tls/ws", 443, "[2001:db8::1]", "/"),
        ("/dns/example.com/wss/http-path/path%2Fto", 443, "example.com", "/path/to"),
        ("/dns/example.com/wss/http-path/a%0D%0Ab", 443, "example.com", "/a%0D%0Ab"),
    ],
)
def test_a_websocket_multiaddr_is_parsed_into_port_host_header_and_path(
    multiaddr: str, port: int, host_header: str, path: str
) -> None:
    address = websocket_address(multiaddr)
    assert address is not None
    assert (address.port, address.host_header, address.path) == (port, host_header, path)
    assert websocket_address(address.multiaddr()) == address


@pytest.mark.parametrize(
    ("source", "forwarded", "expected"),
    [
        ("127.0.0.1", "192.0.2.7", "192.0.2.7"),
        ("127.0.0.1", "198.51.100.1, 192.0.2.7", "192.0.2.7"),
        ("127.0.0.1", "192.0.2.7, 203.0.113.9", "192.0.2.7"),
        ("127.0.0.1", "192.0.2.7, 192.168.1.5", None),
        ("127.0.0.1", "::ffff:127.0.0.2", None),
        ("127.0.0.1", "2001:db8::1%eth0", None),
        ("127.0.0.1", "unknown", None),
        ("127.0.0.1", "", None),
        ("10.0.0.1", "192.0.2.7", None),
        ("198.51.100.1", "192.0.2.7", "198.51.100.1"),
    ],
)
def test_x_forwarded_for_is_used_only_from_a_trusted_proxy_and_for_a_public_address(
    source: str, forwarded: str, expected: str | None
) -> None:
    trusted = [ip_network("127.0.0.1"), ip_network("203.0.113.0/24")]
    client = client_address(ip_address(source), [(b"x-forwarded-for", forwarded.encode())], trusted)
    assert client == (expected and ip_address(expected))


@pytest.mark.slow
@pytest.mark.parametrize("suffix", ["tls/ws", "wss", "wss/http-path/a%2Fb"])
async def test_a_large_stream_passes_through_a_tls_proxy(
    suffix: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "chain.pem"))
    hub, ann, data = _hub(), _client(), bytes(range(256)) * 4096
    async with hub.run(), ann.run(), _proxy(_port(hub), _terminating_tls(tmp_path)) as port:
        await ann.connect(f"/dns4/localhost/tcp/{port}/{suffix}/p2p/{hub.peer_id}")
        stream = await ann.open_stream(hub.peer_id, ECHO)

        async def send() -> None:
            await stream.send_all(data)
            await stream.close()

        async with trio.open_nursery() as nursery:
            nursery.start_soon(send)
            assert await read_all(stream) == data
        # The recorded address is saved as a known peer's, so it has to work too.
        (recorded,) = ann.peers()[hub.peer_id].addresses
        await ann.probe(f"{recorded}/p2p/{hub.peer_id}")
        assert hub.addresses() == []


@pytest.mark.parametrize(
    ("is_trusted", "days", "name"),
    [(False, 90, "localhost"), (True, -1, "localhost"), (True, 90, "b")],
)
async def test_an_untrusted_expired_or_wrong_host_certificate_is_refused(
    is_trusted: bool, days: int, name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if is_trusted:
        monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "chain.pem"))
    hub, ann = _hub(), _client()
    async with hub.run(), ann.run(), _proxy(_port(hub), _terminating_tls(tmp_path, days)) as port:
        with pytest.raises(DialError, match="certificate is not valid"):
            await ann.connect(f"/ip4/127.0.0.1/tcp/{port}/tls/sni/{name}/ws/p2p/{hub.peer_id}")


async def test_a_websocket_dial_tunnels_through_the_configured_https_proxy(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "chain.pem"))
    hub, ann, requests = _hub(), _client(), []

    async def tunnel(tcp: trio.SocketStream) -> tuple[trio.abc.Stream, bytes]:
        requests.append(await tcp.receive_some())
        status = b"200 OK" if b"Basic YW5uOnBAc3M=" in requests[-1] else b"407 Who"
        await tcp.send_all(b"HTTP/1.1 %b\r\n\r\n" % status)
        return tcp, b""

    async with (
        hub.run(),
        ann.run(),
        _proxy(_port(hub), _terminating_tls(tmp_path)) as tls_port,
        _proxy(tls_port, tunnel) as port,
    ):
        address = f"/dns/localhost/tcp/{tls_port}/wss/p2p/{hub.peer_id}"
        monkeypatch.setenv("HTTPS_PROXY", f"http://127.0.0.1:{port}")
        with pytest.raises(DialError, match="did not open a tunnel"):
            await ann.connect(address)
        monkeypatch.setenv("HTTPS_PROXY", f"http://ann:p%40ss@127.0.0.1:{port}")
        await ann.connect(address)
        assert requests[-1].startswith(b"CONNECT localhost:%d HTTP/1.1\r\n" % tls_port)


@pytest.mark.slow
async def test_peers_behind_an_untrusted_proxy_have_no_ip_and_are_banned_individually() -> None:
    hub = _hub()
    async with hub.run(), _proxy(_port(hub), _forwarding_for("192.0.2.7")) as port:
        for seed in range(1, SUBNET_BANS + 2):
            peer = _client(seed)
            async with peer.run():
                await peer.connect(_address(hub, port), keep=False)
                await eventually(lambda peer=peer: peer.peer_id in hub.peers())
                ends = hub.peers()[peer.peer_id].addresses
                assert (ends, ip_of(hub, peer.peer_id)) == (("/ws",), None)
                assert place_of(peer.peer_id, ends) == "/ws"
                hub.penalise(peer.peer_id, 1000)
        assert len(list(hub.gate.bans)) == SUBNET_BANS + 1


@pytest.mark.slow
async def test_behind_a_trusted_proxy_a_ban_applies_to_the_clients_subnet_only() -> None:
    hub, same, other = _hub(), _client(8), _client(9)
    hub.websocket.trust_proxies(["127.0.0.1"])
    async with (
        hub.run(),
        _proxy(_port(hub), _forwarding_for("192.0.2.7")) as bad_port,
        _proxy(_port(hub), _forwarding_for("198.51.100.7")) as good_port,
    ):
        for seed in range(1, SUBNET_BANS + 1):
            peer = _client(seed)
            async with peer.run():
                await peer.connect(_address(hub, bad_port), keep=False)
                await eventually(lambda peer=peer: peer.peer_id in hub.peers())
                hub.penalise(peer.peer_id, 1000)
        async with same.run(), other.run():
            with pytest.raises(DialError):
                await same.connect(_address(hub, bad_port))
            await other.connect(_address(hub, good_port))
            await eventually(lambda: ip_of(hub, other.peer_id) == ip_address("198.51.100.7"))


@pytest.mark.parametrize(
    "data",
    [
        b"GET / HTTP/1.1\r\nHost: a\r\n\r\n",
        b"\x13/multistream/1.0.0\n",
        b"GET / HTTP/1.1\r\nCookie: " + b"a" * HANDSHAKE_BYTES_MAX,
        REQUEST.replace(b"Host: a", b"Host: \xff"),
    ],
    ids=["plain HTTP", "not HTTP", "endless header", "bad host"],
)
async def test_a_bad_request_is_closed_and_the_listener_keeps_accepting_connections(
    data: bytes, monkeypatch
) -> None:
    # Without the timeout, only the check under test can close the connection.
    monkeypatch.setattr("passby.node.net_libp2p.websocket_listener.UPGRADE_S", float("inf"))
    hub, ann = _hub(), _client()
    async with hub.run(), ann.run():
        async with await trio.open_tcp_stream("127.0.0.1", _port(hub)) as tcp:
            await tcp.send_all(data)
            with trio.fail_after(60), suppress(trio.BrokenResourceError):
                assert b" 101 " not in b"".join([chunk async for chunk in tcp])
        await ann.connect(_address(hub))


async def test_idle_connections_do_not_lock_out_a_peer(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("passby.node.net_libp2p.websocket_listener.UPGRADE_S", float("inf"))
    hub, ann = _hub(), _client()
    async with hub.run(), ann.run():
        idle = []
        try:
            for _ in range(UPGRADES_MAX):
                idle.append(await trio.open_tcp_stream("127.0.0.1", _port(hub)))
                await trio.testing.wait_all_tasks_blocked()
            await ann.connect(_address(hub))
            with trio.fail_after(60):
                assert await idle[0].receive_some() == b""
        finally:
            for tcp in idle:
                await tcp.aclose()


async def test_a_huge_message_is_processed_as_it_arrives_and_not_buffered() -> None:
    hub = _hub()
    hello = b"\x13/multistream/1.0.0\n\x07/noise\n"
    gigabyte_frame = b"\x82\xff" + (2**30).to_bytes(8) + bytes(4)
    async with hub.run(), await trio.open_tcp_stream("127.0.0.1", _port(hub)) as tcp:
        await tcp.send_all(REQUEST)
        received = await tcp.receive_some()
        await tcp.send_all(gigabyte_frame + hello)
        while b"/noise" not in received:
            chunk = await tcp.receive_some()
            assert chunk
            received += chunk


@pytest.mark.parametrize("host", ["/ip4/127.0.0.1", "/dns4/localhost"])
async def test_dialling_a_private_host_with_an_http_path_fails_without_sending_a_request(
    host: str,
) -> None:
    ann, received = _client(), bytearray()
    has_closed = trio.Event()

    async def record(tcp: trio.SocketStream) -> None:
        with suppress(trio.BrokenResourceError):
            received.extend(await tcp.receive_some())
        has_closed.set()

    async with ann.run(), trio.open_nursery() as nursery:
        listeners = await trio.open_tcp_listeners(0, host="127.0.0.1")
        await nursery.start(trio.serve_listeners, record, listeners)
        port = listeners[0].socket.getsockname()[1]
        with pytest.raises(DialError):
            await ann.connect(f"{host}/tcp/{port}/ws/http-path/reboot/p2p/{_hub().peer_id}")
        await has_closed.wait()
        nursery.cancel_scope.cancel()
    assert received == b""
