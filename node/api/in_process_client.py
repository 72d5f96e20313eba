"""In-process API client, which calls the routes without going through a socket.

It serves requests from the user's other devices, and simulations.
"""

from __future__ import annotations

from collections.abc import Mapping
from hashlib import sha256
from typing import Any
from urllib.parse import urlencode

import msgspec
from starlette.types import ASGIApp

from passby.node.api.client import refusal
from passby.node.api.idempotency import KEY_HEADER, RETRY_HEADER
from passby.node.parsing.json_value import Json
from passby.protocol.errors import Exit, LocalError
from passby.protocol.i18n import current_language
from passby.protocol.i18n import gettext as _


async def answer_of(
    app: ASGIApp,
    method: str,
    path: str,
    query: str = "",
    body: bytes = b"",
    language: str = "",
    key: str = "",
) -> tuple[int, bytes]:
    """Call the API in-process and return the HTTP status and the response body.

    Args:
        app: the API's ASGI application.
        method: GET or POST.
        path: an ASCII route path, as listed in docs/reference/api/.
        query: the URL-encoded query string.
        body: the JSON request body.
        language: the language of error messages, or "" for English.
        key: an idempotency key, or "" for none. Any later request with this key counts as a retry.
    """
    status, response_body = 500, bytearray()
    is_body_sent = False

    async def receive() -> dict[str, Any]:
        nonlocal is_body_sent
        if is_body_sent:
            return {"type": "http.disconnect"}
        is_body_sent = True
        return {"type": "http.request", "body": body, "more_body": False}

    async def send(message: Any) -> None:
        nonlocal status
        if message["type"] == "http.response.start":
            status = message["status"]
        response_body.extend(message.get("body", b""))

    scope = {
        "type": "http",
        "method": method,
        "path": path,
        "raw_path": path.encode(),
        "root_path": "",
        "query_string": query.encode(),
        "headers": [
            (name.encode(), value.encode())
            for name, value in (
                ("accept-language", language),
                (KEY_HEADER, key),
                (RETRY_HEADER, "1"),
            )
            if value
        ],
    }
    await app(scope, receive, send)
    return status, bytes(response_body)


class LocalApi:
    """An in-process client for the local API. Raises `LocalError` for error responses."""

    def __init__(self, app: ASGIApp) -> None:
        self._app = app

    async def get(self, path: str, **query: object) -> Json:
        """Send a GET request and return the JSON response. Omits query parameters that are None."""
        params = {key: str(value) for key, value in query.items() if value is not None}
        return await self._json("GET", path, urlencode(params), b"")

    async def post(
        self, path: str, body: Mapping[str, object] | None = None, *, key: str = ""
    ) -> Json:
        """Send a POST request and return the JSON response.

        Args:
            path: a route path, as listed in docs/reference/api/.
            body: the request body, sent as JSON.
            key: any text as an idempotency key, or "" for none. Of several requests with the same
                key and path, only the first has an effect.

        Raises:
            LocalError: the node rejected the request. With `Exit.DONE`, the action is deferred, for
                example until another of the user's devices is online.
        """
        hashed_key = sha256(f"{path} {key}".encode("utf-8", "replace")).hexdigest() if key else ""
        response = await self._send_request(
            "POST", path, "", msgspec.json.encode(body or {}), hashed_key
        )
        result: Json = msgspec.json.decode(response)
        return result

    async def _json(self, method: str, path: str, query: str, body: bytes) -> Json:
        result: Json = msgspec.json.decode(await self._send_request(method, path, query, body))
        return result

    async def _send_request(
        self, method: str, path: str, query: str, body: bytes, key: str = ""
    ) -> bytes:
        if not path.isascii():
            raise LocalError(_("Page not found."), exit_code=Exit.USAGE)
        status, response = await answer_of(
            self._app, method, path, query, body, current_language(), key
        )
        if status == 200:
            return response
        raise refusal(status, msgspec.json.decode(response))
