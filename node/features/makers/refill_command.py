"""The `passby maker refill` command, with which a maker offers refill subscriptions."""

from __future__ import annotations

import re
import shlex
from typing import Final, NamedTuple

import click

from passby.node.cli import formatting
from passby.node.cli.framework import Session, agree, clean, command
from passby.node.cli.option_parsers import typed_gtin
from passby.node.features.items.product_json import ProductJson
from passby.node.features.makers.api import REFILL_STOCK, MakersFeature
from passby.node.features.makers.responses import MintJson
from passby.node.parsing.amounts import parse_amount
from passby.node.parsing.display_formatting import show_amount
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.text_folding import folded

_AMOUNT: Final = re.compile(
    "(?<![\\w.,-])\\d+(?:[.,]\\d+)?\\s?(?:[mcd]?l|k?g|lit(?:re|er)s?|gramm?s?|kilos?|pcs?|pieces?)(?!\\w)",
    re.IGNORECASE,
)
_FILLER: Final = (
    r"(?:[\s,.:;]|\b(?:refills?|subscriptions?|a|an|the|of|for|at|each|für|zu|je|abo)(?![\w-]))+"
)
_EDGE_FILLER: Final = re.compile(rf"^{_FILLER}|{_FILLER}$", re.IGNORECASE)
_STOCK: Final = re.compile(
    r"(?:\b(?:with|mit)\s+)?(?<![\w.,-])([1-9]\d{0,5})\s+(?:in\s+stock|auf\s+lager|vorrätig)\b",
    re.IGNORECASE,
)
_STOCK_MAX: Final = 1_000_000
_AUDIENCE_HINTS_MAX: Final = 5
"""Maximum number of products that get a hint of their own, so that the output stays readable."""
_SENTENCE_CHARS_MAX: Final = 400
"""Maximum length of the typed offer. A longer message to the owners belongs in `--text`."""


class _Sentence(NamedTuple):
    """The parts of a typed refill offer. A missing part is "" or 0."""

    name: str
    price: str
    every: str
    amount: str
    stock: int


