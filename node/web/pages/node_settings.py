"""The Settings pages: health checks, signed-in browsers, devices, backups and settings."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from datetime import datetime
from random import sample
from typing import Final, NamedTuple

import trio
from starlette.responses import JSONResponse, Response

from passby.node import _community
from passby.node.api.status_types import DoctorCheck, StatusJson
from passby.node.home.named_places import home_cell
from passby.node.home.pending_recovery_phrase import WORDS
from passby.node.parsing.word_table_loader import lines_of, tables
from passby.node.trust.invite_link import seal_link, shown_seal
from passby.node.web import _place_picker, formatting, qr_code
from passby.node.web._time_zones import labels as _zone_labels
from passby.node.web.pages import restore
from passby.node.web.request_context import Path, RequestContext
from passby.protocol.errors import Exit, LocalError, UsageError
from passby.protocol.i18n import gettext as _

DOCTOR_WITHIN_S: Final = 1.0
"""Seconds that the Settings page waits for its health checks.

After that, the page is rendered without the results and fetches them separately.
"""

# Revoking a device: leaving a host, and taking over the listings and trades of a lost device. The
# recovery phrase is typed into the page, whose script signs the revocation. No form submits it.


async def leave(visit: RequestContext) -> Response:
    """Render the page for leaving a host: save a backup, move elsewhere, revoke this device.

    The page is for a guest, whose node runs on someone else's community node. If the query names
    another `device` that the guest has already left, only the revocation is offered.
    """
    device = visit.query.get("device") or None
    (last,) = visit.node.ledger.log(author=device, limit=1)["entries"]
    links = visit.node.participant.part(_community.Hosted).recovery_links()
    response = await visit.page("leave", last=last, is_old=device is not None, recovery_links=links)
    response.headers["Cache-Control"] = "no-store"
    return response


async def left(visit: RequestContext) -> Response:
    """Return the newest chain position of another of the user's devices as JSON.

    The browser script that revokes the device needs it.
    """
    device = visit.part("device")
    remains = visit.node.lost_device.left(device)
    (last,) = visit.node.ledger.log(author=device, limit=1)["entries"]
    head = {"seq": last["seq"], "id": last["id"], "newest": remains["newest"] or remains["sealed"]}
    return JSONResponse(head, headers={"Cache-Control": "no-store"})


async def seal(visit: RequestContext) -> Response:
    """Publish a device revocation. For another device, also take over its listings and trades."""
    revocation = shown_seal(visit.form.get("seal", ""))
    device = revocation.device.hex()
    await visit.call(visit.node.ledger.state, statement=revocation.raw.hex())
    if device != visit.node.health.identity()["author"]:
        await visit.call(visit.node.lost_device.take_over, device)
    return JSONResponse({})


async def code(visit: RequestContext) -> Response:
    """Serve the QR code of a device revocation link as SVG."""
    svg = qr_code.as_svg(seal_link(shown_seal(visit.query.get("seal", ""))))
    return Response(svg, 200, {"Cache-Control": "no-store"}, "image/svg+xml")


_FORM_SETTINGS: Final = (
    "language",
    "page_language",
    "theme",
    "pay_to",
    "notify_quiet",
    "place",
    "name",
)
"""The settings that the Settings page's forms can change. Their values are saved as typed."""
_SECTIONS: Final = {"pay_to": "money", "name": "you", "cell": "you", "notify_quiet": "quiet"}
"""The id of the form that has a setting, which stays open after saving."""
_LANGUAGES: Final = {"en": "English", "de": "Deutsch"}
"""The available UI languages, mapped from language code to native name."""
_SERVER_CHECKS: Final = frozenset({"disk", "second copy", "peers", "reach", "mailbox"})
"""The checks that a guest is not shown, because only their host can act on them."""
_HOUR_MS: Final = 3_600_000
_PHONES_AT: Final = "0.0.0.0:4481"


