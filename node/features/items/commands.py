"""The `passby thing` command group, which manages the user's private inventory.

This module defines the subcommands that offer an item (`offer`, `give` and `lend`) and maps loosely
worded input to a subcommand. The other subcommands are in the `*_commands` modules.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from typing import Any, Final

import click

from passby.node.cli.aliases import or_list, words_end
from passby.node.cli.framework import CommandGroup, Session, clean, command
from passby.node.cli.lot_input import read_words
from passby.node.cli.lots import lot_options, offer_options, post_lot
from passby.node.cli.options import amount_option, in_unit
from passby.node.cli.resolve import NamedThing, is_named, thing_in
from passby.node.features.items.document_commands import thing_export, thing_label
from passby.node.features.items.edit_commands import (
    thing_add,
    thing_describe,
    thing_forget,
    thing_keep,
    thing_note,
    thing_scan,
)
from passby.node.features.items.event_commands import EVENTS, half_first, half_of, much_first
from passby.node.features.items.input_vocabulary import (
    ALONE,
    ASKING,
    BEFORE_LEFT,
    BEHIND,
    GUESSED,
    HAPPENED,
    LEFT,
    YESTERDAY,
)
from passby.node.features.items.provenance_text import offer_text
from passby.node.features.items.terminal_output import name_of, unit_of
from passby.node.features.items.view_commands import (
    check_free,
    heed,
    thing_account,
    thing_history,
    thing_list,
    thing_show,
)
from passby.node.manifest import manifests
from passby.node.nlu.phrase_commands import line_meant
from passby.protocol.errors import Exit, LocalError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.units import SYMBOL, Unit

# `thing offer`, `give` and `lend`: publish an offer for an inventory item, with its history.

_HISTORY: Final = re.compile(
    r",?\s*\b(?:and|with|und|mit|samt|en|met|avec|con) "
    r"(?:(?:all|its|the|whole|full|seiner|ganzer|zijn|son|su) )*"
    r"(?:history|geschichte|geschiedenis|histoire|historia)\b",
    re.I,
)
"""Matches phrases such as "with its history", which are ignored: the history is always included."""
_FOR: Final = frozenset({"to", "for", "an", "für", "aan", "voor", "à", "pour", "para"})
_SAID: Final = ("brand", "gtin", "best_before_ms", "category")
"""Fields that are copied from an item's description into its offer."""
_anyway = click.option("--anyway", is_flag=True, help="Also if it is recalled. The offer says so.")


@command("offer", "passby thing offer drill 20 euro", "passby thing offer oil 200 ml for 3 euro")
@click.argument("thing", nargs=-1, required=True, metavar="THING PRICE")
@offer_options
@click.option("--price", metavar="PRICE", help="For each piece, else for all of it.")
@_anyway
@lot_options
def thing_offer(
    session: Session, *, thing: tuple[str, ...], price: str | None, **given: Any
) -> None:
    """Sell something with its history.

    Whoever looks at the offer sees what has happened to it.
    """
    _list(session, thing, price, given, otherwise=None)


@command("give", "passby thing give old chair")
@click.argument("thing", nargs=-1, required=True)
@offer_options
@_anyway
@lot_options
def thing_give(session: Session, *, thing: tuple[str, ...], **given: Any) -> None:
    """Give something away with its history."""
    _list(session, thing, None, given, otherwise="free")


@command("lend", "passby thing lend ladder this weekend")
@click.argument("thing", nargs=-1, required=True, metavar="THING [TIME]")
@offer_options
@click.option("--price", metavar="PRICE", help="For the whole loan; without it, it is free.")
@_anyway
@lot_options
def thing_lend(
    session: Session, *, thing: tuple[str, ...], price: str | None, **given: Any
) -> None:
    """Lend something with its history. It stays yours, and comes back."""
    _list(session, thing, price, given, otherwise="free", lend=True)


