"""The `thing` subcommands that add, edit and delete items.

These are `add`, `describe`, `note`, `forget`, `keep` and `scan`.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

import click
import msgspec

from passby.node.api import market_endpoints
from passby.node.api.trade_types import LegJson, TradeJson
from passby.node.cli import formatting
from passby.node.cli.file_arguments import unreadable
from passby.node.cli.framework import Session, clean, command
from passby.node.cli.lot_input import read_words, until_clear
from passby.node.cli.option_parsers import measure_option
from passby.node.cli.resolve_names import thing_in, which
from passby.node.features.items.api import ItemsFeature
from passby.node.features.items.input_vocabulary import FILLING, OF, TOWARDS
from passby.node.features.items.product_json import ItemNotesJson
from passby.node.features.items.request_bodies import NewThing
from passby.node.features.items.responses import (
    ItemJson,
    ItemListJson,
    PhotoCodeJson,
    PhotoCodesJson,
    ProductCodeJson,
    ProductFactsJson,
)
from passby.node.features.items.standards.item_draft import bought_thing
from passby.node.features.items.terminal_output import fact_lines, much_of, name_of
from passby.node.home.shell_quoting import shell_word
from passby.node.parsing.times import local_zone
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.parsing.amounts import Measure
    from passby.node.parsing.item_description import ParsedItem

_ITEM_SEPARATOR: Final = re.compile(
    r"\s*,\s*(?:(?:and|und|en|et|y)\s+)?|\s+(?:and|und|en|et|y)\s+", re.I
)
"""Matches a comma or "and", in five languages, between the names of several items."""
_POSSESSIVE: Final = re.compile(
    r"^(?:my|our|mein|meine|unser|unsere|mijn|onze|mon|ma|mi)\s+(?=\S)", re.I
)


@command(
    "add",
    "passby item add bike",
    "passby item add brake fluid 946 ml, best before march 2027, serial L7, cellar shelf 2",
    "passby item add drill, brand Bosch, weighs 2 kg, bought in 2024 for 80 euro",
)
@click.argument("what", nargs=-1, required=True)
@measure_option
def thing_add(session: Session, *, what: tuple[str, ...], measure: str | None) -> None:
    """Add an item to your inventory.

    Describe the item with any details you know: quantity, best-before date, serial or barcode
    number, weight, location and purchase price. Your inventory is private, and nothing is put
    on offer.
    """
    if from_code := _item_from_code(session, " ".join(what).split()):
        (item,) = _add_items(session, [from_code])["things"]
        session.out(item, lambda: written_lines(session, item))
        return
    parsed = _parse_description(session, what, measure)
    if not parsed.rest:
        raise UsageError("What is it?", session.line("item add bike"))
    new_items = [
        _new_item(session, parsed, name, measure) for name in _split_item_names(parsed.rest)
    ]
    items = _add_items(session, new_items)["things"]
    session.out_each(
        items, lambda: [line for added in items for line in written_lines(session, added)]
    )


def _add_items(session: Session, items: list[NewThing]) -> ItemListJson:
    # `Session.call` sends its arguments as they are, so it cannot take a `Struct`.
    response: ItemListJson = session.post("/v1/things", {"things": msgspec.to_builtins(items)})
    return response


def _item_from_code(session: Session, words: Sequence[str]) -> NewThing | None:
    """Return a new item from a maker's code or GS1 link among the words, or None without one.

    The other words become a note if the code is maker-signed, and the item's name otherwise.
    """
    from passby.node.features.items.standards.gs1_barcodes import is_makers_code
    from passby.node.features.items.standards.gs1_keys import link_path

    code = next((word for word in words if is_makers_code(word) or link_path(word)), None)
    if code is None:
        return None
    rest = " ".join(word for word in words if word != code)
    if is_makers_code(code):
        return NewThing(code=code, notes={"text": rest} if rest else {})
    scan = session.call(ItemsFeature.code, code)
    if not rest and not scan["facts"]:
        raise UsageError(
            "No product name was found for this code.",
            _(
                "Enter the name yourself: {command}",
                command=session.line(f"item add jam {shell_word(code)}"),
            ),
        )
    if rest:
        scan["facts"] = {"name": rest.strip(" ,")}
    return _item_from_scan(scan)


def _split_item_names(text: str) -> list[str]:
    """Split a list such as "drill, saw and hammer" into item names, or return `[text]`.

    The text is split only if every part is recognised as a different product type.
    """
    parts = [part for part in _ITEM_SEPARATOR.split(text) if part]
    if len(parts) == 1 or '"' in text or any(map(_is_amount, parts)):
        return [text]
    from passby.geo.lexicon.classify import SURE, shipped_names

    meanings = [shipped_names().meaning(part) for part in parts]
    are_products = all(meaning.thing and meaning.likeness >= SURE for meaning in meanings)
    return (
        parts
        if are_products and len({meaning.thing for meaning in meanings}) == len(parts)
        else [text]
    )


def _is_amount(part: str) -> bool:
    """Return whether a phrase gives only a quantity, such as "set of 4"."""
    from passby.node.parsing.amount_words import CONTAINERS

    words = part.casefold().split()
    return any(word.isdecimal() for word in words) and all(
        word.isdecimal() or word in CONTAINERS or word in OF for word in words
    )


def _new_item(session: Session, parsed: ParsedItem, text: str, measure: str | None) -> NewThing:
    """Build the API request body for one new item from its name and the parsed details."""
    from passby.node.parsing.item_description import name_and_notes
    from passby.node.parsing.sentence_to_lot import lot_name

    name_text, note_text = name_and_notes(text)
    sentence = read_words(session, name_text.split(), measure)
    product = {
        "name": _POSSESSIVE.sub("", lot_name(sentence, sentence.amount)),
        "unit": sentence.amount.unit.value,
        **parsed.product,
    }
    if sentence.until_ms is not None:
        product.setdefault("best_before_ms", sentence.until_ms)
    notes = dict(parsed.notes)
    if note_text:
        notes["text"] = note_text
    if sentence.price is not None and "paid_minor" not in notes:
        notes |= {"paid_minor": sentence.price.minor, "currency": sentence.price.currency}
    return NewThing(product, amount=sentence.amount.value, notes=notes)


def written_lines(session: Session, thing: ItemJson) -> list[str]:
    """Return the lines that confirm a newly added item and suggest follow-up commands."""
    amount_text, short_id = much_of(thing), formatting.short(thing["id"])
    summary = name_of(thing) + (f", {amount_text}" if amount_text else "")
    return [
        _("Added to your inventory: {what}. Only you can see it.", what=summary),
        *fact_lines(thing),
        *formatting.facts(
            [
                (
                    "to add details",
                    session.line(f"item note {short_id} {_('it is in the cellar')}"),
                ),
                ("to offer it", session.line(f"item offer {short_id} {_('5 euro')}")),
            ]
        ),
    ]


@command(
    "describe",
    "passby item edit bike serial number WB-123, weighs 14 kg",
    "passby item edit bike call it city bike",
)
@click.argument("thing", nargs=-1, required=True, metavar="THING WHAT")
@measure_option
def thing_describe(session: Session, *, thing: tuple[str, ...], measure: str | None) -> None:
    """Set an item's name, identifiers, weight or manufacturer."""
    _update_item(session, thing, measure)


