"""Asks a seller whether a plain offer is for a recalled item in their inventory.

An offer made from the inventory carries the item's recall. A plain offer does not, so buyers would
not be warned.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import click

from passby.node.cli import formatting
from passby.node.cli.framework import Session, clean
from passby.node.features.items.provenance_text import recall_words
from passby.node.features.items.responses import ItemRecallJson
from passby.node.features.makers.api import MakersFeature
from passby.node.features.makers.responses import MakerNoticeJson
from passby.node.parsing.listing_types import ListingJson
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.text_folding import folded

if TYPE_CHECKING:
    from starlette.responses import Response

    from passby.node.manifest import CommandHook
    from passby.node.web.request_context import RequestContext, Slots


class _RecalledItem(NamedTuple):
    id: str
    name: str
    warning: str


def _recalled_item(notices: list[MakerNoticeJson], lot: ListingJson) -> _RecalledItem | None:
    """Return the first item recalled by its maker that has the name or barcode of a new offer."""
    gtin = lot.get("gtin") or ""
    for notice in notices:
        has_barcode = bool(gtin) and gtin.zfill(14) == (notice["gtin"] or "").zfill(14)
        for item in notice["things"] if notice["kind"] == "recall" else ():
            name = item["name"] or ""
            if item["is_makers_word"] and (has_barcode or _is_same_product(name, lot["name"])):
                recall: ItemRecallJson = {
                    "id": notice["id"],
                    "at_ms": notice["at_ms"],
                    "text": notice["text"],
                    "maker_name": notice["maker_name"],
                    "sure": item["sure"],
                    "is_makers_word": True,
                }
                return _RecalledItem(item["id"], name, recall_words(recall))
    return None


def _is_same_product(name: str, other: str) -> bool:
    """Return whether one name ends with the other, as "plum jam" does with "jam"."""
    words, other_words = folded(name).split(), folded(other).split()
    size = min(len(words), len(other_words))
    return size > 0 and words[-size:] == other_words[-size:]


def _ask_in_terminal(session: Session, lot: ListingJson) -> None:
    """Return only if the offer `lot` is not for a recalled item.

    Raises:
        UsageError: the user says that it is, or cannot be asked.
    """
    item = _recalled_item(session.call(MakersFeature.notices, "")["notices"], lot)
    if item is None:
        return
    question = _(
        "{name} has been recalled. Is this the item you’re listing?", name=clean(item.name)
    )
    command = session.line(shlex.join(_offer_with_recall(item, lot)))
    hint = _("To offer it with the recall warning: {command}", command=command)
    if not session.can_ask:
        other_hint = _("If this is a different item, add --not-recalled.")
        raise UsageError(f"{clean(item.warning)} {question}", f"{hint}\n{other_hint}")
    session.note(click.style(f"! {clean(item.warning)}", bold=True))
    if click.confirm(question, default=True):
        raise UsageError(_("Nothing was published."), hint)


def _offer_with_recall(item: _RecalledItem, lot: ListingJson) -> list[str]:
    """Return the arguments that offer an inventory item at the price of `lot`."""
    price = lot["price"]
    verb = "lend" if lot.get("lent_s") else "offer" if price["minor"] else "give"
    priced = ["--price", formatting.typed_money(price["minor"], price["currency"])]
    return ["thing", verb, formatting.short(item.id), *priced * bool(price["minor"]), "--anyway"]


async def _ask_in_browser(visit: RequestContext, lot: ListingJson) -> Response | None:
    """Return a page that asks whether the offer `lot` is for a recalled item, if it may be."""
    if visit.form.get("not_recalled"):
        return None
    item = _recalled_item((await visit.node.feature(MakersFeature).notices())["notices"], lot)
    if item is None:
        return None
    return await visit.page("recalled_offer", item=item, fields=visit.form)


HOOKS: Final[dict[CommandHook, Callable[..., Any]]] = {"offering": _ask_in_terminal}
SLOTS: Final[Slots] = {"offer-check": _ask_in_browser}
