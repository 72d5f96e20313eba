"""Another program is asked over HTTP: only where it was said, and no more than is of use.

No redirect is followed, no proxy is used, and an address within a home network has to be allowed.
"""

from __future__ import annotations

import socket
import ssl
from collections.abc import Mapping
from http.client import HTTPConnection, HTTPException
from ipaddress import IPv6Address, ip_address
from typing import Final, NamedTuple
from urllib.parse import urlsplit

from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import gettext as _

_SHOWN: Final = 200
"""Characters of an address that are named in an error."""


class HttpEndpoint(NamedTuple):
    """Where a program is reached.

    Args:
        host: as typed, for its certificate.
        port: of its pages.
        path: before that of its API.
        is_safe: over TLS.
        address: the one that is dialled; it is looked up once.
    """

    host: str
    port: int
    path: str
    is_safe: bool
    address: str


def find_place(url: str, *, at_home: bool) -> HttpEndpoint:
    """Return where the program at `url` is reached.

    Args:
        url: of its pages, as in a browser.
        at_home: also within a home network, and on this machine.

    Raises:
        UsageError: no such address, or one within a home network without `at_home`.
    """
    try:
        parts = urlsplit(url)
        host, port = parts.hostname or "", parts.port
        is_safe = parts.scheme.casefold() == "https"
        if not host or parts.username is not None or parts.query or parts.fragment:
            raise ValueError(url)
        port = port or (443 if is_safe else 80)
        found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    except (OSError, ValueError, UnicodeError):
        raise UsageError(
            _("Nothing is found at {url}.", url=url[:_SHOWN]),
            "Give the address of its pages, as your browser shows it.",
        ) from None
    address = str(found[0][4][0]).partition("%")[0]
    place = ip_address(address)
    if isinstance(place, IPv6Address):
        place = place.ipv4_mapped or place
    if place.is_link_local or place.is_multicast or place.is_unspecified or place.is_reserved:
        raise UsageError(_("{url} is no address of a program.", url=url[:_SHOWN]))
    if not place.is_global and not at_home:
        raise UsageError(
            _("{host} is within a home network.", host=host),
            "Allow that with --at-home, if it is the one that you mean.",
        )
    return HttpEndpoint(host, port, parts.path.rstrip("/"), is_safe, address)


class HttpResponse(NamedTuple):
    """What came back: the status, the headers by their small names, and the body."""

    status: int
    headers: Mapping[str, str]
    data: bytes


def ask_place(
    place: HttpEndpoint, path: str, headers: Mapping[str, str], *, within_s: float, most: int
) -> tuple[int, bytes]:
    """Return the status of an answer, and its body of at most `most` bytes."""
    answer = _call(place, "GET", path, headers, None, within_s, most)
    if len(answer.data) > most:
        raise _silent(place, _("more than {most:,} bytes", most=most))
    return answer.status, answer.data


def tell_place(
    place: HttpEndpoint, path: str, headers: Mapping[str, str], body: bytes, *, within_s: float
) -> HttpResponse:
    """Post something; return the answer, with as much of its body as an error has."""
    return _call(place, "POST", path, headers, body, within_s, _SHOWN)


def _call(
    place: HttpEndpoint,
    method: str,
    path: str,
    headers: Mapping[str, str],
    body: bytes | None,
    within_s: float,
    most: int,
) -> HttpResponse:
    link = HTTPConnection(place.host, place.port, timeout=within_s)
    try:
        # The address that was judged is dialled; another look-up might find another one.
        link.sock = socket.create_connection((place.address, place.port), within_s)
        if place.is_safe:
            safe = ssl.create_default_context()
            link.sock = safe.wrap_socket(link.sock, server_hostname=place.host)
        link.request(method, place.path + path, body, {"Accept": "*/*", **headers})
        answer = link.getresponse()
        found = {name.casefold(): value for name, value in answer.getheaders()}
        return HttpResponse(answer.status, found, answer.read(most + 1))
    except (OSError, HTTPException, ValueError) as error:
        raise _silent(place, error) from None
    finally:
        link.close()


def _silent(place: HttpEndpoint, why: object) -> LocalError:
    return LocalError(
        _("{host} does not answer: {why}.", host=place.host, why=why),
        "See whether your browser opens it.",
    )