def _list(
    session: Session,
    typed: Sequence[str],
    price: str | None,
    given: dict[str, Any],
    *,
    otherwise: str | None,
    lend: bool | None = None,
) -> None:
    named, amount = _part_of(session, typed)
    thing = session.get(f"/v1/things/{named.id}")
    question, anyway = _("Offer it all the same? The offer says so."), given.pop("anyway", False)
    heed(session, {"recalls": thing["recalls"]}, question, anyway=bool(anyway))
    if amount and not given["amount"]:
        given["amount"] = f"{amount} {SYMBOL[Unit(unit_of(thing))]}"
    rest, person = _without_person(session, _HISTORY.sub(" ", " ".join(named.rest)).split())
    named = named._replace(rest=rest)
    # The quotes keep numbers in the name from being parsed as an amount or price.
    name = f'"{name_of(thing).replace(chr(34), "")}"'
    if besides := _besides(session, name, named.rest, given["measure"]):
        begin = next(at for at in range(len(rest)) if rest[at : at + len(besides)] == besides)
        named = named._replace(rest=[*rest[:begin], *rest[begin + len(besides) :]])
        given["text"] = given["text"] or " ".join(besides)
    given["text"] = offer_text(thing, given["text"])
    words = (name, *named.rest)
    if otherwise is None and price is None:
        if len(named.rest) == 1 and named.rest[0].isdecimal():
            price, words = named.rest[0], words[:1]  # "thing offer drill 20"
        else:
            price = _asked_price(session, named, words, given["measure"])
    if not given["amount"] and (thing["amount"], unit_of(thing)) != (1, "H87"):
        given["amount"] = _all_of(session, thing, words, given["measure"])

    if not lend:
        typed_amount = given["amount"] and amount_option(session, given["amount"], given["measure"])
        check_free(session, thing, in_unit(typed_amount, unit_of(thing)) if typed_amount else 1)

    def told() -> dict[str, Any]:
        product = thing["product"]
        entry = session.post(f"/v1/things/{named.id}/publish")["entry"]
        return {"thing": entry, **{key: product[key] for key in _SAID if product.get(key)}}

    given["name"] = words
    post_lot(session, "offer", price, given, otherwise=otherwise, lend=lend, more=told)
    if person:
        session.note(
            _(
                "All your neighbours see it. To tell {who}: {command}",
                who=person,
                command=session.line(f"say {person} {_('I have something for you.')!r}"),
            )
        )


def _part_of(session: Session, typed: Sequence[str]) -> tuple[NamedThing, int]:
    """Resolve the item that the words name and return it with the amount to offer.

    The amount is 0 unless the words contain "half" or an amount before the item's name.
    """
    is_half, words = half_first(" ".join(typed).split())
    if is_half:
        named = thing_in(session, "owned", words)
        return named, half_of(session, session.get(f"/v1/things/{named.id}"))
    try:
        named = thing_in(session, "owned", words)
    except LocalError as error:
        much, behind = much_first(session, words)
        if error.exit_code != Exit.REFUSED or much is None:
            raise
        named = thing_in(session, "owned", behind)
        thing = session.get(f"/v1/things/{named.id}")
        return named, in_unit(amount_option(session, much, None), unit_of(thing))
    is_half, rest = half_first(named.rest)
    if not is_half:
        return named, 0
    return named._replace(rest=rest), half_of(session, session.get(f"/v1/things/{named.id}"))


def _besides(session: Session, name: str, rest: list[str], measure: str | None) -> list[str]:
    """Return the words of `rest` that are not part of a price, amount or time.

    The item already has a name, so these words become the text of the offer. Returns an empty list
    if they are not contiguous in `rest`.
    """
    read = read_words(session, (name, *rest), measure).name.split()
    besides = read[len(name.split()) :]
    is_whole = any(rest[at : at + len(besides)] == besides for at in range(len(rest)))
    return besides if is_whole else []


def _without_person(session: Session, words: list[str]) -> tuple[list[str], str]:
    """Remove a phrase such as "for Anna" and return the remaining words and the person's name.

    The name is "" if the words name no known person.
    """
    for at, word in enumerate(words[:-1]):
        if word.casefold() in _FOR and is_named(session, "person", words[at + 1 : at + 2]):
            return [*words[:at], *words[at + 2 :]], clean(words[at + 1].strip(",."))
    return words, ""