async def node(visit: RequestContext) -> Response:
    """Render the Settings page: account, preferences, devices, backups and health checks."""
    checks: list[DoctorCheck] | None = None
    # The reachability check asks peers to dial back, which takes seconds, so the page does not wait
    # for it.
    with trio.move_on_after(float("inf") if "whole" in visit.query else DOCTOR_WITHIN_S):
        checks = (await visit.node.health.doctor())["checks"]
    if checks is not None and visit.is_hosted:
        checks = [check for check in checks if check["name"] not in _SERVER_CHECKS]
    is_discoverable = not visit.is_hosted and visit.node.config().public_discovery
    if checks is not None and not is_discoverable:  # a feature that is off has passed no check
        checks = [check for check in checks if check["name"] != "discovery"]
    status = visit.node.health.status()
    problems = None if checks is None else findings(checks, status, visit.now_ms)
    sessions = visit.node.admin.passes()["passes"]
    devices = visit.node.admin.devices()["devices"]
    hosted_backups, copied_ms = status["backup"]["kept"], last_copy(status)
    return await visit.page(
        "node",
        found=problems,
        well=[] if checks is None or problems is None else all_well(checks, problems),
        passes=[
            {**session, "given": formatting.ago(session["given_ms"], visit.now_ms, visit.zone)}
            for session in reversed(sessions)
        ],
        this_pass=visit.holder.id,
        devices=[device for device in devices if not device["here"]],
        copy=formatting.ago(copied_ms, visit.now_ms, visit.zone) if copied_ms else "",
        recovery_links=visit.node.participant.part(_community.Hosted).recovery_links(),
        is_just_copied=not visit.is_hosted and visit.now_ms - (copied_ms or 0) < _HOUR_MS,
        has_words=visit.node.admin.words()["kept"],
        keepers=[backup["name"] or _("a neighbour") for backup in hosted_backups],
        settings=_settings(visit),
        area=await _area(visit),
        streets=await _place_picker.street_layer(visit),
        is_discoverable=is_discoverable,
        done=visit.query.get("done", ""),
        rows=await visit.render_slot("node"),
        more_settings=await visit.render_slot("settings"),
        time_zone=_zone_labels.label(visit.zone),
        languages=list(_LANGUAGES.items()),
    )


async def _area(visit: RequestContext) -> _place_picker.Pick:
    """Read the picker for the user's area, which shows the current area until it is changed."""
    places = visit.node.places.own
    return await _place_picker.read(visit.form, "cell", places.find, default=places.held()[0])


async def change(visit: RequestContext) -> Response:
    """Save the settings in a submitted form. Only a new name or location restarts the node."""
    current = _settings(visit)
    submitted = {key: visit.form[key].strip() for key in _FORM_SETTINGS if key in visit.form}
    if "quiet_from" in visit.form:
        hours = f"{visit.form['quiet_from']}-{visit.form.get('quiet_until', '')}"
        submitted.setdefault("notify_quiet", hours)
    if "language" in submitted:
        submitted["page_language"] = "home"
    if "cell" in visit.form:
        area = await _area(visit)
        if "picker" in visit.form:
            streets = await _place_picker.street_layer(visit)
            return await _place_picker.fragment(area, is_area=True, streets=streets)
        _place_picker.require_settled([area])
        if area.place is not None and not area.is_default:
            submitted["cell"] = home_cell(area.place.cell)
    for key, value in submitted.items():
        try:
            if value != current[key]:
                await visit.call(visit.node.admin.change, key=key, value=value)
        except LocalError as error:
            if error.exit_code != Exit.USAGE:  # a disk error, or an invalid config file
                raise
            hint = (
                _("Check the IBAN against your bank card or statement.")
                if key == "pay_to"
                else error.hint
            )
            raise UsageError(_invalid_setting_message(key, value), hint) from None
    section = next((_SECTIONS[key] for key in _SECTIONS if key in submitted), "settings")
    path = f"/node?done={section}#{section}"
    is_renamed = (
        section == "you" and visit.node.settings.name != visit.node.health.identity()["name"]
    )
    needs_restart = is_renamed or "cell" in submitted
    return await _restart_node(visit, path) if needs_restart else visit.redirect(path)


def _invalid_setting_message(key: str, typed: str) -> str:
    """Return the error message for an invalid setting, naming its form label, not its key."""
    labels = {
        "name": _("Your name"),
        "place": _("Pickup address"),
        "pay_to": _("Your IBAN"),
        "notify_quiet": _("Quiet hours"),
        "language": _("Language"),
        "page_language": _("Language"),
        "theme": _("Appearance"),
        "cell": _("Your area"),
    }
    return _("{label}: “{typed}” isn’t valid.", label=labels[key], typed=typed)


async def step(visit: RequestContext) -> Response:
    """Handle a button on the Settings page.

    The actions are to restart, accept the system clock, toggle phone access or end a session.
    """
    match visit.part("step"):
        case "again":
            return await _restart_node(visit, "/node")
        case "clock":
            await visit.call(visit.node.health.accept_clock)
        case "phones" if not visit.is_hosted:
            is_on = visit.form.get("on") == "yes"
            value = _PHONES_AT if is_on else "off"
            await visit.call(visit.node.admin.change, key="page_home", value=value)
            if is_on:
                return visit.redirect("/node/phone")
        case "take-back":
            await visit.call(visit.node.admin.take_back, visit.form.get("pass", ""))
        case _:
            raise UsageError(_("Page not found."))
    return visit.redirect("/node")


