"""What a request must bring, and what each answer forbids the browser.

The pages are served on a port that every program of the machine can reach, and every web page that
the person opens can try. So a request must name this node as its host (else a foreign name could be
made to point here), must come from these pages if it changes something, and must bring a pass.
"""

from __future__ import annotations

import re
import socket
import struct
import sys
from collections.abc import Mapping, MutableMapping
from hashlib import blake2b
from ipaddress import ip_address
from typing import Any, Final, NamedTuple

from starlette.datastructures import Headers, MutableHeaders
from starlette.requests import Request
from starlette.responses import Response

from passby.node.home.browser_sessions import BrowserSession
from passby.node.home.tls_certificate import PageCertificate

HEADERS: Final = {
    "Content-Security-Policy": (
        "default-src 'self'; object-src 'none'; base-uri 'none'; form-action 'self'; "
        "frame-ancestors 'none'"
    ),
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Referrer-Policy": "same-origin",
    "X-Content-Type-Options": "nosniff",
}
"""On every answer. Without `unsafe-inline`, no script runs that a neighbour's text brings."""
_KEPT_S: Final = 365 * 24 * 3600
"""A browser keeps its pass for a year, and is given it anew when that is noted."""
_LOOPBACK: Final = ("127.0.0.1", "localhost", "[::1]")
_ELSEWHERE: Final = frozenset({"cross-site", "same-site"})
"""Another port of this machine is the "same-site", and gets the cookie."""
_COME_AGAIN: Final = '<!doctype html><title>passby</title><a href="?here">passby</a>'
"""For a browser that goes nowhere by itself."""
_PREVIEW: Final = re.compile("facebookexternalhit|Twitterbot")
"""What iMessage calls itself, which looks at a link with a whole browser."""


def is_here(server: tuple[str, int]) -> bool:
    """Tell whether a browser that calls this address of ours runs on this machine."""
    return ip_address(server[0]).is_loopback


def hosts_of(server: tuple[str, int]) -> frozenset[str]:
    """Return the hosts by which a browser may call this address of ours, "127.0.0.1" and 4480."""
    host, port = server
    names = _LOOPBACK if is_here(server) else (f"[{host}]" if ":" in host else host,)
    return frozenset(f"{name}:{port}" for name in names)


class PageNames(NamedTuple):
    """By which names, besides its own addresses, a node's pages are called by HTTPS.

    Attributes:
        link: the host of a server with a certificate that leads here; "" for none.
        certificate: the node's own; None for none.
    """

    link: str = ""
    certificate: PageCertificate | None = None

    def as_sent(self, called: MutableMapping[str, Any]) -> None:
        """Give a request back the host that its browser has named, where a server put another.

        nginx names where it leads to unless told otherwise, and `$host` has no port. A page of
        another site can set none of what tells such a server here, and no browser speaks HTTP/1.0.
        """
        if not self.link or not is_plain(called):
            return
        headers = MutableHeaders(scope=called)
        host, is_linked = headers.get("host", ""), headers.get("origin") == f"https://{self.link}"
        is_ours = host in hosts_of(called["server"])
        is_led = called["http_version"] == "1.0" or headers.get("x-forwarded-proto") == "https"
        if (is_ours and is_led) or host == re.sub(r":\d+$", "", self.link):
            headers["host"] = self.link
        elif is_ours and is_linked:
            # Only its forms tell such a server, and they must bring the pass that its pages got.
            headers["origin"] = f"http://{host}"

    def scheme(self, called: Mapping[str, Any], host: str) -> str:
        """Return how a browser calls that names this host, as ASGI's scope says it."""
        is_led = bool(self.link) and host == self.link
        return "https" if is_led or called["scheme"] == "https" else "http"

    def hosts(self, called: Mapping[str, Any]) -> frozenset[str]:
        """Return the hosts that a browser may name there."""
        found = hosts_of(called["server"]) | ({self.link} if self.link else set())
        if called["scheme"] != "https" or self.certificate is None:
            return found
        return found | self.certificate.hosts(called["server"][1])


def is_plain(called: Mapping[str, Any]) -> bool:
    """Tell whether a browser itself has called, and not by HTTPS."""
    return called["scheme"] == "http" and b"forwarded" not in dict(called["headers"])


def cookie_of(author: bytes) -> str:
    """Return the name of a node's cookie: two nodes on one machine share its cookies."""
    return f"passby-{author.hex()[:8]}"


def only_looks(request: Request) -> Response | None:
    """Return the answer to whatever does not open a link that gives a pass; None if it does.

    Chats look where a link leads. And a page from elsewhere, as the one by which `passby open`
    starts a browser, has it leave its cookies behind: asked for again from here, it brings them.
    """
    headers = request.headers
    if request.method == "HEAD" or _PREVIEW.search(headers.get("user-agent", "")):
        return Response(media_type="text/html")
    # By plain HTTP over a network, no browser says where it has found a link.
    is_silent = is_plain(request.scope) and "text/html" in headers.get("accept", "")
    site = headers.get("sec-fetch-site", "cross-site" if is_silent else "none")
    if site in _ELSEWHERE and "here" not in request.query_params:
        return Response(_COME_AGAIN, headers={"Refresh": "0; url=?here"}, media_type="text/html")
    return None