def _asked_price(
    session: Session, named: NamedThing, words: Sequence[str], measure: str | None
) -> str | None:
    """Prompt for a price and return it, or return None if the words already contain a price.

    Raises:
        UsageError: a price is needed and the session is not interactive.
    """
    if read_words(session, words, measure).price is not None:
        return None
    question = _("What does it cost?")
    if not session.can_ask:
        said = " ".join((named.id[:8], *named.rest))
        raise UsageError(question, session.line(f"thing offer {said} {_('5 euro')}"))
    answer: str = click.prompt(question)
    return answer.strip()


def _all_of(
    session: Session, thing: dict[str, Any], words: Sequence[str], measure: str | None
) -> str | None:
    """Return the item's full quantity as text, or None if the words already give an amount."""
    from passby.node.parsing.offer_sentence import ONE

    if read_words(session, words, measure).amount != ONE:
        return None
    return f"{thing['amount']} {SYMBOL[Unit(unit_of(thing))]}"


_WITH_FILES: Final = frozenset({"import", "export", "scan"})
"""Subcommands whose arguments are not split at spaces, because a file name may contain spaces."""


class _ThingGroup(CommandGroup):
    """The `thing` group. A bare item name runs `show`, and no arguments run `list`."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        return super().parse_args(ctx, or_list(args))

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        end = words_end(args)
        said = args[:end]
        if not said[1:] or said[0] not in _WITH_FILES:
            said = " ".join(said).split()
        line = [*things_line(said, self.commands), *args[end:]]
        return super().resolve_command(ctx, line)


def things_line(said: list[str], commands: Collection[str]) -> list[str]:
    """Rewrite the words after `passby thing` as a subcommand name followed by its arguments.

    Synonyms ("repair bike") and phrases ("bike repaired yesterday") are recognised. Anything else
    is treated as the name of an item to `show`.
    """
    if not said:
        return []
    first, *rest = said
    word = first.casefold()
    if not rest and word in ALONE:
        return [ALONE[word]]
    if word in commands or word in GUESSED:
        if rest and rest[0].casefold() == BEHIND.get(word):
            rest = rest[1:]
        if word == "rename" and "to" in rest:
            at = rest.index("to")
            rest = [*rest[:at], "call", "it", *rest[at + 1 :]]
        return [word if word in commands else GUESSED[word], *rest]
    if rest and rest[-1].casefold() in LEFT and word not in ASKING:
        begin = next((at for at, one in enumerate(said) if one.casefold() not in BEFORE_LEFT), 0)
        return ["use", *said[begin:]]
    if word == "help":
        return ["--help"]
    for at, each in enumerate(rest, 1):
        # Match "bike repaired yesterday" here, but leave "Farid repaired my bike" to the parser.
        is_last = {one.casefold() for one in said[at + 1 :]} <= YESTERDAY | {BEHIND.get(each)}
        if each.casefold() in HAPPENED and is_last and rest[at - 2 : at - 1] != ["been"]:
            name = [one for one in said[:at] if one.casefold() not in ASKING | {"was", "has"}]
            when = [one for one in said[at + 1 :] if one.casefold() in YESTERDAY]
            return [GUESSED[each.casefold()], *name, *when]
    meant = line_meant(said, ())
    if meant and meant[0] == "thing":
        return meant[1:]
    while said[1:] and said[0].casefold() in ASKING:
        said = said[1:]
    return ["show", *said]


thing_command = _ThingGroup(
    "thing", help="Keep what you have with its history. Nobody else sees it until you offer it."
)
thing_command.examples = (
    "passby thing add brake fluid 946 ml, best before march 2027, cellar shelf 2",
    "passby thing mend bike new chain",
    "passby thing offer drill 20 euro",
)
for _one in (
    thing_add,
    thing_keep,
    thing_list,
    thing_show,
    *EVENTS,
    thing_describe,
    thing_note,
    thing_forget,
    thing_offer,
    thing_give,
    thing_lend,
    thing_history,
    thing_account,
    thing_export,
    thing_scan,
    thing_label,
    *(
        subcommand
        for manifest in manifests()
        if manifest.thing_subcommands
        for subcommand in manifest.thing_subcommands()
    ),
):
    thing_command.add_command(_one)
