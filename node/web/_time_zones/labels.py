"""The names of time zones in the web app."""

from __future__ import annotations

from datetime import datetime, tzinfo
from functools import cache
from importlib.resources import files

from passby.node.parsing.times import zone_name
from passby.node.web import formatting
from passby.protocol.i18n import gettext as _


def label(zone: tzinfo) -> str:
    """Return a zone's city, such as "Los Angeles", or else its offset, such as "UTC+02:00"."""
    name = zone_name(zone)
    if "/" in name and not name.startswith("Etc/"):  # "Etc/GMT+2" is two hours behind UTC
        return _city(name)
    offset = f"{datetime.now(zone):%z}"
    return "UTC" if offset == "+0000" else f"UTC{offset[:3]}:{offset[3:5]}"


def public_deadline(at_ms: int, now_ms: int, zone: tzinfo) -> str:
    """Format a deadline for a visitor whose zone is unknown. A time of day names its zone."""
    text = formatting.until(at_ms, now_ms, zone)
    days = {datetime.fromtimestamp(ms / 1000, zone).date() for ms in (at_ms, now_ms) if text}
    return _("{when} ({zone} time)", when=text, zone=label(zone)) if len(days) == 1 else text


def choices(country: str | None) -> dict[str, dict[str, str]]:
    """Return the labels of all zones by heading and IANA name. Those of `country` come first."""
    own, other = _("Your country"), _("Other time zones")
    regions = {
        "Africa": _("Africa"),
        "America": _("The Americas"),
        "Asia": _("Asia"),
        "Australia": _("Australia and the Pacific"),
        "Pacific": _("Australia and the Pacific"),
        "Europe": _("Europe"),
    }
    groups: dict[str, dict[str, str]] = {heading: {} for heading in (own, *regions.values(), other)}
    for name, code in _zones():
        heading = own if code == country else regions.get(name.partition("/")[0], other)
        groups[heading][name] = _city(name)
    groups[other]["UTC"] = "UTC"
    return {heading: zones for heading, zones in groups.items() if zones}


def _city(name: str) -> str:
    return ", ".join(reversed(name.replace("_", " ").split("/")[1:]))


@cache
def _zones() -> list[tuple[str, str]]:
    """Return the name and the country code of each zone, without aliases, sorted by city."""
    lines = files("tzdata.zoneinfo").joinpath("zone.tab").read_text("utf-8").splitlines()
    rows = (line.split("\t") for line in lines if line and not line.startswith("#"))
    return sorted(((row[2], row[0]) for row in rows), key=lambda zone: _city(zone[0]))
