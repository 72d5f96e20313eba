"""The settings that a new data directory takes from the country in which it is located."""

from __future__ import annotations

from typing import Final

_MEASURES: Final = {"US": "us", "LR": "us", "GB": "imperial", "MM": "imperial"}
"""The countries that are not simply metric, from CLDR's `measurementData`, which Babel omits."""

_NEWER_THAN_CLDR: Final = {"BG": "EUR"}
"""Currency changes after CLDR 47, the version in Babel 2.18. Bulgaria adopted the euro in 2026."""


def country_of(cell: str) -> str | None:
    """Return the ISO 3166 code of the country of the town nearest to an H3 cell, or None at sea."""
    from passby.geo.cells import centre_of, parse_cell
    from passby.geo.places.reverse_geocode import nearest_place

    town = nearest_place(centre_of(parse_cell(cell)))
    return town.country if town else None


def currency_of(country: str) -> str | None:
    """Return the currency of a country, or None if it has none. Of several, it prefers its own."""
    from babel import core  # importing `babel.core` first can deadlock with another thread

    codes: list[str] = [
        code
        for code, _start, end, is_tender in core.get_global("territory_currencies").get(country, ())
        if is_tender and end is None
    ]
    codes.sort(key=lambda code: not code.startswith(country))
    return _NEWER_THAN_CLDR.get(country) or next(iter(codes), None)


def with_country_defaults(fields: dict[str, object]) -> dict[str, object]:
    """Add `country`, `currency` and `measure` to the settings of a new node, unless they are set.

    The country is the one in `fields`, or else that of the `cell`.
    """
    country = str(fields.get("country") or country_of(str(fields["cell"])) or "")
    defaults = {
        "country": country,
        "currency": currency_of(country),
        "measure": _MEASURES.get(country),
    }
    return {key: value for key, value in defaults.items() if value} | fields
