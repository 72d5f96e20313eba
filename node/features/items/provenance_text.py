"""User-facing text about an item's provenance, shared by the CLI and the web UI.

The input is the report from `provenance_checks`. There are three levels of evidence: signed by the
maker, signed by each owner at the time, and unverified ("only told"). Each sentence states what its
level proves and what it does not.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final, NamedTuple

from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural


class Caution(NamedTuple):
    """A warning about an item. If `is_grave`, the user must confirm explicitly to go ahead."""

    text: str
    is_grave: bool


def cautions(found: dict[str, Any]) -> list[Caution]:
    """Return the warnings in an item's provenance report from the API, serious ones first."""
    return sorted(_cautions(found), key=lambda one: not one.is_grave)


def _cautions(found: dict[str, Any]) -> Iterator[Caution]:
    for one in found.get("recalls", ()):
        yield Caution(recall_words(one), one["is_makers_word"])
    if found.get("fault"):
        yield Caution(_("What is said of its life is false."), is_grave=True)
    if found.get("serial_is_true") is False:
        number = found["product"].get("serial", "?")
        text = _("Its maker never gave out serial number {number}.", number=number)
        yield Caution(text, is_grave=True)
    if standing := [one for one in found.get("rivals", ()) if not one["is_outdone"]]:
        text = _(
            "{who} offers the very same thing. Only one can have it, and this offer does not show"
            " that it is the one.",
            who=standing[0]["author_name"] or _("A neighbour"),
        )
        yield Caution(text, is_grave=True)
    elif found.get("rivals") and not (found["level"] == "maker" and found["maker_is_trusted"]):
        text = _(
            "{who} offers the very same thing. This offer says how it came here, but that can be"
            " staged: look at the thing itself.",
            who=found["rivals"][0]["author_name"] or _("A neighbour"),
        )
        yield Caution(text, is_grave=False)
    if found.get("is_away"):
        text = _("Its history cannot be had now, so nobody has looked for recalls of it.")
        yield Caution(text, is_grave=False)


def recall_words(recall: dict[str, Any]) -> str:
    """Return a sentence that gives a recall's issuer, how certainly it applies, and its text."""
    told = {"maker": recall["maker_name"], "text": recall["text"]}
    if not recall["is_makers_word"]:
        return _(
            "Somebody called {maker}, who may not be its maker, warns of such things: {text}",
            **told,
        )
    if recall["sure"]:
        return _("{maker} recalls this: {text}", **told)
    return _("{maker} recalls some of these: {text}", **told)


def recalled_text(thing: dict[str, Any]) -> str:
    """Return the recall text that an offer must include, or "" if the maker issued no recall."""
    return next((recall_words(one) for one in thing["recalls"] if one["is_makers_word"]), "")


def offer_text(thing: dict[str, Any], text: str | None) -> str | None:
    """Return an offer's text, prefixed with the maker's recall if any. None if that is empty."""
    return " ".join(filter(None, (recalled_text(thing)[:_RECALL_MAX], text))) or None


_RECALL_MAX: Final = 400
"""Maximum characters of recall text in an offer, which leaves room for the seller's own text."""


def levels(found: dict[str, Any], day: Callable[[int], str]) -> Iterator[str]:
    """Yield sentences that explain which parts of an item's history are signed, and by whom.

    `found` is the item's API JSON with its provenance report. `day` formats a Unix time in
    milliseconds as a date.
    """
    product, signed = found["product"] or {}, [one["at_ms"] for one in found["proven"]]
    if found["serial_is_true"]:
        maker = found["maker_name"] or product.get("maker", "?")[:8]
        told = {"maker": maker, "number": product["serial"]}
        yield (
            _(
                "Signed by its maker, {maker}: number {number}, and that its way began at {maker}.",
                **told,
            )
            if found["level"] == "maker"
            else _(
                "Signed by its maker, {maker}: only that number {number} exists. A code can be"
                " copied, and nothing shows how this one came from them.",
                **told,
            )
        )
        if not found["maker_is_trusted"]:
            yield _(
                "Anybody can call themselves a maker, and nobody whom you trust knows this one."
            )
    if found["owners"] > 1 and signed:
        yield gettext_plural(
            found["owners"] - 1,
            "Signed by each owner at the time: that it changed hands once since {day}. What"
            " they wrote down was not changed afterwards.",
            "Signed by each owner at the time: that it changed hands {number} times since {day}."
            " What they wrote down was not changed afterwards.",
            day=day(min(signed)),
        )
    if found["is_imported"]:
        yield _(
            "Only told: its history was read from a file. Nothing shows that it is of this very"
            " thing, or who had it before."
        )
    elif found["serial_is_true"]:
        yield _("Only told: all else, as what it is like now. Nobody has checked that.")
    elif product.get("serial"):
        yield _("Only told: what it is, and its serial number. Nobody has checked that.")
    else:
        yield _("Only told: what it is, and what it is like. Nobody has checked that.")
    if found["rivals"] and not cautions({**found, "recalls": ()}):
        yield _("Somebody else offers the same, but this offer shows its way from the maker.")


_SYMBOLS: Final = {
    "CEL": "°C",
    "FAH": "°F",
    "KEL": "K",
    "P1": "%",
    "A93": "g/m³",
    "LUX": "lx",
    "BAR": "bar",
    "GRM": "g",
    "KGM": "kg",
    "MLT": "ml",
    "LTR": "l",
    "MTR": "m",
    "KMT": "km",
    "KMH": "km/h",
    "MTS": "m/s",
    "VLT": "V",
    "WTT": "W",
    "KWH": "kWh",
    "SEC": "s",
    "MIN": "min",
    "HUR": "h",
}
"""Symbols for the unit codes of UN/ECE Recommendation 20, which imported documents use."""


def measure_words(value: float, unit: str | None) -> str:
    """Format a measurement for display, such as "26 °C" for the unit code "CEL"."""
    return f"{value} {_SYMBOLS.get(unit or '', unit or '')}".strip()


def in_order(events: Sequence[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return events sorted by date, except that the event that created the item stays first."""
    return [*events[:1], *sorted(events[1:], key=lambda one: one["at_ms"])]
