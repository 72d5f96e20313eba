"""How the gateway connects to a guest's node."""

from __future__ import annotations

from functools import partial

import trio

from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.features.guest_hosting.reverse_proxy import ReverseProxy


async def close_on_second_request(stream):
    """Answer one request, like a server whose idle timeout expires as the next one arrives."""
    await stream.receive_some()
    await stream.send_all(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
    await stream.receive_some()


async def test_a_page_loads_even_if_the_node_is_closing_its_idle_connections(tmp_path, nursery):
    (listener,) = await nursery.start(
        partial(trio.serve_tcp, close_on_second_request, 0, host="127.0.0.1")
    )
    proxy = ReverseProxy(Guests(tmp_path))
    proxy._addresses["Eva"] = f"127.0.0.1:{listener.socket.getsockname()[1]}"
    scope = {"type": "http", "method": "GET", "scheme": "https", "headers": []}
    messages = []

    async def send(message):
        messages.append(message)

    for _ in range(2):
        await proxy.answer("Eva", b"/", "", scope, trio.sleep_forever, send)
    assert [message["status"] for message in messages if "status" in message] == [200, 200]