@command(
    "note",
    "passby item note bike it is in the shed",
    "passby item note drill cost 80 euro",
    "passby item note ladder one step is loose",
)
@click.argument("thing", nargs=-1, required=True, metavar="THING WHAT")
@measure_option
def thing_note(session: Session, *, thing: tuple[str, ...], measure: str | None) -> None:
    """Add a note to an item, such as its location or purchase price."""
    _update_item(session, thing, measure)


def _update_item(session: Session, typed: Sequence[str], measure: str | None) -> None:
    """Parse new details about an item, save them and print the item.

    Product details are recorded in the item's history. Everything else goes into its private notes.
    """
    target = thing_in(session, "owned", typed)
    while target.rest and target.rest[0].casefold() in TOWARDS:
        target = target._replace(rest=target.rest[1:])
    if not target.rest:
        raise _nothing_to_note(session, target.id)
    parsed = _parse_description(session, target.rest, measure, is_named=False)
    product, notes = dict(parsed.product), dict(parsed.notes)
    if parsed.name:
        product["name"] = parsed.name
    if parsed.rest.casefold() not in FILLING:
        notes["text"] = parsed.rest
    response = None
    if notes:
        response = session.call(ItemsFeature.note, target.id, notes)
    if product:
        response = session.call(ItemsFeature.happened, target.id, "described", product=product)
    if response is None:
        raise _nothing_to_note(session, target.id)
    session.out(response, lambda: [name_of(response), *fact_lines(response)])