def keep_pass(response: Response, author: bytes, value: str, *, is_secure: bool = False) -> None:
    """Have a browser keep its pass to the pages of a node; if it `is_secure`, by HTTPS alone."""
    response.set_cookie(
        cookie_of(author),
        value,
        max_age=_KEPT_S,
        httponly=True,
        samesite="strict",
        path="/",
        secure=is_secure,
    )


def proof(held: BrowserSession, host: str, asked: str) -> str:
    """Return what only this node answers to a page of its own that asks, without its cookies.

    Once the node is down, any program may listen at its port, and an open page would show it its
    pass. So the page has learnt the answer beforehand (`static/live.js`).

    Args:
        held: the pass with which the page was opened.
        host: as the browser calls it; so nobody at another port can have this node answer.
        asked: by the page, at random.
    """
    said, key = f"{host} {asked}".encode("utf-8", "replace"), bytes.fromhex(held.digest)
    return blake2b(said, key=key, digest_size=16).hexdigest()


def is_called(host: str, hosts: frozenset[str]) -> bool:
    """Tell whether a host is one of these, of which "*" may stand for the first word."""
    return host in hosts or f"*.{host.partition('.')[2]}" in hosts


def is_foreign(
    method: str, headers: Headers, hosts: frozenset[str] | None, scheme: str = "http"
) -> bool:
    """Tell whether a request is not from these pages, or not for them.

    Args:
        method: of HTTP.
        headers: as the browser sent them.
        hosts: the names by which the page can be called; None: by any.
        scheme: "https" if that is how the browser called.

    A browser names the origin with every POST (https://fetch.spec.whatwg.org/#origin-header).
    """
    host = headers.get("host", "")
    if hosts is not None and not is_called(host, hosts):
        return True
    origin = headers.get("origin")
    if method in {"GET", "HEAD"}:
        is_page = headers.get("sec-fetch-mode") == "navigate"
        return headers.get("sec-fetch-site") in _ELSEWHERE and not is_page
    return origin != f"{scheme}://{host}"


# Which user of this machine has opened a connection to the pages.
#
# Cookies know no ports: a browser shows them to whatever program of this machine it calls. So
# another user's program can come by a pass, but never by a connection of the user whose pass that
# is.

_SOCK_DIAG: Final = 4
_BY_FAMILY: Final = 20
_REQUEST: Final = 1
_ESTABLISHED: Final = 1
"""Linux tells of any connection whose it is, as `ss --extended` shows; see sock_diag(7)."""
_HEADER: Final = struct.Struct("=IHHII")
_ASKED: Final = struct.Struct("=BBBxI")
_ENDS: Final = struct.Struct("!HH16s16s12s")
_ANY: Final = bytes(4) + b"\xff" * 8
"""By whatever interface, and whatever cookie the kernel has for it."""
_TOLD: Final = struct.Struct(f"=xBxx{_ENDS.size}x12xI")
"""Of the answer the state, and the number of the user."""


def user_of(called: Mapping[str, Any]) -> int | None:
    """Return by number whose browser calls; None if it runs elsewhere.

    None as well where the system does not tell it, as macOS, and where a server leads here: its
    user is not the browser's, and may be another one tomorrow.

    Args:
        called: the request, as ASGI describes it.
    """
    caller, here = called.get("client"), called.get("server")
    if sys.platform != "linux" or not caller or not here:
        return None
    if not is_here(here) or not is_plain(called):
        return None
    packed = [ip_address(host).packed for host, _ in (caller, here)]
    family = socket.AF_INET if len(packed[0]) == 4 else socket.AF_INET6
    asked = _ASKED.pack(family, socket.IPPROTO_TCP, 0, 1 << _ESTABLISHED)
    asked += _ENDS.pack(caller[1], here[1], *packed, _ANY)
    header = _HEADER.pack(_HEADER.size + len(asked), _BY_FAMILY, _REQUEST, 0, 0)
    try:
        with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, _SOCK_DIAG) as kernel:
            kernel.send(header + asked)
            answer = kernel.recv(1024, socket.MSG_DONTWAIT)  # it is there, or never comes
    except OSError:  # a kernel without this
        return None
    if _HEADER.unpack_from(answer)[1] != _BY_FAMILY:
        return None  # no program here has this end
    state, user = _TOLD.unpack_from(answer, _HEADER.size)
    # Of a closed connection another user may have the port by now.
    return int(user) if state == _ESTABLISHED else None
