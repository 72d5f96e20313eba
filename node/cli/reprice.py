"""Raising or lowering the prices of the user's offers by a percentage."""

from __future__ import annotations

import math
import re
from fractions import Fraction
from typing import TYPE_CHECKING, Final

import click

from passby.node.api import market_endpoints as api
from passby.node.cli import formatting
from passby.node.cli.framework import Session, agree, clean
from passby.node.cli.render_lots import price_of
from passby.node.cli.sentence_confirmation import Preview, show_as
from passby.node.nlu.phrase_matcher import plain
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.api.listing_types import LotJson
    from passby.node.parsing.listing_types import PriceJson

_PERCENT: Final = re.compile(
    r"(?<![\w.,])([+-]?)([0-9]{1,4}(?:[.,][0-9]{1,2})?) ?(?:%|(?:percent|prozent)\b)", re.IGNORECASE
)
_PERCENT_MAX: Final = 1000
"""Largest increase. Anything above it is far more likely to be a typo."""
_PAGE: Final = 1000
"""Maximum number of listings that the local API returns per request."""
_ALL: Final = frozenset({"all", "everything", "alle", "alles"})
_UP: Final = frozenset(
    {"up", "raise", "increase", "higher", "more", "dearer"}
    | {"teurer", "hoch", "rauf", "erhohe", "erhohen"}
)
_DOWN: Final = frozenset(
    {"down", "lower", "reduce", "cut", "cheaper", "less", "off", "discount"}
    | {"billiger", "gunstiger", "runter", "senke", "senken", "rabatt"}
)
_FILLER: Final = frozenset(
    {"my", "the", "of", "by", "on", "make", "put", "price", "prices", "offers", "expensive"}
    | {"meine", "die", "um", "auf", "preis", "preise", "angebote"}
)


def names_all(words: Sequence[str]) -> bool:
    """Return whether `words` are about all prices, as in "all prices up 10%"."""
    text = " ".join(words)
    tokens = (plain(word) for word in _PERCENT.sub(" ", text).split())
    first = next((word for word in tokens if word not in _UP | _DOWN | _FILLER), "")
    return first in _ALL and _PERCENT.search(text) is not None


def is_increase(words: Sequence[str]) -> bool:
    """Return whether `words` are only a relative increase, such as "up 10%"."""
    text = " ".join(words)
    tokens = {plain(word) for word in _PERCENT.sub(" ", text).split()}
    return bool(_PERCENT.search(text) and tokens & _UP) and tokens <= _UP | _FILLER


def percent_of(words: Sequence[str], option: str | None) -> Fraction:
    """Return the signed price change, from the `--percent` value `option` or else from `words`.

    Raises:
        UsageError: the change is missing, out of range or has no direction, or a word is left over.
    """
    hint = _("Use --percent 10 to raise prices, or --percent -10 to lower them.")
    text = " ".join(words)
    match = (
        _PERCENT.search(text) if option is None else _PERCENT.fullmatch(option.rstrip("%") + "%")
    )
    if match is None:
        raise UsageError(_("By what percentage?"), hint)
    tokens = (text.replace(match[0], " ", 1) if option is None else text).split()
    allowed = _ALL | _FILLER | (_UP | _DOWN if option is None else frozenset())
    if leftover := [word for word in tokens if plain(word) not in allowed | {""}]:
        raise UsageError(
            _("Could not understand “{words}”.", words=clean(" ".join(leftover))), hint
        )
    is_down = match[1] == "-" or not _DOWN.isdisjoint(map(plain, tokens))
    is_up = match[1] == "+" or not _UP.isdisjoint(map(plain, tokens))
    if option is None and is_up == is_down:
        raise UsageError(_("Should the prices go up or down?"), hint)
    percent = Fraction(match[2].replace(",", ".")) * (-1 if is_down else 1)
    if not percent or not -100 < percent <= _PERCENT_MAX:
        raise UsageError(
            _("The change must be above -100%, at most {most}%, and not 0.", most=_PERCENT_MAX)
        )
    return percent


def scaled_price(price: PriceJson, percent: Fraction) -> PriceJson:
    """Return a price in API format with every point of its schedule changed by `percent`.

    Rounds half up to the minor unit. A price above zero never becomes free.
    """

    def scale(minor: int) -> int:
        return minor and max(1, math.floor(minor * (100 + percent) / 100 + Fraction(1, 2)))

    knots = [[at_ms, scale(minor)] for at_ms, minor in price.get("knots", ())]
    return {**price, "minor": scale(price["minor"]), "knots": knots}


def reprice_all(session: Session, percent: Fraction, *, yes: bool) -> None:
    """Change the price of every active or paused offer that is not free, after one confirmation."""
    changes = [
        (lot, price)
        for lot in _own_offers(session)
        if (price := scaled_price(lot["price"], percent)) != {"knots": [], **lot["price"]}
    ]
    if not changes:
        raise RefusedError(
            _("None of your prices would change."),
            "Run `passby listing list` to see your listings.",
        )
    rows = [
        [clean(lot["name"] or "?"), price_of(lot), price_of({**lot, "price": price})]
        for lot, price in changes
    ]
    table = formatting.table(["what", f">{_('old price')}", f">{_('new price')}"], rows, squeeze=0)
    count = formatting.count(len(changes), "offer")
    question = _("Change the price of {offers}?", offers=count)
    show_as(Preview(question, [(name, f"{old} → {new}") for name, old, new in rows]))
    is_previewed = session.can_ask and not yes
    if is_previewed:
        click.echo("\n".join(table))
        agree(question)
    results = []
    try:
        for lot, price in changes:
            body = {"changes": {"price": price}}
            results.append(api.edit_lot(session, lot["id"], **(body)))
    finally:
        # Repeating the command would change these prices twice.
        if 0 < len(results) < len(changes):
            names = ", ".join(row[0] for row in rows[: len(results)])
            session.note(_("Only these prices were changed: {names}", names=names))
    done = _("Changed the price of {offers}.", offers=count)
    session.out({"lots": results}, lambda: [*(() if is_previewed else table), done])


def _own_offers(session: Session) -> list[LotJson]:
    lots: list[LotJson] = []
    while True:
        page = api.search(session, own=True, side="offer", limit=_PAGE, skip=len(lots))
        lots += page["lots"]
        if len(page["lots"]) < _PAGE:
            break
    lots += [api.get_lot(session, paused["id"]) for paused in page["paused"]]
    return list({lot["id"]: lot for lot in lots}.values())