async def phone(visit: RequestContext) -> Response:
    """Render the form for signing in a phone, or first for enabling access from phones."""
    home_link = visit.node.admin.passes()["home_link"]
    return await visit.page(
        "phone",
        is_open=visit.node.settings.page_home != "off",
        can_call=home_link is not None,
        is_secure=(home_link or "").startswith("https:"),
        away=await visit.render_slot("phone"),
    )


async def let_in(visit: RequestContext) -> Response:
    """Create a single-use sign-in link for a phone and render it as a QR code."""
    requested_scope = visit.form.get("scope", "")
    scope = requested_scope if requested_scope in {"look", "whole"} else "door"
    name = visit.form.get("name", "").strip() or _("Phone")
    if visit.host_origin is None:
        sign_in = await visit.call(visit.node.admin.give, scope=scope, name=name[:80])
        return await _render_phone_code(visit, sign_in["link"])
    # A guest's additional browsers always get full access.
    key = visit.node.passes.link(name=name[:80], by_host=True).rpartition("/")[2]
    author = visit.node.health.identity()["author"]
    return await _render_phone_code(visit, f"{visit.host_origin}/enter/{author[:8]}-{key}")


async def copy(visit: RequestContext) -> Response:
    """Serve an encrypted backup as a download.

    Responds with 304 if the browser already has a backup from this hour and no entry has been
    written since. A link on another site leads to Settings instead, since this counts as a backup.
    """
    if visit.request.headers.get("sec-fetch-site") in {"cross-site", "same-site"}:
        return visit.redirect("/node")
    (last,) = visit.node.ledger.log(limit=1)["entries"]
    # includes the hour, as files other than the chain change too
    etag = f'"{last["id"]}-{visit.now_ms // _HOUR_MS}"'
    if visit.request.headers.get("if-none-match") == etag:
        return Response(status_code=304)
    data = (await visit.node.admin.backup()).body
    name = f"passby-{datetime.now(visit.zone):%Y-%m-%d}.backup"
    headers = {
        "Content-Disposition": f'attachment; filename="{name}"',
        "Cache-Control": "no-store",
        "ETag": etag,
    }
    return Response(data, 200, headers, "application/octet-stream")


async def root_words(visit: RequestContext) -> Response:
    """Show the recovery phrase while it is still stored, or ask for two of its words as a check."""
    if visit.is_hosted:
        # A guest's phrase is stored in their browser, and any two words will do.
        asked = sorted(sample(range(1, WORDS + 1), 2))
        return await visit.page(
            "guest_words", asked=asked, root=visit.node.health.identity()["root"]
        )
    if not visit.node.admin.words()["kept"]:
        return visit.redirect("/node")
    return await _render_recovery_phrase(visit, is_on_paper="written" in visit.query)


async def on_paper(visit: RequestContext) -> Response:
    """Delete the stored recovery phrase if the user has typed the two check words correctly.

    A guest's browser checks the words itself and sends none, so the node only records the result.
    """
    if visit.is_hosted:
        visit.node.admin.phrase_confirmed.write(value=True)
        return visit.redirect("/node")
    typed = [visit.form.get(name, "") for name in ("word-1", "word-2")]
    await visit.call(visit.node.admin.show_words, written=typed)
    return visit.redirect("/node")


async def _render_recovery_phrase(visit: RequestContext, *, is_on_paper: bool) -> Response:
    phrase = [] if is_on_paper else (await visit.call(visit.node.admin.show_words))["words"]
    response = await visit.page(
        "words",
        words=phrase,
        asked=visit.node.admin.words()["asked"],
    )
    # The browser must not cache the recovery phrase.
    response.headers["Cache-Control"] = "no-store"
    return response


async def _restart_node(visit: RequestContext, path: str) -> Response:
    """Restart the node, and return a page that polls `path` until the node is back."""
    response = await visit.page("moving_in", path=path, note="")
    await visit.call(visit.node.start_again)
    return response


async def _render_phone_code(visit: RequestContext, link: str) -> Response:
    return await visit.page(
        "phone_code",
        link=link,
        code=qr_code.drawn(link, error="l"),
        is_on_wifi=visit.host_origin is None and not link.startswith("https:"),
    )


