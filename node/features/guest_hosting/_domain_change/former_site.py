"""Serves the former names: one page with the new address and the browser's recovery phrase."""

from __future__ import annotations

import ssl
from pathlib import Path
from urllib.parse import quote

from starlette.applications import Starlette
from starlette.datastructures import Headers, MutableHeaders
from starlette.responses import HTMLResponse
from starlette.routing import Mount
from starlette.types import ASGIApp, Receive, Scope, Send

from passby.node.api.route_registration import language_in
from passby.node.features._email import unsubscribe
from passby.node.features.guest_hosting._domain_change.history import Address, AddressHistory
from passby.node.home.config import Config
from passby.node.home.guest_address import certificate_path, managed_domain
from passby.node.home.tls_certificate import WebCertificate
from passby.node.i18n.catalogue import catalogue
from passby.node.web.http_base import STATIC, SecurityHeaders, make_environment
from passby.protocol.i18n import use_catalogue


class FormerSites:
    """ASGI middleware that answers the requests for former names, and passes on all others.

    Attributes:
        tls: the server context of each former name whose certificate passby manages.
    """

    def __init__(self, app: ASGIApp, operator: Path, config: Config) -> None:
        history = AddressHistory(operator)
        self._app, self._current = app, Address.of(config)
        # nginx's `$host` omits the port.
        self._hosts = {host for old in history.former(config) for host in (old.host, old.name)}
        if self._current:
            self._hosts -= {self._current.host, self._current.name}
        self._certificate = certificate_path(operator, config) if managed_domain(config) else None
        self.tls: dict[str, ssl.SSLContext] = {}
        for name, order in history.former_domains(config).items():
            path = certificate_path(operator, order)
            self.tls[name] = WebCertificate(path, path).tls()
        routes = [Mount("/static", STATIC), Mount("/", self._show_page)]
        self._site = SecurityHeaders(Starlette(routes=routes))

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        host = Headers(scope=scope).get("host", "") if scope["type"] == "http" else ""
        if self._current is None or host.lower() not in self._hosts:
            await self._app(scope, receive, send)
        elif unsubscribe.PATH.fullmatch(scope["path"]):
            # The links in earlier emails must keep working, and RFC 8058 forbids a redirect.
            MutableHeaders(scope=scope)["host"] = self._current.host
            await self._app(scope, receive, send)
        else:
            await self._site(scope, receive, send)

    async def _show_page(self, scope: Scope, receive: Receive, send: Send) -> None:
        path = quote(scope["path"], errors="replace") if scope["method"] == "GET" else "/"
        templates = make_environment()
        # Until it has a certificate, the new name may be mistyped, and so a stranger's.
        is_ready = self._certificate is None or self._certificate.exists()
        with use_catalogue(catalogue(language_in(Headers(scope=scope)))):
            page = templates.get_template("former_address.html").render(
                address=self._current, path=path, is_ready=is_ready
            )
        # The guest's service worker replaces a 502 to 504 with its offline page, and open pages
        # delete their drafts on a 401. A 410 also leaves that worker installed, so that it can
        # still show the phrase once the name is gone.
        await HTMLResponse(page, 410)(scope, receive, send)
