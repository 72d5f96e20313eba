"""The HTTP caching rules (RFC 9111) that apply to map tiles. Header names are in lower case."""

from __future__ import annotations

import re
from collections.abc import Mapping
from email.utils import mktime_tz, parsedate_tz
from typing import Final

DEFAULT_LIFETIME_S: Final = 7 * 24 * 3600
"""Lifetime of a tile without caching headers: the minimum in OpenStreetMap's tile usage policy."""
_STORED_HEADERS: Final = ("cache-control", "expires", "etag", "last-modified")
_HEADER_VALUE: Final = re.compile("[ -~]{1,500}")
"""The header values that are stored, and are safe to send back to the server."""


def stored_headers(headers: Mapping[str, str]) -> dict[str, str]:
    """Return the response headers that a later revalidation needs."""
    return {
        name: headers[name]
        for name in _STORED_HEADERS
        if _HEADER_VALUE.fullmatch(headers.get(name, ""))
    }


def conditional_headers(stored: Mapping[str, str]) -> dict[str, str]:
    """Return the request headers that ask for a tile only if it differs from the stored one."""
    pairs = (("etag", "If-None-Match"), ("last-modified", "If-Modified-Since"))
    return {condition: stored[validator] for validator, condition in pairs if validator in stored}


def fresh_for_s(headers: Mapping[str, str], now_s: int) -> int:
    """Return for how many more seconds a response that has just arrived is fresh."""
    directives = _directives(headers)
    if "no-cache" in directives:
        return 0
    if (lifetime_s := _seconds(directives.get("max-age", ""))) is None:
        if (expires_s := _date_s(headers.get("expires", ""))) is None:
            return DEFAULT_LIFETIME_S
        lifetime_s = expires_s - (_date_s(headers.get("date", "")) or now_s)
    return max(0, lifetime_s - (_seconds(headers.get("age", "")) or 0))


def may_store(headers: Mapping[str, str]) -> bool:
    """Return whether a response may be cached."""
    return "no-store" not in _directives(headers)


def may_serve_stale(headers: Mapping[str, str]) -> bool:
    """Return whether an expired response may be used while the server is unavailable."""
    return not _directives(headers).keys() & {"no-cache", "must-revalidate"}


def retry_after_s(headers: Mapping[str, str], now_s: int) -> int:
    """Return for how many seconds the server asks not to be contacted, or 0."""
    value = headers.get("retry-after", "")
    return _seconds(value) or max(0, (_date_s(value) or 0) - now_s)


def _directives(headers: Mapping[str, str]) -> dict[str, str]:
    parts = (part.partition("=") for part in headers.get("cache-control", "").lower().split(","))
    return {name.strip(): value.strip(' "') for name, __, value in parts}


def _seconds(text: str) -> int | None:
    return int(text) if re.fullmatch("[0-9]{1,10}", text) else None


def _date_s(text: str) -> int | None:
    try:
        parsed = parsedate_tz(text)
        return None if parsed is None else mktime_tz(parsed)
    except (ValueError, OverflowError):
        return None