def _settings(visit: RequestContext) -> dict[str, str]:
    rows = visit.node.admin.settings()["settings"]
    return {row["key"]: row["value"] for row in rows}


PATHS: Final[list[Path]] = [
    ("GET", "/node", node),
    ("POST", "/node", change),
    ("GET", "/node/phone", phone),
    ("POST", "/node/phone", let_in),
    ("GET", "/node/copy", copy),
    ("GET", "/node/words", root_words),
    ("POST", "/node/words", on_paper),
    *restore.PATHS,
    ("POST", "/node/{step}", step),
    ("GET", "/node/leave", leave),
    ("GET", "/node/seal.svg", code),
    ("GET", "/node/devices/{device}", left),
    ("POST", "/node/devices/seal", seal),
]


# The findings of `passby doctor` in non-technical language, most severe first, each with its fix.


class FixButton(NamedTuple):
    """A button that fixes a problem: its icon, its label, and the path it opens or posts to."""

    icon: str
    words: str
    path: str
    is_form: bool = False


class HealthProblem(NamedTuple):
    """A failed health check, described for the user.

    Attributes:
        icon: the name of its icon.
        heading: a short description of the problem.
        means: the consequence for the user.
        detail: the check's technical output and its suggested fix.
        mend: a button for an immediate fix, if there is one.
    """

    icon: str
    heading: str
    means: str
    detail: str
    mend: FixButton | None = None


def _restart_button() -> FixButton:
    return FixButton("rotate-cw", _("Restart passby"), "/node/again", is_form=True)


_TABLES: Final = tables(__file__)
_ICONS: Final = lines_of(_TABLES["icons"])
_PROBLEM_TEXTS: Final = lines_of(_TABLES["faults"])
_FIX_BUTTONS: Final[Mapping[str, Callable[[], FixButton]]] = {
    "own chain": _restart_button,
    "ledger": _restart_button,
    "clock": lambda: FixButton("check", _("The time is correct"), "/node/clock", is_form=True),
    "backup": lambda: FixButton("save", _("Back up now"), "/node/copy"),
    "second copy": lambda: FixButton("save", _("Back up now"), "/node/copy"),
    "peers": lambda: FixButton("user-plus", _("Invite a neighbour"), "/invite"),
    "discovery": lambda: FixButton("search", _("See details"), "/node?done=search#discovery"),
    "files": lambda: FixButton("eye", _("Review files"), "/repairs"),
}

_BACKUP_STALE_MS: Final = 21 * 24 * 3600 * 1000
"""Age at which a backup is reported as outdated.

A three-week-old backup may lack a trade or two, but still has the user's neighbours.
"""
_PASSED_LABELS: Final = lines_of(_TABLES["well"])


def findings(checks: list[DoctorCheck], status: StatusJson, now_ms: int) -> list[HealthProblem]:
    """Return the problems in the `/v1/doctor` checks, and any stale backup, most severe first.

    Failed checks that have no description in `_PROBLEM_TEXTS` are omitted.
    """
    failed = {check["name"]: check for check in checks if not check["ok"]}
    if status["chains"] > 1 and last_copy(status) < now_ms - _BACKUP_STALE_MS:
        failed["backup"] = {"name": "backup", "ok": False, "detail": "", "mend": ""}
    return [_describe_problem(name, failed[name]) for name in _PROBLEM_TEXTS if name in failed]


def _describe_problem(name: str, check: DoctorCheck) -> HealthProblem:
    heading, consequence = _PROBLEM_TEXTS[name].split(" | ")
    detail = " · ".join(part for part in (check["detail"], check["mend"]) if part)
    fix = _FIX_BUTTONS[name]() if name in _FIX_BUTTONS else None
    return HealthProblem(_ICONS[name], _(heading), _(consequence), detail, fix)


def last_copy(status: StatusJson) -> int:
    """Return the time of the newest backup that the user or a peer has (Unix ms), or 0 if none."""
    backup = status["backup"]
    created_ms: list[int] = [hosted["made_at_ms"] for hosted in backup["kept"]]
    return max([backup["copied_ms"] or 0, *created_ms])


def all_well(checks: list[DoctorCheck], found: list[HealthProblem]) -> list[str]:
    """Return the labels of the health checks that passed and are not among the problems `found`."""
    headings = {problem.heading for problem in found}
    failed = {
        name for name, texts in _PROBLEM_TEXTS.items() if _(texts.split(" | ")[0]) in headings
    }
    names = [check["name"] for check in checks if check["ok"] and check["name"] not in failed]
    return [_(_PASSED_LABELS[name]) for name in names if name in _PASSED_LABELS]
