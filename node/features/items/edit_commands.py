"""The `thing` subcommands that add, edit and delete items.

These are `add`, `describe`, `note`, `forget`, `keep` and `scan`.
"""

from __future__ import annotations

import re
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from passby.node.cli import formatting
from passby.node.cli.file_arguments import unreadable
from passby.node.cli.framework import Session, clean, command
from passby.node.cli.lot_input import read_words, until_clear
from passby.node.cli.options import measure_option
from passby.node.cli.resolve import thing_in, which
from passby.node.features.items.input_vocabulary import FILLING, OF, TOWARDS
from passby.node.features.items.standards.item_draft import bought_thing
from passby.node.features.items.terminal_output import fact_lines, much_of, name_of
from passby.node.parsing.times import local_zone
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.parsing.amounts import Measure
    from passby.node.parsing.item_description import ParsedItem

_NEXT: Final = re.compile(r"\s*,\s*(?:(?:and|und|en|et|y)\s+)?|\s+(?:and|und|en|et|y)\s+", re.I)
"""Matches a comma or "and", in five languages, between the names of several items."""
_WHOSE: Final = re.compile(
    r"^(?:my|our|mein|meine|unser|unsere|mijn|onze|mon|ma|mi)\s+(?=\S)", re.I
)


@command(
    "add",
    "passby thing add bike",
    "passby thing add brake fluid 946 ml, best before march 2027, serial L7, cellar shelf 2",
    "passby thing add drill, brand Bosch, weighs 2 kg, bought in 2024 for 80 euro",
)
@click.argument("what", nargs=-1, required=True)
@measure_option
def thing_add(session: Session, *, what: tuple[str, ...], measure: str | None) -> None:
    """Write down something that you have.

    Say what it is, and whatever else you know: how much, until when it is good, its numbers, its
    weight, where it lies, what it cost. Nobody else sees any of it, and nothing is put on offer.
    """
    if coded := _coded(session, " ".join(what).split()):
        (thing,) = session.post("/v1/things", {"things": [coded]})["things"]
        session.out(thing, lambda: written_lines(session, thing))
        return
    said = _read(session, what, measure)
    if not said.rest:
        raise UsageError("What is it?", session.line("thing add bike"))
    new = [_new(session, said, name, measure) for name in _each(said.rest)]
    things = session.post("/v1/things", {"things": new})["things"]
    session.out_each(
        things, lambda: [line for one in things for line in written_lines(session, one)]
    )


def _coded(session: Session, words: Sequence[str]) -> dict[str, Any] | None:
    """Return a new item from a maker's code or GS1 link among the words, or None without one.

    The other words become a note if the code is maker-signed, and the item's name otherwise.
    """
    from passby.node.features.items.standards.gs1_keys import link_path
    from passby.node.features.items.standards.scanned_code import is_makers_code

    code = next((word for word in words if is_makers_code(word) or link_path(word)), None)
    if code is None:
        return None
    rest = " ".join(word for word in words if word != code)
    if is_makers_code(code):
        return {"code": code, **({"notes": {"text": rest}} if rest else {})}
    found = session.get("/v1/code", text=code)
    if not rest and not found["facts"]:
        raise UsageError(
            "It is not known what this is called.",
            _("Say it yourself: {command}", command=session.line(f"thing add jam '{clean(code)}'")),
        )
    return _scanned(found | {"facts": {"name": rest.strip(" ,")} if rest else found["facts"]})


def _each(text: str) -> list[str]:
    """Split a list such as "drill, saw and hammer" into item names, or return `[text]`.

    The text is split only if every part is recognised as a different product type.
    """
    parts = [part for part in _NEXT.split(text) if part]
    if len(parts) == 1 or '"' in text or any(map(_is_amount, parts)):
        return [text]
    from passby.geo.lexicon.classify import SURE, shipped_names

    found = [shipped_names().meaning(part) for part in parts]
    are_things = all(one.thing and one.likeness >= SURE for one in found)
    return parts if are_things and len({one.thing for one in found}) == len(parts) else [text]


def _is_amount(part: str) -> bool:
    """Return whether a phrase gives only a quantity, such as "set of 4"."""
    from passby.node.parsing.amount_words import CONTAINERS

    said = part.casefold().split()
    return any(word.isdecimal() for word in said) and all(
        word.isdecimal() or word in CONTAINERS or word in OF for word in said
    )


def _new(session: Session, said: ParsedItem, text: str, measure: str | None) -> dict[str, Any]:
    """Build the API request body for one new item from its name and the parsed details."""
    from passby.node.parsing.item_description import name_and_notes
    from passby.node.parsing.sentence_to_lot import lot_name

    told, noted = name_and_notes(text)
    sentence = read_words(session, told.split(), measure)
    product = {
        "name": _WHOSE.sub("", lot_name(sentence, sentence.amount)),
        "unit": sentence.amount.unit.value,
        **said.product,
    }
    if sentence.until_ms is not None:
        product.setdefault("best_before_ms", sentence.until_ms)
    notes = dict(said.notes)
    if noted:
        notes["text"] = noted
    if sentence.price is not None and "paid_minor" not in notes:
        notes |= {"paid_minor": sentence.price.minor, "currency": sentence.price.currency}
    return {"product": product, "amount": sentence.amount.value, "notes": notes}


