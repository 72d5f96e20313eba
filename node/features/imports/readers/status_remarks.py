"""What people note beside a thing, in whatever column: it is reserved, one is left, it is done."""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Final

from passby.node.features.imports.readers.column_headers import SOLD, TAKEN
from passby.node.parsing.table_loader import folded
from passby.node.parsing.table_loader import folded_words as words

_FIRST: Final = words("""
    already schon bereits leider al reeds helaas deja malheureusement ya lamentablemente sorry
    unfortunately is ist sind are
""")
"""What may stand before such a word."""
_TO: Final = words("""
    to until till since via an bis durch seit am aan tot door sinds op jusqu hasta desde
""")
"""What may follow it: to whom, or until when. "Sold in pairs" tells something else."""
_FOR: Final = words("for fur voor pour para a par by")
"""What may follow only "reserved": what is sold "by weight" is there."""
_WHOM_OR_WHEN: Final = re.compile(
    r"\b(?i:vend(?:ue?|id[oa])s?|sold)\s+"
    r"(?:[aàAÀ]\s+(?:M[\s.]|MME\b|(?!L[ae]\b)[A-ZÀ-Ý][a-zß-ÿ]|(?:une?|una|m[ai]|mon)\s)"
    r"|(?i:le|el|on)\s+[0-9]{1,2}[ ./-]\w)"
)
"""Behind words that tell how a thing is sold, too: "vendu à Mme Petit", but "vendu à la pièce"."""
_ASIDE: Final = ("reserv", "gereserv", "vergeb", "weg")
_END: Final = re.compile(r"[-–—:,;(/!.]")
_IN_NAME: Final = re.compile(
    r"[(\[]([^()\[\]]+)[)\]]\s*$|\s[-–—]\s*([^-–—]+)$|,\s*([^,]+)$"
    r"|^([^\W\d_a-zß-ÿ]{4,})\s*[-–—:!]|^([^\W\d_]{4,})\s*[:!]\s"
)
"""Where a name holds a remark: "Sledge (reserved)", "SOLD: sledge"."""
_LEFT: Final = re.compile(
    r"(?:nog|noch(?: nur)?|only|just|nur(?: noch)?|still|encore|plus que|il(?: en)? reste|reste"
    r"|quedan?|s[oó]lo quedan?|alleen nog|slechts)\s+(?:maar\s+)?([0-9]+)"
    r"(?:\s+(?:left|over|da|übrig|verfügbar|beschikbaar|available|pcs?|stuks?|stück|pi[eè]ces?))*"
    r"|([0-9]+)\s+(?:stuks?\s+|stück\s+|pcs?\s+)?(?:left|over|übrig|remaining|restante?s?)",
    re.IGNORECASE,
)
_MARK: Final = re.compile(
    r"\s*(?:[-–—*•‣▪·+]\s+)?(?:(\[[xX✓✔]\]|[☑☒✅✓✔])|\[\s?\]|[☐□◻⬜])\s*|\s*[-–—*•‣▪·]\s+"
)
"""What stands before each line of a list: a dash, or a box, which may be ticked."""


@lru_cache(maxsize=4096)
def says_taken(cell: str) -> bool:
    """Tell whether a remark says that a thing is sold or set aside: "reserved (Tom)"."""
    if not cell:
        return False
    if "".join(folded(cell)) in SOLD:
        return True
    found = folded(_END.split(cell.strip(" .!()[]*-–—"), maxsplit=1)[0])
    while found and found[0] in _FIRST:
        found = found[1:]
    if "".join(found) in SOLD:
        return True
    if not found or found[0] not in TAKEN or (found[0] == "reserve" and "é" not in cell.lower()):
        return False  # a wine may be a reserve
    if len(found) == 1 or found[1] in _TO or _WHOM_OR_WHEN.search(cell):
        return True
    return found[1] in _FOR and found[0].startswith(_ASIDE)


def without_remark(name: str) -> tuple[str, bool]:
    """Return a name without the remark that the thing is sold or set aside, and whether it has one.

    So it ends what the name alone has listed before.
    """
    found = _IN_NAME.search(name)
    if found is None or not says_taken(next(filter(None, found.groups()))):
        return name, False
    return (name[: found.start()] + name[found.end() :]).strip(), True


def without_count(name: str) -> tuple[str, int | None]:
    """Return a name without the remark how many are left, and that number: "Chair (2 left)"."""
    found = _IN_NAME.search(name)
    left = left_in(next(filter(None, found.groups()))) if found else None
    if found is None or left is None:
        return name, None
    return (name[: found.start()] + name[found.end() :]).strip(), left


_MONEY: Final = re.compile(
    r".*[0-9][\s.,€$£\-–]*(?:eur|euros?|chf|gbp|usd)?(?![^\W\d_])", re.IGNORECASE
)


def priced_taken(price: str) -> bool:
    """Tell whether a remark behind a price says that the thing is sold: "40 € (reserved)"."""
    found = _MONEY.match(price)
    return found is not None and says_taken(price[found.end() :])


def asks_for_whom(title: str) -> bool:
    """Tell whether a column names who gets a thing: "Reserved for"."""
    return len(folded(title)) > 1 and says_taken(title)


@lru_cache(maxsize=4096)
def left_in(cell: str) -> int | None:
    """Return how many are left, where a remark says it: "only 2 left", "nog 1"."""
    found = _LEFT.fullmatch(cell.strip(" .!()"))
    return int(found[1] or found[2]) if found else None


def unmarked(name: str) -> tuple[str, bool]:
    """Return a name without the mark of a list before it, and whether that is a tick."""
    found = _MARK.match(name)
    if found is None or found.end() == len(name):
        return name, False
    return name[found.end() :], found[1] is not None
