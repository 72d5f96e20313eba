"""The fields of offers and requests: their names in JSON, as options, in tables, and for people.

`protocol.payloads` says which values they have in an entry. Whoever reads, writes or shows all that
a lot says goes through this table, and does for each kind of field what is to be done.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple

if TYPE_CHECKING:
    from passby.protocol.price import Price

Kind = Literal[
    "text", "gtin", "names", "words", "part", "share", "moment", "length", "window", "place",
    "distance", "swap", "days",
]  # fmt: skip


class LotField(NamedTuple):
    """One field.

    Attributes:
        name: in JSON, and in an entry but for `carry_to`.
        kind: what it holds. "words" are one word each, "names" may have several. A "part" of the
            amount is 1 where nothing is said, a "share" none.
        option: of commands; "" where they read it in another way.
        column: of tables; schema.org's additional properties have the same names.
        label: before its value in a terminal.
    """

    name: str
    kind: Kind
    option: str = ""
    column: str = ""
    label: str = ""


FIELDS: Final = (
    LotField("category", "text", "", "category", label="category"),
    LotField("brand", "text", "brand", "brand", label="brand"),
    LotField("condition", "text", "condition", "condition", label="condition"),
    LotField("gtin", "gtin", "gtin", "gtin", label="GTIN"),
    LotField("fits", "names", "fits", "fits", label="fits"),
    LotField("minimum", "part", "minimum", "minimum", label="at least"),
    LotField("step", "part", "step", "step", label="in steps of"),
    LotField("per_person", "share", "per_person", "per_person", label="one person"),
    LotField("per_day", "share", "per_day", "per_day", label="in a day"),
    LotField("trusted_until_ms", "moment", "trusted_until", "trusted_until", label="for all from"),
    LotField("lent_s", "length", "lend", "lend", label="lent for"),
    LotField("carry_to", "place", "carry", "carry_to", label="goes to"),
    LotField("window", "window", "window", "window", label="when"),
    LotField("best_before_ms", "moment", "best_before", "best_before", label="best before"),
    LotField("needed_until_ms", "moment", "needed_by", "best_before", label="needed until"),
    LotField("until_ms", "moment", "until", "until", label="ends"),
    LotField("pay", "words", "pay", "pay", label="paid by"),
    LotField("swap", "swap", "swap", "swap"),
    LotField("margin_s", "days", "margin", "margin"),
    LotField("cell", "place", "place"),
    LotField("radius_m", "distance", "radius", "radius_m"),
    LotField("text", "text", "text", "text", label="text"),
)
"""All but name, amount and price, which are read and shown together."""
COLUMNS: Final = tuple(dict.fromkeys(field.column for field in FIELDS if field.column))
MOMENTS: Final = tuple(field.name for field in FIELDS if field.kind == "moment")


def terms_json(price: Price) -> dict[str, Any]:
    """Return a price in the form of the local API."""
    return {
        "minor": price.minor,
        "per_amount": price.per_amount,
        "currency": price.currency,
        **({"knots": [list(knot) for knot in price.knots]} if price.knots else {}),
    }
