"""User-facing text about an item's provenance, shared by the CLI and the web UI.

The input is the report from `provenance_checks`. There are three levels of evidence: signed by the
maker, signed by each owner at the time, and unverified ("only told"). Each sentence states what its
level proves and what it does not.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Final, NamedTuple

from passby.node.features.items.item_fields import product_or_blank
from passby.node.features.items.responses import (
    AssessedItemJson,
    AssessmentJson,
    InvalidHistoryJson,
    ItemEventJson,
    ItemHistoryJson,
    ItemRecallJson,
    MissingHistoryJson,
)
from passby.node.parsing.unit_table import SYMBOLS
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural

ProvenanceReport = AssessedItemJson | InvalidHistoryJson | MissingHistoryJson
"""What the API reports about an owned or offered item, from which its warnings are derived."""


class Caution(NamedTuple):
    """A warning about an item. If `is_grave`, the user must confirm explicitly to go ahead."""

    text: str
    is_grave: bool


def cautions(found: ProvenanceReport) -> list[Caution]:
    """Return the warnings in an item's provenance report from the API, serious ones first."""
    return sorted(_iter_cautions(found), key=lambda caution: not caution.is_grave)


def _iter_cautions(report: ProvenanceReport) -> Iterator[Caution]:
    for recall in report.get("recalls", ()):
        yield Caution(recall_words(recall), recall["is_makers_word"])
    if report.get("fault"):
        yield Caution(_("This item's history failed verification."), is_grave=True)
    if "product" in report:
        yield from _identity_cautions(report)
    if report.get("is_away"):
        text = _(
            "This item's history is unavailable right now, so it hasn't been checked for recalls."
        )
        yield Caution(text, is_grave=False)


def _identity_cautions(report: AssessedItemJson) -> Iterator[Caution]:
    """Yield the warnings about a forged serial number and about other offers of the same item."""
    if report.get("serial_is_true") is False:
        serial = product_or_blank(report["product"]).get("serial", "?")
        text = _("The maker never issued serial number {number}.", number=serial)
        yield Caution(text, is_grave=True)
    if unrefuted := [rival for rival in report.get("rivals", ()) if not rival["is_outdone"]]:
        text = _(
            "{who} is offering this exact item too. Only one seller can have it, and this"
            " listing has no proof of being the genuine one.",
            who=unrefuted[0]["author_name"] or _("A neighbour"),
        )
        yield Caution(text, is_grave=True)
    elif report.get("rivals") and not (report["level"] == "maker" and report["maker_is_trusted"]):
        text = _(
            "{who} is offering this exact item too. This listing shows how the seller got it,"
            " but that can be faked, so inspect the item in person.",
            who=report["rivals"][0]["author_name"] or _("A neighbour"),
        )
        yield Caution(text, is_grave=False)


def without_recalls(item: AssessedItemJson) -> AssessedItemJson:
    """Return an item's provenance report with its recalls left out."""
    return {**item, "recalls": []}


def recall_words(recall: ItemRecallJson) -> str:
    """Return a sentence that gives a recall's issuer, how certainly it applies, and its text."""
    values = {"maker": recall["maker_name"], "text": recall["text"]}
    if not recall["is_makers_word"]:
        return _(
            "{maker}, who may not be the real maker, has issued a warning about this"
            " product: {text}",
            **values,
        )
    if recall["sure"]:
        return _("{maker} has recalled this item: {text}", **values)
    return _("{maker} has recalled some of these products: {text}", **values)


def recalled_text(thing: AssessmentJson) -> str:
    """Return the recall text that an offer must include, or "" if the maker issued no recall."""
    return next(
        (recall_words(recall) for recall in thing["recalls"] if recall["is_makers_word"]), ""
    )


def offer_text(thing: AssessmentJson, text: str | None) -> str | None:
    """Return an offer's text, prefixed with the maker's recall if any. None if that is empty."""
    return " ".join(filter(None, (recalled_text(thing)[:_RECALL_CHARS_MAX], text))) or None


