"""Finds sums of money in local notation within a sentence: "Rs 1,50,000", "1.5 lakh", "R500"."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from passby.node.parsing.ambiguity import AmbiguousInput
from passby.node.parsing.currency_words import is_currency_word
from passby.node.parsing.money_words import CENTS, FOR, SCALES
from passby.node.parsing.prices import UnclearCurrency, parse_money
from passby.protocol.errors import UsageError

_NUMBER: Final = r"\d+(?:[.,'’]\d+)*"
_WORD: Final = r"[^\W\d_]+|[^\w\s,;.()/-]"
_CANDIDATE: Final = re.compile(
    rf"(?:(?<!\w)(?P<before>[A-Z]{{1,2}}\$|{_WORD})\.?\s?)?(?<![\d.,])"
    rf"(?=(?P<number>{_NUMBER}(?:/-)?)(?P<after>\s?(?:{_WORD}))?(?P<last>\s?(?:{_WORD}))?)\d"
)
_CLAUSE_END: Final = re.compile(
    r"\s*(?:$|[,;\n/]|\.(?:\s|$))|\s(?:each|per|for|only)\b", re.IGNORECASE
)
_PRICE_CUE: Final = re.compile(rf"\b(?:{'|'.join(FOR)})\s$", re.IGNORECASE)


def local_sums(text: str, currency: str | None) -> Iterator[re.Match[str]]:
    """Yield each sum that ends a clause, and has a currency before it or a scale such as "lakh".

    `currency` is the home's currency. A scale of one letter needs a cue, as in "for 1.5k", because
    "4k" may be part of a name.
    """
    for candidate in _CANDIDATE.finditer(text):
        before, after, last = (
            (candidate[name] or "").strip() for name in ("before", "after", "last")
        )
        has_sign = (
            bool(before) and before.casefold() not in CENTS and is_currency_word(before, currency)
        )
        start = candidate.start() if has_sign else candidate.start("number")
        is_scaled = after.casefold() in SCALES and (
            has_sign
            or len(after) > 1
            or bool(_PRICE_CUE.search(text, 0, start))
            or is_currency_word(last or "-", currency)
        )
        ends = [candidate.end("number")] if has_sign else []
        if is_scaled:
            ends = [candidate.end(name) for name in ("last", "after") if candidate[name]]
        elif (
            after
            and not has_sign
            and not after.casefold().startswith("pound")
            and is_currency_word(after, currency)
        ):
            ends = [candidate.end("after")]
        for end in ends:
            if _CLAUSE_END.match(text, end) and _is_sum(text[start:end], currency):
                match = re.compile(re.escape(text[start:end])).match(text, start)
                assert match is not None
                yield match
                break


def _is_sum(text: str, currency: str | None) -> bool:
    try:
        parse_money(text, currency)
    except (AmbiguousInput, UnclearCurrency):
        return True  # the user will be asked
    except UsageError:
        return False
    return True
