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
from passby.node.features.imports.readers.column_headers import ColumnHeader, HeaderRow
from passby.node.features.imports.readers.column_mapping import Column, Layout, side_in
from passby.node.features.imports.readers.lot_draft import BadRow, LotDraft, ReadOptions
from passby.node.features.imports.readers.number_conventions import (
    TableConventions,
    bare_prices_in,
    has_dollars,
)
from passby.node.features.imports.readers.row_to_listing import RowReader
from passby.node.features.imports.readers.status_remarks import unmarked
from passby.node.parsing.ambiguity import AmbiguousInput, LocaleConventions
from passby.node.parsing.amounts import TypedAmount, show_amount
from passby.node.parsing.money_words import GIFTS
from passby.node.parsing.numbers import shown
from passby.node.parsing.offer_sentence import ONE, Sentence, read_sentence
from passby.node.parsing.prices import show_price
from passby.node.parsing.times import from_ms
from passby.node.parsing.word_table_loader import folded
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_FIELDS: Final = (
    "name", "amount", "price", "lend", "until", "window", "per_person", "side", "availability",
)  # fmt: skip
_TABLE_POINTS: Final = 2
"""Score of a header row with one exactly recognised header, enough to mark a file as a table."""
_SEPARATORS: Final = "\t;|"
_UNIFORM_SHARE: Final = 0.8
"""Fraction of lines that must have the same number of commas for a file to count as a table."""
_GIFTS: Final = frozenset(" ".join(folded(gift)) for gift in GIFTS)
_MONEY: Final = r"\s*(?:[€$£]|eur|euros?|chf|gbp|usd|pounds?|dollars?|fr)(?![^\W\d_])"
_NUMBER: Final = r"[0-9]+(?:[.,][0-9]{1,2})?"
_RANGE_START: Final = re.compile(
    rf"(?<![\w.,]){_NUMBER}(?:[-–]|\s+(?:bis|tot|to|à)\s+)(?={_NUMBER}{_MONEY})"
    rf"|(?<=[€$£]){_NUMBER}[-–](?={_NUMBER})",
    re.IGNORECASE,
)
"""Matches the lower bound of a price range, which is the least that the seller would accept."""
_EACH: Final = re.compile(r"(?:(?<!\w)(?:à|á|a|je)|@)\s*$")
"""Matches a trailing word that introduces a price per piece, like "à" in "12 jars à 2.50"."""
_CURRENCY: Final = re.compile(rf"[€$£]|[0-9,.-]{_MONEY}", re.IGNORECASE)
_TRAILING_NUMBER: Final = re.compile(rf"(?<![\w.,]){_NUMBER}$")


def is_list(lines: Sequence[str], heading: HeaderRow | None) -> bool:
    """Return whether a text file is a plain list rather than a table with columns.

    Args:
        lines: the first lines of the file.
        heading: the header row found when reading the file as a table, if any.
    """
    non_blank = [line.strip() for line in _numbers_to_dashes(lines) if line.strip()]
    if len(non_blank) < 2 or any(
        line.count(separator) for line in non_blank[:1] for separator in "\t|"
    ):
        return False
    if _holds_for_half(_has_bullet, non_blank):
        return True
    if heading is not None and heading.points >= _TABLE_POINTS:
        return False
    if any(
        sum(separator in line for line in non_blank) * 2 >= len(non_blank)
        for separator in _SEPARATORS
    ):
        return False
    (commas, line_count), *_ = Counter(line.count(",") for line in non_blank).most_common(1)
    return not commas or line_count < len(non_blank) * _UNIFORM_SHARE


def dollar_in(lines: Sequence[str], reading: ReadOptions) -> str | None:
    """Return the currency code that "$" stands for in a list, or None if it is ambiguous."""
    return bare_prices_in({"price": lines}, (), reading.currency).dollar


def read_list(
    lines: Sequence[str], reading: ReadOptions, constants: Mapping[str, str]
) -> Iterator[LotDraft | BadRow]:
    """Yield a listing or a bad row for each item line of a plain-text list.

    Section headings such as "Wanted" or "To give away" apply to the lines below them. Ticked items
    count as sold.

    Args:
        lines: all lines of the file.
        reading: the reference time, and defaults for values that the file does not state.
        constants: the default text of each field, for lines that do not specify it.
    """
    lines = _numbers_to_dashes(lines)
    titles = {field: ColumnHeader(field, ((field, 0),)) for field in _FIELDS}
    columns = {
        field: Column(index, titles[field], is_own=True) for index, field in enumerate(_FIELDS)
    }
    status_column = columns.pop("availability")
    layout = Layout(columns, (), len(_FIELDS), (status_column,))
    reader = RowReader(
        layout,
        TableConventions(LocaleConventions(".", None), LocaleConventions("."), frozenset()),
        reading,
        constants,
    )
    has_bullets = _holds_for_half(_has_bullet, lines)
    has_bare_prices = _ends_in_prices(lines)
    is_priced = "price" not in constants and _holds_for_half(_has_digits, lines)
    dollar = dollar_in(lines, reading)
    side, section_price, has_begun = "offer", "", False
    for number, line in enumerate(lines, 1):
        text, is_ticked = unmarked(line.strip())
        if not any(map(str.isalnum, text)):
            continue
        is_item = text != line.strip()
        is_title = not has_begun and (has_bullets or (is_priced and not _has_digits(text)))
        if not is_item and (text.endswith(":") or _is_section(text) or is_title):
            side, section_price = side_in(text) or "offer", "free" if _is_gift_phrase(text) else ""
            continue
        try:
            line_reading = reading._replace(currency=dollar) if has_dollars([text]) else reading
            sentence = _parse_line(text, line_reading, is_bare=has_bare_prices)
            if has_bullets and not is_item and sentence.price is None:
                raise UsageError(
                    _('"{text}" is not part of the list', text=shown(text)),
                    "to offer it, start the line with a dash",
                )
            cells = _to_cells(sentence, reading)
        except UsageError as error:
            yield BadRow(number, error.message, error.hint)
            continue
        has_begun = True
        cells["price"] = cells["price"] or section_price
        cells["side"], cells["availability"] = side, "sold" if is_ticked else ""
        yield reader.read(GridRow(number, [cells.get(field, "") for field in _FIELDS]))


