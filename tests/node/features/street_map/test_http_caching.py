"""Parsing the HTTP headers that say how long to cache a map tile and when to retry."""

from __future__ import annotations

import pytest

from passby.node.features.street_map.http_caching import fresh_for_s, retry_after_s

WEEK_S = 7 * 24 * 3600
ONE_HOUR = "Thu, 01 Jan 1970 01:00:00 GMT"


@pytest.mark.parametrize(
    ("headers", "seconds"),
    [
        ({}, WEEK_S),
        ({"cache-control": "max-age=soon", "expires": "never"}, WEEK_S),
        ({"cache-control": "public, Max-Age=900, stale-if-error=60", "expires": ONE_HOUR}, 900),
        ({"cache-control": "max-age=900", "age": "100"}, 800),
        ({"cache-control": "max-age=900", "age": "1000"}, 0),
        ({"cache-control": "no-cache, max-age=900"}, 0),
        ({"expires": ONE_HOUR}, 3000),
        ({"expires": ONE_HOUR, "date": "Thu, 01 Jan 1970 00:30:00 GMT"}, 1800),
    ],
)
def test_a_tiles_cache_lifetime_comes_from_its_headers_and_defaults_to_a_week(
    headers: dict[str, str], seconds: int
) -> None:
    assert fresh_for_s(headers, now_s=600) == seconds


@pytest.mark.parametrize(("value", "seconds"), [("120", 120), (ONE_HOUR, 3000), ("later", 0)])
def test_the_retry_after_header_is_parsed_as_a_duration_or_a_date(value: str, seconds: int) -> None:
    assert retry_after_s({"retry-after": value}, now_s=600) == seconds
