"""Things, their histories and what is said of them as JSON, and back."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

import msgspec

from passby.ledger.item_provenance import CheckedHistory, ThingHistory, thing_head
from passby.node.features.items.inventory import BY_PERSON, OwnThing, OwnThings
from passby.node.features.items.requests import NewThing
from passby.node.features.items.standards.item_draft import ThingDraft, ThingNotes
from passby.node.features.items.standards.scanned_code import read_minted_code
from passby.node.parsing.json_value import Json, plain
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.item_events import Happened, Life, LifeStep, is_signed
from passby.protocol.product_description import Detail, Product

_IN_HEX: Final = ("maker", "thing", "code")
"""Fields that are bytes in a record, and hex in JSON."""


async def whole_thing(things: OwnThings, thing: OwnThing) -> Json:
    """Return a thing with all that has happened to it, and since when that is proven."""
    return {
        **thing_json(thing),
        "events": events_of(await things.steps(thing)),
        "proven": _proven(await things.proven(thing)),
    }


def thing_json(thing: OwnThing) -> Json:
    """Return a thing as it is now, with its owner's notes."""
    return {
        **life_json(thing.life),
        "is_here": thing.is_here,
        "notes": msgspec.to_builtins(thing.notes),
        "published": thing.published.hex() or None,
    }


def draft_of(new: NewThing) -> ThingDraft:
    """Return a thing as it is written down."""
    coded = None if new.code is None else read_minted_code(new.code)
    return ThingDraft(
        product=product_of(_said(coded.product if coded else None), new.product),
        amount=new.amount or (coded.amount if coded else 1),
        at_ms=new.at_ms,
        notes=notes_of(ThingNotes(), new.notes),
        mint=coded.mint if coded else b"",
    )


def product_of(before: Json, changes: Json) -> Product:
    """Return a description with some fields changed; `maker` is hex.

    Of a `battery`, too, only the fields change that are named.

    """
    said = _changed(before, changes)
    if isinstance(changes.get("battery"), dict):
        said["battery"] = _changed(before.get("battery") or {}, changes["battery"])
    try:
        for name in _IN_HEX:
            if isinstance(said.get(name), str):
                said[name] = bytes.fromhex(said[name])
        return msgspec.convert(said, Product, strict=True)
    except (msgspec.ValidationError, ValueError) as error:
        raise UsageError(_("This thing cannot be read: {error}.", error=error)) from None


def _changed(before: Json, changes: Json) -> Json:
    return {name: value for name, value in {**before, **changes}.items() if value is not None}


def happened_so(
    kind: str, before: Product | None, product: Json, told: Json
) -> tuple[Happened, Product | Detail]:
    """Return what people write down of a thing, with its new description or the words for it."""
    try:
        found = Happened(kind)
    except ValueError as error:
        raise UsageError(_("This cannot be read: {error}.", error=error)) from None
    if found not in BY_PERSON:
        raise UsageError("That is written down by the node itself.")
    if found is Happened.DESCRIBED:
        return found, product_of(_said(before), product)
    return found, detail_of(told)


def detail_of(said: Json) -> Detail:
    """Return the words that go with what has happened."""
    try:
        if said["thing"]:
            said = {**said, "thing": bytes.fromhex(said["thing"])}
        return msgspec.convert(
            {name: value for name, value in said.items() if value is not None}, Detail
        )
    except (msgspec.ValidationError, ValueError) as error:
        raise UsageError(_("This cannot be read: {error}.", error=error)) from None


def notes_of(before: ThingNotes, changes: Json) -> ThingNotes:
    """Return notes with some fields changed."""
    if unknown := changes.keys() - set(ThingNotes.__struct_fields__):
        raise UsageError(_("There is no note called {name}.", name=min(unknown)))
    try:
        return msgspec.convert({**msgspec.to_builtins(before), **changes}, ThingNotes)
    except msgspec.ValidationError as error:
        raise UsageError(_("These notes cannot be read: {error}.", error=error)) from None


def _said(product: Product | None) -> Json:
    """Return the fields of a description, bytes as they are."""
    return {} if product is None else msgspec.to_builtins(product, builtin_types=(bytes,))


def life_json(life: Life) -> Json:
    """Return what a life amounts to."""
    return {
        "id": life.thing.hex(),
        "product": plain(_said(life.product)) if life.product else None,
        "amount": life.amount,
        "whole": life.whole,
        "owners": life.owners,
        "opened_ms": life.opened_ms,
        "best_before_ms": life.best_before_ms,
        "is_lost": life.is_lost,
        "came_by": life.came_by.hex() if life.came_by else None,
        "last": life.last.value,
    }


def events_of(steps: Sequence[LifeStep]) -> list[Json]:
    """Return events as people read them, the oldest first.

    `signed_by` is who has done it, where that is proven; `said` is null where it is withheld.
    """
    found: list[Json] = []
    thing = steps[0].id if steps else b""
    for step in steps:
        said = step.said
        signed = None
        if isinstance(said, Detail) and said.signed and is_signed(said, thing, step.event.at_ms):
            signed = said.signed.by.hex()
        told = None if said is None else plain(msgspec.to_builtins(said, builtin_types=(bytes,)))
        if isinstance(told, dict):
            told.pop("signed", None)
        found.append(
            {
                "id": step.id.hex(),
                "kind": step.event.kind.value,
                "at_ms": step.event.at_ms,
                "amount": step.event.amount,
                "refs": [ref.hex() for ref in step.event.refs],
                "said": told,
                "signed_by": signed,
            }
        )
    return found


def _proven(proofs: Iterable[tuple[bytes, int]]) -> list[Json]:
    """Return up to which events owners have named a life in the ledger, and when."""
    return [{"event": event.hex(), "at_ms": at_ms} for event, at_ms in proofs]


def history_json(history: ThingHistory, checked: CheckedHistory) -> Json:
    """Return a history; owners are counted, and not named.

    `proven_ms`: since when each owner has said so in the ledger, the first owner first.
    """
    return {
        **life_json(checked.life),
        "events": events_of(history.steps),
        "fault": None,
        "proven_ms": [one.thing.at_ms for one in reversed(checked.owners)],
        "proven": _proven(
            (thing_head(one.thing), one.thing.at_ms) for one in reversed(checked.owners)
        ),
        "serial_is_true": checked.serial_is_true,
        "signatures": 1 + len(history.entries),
    }