def _is_section(text: str) -> bool:
    """Return whether a line is a section heading, such as "Wanted" or "To give away"."""
    return side_in(text) is not None or _is_gift_phrase(text)


def _is_gift_phrase(text: str) -> bool:
    return " ".join(folded(text)) in _GIFTS


def _holds_for_half(tells: Callable[[str], bool], lines: Iterable[str]) -> bool:
    """Return whether a predicate holds for at least half of the non-blank lines."""
    results = [tells(line.strip()) for line in lines if line.strip()]
    return sum(results) * 2 >= len(results)


def _numbers_to_dashes(lines: Sequence[str]) -> Sequence[str]:
    """Replace list numbers such as "1." with dashes, if at least half of the lines have one."""
    if not _holds_for_half(lambda line: _NUMBERED.match(line) is not None, lines):
        return lines
    return [_NUMBERED.sub("- ", line.strip()) for line in lines]


_NUMBERED: Final = re.compile(r"[0-9]{1,3}[.)]\s+")


def _has_bullet(line: str) -> bool:
    return unmarked(line)[0] != line


def _has_digits(line: str) -> bool:
    return any(map(str.isdecimal, line))


def _ends_in_prices(lines: Sequence[str]) -> bool:
    """Return whether at least half of the non-blank lines end in a bare number.

    Such numbers are then read as prices, provided that there is a default currency.
    """
    return _holds_for_half(lambda line: _TRAILING_NUMBER.search(line) is not None, lines)


def _parse_line(text: str, reading: ReadOptions, *, is_bare: bool) -> Sentence:
    normalised = text
    if is_bare and reading.currency and not _CURRENCY.search(text):
        normalised = _TRAILING_NUMBER.sub(
            lambda match: f"{match[0]} {reading.currency}", normalised
        )
    normalised = _RANGE_START.sub("", normalised)
    for __ in range(2):
        try:
            return _sentence(normalised, reading)
        except AmbiguousInput as error:
            preceding = normalised.casefold().partition(error.words.casefold())[0]
            if not _EACH.search(preceding) or not error.readings[0].startswith(error.words):
                raise
            normalised = error.answered(normalised, error.readings[0])
    return _sentence(normalised, reading)


def _sentence(text: str, reading: ReadOptions) -> Sentence:
    return read_sentence(
        text, reading.now_ms, reading.tz, reading.currency, reading.measure, reading.habits
    )


def _split_free_suffix(name: str) -> tuple[str, str]:
    """Split a suffix that means "free" from a name. Returns `(name, "free")` or `(name, "")`."""
    words = name.split()
    for word_count in (3, 2, 1):
        if len(words) > word_count and " ".join(words[-word_count:]).casefold() in GIFTS:
            return " ".join(words[:-word_count]).rstrip(" ,-–—:"), "free"
    return name, ""


def _to_cells(sentence: Sentence, reading: ReadOptions) -> dict[str, str]:
    """Convert a parsed line of a plain-text list to table cells, keyed by listing field."""

    def iso_time(at_ms: int) -> str:
        return from_ms(at_ms, reading.tz).isoformat(timespec="seconds")

    price, window, per_person = sentence.terms(), sentence.window, sentence.per_person
    name, gift = (sentence.name, "") if price else _split_free_suffix(sentence.name)
    return {
        "name": name,
        "amount": "" if sentence.amount == ONE else show_amount(TypedAmount(*sentence.amount)),
        "price": show_price(price, sentence.amount.unit, reading.now_ms) if price else gift,
        "lend": f"{max(1, sentence.lent_s // 60)} min" if sentence.lent_s else "",
        "until": iso_time(sentence.until_ms) if sentence.until_ms else "",
        "window": f"{iso_time(window.from_ms)}/{iso_time(window.until_ms)}" if window else "",
        "per_person": show_amount(TypedAmount(*per_person)) if per_person else "",
    }
