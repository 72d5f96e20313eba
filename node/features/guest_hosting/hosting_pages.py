"""The operator's settings page for guest hosting."""

from __future__ import annotations

from datetime import datetime
from typing import Final

from markupsafe import Markup
from starlette.responses import HTMLResponse, Response

from passby.node.features.guest_hosting._failover import files as _files
from passby.node.features.guest_hosting._tunnel import pages as _tunnel_pages
from passby.node.features.guest_hosting.hosting_api import HostingFeature
from passby.node.features.guest_hosting.hosting_settings import LETS_ENCRYPT_TERMS
from passby.node.features.guest_hosting.responses import HostingStatus
from passby.node.home.config import LETS_ENCRYPT
from passby.node.parsing.display_formatting import numeric_date
from passby.node.storage import _parties
from passby.node.web import formatting, qr_code
from passby.node.web.request_context import Path, RequestContext, Slots
from passby.protocol.errors import ConfigError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _

_FIRST_COPY_MS: Final = 120_000
"""Time in which a new guest's first backup is expected to reach another node."""
_PAGE: Final = "/hosting"


def _hosting(context: RequestContext) -> HostingFeature:
    if context.is_hosted:
        raise RefusedError(_("Only your host can do that."))
    return context.node.feature(HostingFeature)


async def _show(context: RequestContext) -> Response:
    status, config = await _hosting(context).status(), context.node.config()
    certificate, retry_ms = status["certificate"], status["retry_ms"]

    def day(at_ms: int) -> str:
        return numeric_date(datetime.fromtimestamp(at_ms / 1000, context.zone).date())

    return await context.page(
        "hosting",
        here=_PAGE,
        status=status,
        config=config,
        own_directory="" if config.acme_directory == LETS_ENCRYPT else config.acme_directory,
        terms_url=LETS_ENCRYPT_TERMS,
        until=certificate and day(certificate["until_ms"]),
        retry=retry_ms and formatting.moment(retry_ms, context.now_ms, context.zone),
    )


async def _save(context: RequestContext) -> Response:
    hosting, form = _hosting(context), context.form
    fields = ("domain", "email", "acme_directory", "acme_ca_file", "link")
    texts = {name: form.get(name, "").strip() for name in fields}
    if not (texts["domain"] or texts["link"] or context.node.config().certificate):
        raise UsageError(_("Enter a domain name such as market.example.org."))
    if texts["domain"] and "agree_tos" not in form:
        raise UsageError(_("Please agree to the certificate authority's terms."))
    switches = {name: name in form for name in ("agree_tos", "open", "board")}
    return await _after(context, await context.call(hosting.turn_on, **texts, **switches))


async def _turn_off(context: RequestContext) -> Response:
    return await _after(context, await _hosting(context).turn_off())


async def _check(context: RequestContext) -> Response:
    return await _after(context, await _hosting(context).check())


async def _after(context: RequestContext, status: HostingStatus) -> Response:
    """Return to the hosting page, through a waiting page if the node is restarting."""
    if status["state"] != "restart_needed":
        return context.redirect(_PAGE)
    return HTMLResponse(context.piece("moving_in", path=_PAGE, note=""))


async def _sign_in_link(context: RequestContext) -> Response:
    result = await context.call(_hosting(context).sign_in_link, name=context.form.get("name", ""))
    response = await context.page(
        "hosting_sign_in", here=_PAGE, guest=result, code=qr_code.drawn(result["link"])
    )
    response.headers["Cache-Control"] = "no-store"
    return response


async def _remove(context: RequestContext) -> Response:
    await context.do(_hosting(context).remove, name=context.form.get("name", ""))
    return context.redirect(_PAGE)


async def _settings_row(context: RequestContext) -> Markup:
    if context.is_hosted:
        return Markup()
    try:
        status = await _hosting(context).status()
    except ConfigError:  # Settings must still open when config.toml is invalid
        return Markup()
    return context.piece("hosting_row", status=status) + await _tunnel_pages.settings_row(context)


async def _guest_safety(context: RequestContext) -> Markup:
    if not (context.is_hosted and context.is_owner):
        return Markup()
    chains, files = (
        context.node.participant.chains,
        _files.CommunityFiles(context.node.home.parents[1]),
    )
    record = files.guest(chains.author)
    is_new = context.now_ms - _parties.set_up_at_ms(chains) < _FIRST_COPY_MS
    is_at_risk = not (
        record.is_safe or chains.author in chains.sealed or (is_new and files.partners())
    )
    return context.piece("guest_safety", record=record, is_at_risk=is_at_risk)


PATHS: Final[list[Path]] = [
    ("GET", _PAGE, _show),
    ("POST", _PAGE, _save),
    ("POST", "/hosting/off", _turn_off),
    ("POST", "/hosting/check", _check),
    ("POST", "/hosting/sign-in", _sign_in_link),
    ("POST", "/hosting/remove", _remove),
]
SLOTS: Final[Slots] = {"node": _settings_row, "home_top": _guest_safety}
