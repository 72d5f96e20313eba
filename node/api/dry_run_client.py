"""An API client that answers queries, but stops at the first request that would change anything."""

from __future__ import annotations

from typing import Any, Final

from passby.node.api.client import Client

_QUERIES: Final = frozenset({"/v1/read", "/v1/understand", "/v1/suggest-price"})
"""The POST routes that change nothing."""


class PlannedRequestError(Exception):
    """A command was about to send `body` to `path`. Nothing has been sent."""

    def __init__(self, path: str, body: dict[str, Any]) -> None:
        super().__init__(path)
        self.path = path
        self.body = body


class DryRunClient(Client):
    """A client for `passby dev read`, which reports what a command would send."""

    def call(self, method: str, path: str, **arguments: Any) -> Any:
        """Send a query, or raise `PlannedRequestError` for any other request."""
        if method != "GET" and path not in _QUERIES:
            raise PlannedRequestError(path, arguments.get("body") or {})
        return super().call(method, path, **arguments)
