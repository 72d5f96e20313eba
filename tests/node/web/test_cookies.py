"""Other sites' cookies neither hide nor imitate passby's."""

from __future__ import annotations

import pytest
from starlette.datastructures import Headers

from passby.node.web import _cookies


@pytest.mark.parametrize(
    "header",
    [
        b'consent={"needed":true,"at":"1 May"}; passby-a=token',
        b"__Host-passby-a=token; passby-a=tossed",
        b"__Host-passby-a=token; \xa0__Host-passby-a=tossed; \x85__Host-passby-a=tossed",
        b"nameless; ; __Host-passby-a=token",
    ],
)
def test_the_session_cookie_is_found_among_malformed_and_spoofed_cookies(header: bytes) -> None:
    assert _cookies.current(Headers(raw=[(b"cookie", header)])) == {"passby-a": "token"}


def test_a_host_prefixed_cookie_does_not_hide_a_cookie_with_another_name() -> None:
    headers = Headers({"cookie": "passby-a=guest; __Host-passby-b=operator"})
    assert _cookies.current(headers) == {"passby-a": "guest", "passby-b": "operator"}
