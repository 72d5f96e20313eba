"""Sends typed API requests to the node of a guest or of the operator."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from passby.node.api.client import Client

if TYPE_CHECKING:
    from passby.node.home.data_directory import Home


class NodeTransport:
    """A blocking `endpoint.Transport` for the node that runs on the data directory `home`."""

    def __init__(self, home: Home, how_to_start: str = "") -> None:
        self._client = Client(home, how_to_start)

    def get(self, path: str, **query: Any) -> Any:
        return self._client.call("GET", path, query=query)

    def post(self, path: str, body: dict[str, Any] | None = None) -> Any:
        return self._client.call("POST", path, body=body or {})
