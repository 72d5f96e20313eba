"""Reader for plain-text lists with one item per line, such as notes on a phone.

    For sale:                       To give away
    Desk, white - 40 euro           ☐ Box of comics
    2x stool €5 each                ☑ Cat basket

Each line is parsed as a sentence and converted to a table row for `RowReader`.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Final

from passby.node.features.imports.readers.cell_grid import GridRow
from passby.node.features.imports.readers.column_headers import Heading, Title
from passby.node.features.imports.readers.column_mapping import Column, Layout, side_in
from passby.node.features.imports.readers.lot_draft import BadRow, LotDraft, Reading
from passby.node.features.imports.readers.number_conventions import (
    TableHabits,
    bare_prices_in,
    has_dollars,
)
from passby.node.features.imports.readers.rows import RowReader
from passby.node.features.imports.readers.status_remarks import unmarked
from passby.node.parsing.ambiguity import Habits, TwoReadings
from passby.node.parsing.amounts import TypedAmount, show_amount
from passby.node.parsing.money_words import GIFTS
from passby.node.parsing.numbers import shown
from passby.node.parsing.offer_sentence import ONE, Sentence, read_sentence
from passby.node.parsing.prices import show_price
from passby.node.parsing.table_loader import folded
from passby.node.parsing.times import from_ms
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_FIELDS: Final = (
    "name", "amount", "price", "lend", "until", "window", "per_person", "side", "availability",
)  # fmt: skip
_KNOWN: Final = 2
"""Score of a header row with one exactly recognised header, enough to mark a file as a table."""
_PARTING: Final = "\t;|"
_EVEN: Final = 0.8
"""Fraction of lines that must have the same number of commas for a file to count as a table."""
_GIFTS: Final = frozenset(" ".join(folded(gift)) for gift in GIFTS)
_MONEY: Final = r"\s*(?:[€$£]|eur|euros?|chf|gbp|usd|pounds?|dollars?|fr)(?![^\W\d_])"
_NUMBER: Final = r"[0-9]+(?:[.,][0-9]{1,2})?"
_LOWER: Final = re.compile(
    rf"(?<![\w.,]){_NUMBER}(?:[-–]|\s+(?:bis|tot|to|à)\s+)(?={_NUMBER}{_MONEY})"
    rf"|(?<=[€$£]){_NUMBER}[-–](?={_NUMBER})",
    re.IGNORECASE,
)
"""Matches the lower bound of a price range, which is the least that the seller would accept."""
_EACH: Final = re.compile(r"(?:(?<!\w)(?:à|á|a|je)|@)\s*$")
"""Matches a trailing word that introduces a price per piece, like "à" in "12 jars à 2.50"."""
_SIGN: Final = re.compile(rf"[€$£]|[0-9,.-]{_MONEY}", re.IGNORECASE)
_LAST: Final = re.compile(rf"(?<![\w.,]){_NUMBER}$")


def is_list(lines: Sequence[str], heading: Heading | None) -> bool:
    """Return whether a text file is a plain list rather than a table with columns.

    Args:
        lines: the first lines of the file.
        heading: the header row found when reading the file as a table, if any.
    """
    filled = [line.strip() for line in _unnumbered(lines) if line.strip()]
    if len(filled) < 2 or any(line.count(sign) for line in filled[:1] for sign in "\t|"):
        return False
    if _most(_is_marked, filled):
        return True
    if heading is not None and heading.points >= _KNOWN:
        return False
    if any(sum(sign in line for line in filled) * 2 >= len(filled) for sign in _PARTING):
        return False
    (commas, same), *_ = Counter(line.count(",") for line in filled).most_common(1)
    return not commas or same < len(filled) * _EVEN


def dollar_in(lines: Sequence[str], reading: Reading) -> str | None:
    """Return the currency code that "$" stands for in a list, or None if it is ambiguous."""
    return bare_prices_in({"price": lines}, (), reading.currency).dollar


def read_list(
    lines: Sequence[str], reading: Reading, constants: Mapping[str, str]
) -> Iterator[LotDraft | BadRow]:
    """Yield a listing or a bad row for each item line of a plain-text list.

    Section headings such as "Wanted" or "To give away" apply to the lines below them. Ticked items
    count as sold.

    Args:
        lines: all lines of the file.
        reading: the reference time, and defaults for values that the file does not state.
        constants: the default text of each field, for lines that do not specify it.
    """
    lines = _unnumbered(lines)
    titles = {field: Title(field, ((field, 0),)) for field in _FIELDS}
    columns = {
        field: Column(place, titles[field], is_own=True) for place, field in enumerate(_FIELDS)
    }
    state = columns.pop("availability")
    layout = Layout(columns, (), len(_FIELDS), (state,))
    reader = RowReader(
        layout, TableHabits(Habits(".", None), Habits("."), frozenset()), reading, constants
    )
    is_marked = _most(_is_marked, lines)
    is_bare = _ends_in_prices(lines)
    is_priced = "price" not in constants and _most(_has_digits, lines)
    dollar = dollar_in(lines, reading)
    side, gift, has_begun = "offer", "", False
    for number, line in enumerate(lines, 1):
        text, is_ticked = unmarked(line.strip())
        if not any(map(str.isalnum, text)):
            continue
        is_item = text != line.strip()
        is_title = not has_begun and (is_marked or (is_priced and not _has_digits(text)))
        if not is_item and (text.endswith(":") or _is_section(text) or is_title):
            side, gift = side_in(text) or "offer", "free" if _gives(text) else ""
            continue
        try:
            known = reading._replace(currency=dollar) if has_dollars([text]) else reading
            said = _said(text, known, is_bare=is_bare)
            if is_marked and not is_item and said.price is None:
                raise UsageError(
                    _('"{text}" stands outside the list', text=shown(text)),
                    "put a dash before it if you offer it",
                )
            cells = _cells(said, reading)
        except UsageError as error:
            yield BadRow(number, error.message, error.hint)
            continue
        has_begun = True
        cells["price"] = cells["price"] or gift
        cells["side"], cells["availability"] = side, "sold" if is_ticked else ""
        yield reader.read(GridRow(number, [cells.get(field, "") for field in _FIELDS]))


def _is_section(text: str) -> bool:
    """Return whether a line is a section heading, such as "Wanted" or "To give away"."""
    return side_in(text) is not None or _gives(text)


def _gives(text: str) -> bool:
    return " ".join(folded(text)) in _GIFTS


def _most(tells: Callable[[str], bool], lines: Iterable[str]) -> bool:
    """Return whether a predicate holds for at least half of the non-blank lines."""
    found = [tells(line.strip()) for line in lines if line.strip()]
    return sum(found) * 2 >= len(found)


def _unnumbered(lines: Sequence[str]) -> Sequence[str]:
    """Replace list numbers such as "1." with dashes, if at least half of the lines have one."""
    if not _most(lambda line: _NUMBERED.match(line) is not None, lines):
        return lines
    return [_NUMBERED.sub("- ", line.strip()) for line in lines]


_NUMBERED: Final = re.compile(r"[0-9]{1,3}[.)]\s+")


def _is_marked(line: str) -> bool:
    return unmarked(line)[0] != line


def _has_digits(line: str) -> bool:
    return any(map(str.isdecimal, line))


def _ends_in_prices(lines: Sequence[str]) -> bool:
    """Return whether most lines end in a bare number, which is then read as a price."""
    return _most(lambda line: _LAST.search(line) is not None, lines)


def _said(text: str, reading: Reading, *, is_bare: bool) -> Sentence:
    plain = text
    if is_bare and reading.currency and not _SIGN.search(text):
        plain = _LAST.sub(lambda found: f"{found[0]} {reading.currency}", plain)
    plain = _LOWER.sub("", plain)
    for __ in range(2):
        try:
            return _sentence(plain, reading)
        except TwoReadings as error:
            before = plain.casefold().partition(error.words.casefold())[0]
            if not _EACH.search(before) or not error.readings[0].startswith(error.words):
                raise
            plain = error.answered(plain, error.readings[0])
    return _sentence(plain, reading)


def _sentence(text: str, reading: Reading) -> Sentence:
    return read_sentence(
        text, reading.now_ms, reading.tz, reading.currency, reading.measure, reading.habits
    )


def _given(name: str) -> tuple[str, str]:
    """Split a suffix that means "free" from a name. Returns `(name, "free")` or `(name, "")`."""
    words = name.split()
    for size in (3, 2, 1):
        if len(words) > size and " ".join(words[-size:]).casefold() in GIFTS:
            return " ".join(words[:-size]).rstrip(" ,-–—:"), "free"
    return name, ""


def _cells(said: Sentence, reading: Reading) -> dict[str, str]:
    """Convert a parsed sentence to the text cells of a table row, keyed by field."""

    def written(at_ms: int) -> str:
        return from_ms(at_ms, reading.tz).isoformat(timespec="seconds")

    price, window, person = said.terms(), said.window, said.per_person
    name, gift = (said.name, "") if price else _given(said.name)
    return {
        "name": name,
        "amount": "" if said.amount == ONE else show_amount(TypedAmount(*said.amount)),
        "price": show_price(price, said.amount.unit, reading.now_ms) if price else gift,
        "lend": f"{max(1, said.lent_s // 60)} min" if said.lent_s else "",
        "until": written(said.until_ms) if said.until_ms else "",
        "window": f"{written(window.from_ms)}/{written(window.until_ms)}" if window else "",
        "per_person": show_amount(TypedAmount(*person)) if person else "",
    }
