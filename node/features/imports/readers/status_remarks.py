"""Detection of informal status remarks in cells, such as "reserved", "2 left" or a tick."""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Final

from passby.node.features.imports.readers.column_headers import SOLD, TAKEN
from passby.node.parsing.word_table_loader import folded
from passby.node.parsing.word_table_loader import folded_words as words

_FILLERS: Final = words("""
    already schon bereits leider al reeds helaas deja malheureusement ya lamentablemente sorry
    unfortunately is ist sind are
""")
"""Filler words that may precede a status word, as in "already sold"."""
_STATUS_PREPOSITIONS: Final = words("""
    to until till since via an bis durch seit am aan tot door sinds op jusqu hasta desde
""")
"""Words after "sold" or "reserved" that introduce a buyer or a date, as in "sold to Anna".

Other continuations, such as "sold in pairs", do not describe a status.
"""
_RESERVED_PREPOSITIONS: Final = words("for fur voor pour para a par by")
"""Words that indicate a status only after "reserved". "Sold by weight" is still available."""
_SOLD_TO_OR_ON: Final = re.compile(
    r"\b(?i:vend(?:ue?|id[oa])s?|sold)\s+"
    r"(?:[aàAÀ]\s+(?:M[\s.]|MME\b|(?!L[ae]\b)[A-ZÀ-Ý][a-zß-ÿ]|(?:une?|una|m[ai]|mon)\s)"
    r"|(?i:le|el|on)\s+[0-9]{1,2}[ ./-]\w)"
)
"""Matches "sold" followed by a person or a date, where the preposition alone is ambiguous.

"vendu à Mme Petit" is a status, but "vendu à la pièce" describes how the item is sold.
"""
_RESERVED_PREFIXES: Final = ("reserv", "gereserv", "vergeb", "weg")
_CLAUSE_END: Final = re.compile(r"[-–—:,;(/!.]")
_REMARK_IN_NAME: Final = re.compile(
    r"[(\[]([^()\[\]]+)[)\]]\s*$|\s[-–—]\s*([^-–—]+)$|,\s*([^,]+)$"
    r"|^([^\W\d_a-zß-ÿ]{4,})\s*[-–—:!]|^([^\W\d_]{4,})\s*[:!]\s"
)
"""Matches a possible remark within a name, as in "Sledge (reserved)" or "SOLD: sledge"."""
_COUNT_LEFT: Final = re.compile(
    r"(?:nog|noch(?: nur)?|only|just|nur(?: noch)?|still|encore|plus que|il(?: en)? reste|reste"
    r"|quedan?|s[oó]lo quedan?|alleen nog|slechts)\s+(?:maar\s+)?([0-9]+)"
    r"(?:\s+(?:left|over|da|übrig|verfügbar|beschikbaar|available|pcs?|stuks?|stück|pi[eè]ces?))*"
    r"|([0-9]+)\s+(?:stuks?\s+|stück\s+|pcs?\s+)?(?:left|over|übrig|remaining|restante?s?)",
    re.IGNORECASE,
)
_BULLET: Final = re.compile(
    r"\s*(?:[-–—*•‣▪·+]\s+)?(?:(\[[xX✓✔]\]|[☑☒✅✓✔])|\[\s?\]|[☐□◻⬜])\s*|\s*[-–—*•‣▪·]\s+"
)
"""Matches the bullet or checkbox at the start of a list item. Group 1 captures a tick."""


@lru_cache(maxsize=4096)
def is_taken_remark(cell: str) -> bool:
    """Return whether a remark marks an item as sold or reserved, as in "reserved (Tom)"."""
    if not cell:
        return False
    if "".join(folded(cell)) in SOLD:
        return True
    tokens = folded(_CLAUSE_END.split(cell.strip(" .!()[]*-–—"), maxsplit=1)[0])
    while tokens and tokens[0] in _FILLERS:
        tokens = tokens[1:]
    if "".join(tokens) in SOLD:
        return True
    if not tokens or tokens[0] not in TAKEN or (tokens[0] == "reserve" and "é" not in cell.lower()):
        return False  # "reserve" without an accent may describe a wine
    if len(tokens) == 1 or tokens[1] in _STATUS_PREPOSITIONS or _SOLD_TO_OR_ON.search(cell):
        return True
    return tokens[1] in _RESERVED_PREPOSITIONS and tokens[0].startswith(_RESERVED_PREFIXES)


def without_remark(name: str) -> tuple[str, bool]:
    """Strip a "sold" or "reserved" remark from a product name. Returns `(name, had_remark)`.

    Without the remark, the name matches the listing from an earlier import, so that this import can
    close it.
    """
    match = _REMARK_IN_NAME.search(name)
    if match is None or not is_taken_remark(next(filter(None, match.groups()))):
        return name, False
    return (name[: match.start()] + name[match.end() :]).strip(), True


def without_count(name: str) -> tuple[str, int | None]:
    """Split a stock remark from a name: "Chair (2 left)" gives `("Chair", 2)`.

    The count is None if there is no such remark.
    """
    match = _REMARK_IN_NAME.search(name)
    count = left_in(next(filter(None, match.groups()))) if match else None
    if match is None or count is None:
        return name, None
    return (name[: match.start()] + name[match.end() :]).strip(), count


_MONEY: Final = re.compile(
    r".*[0-9][\s.,€$£\-–]*(?:eur|euros?|chf|gbp|usd)?(?![^\W\d_])", re.IGNORECASE
)


def priced_taken(price: str) -> bool:
    """Return whether a price is followed by a sold or reserved remark: "40 € (reserved)"."""
    match = _MONEY.match(price)
    return match is not None and is_taken_remark(price[match.end() :])


def asks_for_whom(title: str) -> bool:
    """Return whether a header introduces the name of a buyer, as in "Reserved for"."""
    return len(folded(title)) > 1 and is_taken_remark(title)


@lru_cache(maxsize=4096)
def left_in(cell: str) -> int | None:
    """Return the remaining stock stated in a remark such as "only 2 left", or None.

    Other languages are recognised too, such as Dutch "nog 1" (1 left).
    """
    match = _COUNT_LEFT.fullmatch(cell.strip(" .!()"))
    return int(match[1] or match[2]) if match else None


def unmarked(name: str) -> tuple[str, bool]:
    """Strip a leading bullet or checkbox from a name, and return `(name, is_ticked)`."""
    match = _BULLET.match(name)
    if match is None or match.end() == len(name):
        return name, False
    return name[match.end() :], match[1] is not None
