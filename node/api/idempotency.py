"""Makes API requests safe to retry.

A client sends a unique `Idempotency-Key` with each mutating request, so that it can retry if the
response is lost. A retry with the same key gets the same response and has no further effect. A
different request with that key is refused. Responses are cached only in memory, but the key and
fingerprint of a request that wrote entries are stored with those entries (`storage.chains.CALL`)
and survive a restart.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Awaitable, Callable
from hashlib import blake2b
from typing import Any, Final, TypeVar

import trio
from starlette.requests import ClientDisconnect, Request
from starlette.types import Message

from passby.ledger.write_batch import call_id
from passby.node.storage.chains import CALL
from passby.protocol.errors import Exit, LocalError, UsageError
from passby.protocol.i18n import gettext as _

_T = TypeVar("_T")

ANSWERS_KEPT_MAX: Final = 64
"""Maximum number of responses cached for retries with the same idempotency key.

A small cache is enough because commands retry immediately, and one batch of an import has a
response of 80 kB.
"""
CALL_KEY_MAX: Final = 64
"""Maximum length of an idempotency key in characters, which fits 256 bits in hex."""
KEY_HEADER: Final = "idempotency-key"
RETRY_HEADER: Final = "passby-retry"
"""A header by which a client declares that it reuses a key only to retry, even if the body differs.

The CLI sends it, because a relative time such as "in 2 weeks" changes when a command is repeated.
"""
_BUFFERED_MAX: Final = 96 * 2**20
"""Bytes of a body after which the fingerprint ends. No route accepts a body this large."""


class KeyReusedError(UsageError):
    """An idempotency key was already used for a different request."""

    def __init__(self) -> None:
        super().__init__(
            _("This Idempotency-Key was already used for a different request."),
            _("Nothing was changed. Use a new key for each new request."),
        )


class _CachedResponse:
    """A cached response, or a placeholder while its request is still being handled."""

    def __init__(self, fingerprint: str) -> None:
        self.fingerprint = fingerprint
        self.made = trio.Event()
        self.answer: Any = None


class IdempotencyCache:
    """Handles each idempotency key once, and replays the cached response for retries.

    Args:
        has_called: returns whether a request with the given key has written ledger entries. The
            argument may also be a key together with a fingerprint, as joined by `call_id`.
    """

    def __init__(self, has_called: Callable[[str], bool]) -> None:
        self._has_called = has_called
        self._responses: dict[str, _CachedResponse] = {}

    async def once(
        self,
        key: str,
        respond: Callable[[], Awaitable[_T]],
        fingerprint: str = "",
        *,
        is_retry: bool = False,
    ) -> _T:
        """Return the response for `key`, calling `respond` only if the key is new.

        If a request with the same key is in progress, waits for its response.

        Args:
            key: the idempotency key.
            respond: performs the request.
            fingerprint: a digest of the request, or "" if any request with this key is a retry.
            is_retry: if the key is known, treat this request as a retry even if it differs.

        Raises:
            UsageError: the key is too long.
            KeyReusedError: the key was used for a request with another fingerprint.
            LocalError: with `Exit.DONE`, the request wrote entries earlier but its response is no
                longer cached.
        """
        if len(key) > CALL_KEY_MAX:
            raise UsageError(
                _(
                    "An idempotency key can be at most {call_key_max} characters long.",
                    call_key_max=CALL_KEY_MAX,
                )
            )
        compared = "" if is_retry else fingerprint
        while (cached := self._responses.get(key)) is not None:
            await cached.made.wait()
            if cached.answer is not None:
                if compared and cached.fingerprint not in ("", compared):
                    raise KeyReusedError
                response: _T = cached.answer
                return response
        if self._has_called(key):
            if compared and not self._has_called(call_id(key, compared)):
                raise KeyReusedError
            raise LocalError(
                "This request was already carried out, but the response was lost.",
                "Nothing was done twice. Check the result with `passby status` or `passby"
                " listing list`.",
                Exit.DONE,
            )
        cached = self._responses[key] = _CachedResponse(fingerprint)
        token = CALL.set(call_id(key, fingerprint))
        try:
            cached.answer = result = await respond()
        finally:
            CALL.reset(token)
            if cached.answer is None:
                del self._responses[key]  # interrupted, so a waiting retry runs the request again
            cached.made.set()
            self._evict_oldest()
        return result

    def _evict_oldest(self) -> None:
        finished = [key for key, cached in self._responses.items() if cached.made.is_set()]
        for key in finished[: max(len(self._responses) - ANSWERS_KEPT_MAX, 0)]:
            del self._responses[key]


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
