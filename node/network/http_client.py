"""A minimal HTTP client for external services, with protection against request forgery (SSRF).

It follows no redirects, uses no proxy and limits the size of responses. Private and loopback
addresses are refused unless the caller allows them. Link-local, multicast, unspecified and reserved
addresses are always refused.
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

_EXCERPT_MAX: Final = 200
"""Maximum length of a URL in an error message, and of the response body read after a POST."""


class HttpEndpoint(NamedTuple):
    """A validated HTTP server address, with the host name already resolved.

    Args:
        host: the host name from the URL, used to verify the TLS certificate.
        port: the TCP port.
        path: the base path, which is prepended to each request path.
        is_safe: whether to use TLS.
        address: the IP address to connect to. The host name is resolved only once.
    """

    host: str
    port: int
    path: str
    is_safe: bool
    address: str


def resolve_endpoint(url: str, *, at_home: bool) -> HttpEndpoint:
    """Parse, resolve and validate the base URL of an HTTP service.

    Args:
        url: the service's URL, without credentials, query or fragment.
        at_home: whether to allow private and loopback addresses.

    Raises:
        UsageError: the URL is invalid or does not resolve, or its address is not allowed.
    """
    try:
        parts = urlsplit(url)
        host, port = parts.hostname or "", parts.port
        is_safe = parts.scheme.casefold() == "https"
        if not host or parts.username is not None or parts.query or parts.fragment:
            raise ValueError(url)
        port = port or (443 if is_safe else 80)
        results = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    except (OSError, ValueError, UnicodeError):
        raise UsageError(
            _("Nothing is found at {url}.", url=url[:_EXCERPT_MAX]),
            "Give the address of its pages, as your browser shows it.",
        ) from None
    address = str(results[0][4][0]).partition("%")[0]
    ip = ip_address(address)
    if isinstance(ip, IPv6Address):
        ip = ip.ipv4_mapped or ip
    if ip.is_link_local or ip.is_multicast or ip.is_unspecified or ip.is_reserved:
        raise UsageError(_("{url} is no address of a program.", url=url[:_EXCERPT_MAX]))
    if not ip.is_global and not at_home:
        raise UsageError(
            _("{host} is within a home network.", host=host),
            "Allow that with --at-home, if it is the one that you mean.",
        )
    return HttpEndpoint(host, port, parts.path.rstrip("/"), is_safe, address)


class HttpResponse(NamedTuple):
    """An HTTP response: the status code, the headers by lower-case name, and the body."""

    status: int
    headers: Mapping[str, str]
    data: bytes


def http_get(
    place: HttpEndpoint, path: str, headers: Mapping[str, str], *, within_s: float, most: int
) -> tuple[int, bytes]:
    """Send a GET request to the endpoint `place`, and return the status code and body.

    `within_s` is the timeout of each socket operation.

    Raises:
        LocalError: the request failed, or the body is longer than `most` bytes.
    """
    response = _request(place, "GET", path, headers, None, within_s, most)
    if len(response.data) > most:
        raise _request_error(place, _("more than {most:,} bytes", most=most))
    return response.status, response.data


def http_post(
    place: HttpEndpoint, path: str, headers: Mapping[str, str], body: bytes, *, within_s: float
) -> HttpResponse:
    """Send a POST request to the endpoint `place`, and return the response.

    Only the start of the response body is read, enough for an error message. `within_s` is the
    timeout of each socket operation.

    Raises:
        LocalError: the request failed.
    """
    return _request(place, "POST", path, headers, body, within_s, _EXCERPT_MAX)


def _request(
    endpoint: HttpEndpoint,
    method: str,
    path: str,
    headers: Mapping[str, str],
    body: bytes | None,
    timeout_s: float,
    max_bytes: int,
) -> HttpResponse:
    connection = HTTPConnection(endpoint.host, endpoint.port, timeout=timeout_s)
    try:
        # Connect to the validated address. A second lookup could return a different one.
        connection.sock = socket.create_connection((endpoint.address, endpoint.port), timeout_s)
        if endpoint.is_safe:
            tls_context = ssl.create_default_context()
            connection.sock = tls_context.wrap_socket(
                connection.sock, server_hostname=endpoint.host
            )
        connection.request(method, endpoint.path + path, body, {"Accept": "*/*", **headers})
        response = connection.getresponse()
        response_headers = {name.casefold(): value for name, value in response.getheaders()}
        return HttpResponse(response.status, response_headers, response.read(max_bytes + 1))
    except (OSError, HTTPException, ValueError) as error:
        raise _request_error(endpoint, error) from None
    finally:
        connection.close()


def _request_error(endpoint: HttpEndpoint, reason: object) -> LocalError:
    return LocalError(
        _("{host} does not answer: {why}.", host=endpoint.host, why=reason),
        "See whether your browser opens it.",
    )
