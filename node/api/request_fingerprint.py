"""Computes the digest by which a retry is told from another request with its idempotency key."""

from __future__ import annotations

from collections import deque
from hashlib import blake2b
from typing import Final

from starlette.requests import ClientDisconnect, Request
from starlette.types import Message

RETRY_HEADER: Final = "passby-retry"
"""A header by which a client declares that it reuses a key only to retry, even if the body differs.

The CLI sends it, because a relative time such as "in 2 weeks" changes when a command is repeated.
"""
_BUFFERED_MAX: Final = 96 * 2**20
"""Bytes of a body after which the fingerprint ends. No route accepts a body this large."""


async def fingerprinted(request: Request) -> tuple[str, Request]:
    """Read a request's body, and return a hex digest of its path, query string and body.

    Returns:
        The digest, and a copy of the request whose body can still be read.

    Raises:
        ClientDisconnect: the client left before it had sent the whole body.
    """
    target = repr((request.scope["path"], request.scope["query_string"]))
    digest = blake2b(target.encode(), digest_size=16)
    buffered: deque[Message] = deque()
    size, has_more = 0, True
    while has_more and size < _BUFFERED_MAX:
        message = await request.receive()
        if message["type"] == "http.disconnect":
            raise ClientDisconnect
        buffered.append(message)
        chunk, has_more = message.get("body", b""), message.get("more_body", False)
        digest.update(chunk)
        size += len(chunk)

    async def receive() -> Message:
        return buffered.popleft() if buffered else await request.receive()

    return digest.hexdigest(), Request(request.scope, receive)