def _nothing_to_note(session: Session, item_id: str) -> UsageError:
    return UsageError(
        "Enter the note to add.",
        session.line(f"item note {formatting.short(item_id)} {_('it is in the cellar')}"),
    )


def _parse_description(
    session: Session, words: Sequence[str], measure: str | None, *, is_named: bool = True
) -> ParsedItem:
    """Parse an item description, prompting the user on a terminal if it is ambiguous."""
    from passby.node.parsing.item_description import read_said_thing

    currency = session.home.config().currency or "EUR"

    def read(text: str, size: Measure | None) -> ParsedItem:
        return read_said_thing(
            text, formatting.now_ms(), local_zone(), currency, size, is_named=is_named
        )

    return until_clear(session, words, read, measure)


@command("forget", "passby item remove old radio", "passby item remove 7b1c20fa --yes")
@click.argument("thing", nargs=-1, required=True)
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
def thing_forget(session: Session, *, thing: tuple[str, ...], yes: bool) -> None:
    """Permanently delete an item and its history from this node.

    If you no longer have the item, record what happened to it instead, with `passby item use`,
    `recycle` or `throw-away`.
    """
    item_id = which(session, "owned", thing)
    name = clean(" ".join(thing))
    if not yes:
        item = session.call(ItemsFeature.get, item_id)
        name = name_of(item)
        question = _("Permanently delete “{name}” and its history?", name=name)
        if not session.can_ask:
            raise UsageError(
                question, session.line(f"item remove {formatting.short(item_id)} --yes")
            )
        click.confirm(question, abort=True)
    response = session.call(ItemsFeature.forget, item_id)
    session.out(response, lambda: [_("Deleted “{name}” from your inventory.", name=name)])


# `item keep`: start a history for goods that were received in a trade.


@command("keep", "passby item keep drill")
@click.argument("trade", nargs=-1)
def thing_keep(session: Session, *, trade: tuple[str, ...]) -> None:
    """Add an item from a trade to your inventory, with its price and date."""
    trade_json = market_endpoints.get_trade(session, which(session, "kept", trade))
    source = f"trade {trade_json['id']}"
    items = session.call(ItemsFeature.every, gone=True)["things"]
    # An item that came with a history is added automatically.
    is_in_inventory = bool(trade_json["keep"] and trade_json["keep"]["thing"])
    if is_in_inventory or any(item["notes"].get("source") == source for item in items):
        raise RefusedError("This item is already in your inventory.", session.line("item list"))
    new_items = [
        _item_from_leg(session, trade_json, leg) for leg in trade_json["legs"] if leg["received"]
    ]
    if trade_json["role"] != "taker" or not new_items:
        raise RefusedError(
            "You haven't received any items in this trade.", session.line("trade list")
        )
    response = _add_items(session, new_items)
    session.out(
        response,
        lambda: [line for item in response["things"] for line in written_lines(session, item)],
    )


def _item_from_leg(session: Session, trade: TradeJson, leg: LegJson) -> NewThing:
    lot: Mapping[str, object] = {}
    with suppress(LocalError):  # The offer may have ended and no longer be stored.
        lot = market_endpoints.get_lot(session, leg["first"])
    return NewThing(**bought_thing(trade, leg, lot))


# `item scan`: decode a barcode from a photo or from typed digits.


@command(
    "scan",
    "passby item scan jar.jpg",
    "passby item scan 4006381333931 --keep",
    "passby item scan 4006381333931 pens --keep",
)
@click.argument("code", nargs=-1, required=True, metavar="PHOTO|CODE [NAME]")
@click.option("--keep", is_flag=True, help="Add the item to your inventory if it is recognised.")
def thing_scan(session: Session, *, code: tuple[str, ...], keep: bool) -> None:
    """Look up a barcode from a photo or a typed code.

    Your node decodes it and shows which of your items may match. With
    `passby config set food_facts true`, it also looks up the product name on Open Food Facts.
    That service sees only the code and your IP address.
    """
    typed, name = " ".join(code), ""
    if keep and not Path(typed).expanduser().is_file():
        # A code may contain spaces, so the name starts at the first word that is all letters.
        end = next(
            (index for index, word in enumerate(code) if index and word.isalpha()), len(code)
        )
        typed, name = " ".join(code[:end]), " ".join(code[end:])
    path = Path(typed).expanduser()
    if path.is_file():
        try:
            photo = path.read_bytes()
        except OSError as error:
            raise unreadable(path, error) from error
        in_photo: PhotoCodesJson = session.client.call(
            "POST", "/v1/code", body=photo, query={"photo": keep}
        )
        scans = in_photo["codes"]
    else:
        scans = [{"text": typed, **session.call(ItemsFeature.code, typed, photo=keep)}]
    for scan in scans if name else ():
        scan["facts"] = scan["facts"] | {"name": name} if scan["facts"] else {"name": name}
    added = _add_scanned(session, scans) if keep else []
    session.out(
        {"codes": scans, "things": added} if keep else {"codes": scans},
        lambda: [line for scan in scans for line in _scan_lines(scan, is_kept=keep)],
    )