_RECALL_CHARS_MAX: Final = 400
"""Maximum characters of recall text in an offer, which leaves room for the seller's own text."""


def is_second_hand(item: ItemHistoryJson) -> bool:
    """Return whether an item had an owner before its history began, given its API JSON."""
    descriptions = (item["product"], *(event["said"] for event in item.get("events", ())))
    return any(description and description.get("second_hand") for description in descriptions)


def owners_text(item: ItemHistoryJson) -> str:
    """Return how many owners an item has had, such as "2 owners", given its API JSON."""
    if is_second_hand(item):
        return _("at least {number} owners", number=item["owners"] + 1)
    return gettext_plural(item["owners"], "{number} owner", "{number} owners")


def levels(found: AssessedItemJson, day: Callable[[int], str]) -> Iterator[str]:
    """Yield sentences that explain which parts of an item's history are signed, and by whom.

    `found` is the item's API JSON with its provenance report. `day` formats a Unix time in
    milliseconds as a date.
    """
    product, signed_times = (
        product_or_blank(found["product"]),
        [proof["at_ms"] for proof in found["proven"]],
    )
    if found["serial_is_true"]:
        maker = found["maker_name"] or product.get("maker", "?")[:8]
        values = {"maker": maker, "number": product["serial"]}
        yield (
            _(
                "Signed by the maker, {maker}: serial number {number} is genuine, and the"
                " item's history starts with {maker}.",
                **values,
            )
            if found["level"] == "maker"
            else _(
                "The maker, {maker}, has only confirmed that serial number {number} exists."
                " Codes can be copied, and there is no proof that this item came from the"
                " maker.",
                **values,
            )
        )
        if not found["maker_is_trusted"]:
            yield _(
                "Anyone can claim to be a maker, and none of the people you trust know this one."
            )
    if found["owners"] > 1 and signed_times:
        yield gettext_plural(
            found["owners"] - 1,
            "Signed by each owner: it has changed hands once since {day}. Their records"
            " haven't been altered since.",
            "Signed by each owner: it has changed hands {number} times since {day}. Their"
            " records haven't been altered since.",
            day=day(min(signed_times)),
        )
    if is_second_hand(found):
        yield _("This history starts with a handover from a neighbour. Nothing earlier is known.")
    if found["is_imported"]:
        yield _(
            "Unverified: this history was imported from a file. There is no proof that it"
            " belongs to this item, or of who owned it before."
        )
    elif found["serial_is_true"]:
        yield _("All other details, such as its condition, come from the owner and are unverified.")
    elif product.get("serial"):
        yield _("The description and serial number come from the owner and are unverified.")
    else:
        yield _("Details come from the owner and are unverified.")
    if found["rivals"] and not cautions(without_recalls(found)):
        yield _(
            "Someone else is offering the same item, but this listing can be traced back to"
            " the maker."
        )


_UNIT_SYMBOLS: Final = {
    **{code: symbol for code, symbol in SYMBOLS.items() if code not in ("H87", "IE")},
    "CEL": "°C",
    "FAH": "°F",
    "KEL": "K",
    "P1": "%",
    "A93": "g/m³",
    "LUX": "lx",
    "BAR": "bar",
    "KMH": "km/h",
    "MTS": "m/s",
    "VLT": "V",
    "WTT": "W",
    "KWH": "kWh",
    "SEC": "s",
    "HUR": "h",
}
"""Symbols for the unit codes of UN/ECE Recommendation 20, which imported documents use."""


def measure_words(value: float, unit: str | None) -> str:
    """Format a measurement for display, such as "26 °C" for the unit code "CEL"."""
    return f"{value} {_UNIT_SYMBOLS.get(unit or '', unit or '')}".strip()


def in_order(events: Sequence[ItemEventJson]) -> list[ItemEventJson]:
    """Return events sorted by date, except that the event that created the item stays first."""
    return [*events[:1], *sorted(events[1:], key=lambda event: event["at_ms"])]
