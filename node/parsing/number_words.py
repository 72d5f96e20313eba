"""Rewrites numbers of several words as digits, so that no parser can read only a part of one."""

from __future__ import annotations

import re
from typing import Final

from passby.node.parsing.ambiguity import AmbiguousInput
from passby.node.parsing.amount_words import NUMBERS
from passby.node.parsing.money_words import CENTS, CURRENCIES, FOR, UNSURE
from passby.node.parsing.shelf_life import quotes_masked

_HUNDRED: Final = 100
_THOUSAND: Final = 1000
_VALUES: Final = (
    {word: int(value) for word, value in NUMBERS.items() if value.denominator == 1}
    | dict.fromkeys(("thousand", "tausend", "duizend"), _THOUSAND)
    | {"dreißig": 30}
)
_PART: Final = "|".join(sorted(_VALUES, key=len, reverse=True))
_SCALE: Final = "|".join(word for word, value in _VALUES.items() if value >= _HUNDRED)
_COMPOUND: Final = rf"(?:{_PART})(?:(?:und|en|ën|-)?(?:{_PART})){{0,8}}"
_RUN: Final = re.compile(
    rf"(?<![\w.,'’-])(?:[0-9]{{1,3}} (?={_SCALE}))?(?!(?:an?|eine[mnrs]?|une?) (?!{_SCALE}))"
    rf"{_COMPOUND}(?: (?:and |und )?(?!an? ){_COMPOUND}){{0,8}}(?![\w'’-])",
    re.IGNORECASE,
)
_TOKEN: Final = re.compile(rf"[0-9]+|und|{_PART}|ën|en", re.IGNORECASE)
_UNIT: Final = "|".join(map(re.escape, sorted(CURRENCIES.keys() - UNSURE)))
_MONEY_AFTER: Final = re.compile(
    rf" ?(?:{_UNIT}|{'|'.join(sorted(CENTS.keys() - UNSURE))}|eur)(?!\w)", re.IGNORECASE
)
_CUE: Final = rf"\b(?:{'|'.join(sorted(FOR))}) "
_CUE_BEFORE: Final = re.compile(rf"(?:{_CUE}|[,;] )$", re.IGNORECASE)
_END: Final = r"(?=$|[,;.!]| (?:each|per|pro|an?|das|ono|vb)\b)"
_SPACED_THOUSANDS: Final = re.compile(
    rf"(?:{_CUE}|[€$£] ?)(?P<number>[1-9][0-9]{{0,2}}(?: [0-9]{{3}})+)"
    rf"(?:{_END}|(?={_MONEY_AFTER.pattern}))",
    re.IGNORECASE,
)
_SPOKEN_CENTS: Final = re.compile(
    rf"(?<![\w.,-])(?P<whole>[0-9]+|{_PART}) (?:and a half (?P<halved>euros?|dollars?)\b"
    rf"|(?P<unit>euros?|dollars?|franken) (?P<cents>{_COMPOUND}(?: (?!an? )(?:{_PART}))?){_END})",
    re.IGNORECASE,
)
_RANGE: Final = re.compile(
    rf"\b(between|zwischen) (?!{_SCALE})({_PART}) (and|und) (?!an? )({_PART})"
    rf"(?![\w-]| (?:{_PART})\b)"
)


def with_numbers_in_digits(text: str) -> str:
    """Rewrite "one hundred and twenty", "zweihundert", "two euro fifty" and "for 1 200".

    Simple number words, text in double quotes and names such as "Twenty One Pilots" are unchanged.

    Raises:
        AmbiguousInput: a price such as "three fifty" may be 3.50 or 350.
    """
    for pattern, rewrite in (
        (_SPACED_THOUSANDS, _without_spaces),
        (_RANGE, _range_in_digits),
        (_RUN, _in_digits),
        (_SPOKEN_CENTS, _with_decimals),
    ):
        for match in reversed(list(pattern.finditer(quotes_masked(text)))):
            text = text[: match.start()] + rewrite(match) + text[match.end() :]
    return text


def _without_spaces(match: re.Match[str]) -> str:
    return match[0].replace(match["number"], match["number"].replace(" ", ""))


def _range_in_digits(match: re.Match[str]) -> str:
    return f"{match[1]} {_VALUES[match[2]]} {match[3]} {_VALUES[match[4]]}"


def _with_decimals(match: re.Match[str]) -> str:
    whole, cents = _value(match["whole"]), _value(match["cents"] or "fifty")
    if whole is None or cents is None or not 10 <= cents < _HUNDRED:
        return match[0]
    return f"{whole}.{cents:02} {match['unit'] or match['halved']}"


def _in_digits(match: re.Match[str]) -> str:
    run, text = match[0], match.string
    first, __, rest = run.partition(" ")
    is_money = _MONEY_AFTER.match(text, match.end()) is not None
    is_price = is_money or bool(
        _CUE_BEFORE.search(text, 0, match.start()) and re.match(_END, text[match.end() :])
    )
    value = _value(run)
    if value is None:
        whole, cents = _value(first), _value(rest)
        is_pair = first.islower() and not rest.startswith(("and ", "und "))
        if is_price and is_pair and whole and cents and 10 <= cents < _HUNDRED:
            raise AmbiguousInput(run, (f"{whole}.{cents}", f"{whole}{cents}"))
        return run
    is_simple = run.casefold() in _VALUES and not (is_money and ("-" in run or value > _HUNDRED))
    is_name = run[1:] != run[1:].lower()
    is_compound = not rest and re.search(rf"(?i){_SCALE}|und|en\w+tig|-", run) is not None
    if is_simple or (is_name and not is_money) or not (rest or is_compound):
        return run
    return str(value)


def _value(words: str) -> int | None:
    """Return the value of a spelled number, or None if its parts do not form one number."""
    if re.search(r"(?i)(?<!hundred)(?<!thousand) and |(?<!hundert)(?<!tausend) und ", words):
        return None  # "between twenty and five"
    total = group = 0
    is_inverted = False  # "einundzwanzig" has the units before the tens
    for token in _TOKEN.findall(re.sub(r"(?i)\band\b", "", words)):
        value = int(token) if token.isdecimal() else _VALUES.get(token.casefold())
        if value is None:
            is_inverted = True
            continue
        below = group % _HUNDRED
        if value == _THOUSAND and not total:
            total, group = (group or 1) * _THOUSAND, 0
        elif value == _HUNDRED and group < _HUNDRED:
            group = (group or 1) * _HUNDRED
        elif not group or (
            value < _HUNDRED
            and (
                not below
                or (below >= 20 and not below % 10 and value < 10)
                or (is_inverted and below < 10 and value >= 20 and not value % 10)
            )
        ):
            group += value
        else:
            return None
        is_inverted = False
    return total + group or None