def _add_scanned(session: Session, scans: list[PhotoCodeJson]) -> list[ItemJson]:
    """Add the scanned products whose names are known to the inventory and return the items.

    Raises:
        UsageError: none of the products has a known name.
    """
    named_scans = [scan for scan in scans if scan["facts"] or scan["name"]]
    if not named_scans:
        raise UsageError(
            "No product name was found for this code.",
            _(
                "Enter the name yourself: {command}",
                command=session.line(f"item add jam, bar code {scans[0]['gtin'] or '...'}"),
            ),
        )
    new_items = [
        NewThing(code=scan["text"]) if scan["name"] else _item_from_scan(scan)
        for scan in named_scans
    ]
    return _add_items(session, new_items)["things"]


def _item_from_scan(scan: ProductCodeJson) -> NewThing:
    """Build the API request body for a new item from a scanned code that is not maker-signed."""
    facts = scan["facts"] or {}
    amount = scan["amount"] or facts.get("amount") or 1
    return NewThing(_product_from_scan(scan, facts), amount=amount, notes=_notes_from_facts(facts))


def _notes_from_facts(facts: ProductFactsJson) -> ItemNotesJson:
    """Return item notes with a product's tags and photo, and credit to Open Food Facts."""
    photo = [facts["photo"]] if "photo" in facts else []
    # If the name is the only fact, it came from the user and needs no credit.
    is_from_lookup = len(facts) > 1
    credits_by_field = {"facts": "Open Food Facts, ODbL"} if is_from_lookup else {}
    credits_by_field |= {"photo": _PHOTO_CREDIT} if photo else {}
    return {"tags": list(facts.get("tags", ())), "pictures": photo, "fields": credits_by_field}


_PHOTO_CREDIT: Final = "Open Food Facts, CC BY-SA 3.0"


def _product_from_scan(scan: ProductCodeJson, facts: ProductFactsJson) -> dict[str, object]:
    fields = {
        name: scan.get(name) for name in ("gtin", "batch", "serial", "made_ms", "best_before_ms")
    }
    return {
        **{name: value for name, value in fields.items() if value is not None},
        "name": facts["name"],
        "use_by": scan["use_by"],
        "unit": scan["unit"] or facts.get("unit") or "H87",
        **({"brand": facts["brand"]} if facts.get("brand") else {}),
    }


def _scan_lines(scan: PhotoCodeJson, *, is_kept: bool) -> list[str]:
    facts = scan["facts"] or {}
    unit, amount = scan["unit"] or facts.get("unit"), scan["amount"] or facts.get("amount")
    best_before_ms = scan["best_before_ms"]
    lines = [
        click.style(
            clean(scan["name"] or facts.get("name") or scan["gtin"] or scan["text"]), bold=True
        )
    ]
    lines += formatting.facts(
        [
            ("brand", clean(facts.get("brand", ""))),
            ("amount", formatting.amount(amount, unit) if amount else ""),
            ("barcode", clean(scan["gtin"] or "")),
            ("batch", clean(scan["batch"] or "")),
            ("serial number", clean(scan["serial"] or "")),
            ("use by", formatting.day(best_before_ms) if best_before_ms and scan["use_by"] else ""),
            (
                "best before",
                formatting.day(best_before_ms) if best_before_ms and not scan["use_by"] else "",
            ),
            ("yours", ", ".join(map(formatting.short, scan["things"]))),
        ]
    )
    if is_kept and (facts or scan["name"]):
        lines.append(_("Added to your inventory. Only you can see it."))
    return lines