@command(
    "refill",
    "passby maker refill brake fluid for 9.90 euro every 15000 km",
    "passby maker refill 1 kg coffee beans for 18 euro when below 20%",
    "passby maker refill screen wash for 4 pounds every 5000 miles, 20 in stock",
    "passby maker refill 'Filter cartridge' --gtin 4012345678901 --price 6EUR --every '2 months'",
    "passby maker refill --stop brake fluid",
)
@click.argument("words", nargs=-1)
@click.option("--price", metavar="PRICE", help="The price of one refill.")
@click.option(
    "--every",
    "--below",
    metavar="INTERVAL",
    help='The refill interval, such as "15000 km", "6 months" or "20%".',
)
@click.option("--amount", metavar="AMOUNT", help="The size of one refill. Default: one package.")
@click.option(
    "--stock",
    type=click.IntRange(1, _STOCK_MAX),
    metavar="COUNT",
    help="How many refills you can supply. Default: the number of registered items.",
)
@click.option("--gtin", metavar="DIGITS", help="Send it to the owners of this product.")
@click.option("--batch", metavar="TEXT", help="Send it to the owners of this batch.")
@click.option(
    "--all", "everything", is_flag=True, help="Send it to the owners of all your products."
)
@click.option("--text", default="", metavar="TEXT", help="A message to the owners.")
@click.option("--stop", is_flag=True, help="End a refill offer.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
def maker_refill(
    session: Session,
    *,
    words: tuple[str, ...],
    price: str | None,
    every: str | None,
    amount: str | None,
    stock: int | None,
    gtin: str | None,
    batch: str | None,
    everything: bool,
    text: str,
    stop: bool,
    yes: bool,
) -> None:
    """Offer refills to the owners of your products.

    Give a price and an interval: a distance, a period or a fill level. Orders arrive as ordinary
    trades, through a public listing. Until then you learn nothing about the owners. Send the offer
    again to change it.
    """
    from passby.node.features.makers.refill_text import (
        package_size,
        parse_interval,
        registered_count,
        show_interval,
    )

    if stop:
        _stop(session, " ".join(words))
        return
    typed = _parse_sentence(" ".join(words), has_every=every is not None)
    price, every = price or typed.price, every or typed.every
    if not price or not every:
        raise UsageError(
            _("A refill offer needs a price and an interval."),
            session.line("maker refill brake fluid for 9.90 euro every 15000 km"),
        )
    gtin = typed_gtin(gtin) if gtin else None
    mints = session.call(MakersFeature.mints)["mints"]
    product = _registered_product(mints, typed.name, gtin, batch)
    products = [mint["product"] for mint in mints]
    terms = {"--price": price, "--every": every, "--text": text}
    terms |= {"--amount": amount or typed.amount, "--stock": str(stock or typed.stock or "")}
    if not (everything or gtin or batch):
        if not product:
            raise UsageError(
                _("Which product's owners should get this offer?"),
                "\n".join(_audience_hints(session, products, typed.name, terms))
                or _(
                    "First register the product that your customers own, such as the appliance "
                    "that takes the refill. Replace PRODUCT with its name: {command}",
                    command=session.line("maker mint 20 PRODUCT"),
                ),
            )
        gtin = product.get("gtin")
        batch = None if gtin else product.get("batch")
    # The full name of one product is not short for another: "Soap" for owners of "Soap dispenser".
    is_product = product is not None and (
        folded(typed.name) == folded(product["name"])
        if any(folded(typed.name) == folded(known["name"]) for known in products)
        else folded(typed.name) in folded(product["name"])
    )
    refill = product if product and is_product else ProductJson(name=typed.name)
    name = refill["name"]
    if not name:
        raise UsageError(
            _("What is the refill called?"),
            session.line("maker refill brake fluid for 9.90 euro every 15000 km"),
        )
    package = package_size(refill)
    amount = amount or typed.amount or package
    shown_amount = show_amount(parse_amount(package)) if amount == package else amount
    stock = stock or typed.stock or min(registered_count(mints, gtin, batch), _STOCK_MAX)
    stock = stock or REFILL_STOCK
    stock_line = _(
        "Public listing: {stock} × {amount} in stock. Use --stock to change the number.",
        stock=stock,
        amount=clean(shown_amount),
    )
    audience_line = _audience_line(products, gtin, batch)
    unreached = [known for known in products if not _is_reached(known, gtin, batch)]
    hints = _audience_hints(session, unreached, name, terms | {"--amount": amount})
    if session.can_ask and not yes:
        summary = clean(f"{name}, {shown_amount}, {price}, {show_interval(parse_interval(every))}")
        click.echo(audience_line)
        click.echo(stock_line)
        agree(_("Send this refill offer: {terms}?", terms=summary), default=True)
    published = session.call(
        MakersFeature.offer_refill, name, price, every, amount, stock, gtin, batch, text
    )
    listing = session.line(f"show {formatting.short(published['lot'])}")
    session.out(
        published,
        lambda: [
            clean(published["text"]),
            _("Published. Anyone who adds this product with its code will be notified."),
            audience_line,
            stock_line,
            _("Orders arrive through this listing: {command}", command=listing),
            *([_("To also reach the owners of your other products:"), *hints] if hints else []),
        ],
    )


def _is_reached(product: ProductJson, gtin: str | None, batch: str | None) -> bool:
    return gtin in (None, product.get("gtin")) and batch in (None, product.get("batch"))


def _audience_line(products: list[ProductJson], gtin: str | None, batch: str | None) -> str:
    if not (gtin or batch):
        return _("Audience: owners of all your products.")
    names = dict.fromkeys(known["name"] for known in products if _is_reached(known, gtin, batch))
    audience = ", ".join(names) or " ".join(filter(None, (gtin, batch)))
    return _("Audience: owners of {products}.", products=clean(audience))


def _audience_hints(
    session: Session, products: list[ProductJson], name: str, terms: dict[str, str]
) -> list[str]:
    """Return, for each product, its name and the command that sends the offer to its owners.

    `terms` maps the command's options to their values. Empty ones are left out.
    """
    labels: dict[tuple[str, ...], str] = {}
    for product in products:
        if gtin := product.get("gtin"):
            labels["--gtin", gtin] = product["name"]
        elif batch := product.get("batch"):
            labels["--batch", batch] = product["name"]
    # Only --all reaches a product that has neither a GTIN nor a batch.
    needs_all = any(not (known.get("gtin") or known.get("batch")) for known in products)
    choices = list(labels.items())[:_AUDIENCE_HINTS_MAX]
    if needs_all or len(labels) > _AUDIENCE_HINTS_MAX:
        choices.append((("--all",), _("All your products")))
    options = [word for option, value in terms.items() if value for word in (option, value)]
    offer = ["maker", "refill", *([name] if name else []), *options]
    return [
        clean(f"{label}: {session.line(shlex.join([*offer, *audience]))}")
        for audience, label in choices
    ]


def _parse_sentence(text: str, *, has_every: bool) -> _Sentence:
    from passby.node.features.makers.refill_text import split_interval
    from passby.node.parsing.prices import find_money

    if len(text) > _SENTENCE_CHARS_MAX:
        raise UsageError(_("This offer is too long."), _("Put your message in --text."))
    stock = 0
    if match := _STOCK.search(text):
        stock, text = int(match[1]), f"{text[: match.start()]} {text[match.end() :]}"
    every, text = ("", text) if has_every else split_interval(text)
    amount = price = ""
    if match := _AMOUNT.search(text):
        amount, text = match[0], f"{text[: match.start()]} {text[match.end() :]}"
    # A number without a currency belongs to the name, as in "DOT 4".
    if (money := find_money(text)) is not None and money.currency:
        price, text = text[money.start : money.end], f"{text[: money.start]} {text[money.end :]}"
    return _Sentence(" ".join(_EDGE_FILLER.sub("", text).split()), price, every, amount, stock)


def _registered_product(
    mints: list[MintJson], name: str, gtin: str | None, batch: str | None
) -> ProductJson | None:
    """Return the one registered product that the arguments identify, or None."""
    products = [mint["product"] for mint in mints]
    matches = [
        product
        for product in products
        if _is_reached(product, gtin, batch)
        and (gtin or batch or folded(name) in folded(product["name"]))
    ]
    matches = [product for product in matches if folded(product["name"]) == folded(name)] or matches
    distinct = {
        product.get("gtin") or product.get("batch") or product["name"] for product in matches
    }
    return matches[0] if len(distinct) == 1 else None


def _stop(session: Session, name: str) -> None:
    from passby.node.cli.resolve_names import chosen_line

    offers = [
        notice
        for notice in session.call(MakersFeature.own_notices)["notices"]
        if notice["refill"]
        and (folded(name) in folded(notice["refill"]) or notice["id"].startswith(name))
    ]
    if not offers:
        raise UsageError(_("Refill offer not found."), session.line("maker answers"))
    notice_id = offers[0]["id"]
    if offers[1:]:
        choices = [(offer["text"], ["maker", "refill", "--stop", offer["id"]]) for offer in offers]
        notice_id = chosen_line(session, _("Which refill?"), choices)[-1]
    ended = session.call(MakersFeature.stop_refill, notice_id)
    session.out(ended, lambda: [_("The refill offer has ended.")])
