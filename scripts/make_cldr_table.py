"""Write `node/parsing/_cldr.txt`. Run this after upgrading Babel or adding a language."""

from __future__ import annotations

import json
from typing import Final

from babel import Locale

from passby.node.parsing import _cldr

LANGUAGES: Final = ("en", "de")


def table() -> str:
    """Return the table for `LANGUAGES` in every country. Locales with equal data share a line."""
    countries = sorted(code for code in Locale("en").territories if code.isalpha())
    keys_by_data: dict[str, list[str]] = {}
    for language in LANGUAGES:
        for country in (None, *countries):
            data = json.dumps(_cldr.from_babel(language, country), separators=(",", ":"))
            keys_by_data.setdefault(data, []).append(_cldr.key(language, country))
    return "".join(f"{' '.join(keys)}\t{data}\n" for data, keys in keys_by_data.items())


if __name__ == "__main__":
    _cldr.TABLE.write_text(table(), "utf-8")
