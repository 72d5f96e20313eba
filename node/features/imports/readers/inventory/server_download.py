"""Download of an export from a running Grocy or Homebox server.

Requests carry the API key that the user created there, and go only to the address that the user
entered.

Based on the source code of Grocy v4.6.0 (`grocy.openapi.json`: the key goes in the header
GROCY-API-KEY) and Homebox v0.26.2 (`routes.go`: `/api/v1/status` needs no key and returns the
program's name, and other routes need a bearer token).
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any, Final

from passby.node.features.imports.readers.inventory.grocy import ENTITIES
from passby.node.features.imports.readers.inventory.tables import (
    ASKED_WITHIN_S,
)
from passby.node.network.http_client import HttpEndpoint, http_get
from passby.node.parsing.import_file_helpers import IMPORT_FILE_MAX
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _

_HOMEBOX_EXPORT: Final = "/api/v1/entities/export"
"""URL path of Homebox's CSV export."""
_OLD_HOMEBOX_EXPORT: Final = "/api/v1/items/export"
"""URL path of Homebox's CSV export before version 0.26."""


def is_address(text: str) -> bool:
    """Return whether a command-line argument is an HTTP(S) URL rather than a file name."""
    return text.casefold().startswith(("http://", "https://"))


def download_export(program: HttpEndpoint, key: str) -> tuple[str, bytes]:
    """Download the inventory of a Grocy or Homebox server, and return a file name and content.

    `key` is the user's API key for the server.

    Raises:
        LocalError: the server rejects the key, or does not respond like Grocy or Homebox.
    """
    if _is_homebox(program):
        headers = {"Authorization": f"Bearer {key}"}
        status, data = _get(program, _HOMEBOX_EXPORT, headers)
        if status == _NOT_FOUND:
            status, data = _get(program, _OLD_HOMEBOX_EXPORT, headers)
        return "homebox.csv", _check_response(status, data)
    headers = {"GROCY-API-KEY": key}
    responses: dict[str, Any] = {"config": _get_json(program, "/api/system/config", headers)}
    for entity in ENTITIES:
        responses[entity] = _get_json(program, f"/api/objects/{entity}", headers)
    return "grocy.json", json.dumps(responses).encode()


_NOT_FOUND: Final = 404
_UNAUTHORISED: Final = (401, 403)
_OK: Final = 200


def _is_homebox(program: HttpEndpoint) -> bool:
    """Return whether the server identifies itself as Homebox. Does not send the API key."""
    status, data = _get(program, "/api/v1/status", {})
    try:
        return status == _OK and "Homebox" in str(json.loads(data)["title"])
    except (KeyError, TypeError, ValueError, RecursionError):
        return False


def _get_json(program: HttpEndpoint, path: str, headers: Mapping[str, str]) -> Any:
    data = _check_response(*_get(program, path, headers))
    try:
        return json.loads(data)
    except (ValueError, RecursionError):
        raise LocalError(
            "This is not a Grocy or Homebox server.", "Use the URL of its web interface."
        ) from None


def _check_response(status: int, data: bytes) -> bytes:
    if status in _UNAUTHORISED:
        raise LocalError(
            "The server rejected the API key.",
            "In the server's settings, create an API key with full read access.",
        )
    if status != _OK:
        raise LocalError(
            _("The server didn't respond like Grocy or Homebox (HTTP {code}).", code=status),
            "Use the direct URL of its web interface, not one that redirects.",
        )
    return data


def _get(program: HttpEndpoint, path: str, headers: Mapping[str, str]) -> tuple[int, bytes]:
    return http_get(program, path, headers, within_s=ASKED_WITHIN_S, most=IMPORT_FILE_MAX)