def written_lines(session: Session, thing: dict[str, Any]) -> list[str]:
    """Return the lines that confirm a newly added item and suggest follow-up commands."""
    much, short = much_of(thing), formatting.short(thing["id"])
    what = name_of(thing) + (f", {much}" if much else "")
    return [
        _("Written down: {what}. Nobody else sees it.", what=what),
        *fact_lines(thing),
        *formatting.facts(
            [
                ("to say more", session.line(f"thing note {short} {_('it is in the cellar')}")),
                ("to offer it", session.line(f"thing offer {short} {_('5 euro')}")),
            ]
        ),
    ]


@command(
    "describe",
    "passby thing describe bike serial number WB-123, weighs 14 kg",
    "passby thing describe bike call it city bike",
)
@click.argument("thing", nargs=-1, required=True, metavar="THING WHAT")
@measure_option
def thing_describe(session: Session, *, thing: tuple[str, ...], measure: str | None) -> None:
    """Say what a thing is: its name, numbers, weight or maker."""
    _say_more(session, thing, measure)


@command(
    "note",
    "passby thing note bike it is in the shed",
    "passby thing note drill cost 80 euro",
    "passby thing note ladder one step is loose",
)
@click.argument("thing", nargs=-1, required=True, metavar="THING WHAT")
@measure_option
def thing_note(session: Session, *, thing: tuple[str, ...], measure: str | None) -> None:
    """Note where a thing lies, what it cost, or anything else."""
    _say_more(session, thing, measure)


def _say_more(session: Session, typed: Sequence[str], measure: str | None) -> None:
    """Parse new details about an item, save them and print the item.

    Product details are recorded in the item's history. Everything else goes into its private notes.
    """
    named = thing_in(session, "owned", typed)
    while named.rest and named.rest[0].casefold() in TOWARDS:
        named = named._replace(rest=named.rest[1:])
    if not named.rest:
        raise UsageError(
            "What is there to say about it?",
            session.line(f"thing note {formatting.short(named.id)} {_('it is in the cellar')}"),
        )
    said = _read(session, named.rest, measure, is_named=False)
    product, notes = dict(said.product), dict(said.notes)
    if said.name:
        product["name"] = said.name
    if said.rest.casefold() not in FILLING:
        notes["text"] = said.rest
    answer: dict[str, Any] = {}
    if notes:
        answer = session.post(f"/v1/things/{named.id}/note", {"notes": notes})
    if product:
        body = {"kind": "described", "product": product}
        answer = session.post(f"/v1/things/{named.id}/happened", body)
    session.out(answer, lambda: [name_of(answer), *fact_lines(answer)])


