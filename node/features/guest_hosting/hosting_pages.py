"""The operator's settings page for guest hosting."""

from __future__ import annotations

from datetime import datetime
from functools import partial
from typing import Final

from markupsafe import Markup
from starlette.responses import HTMLResponse, Response

from passby.node.features.guest_hosting._closing import consequences as _consequences
from passby.node.features.guest_hosting._failover import files as _files
from passby.node.features.guest_hosting._server_warnings import guest as _guest_warnings
from passby.node.features.guest_hosting._tunnel import pages as _tunnel_pages
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.features.guest_hosting.hosting_api import HostingFeature
from passby.node.features.guest_hosting.hosting_settings import LETS_ENCRYPT_TERMS
from passby.node.features.guest_hosting.responses import HostingStatus
from passby.node.home.config import LETS_ENCRYPT
from passby.node.parsing.display_formatting import numeric_date
from passby.node.web import formatting, qr_code
from passby.node.web.request_context import Path, RequestContext, Slots
from passby.protocol.errors import ConfigError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _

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
        removal_text=partial(_consequences.of_removal, Guests(context.node.home)),
        device_of=partial(_device_of, context),
        erasure_text=_consequences.of_erasure(),
        done=context.query.get("done", ""),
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
    if "confirmed" not in form:
        preview = await context.call(hosting.turn_on, **texts, **switches, dry_run=True)
        if change := preview["address_change"]:
            submitted = texts | {name: "on" for name, is_on in switches.items() if is_on}
            return await context.page(
                "hosting_address_change", here=_PAGE, change=change, fields=submitted
            )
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


def _device_of(context: RequestContext, name: str) -> str:
    guests = Guests(context.node.home)
    certificate = _files.certificate_of(guests, name) if name in guests.names() else None
    return certificate.device.hex() if certificate else ""


async def _remove(context: RequestContext) -> Response:
    name, erase = context.form.get("name", ""), "erase" in context.form
    # Guests can delete their accounts, so the name may have passed to someone else.
    if context.form.get("device") not in (None, _device_of(context, name)):
        raise RefusedError(_("This guest has already been removed."))
    result = await context.do(_hosting(context).remove, name=name, erase=erase)
    return context.redirect(f"{_PAGE}?done={'erased' if result['erased'] else 'archived'}")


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
    _guest_warnings.update_backup_notice(context.node)
    files = _files.CommunityFiles(context.node.home.parents[1])
    return context.piece("guest_safety", record=files.guest(context.node.participant.chains.author))


PATHS: Final[list[Path]] = [
    ("GET", _PAGE, _show),
    ("POST", _PAGE, _save),
    ("POST", "/hosting/off", _turn_off),
    ("POST", "/hosting/check", _check),
    ("POST", "/hosting/sign-in", _sign_in_link),
    ("POST", "/hosting/remove", _remove),
]
SLOTS: Final[Slots] = {"node": _settings_row, "home_top": _guest_safety}