def _read(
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


@command("forget", "passby thing forget old radio", "passby thing forget 7b1c20fa --yes")
@click.argument("thing", nargs=-1, required=True)
@click.option("--yes", is_flag=True, help="Do not ask.")
def thing_forget(session: Session, *, thing: tuple[str, ...], yes: bool) -> None:
    """Erase a thing and its history here, for good.

    If it is gone, say rather what became of it: `passby thing use`, `recycle` or `throw-away`.
    """
    identity = which(session, "owned", thing)
    name = clean(" ".join(thing))
    if not yes:
        found = session.get(f"/v1/things/{identity}")
        name = name_of(found)
        question = _("Erase “{name}” with its history, for good?", name=name)
        if not session.can_ask:
            raise UsageError(
                question, session.line(f"thing forget {formatting.short(identity)} --yes")
            )
        click.confirm(question, abort=True)
    answer = session.post(f"/v1/things/{identity}/forget")
    session.out(answer, lambda: [_("“{name}” is forgotten here.", name=name)])


# `thing keep`: start a history for goods that were received in a trade.


@command("keep", "passby thing keep drill")
@click.argument("trade", nargs=-1)
def thing_keep(session: Session, *, trade: tuple[str, ...]) -> None:
    """Write down what you got in a trade, with its price and day."""
    found = session.get(f"/v1/trades/{which(session, 'kept', trade)}")
    source = f"trade {found['id']}"
    things = session.get("/v1/things", gone=1)["things"]
    # An item that came with a history is added automatically.
    has_come = bool(found["keep"] and found["keep"]["thing"])
    if has_come or any(one["notes"].get("source") == source for one in things):
        raise RefusedError("This is among your things already.", session.line("thing list"))
    new = [_thing(session, found, leg) for leg in found["legs"] if leg["received"]]
    if found["role"] != "taker" or not new:
        raise RefusedError("Nothing has come to you by this trade.", session.line("trade list"))
    answer = session.post("/v1/things", {"things": new})
    session.out(
        answer, lambda: [line for one in answer["things"] for line in written_lines(session, one)]
    )


def _thing(session: Session, trade: dict[str, Any], leg: dict[str, Any]) -> dict[str, Any]:
    lot: dict[str, Any] = {}
    with suppress(LocalError):  # The offer may have ended and no longer be stored.
        lot = session.get(f"/v1/lots/{leg['first']}")
    return bought_thing(trade, leg, lot)


# `thing scan`: decode a barcode from a photo or from typed digits.


@command(
    "scan",
    "passby thing scan jar.jpg",
    "passby thing scan 4006381333931 --keep",
    "passby thing scan 4006381333931 pens --keep",
)
@click.argument("code", nargs=-1, required=True, metavar="PHOTO|CODE [NAME]")
@click.option("--keep", is_flag=True, help="Write the thing down, if it is known what it is.")
def thing_scan(session: Session, *, code: tuple[str, ...], keep: bool) -> None:
    """Read the bar code on a thing, from a photo or as you type it.

    Your node says what stands in the code, and which of your things it may be. With `passby config
    set food_facts true` it also asks Open Food Facts what the product is called. That learns the
    code and your address on the internet, and nothing else.
    """
    typed, name = " ".join(code), ""
    if keep and not Path(typed).expanduser().is_file():
        # A code may contain spaces, so the name starts at the first word that is all letters.
        end = next((at for at, word in enumerate(code) if at and word.isalpha()), len(code))
        typed, name = " ".join(code[:end]), " ".join(code[end:])
    path = Path(typed).expanduser()
    if path.is_file():
        try:
            photo = path.read_bytes()
        except OSError as error:
            raise unreadable(path, error) from error
        query = {"photo": int(keep)}
        found = session.client.call("POST", "/v1/code", body=photo, query=query)["codes"]
    else:
        found = [{"text": typed, **session.get("/v1/code", text=typed, photo=int(keep))}]
    for one in found if name else ():
        one["facts"] = {**(one["facts"] or {}), "name": name}
    kept = _kept(session, found) if keep else []
    session.out(
        {"codes": found, "things": kept} if keep else {"codes": found},
        lambda: [line for one in found for line in _lines(one, is_kept=keep)],
    )


def _kept(session: Session, found: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Add the scanned products whose names are known to the inventory and return the items.

    Raises:
        UsageError: none of the products has a known name.
    """
    named = [one for one in found if one["facts"] or one["name"]]
    if not named:
        raise UsageError(
            "It is not known what this is called.",
            _(
                "Say it yourself: {command}",
                command=session.line(f"thing add jam, bar code {found[0]['gtin'] or '...'}"),
            ),
        )
    new = [{"code": one["text"]} if one["name"] else _scanned(one) for one in named]
    things: list[dict[str, Any]] = session.post("/v1/things", {"things": new})["things"]
    return things


def _scanned(one: dict[str, Any]) -> dict[str, Any]:
    """Build the API request body for a new item from a scanned code that is not maker-signed."""
    amount = one["amount"] or one["facts"].get("amount") or 1
    return {"product": _product(one), "amount": amount, "notes": _notes(one["facts"])}


def _notes(facts: dict[str, Any]) -> dict[str, Any]:
    """Return item notes with a product's tags and photo, and credit to Open Food Facts."""
    photo = [facts["photo"]] if "photo" in facts else []
    # If the name is the only fact, it came from the user and needs no credit.
    is_asked = len(facts) > 1
    said_by = {"facts": "Open Food Facts, ODbL"} if is_asked else {}
    said_by |= {"photo": _PHOTO_BY} if photo else {}
    return {"tags": list(facts.get("tags", ())), "pictures": photo, "fields": said_by}


_PHOTO_BY: Final = "Open Food Facts, CC BY-SA 3.0"


def _product(one: dict[str, Any]) -> dict[str, Any]:
    facts = one["facts"]
    said = {name: one[name] for name in ("gtin", "batch", "serial", "made_ms", "best_before_ms")}
    return {
        **{name: value for name, value in said.items() if value is not None},
        "name": facts["name"],
        "use_by": one["use_by"],
        "unit": one["unit"] or facts.get("unit") or "H87",
        **({"brand": facts["brand"]} if facts.get("brand") else {}),
    }


def _lines(one: dict[str, Any], *, is_kept: bool) -> list[str]:
    facts = one["facts"] or {}
    unit, amount = one["unit"] or facts.get("unit"), one["amount"] or facts.get("amount")
    until = one["best_before_ms"]
    lines = [
        click.style(
            clean(one["name"] or facts.get("name") or one["gtin"] or one["text"]), bold=True
        )
    ]
    lines += formatting.facts(
        [
            ("brand", clean(facts.get("brand", ""))),
            ("amount", formatting.amount(amount, unit) if amount else ""),
            ("bar code", clean(one["gtin"] or "")),
            ("batch", clean(one["batch"] or "")),
            ("serial number", clean(one["serial"] or "")),
            ("use by", formatting.day(until) if until and one["use_by"] else ""),
            ("best before", formatting.day(until) if until and not one["use_by"] else ""),
            ("yours", ", ".join(map(formatting.short, one["things"]))),
        ]
    )
    if is_kept and (facts or one["name"]):
        lines.append(_("It is written down. Nobody else sees it."))
    return lines
