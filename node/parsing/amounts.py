"""Parse and format quantities: "half a litre" is 500 ml, and "3 jars" is three pieces.

The input is tokenised and parsed as a sequence of numbers with units. Each number stays an exact
fraction until it is rounded once, to whole base units (millilitres, grams, pieces, ...).

The CLI uses this module to parse its arguments, so it must be quick to import.
"""

from __future__ import annotations

import re
import unicodedata
from fractions import Fraction
from typing import Final, NamedTuple, assert_never

from passby.node.parsing.ambiguity import Mark
from passby.node.parsing.amount_words import (
    AND,
    CONTAINERS,
    JOINING,
    NUMBERS,
    OF,
    ONES,
    OTHER_MEASURES,
    PART_WORDS,
    PARTS,
)
from passby.node.parsing.limits import TYPED_MAX
from passby.node.parsing.numbers import DIGITS, ascii_digits, parse_number, shown
from passby.node.parsing.unit_table import (
    REGIONAL_UNITS,
    UNITS,
    DisplayQuantity,
    display_quantity,
    is_unit,
    join_unit_phrases,
)
from passby.node.parsing.unit_table import Measure as Measure  # noqa: PLC0414 - public re-export
from passby.protocol.customary_units import nearest, size_of
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import AMOUNT_MAX
from passby.protocol.units import (
    LENGTH_UNITS,
    MM_PER_METRE,
    SYMBOL,
    TO_BASE,
    Unit,
    rescale,
    to_base,
)


class TypedAmount(NamedTuple):
    """A quantity as a whole number of base units, such as 500 millilitres or 3 pieces."""

    value: int
    unit: Unit


class Counted(TypedAmount):
    """A number of pieces that remembers its wording, such as "3 jars" or "half a bottle".

    It compares equal to the plain `TypedAmount`. A fraction of a container counts as one piece.
    """

    words: str = ""

    @classmethod
    def of(cls, value: int, words: str) -> Counted:
        """Return an amount of `value` pieces that is displayed as the text `words`."""
        amount = cls(value, Unit.PIECE)
        amount.words = words
        return amount


class Measured(TypedAmount):
    """A weight, volume or length that remembers its typed unit and its size before rounding.

    It compares equal to the plain `TypedAmount`. `code` is the UN/CEFACT code of the (first) typed
    unit, and `exact` is in base units.
    """

    code: str = ""
    exact: Fraction = Fraction(0)

    @classmethod
    def of(cls, exact: Fraction, unit: Unit, code: str) -> Measured:
        """Return `exact` base units, rounded to the nearest one."""
        amount = cls(nearest(exact), unit)
        amount.code, amount.exact = code, exact
        return amount


class AmbiguousMeasure(UsageError):  # noqa: N818 - more a question to the user than an error
    """Raised for a unit such as "pint" whose size differs between the US and Britain."""

    def __init__(self, word: str, us_ml: int, imperial_ml: int) -> None:
        super().__init__(
            _(
                'a "{word}" is {us_ml} ml in the US and {imperial_ml} ml in Britain',
                word=word,
                us_ml=us_ml,
                imperial_ml=imperial_ml,
            ),
            "say which with --measure us or --measure imperial, or write millilitres",
        )
        self.word = word
        self.sizes: dict[Measure, int] = {"us": us_ml, "imperial": imperial_ml}


UNDERSTOOD: Final = (
    "ml, cl, dl, l, g, kg, piece, dozen, pair, min, hour, day, seat, mm, cm, m, km, "
    "oz, lb, fl oz, pint, quart, gallon, in, ft or yd"
)
"""The list of supported units that is shown in the error hint for an unknown unit."""

_MULTIPLICATION_SIGNS: Final = frozenset("x×*")
_VULGAR_FRACTIONS: Final = "½⅓⅔¼¾⅛⅜⅝⅞"
_TOKEN: Final = re.compile(
    rf"[\s,]*({DIGITS}|[{_VULGAR_FRACTIONS}/⁄×*]|m[3³](?![0-9])|[A-Z][0-9]{{2}}(?![0-9A-Za-z])"
    r"|[^\W\d_]+)['’.]?"
)
_WIDE_LETTERS: Final = re.compile("[\uff21-\uff5a\u3300-\u33ff]")
"""Matches full-width Latin letters and the CJK signs for units, such as the one for kg."""
_PHRASES: Final = (
    (re.compile(r"(?<![^\W_])d['’]", re.IGNORECASE), " de "),
    (re.compile(r"(?<![a-z])quarts? (?=\s*de )", re.IGNORECASE), "quarter "),
    (re.compile(r"(?<=[0-9])-(?=[0-9]/[0-9])"), " "),  # "1-1/2"
    (re.compile(r"(?<=[0-9])['’\u2032]\s?([0-9]{1,2})(?:[\"”\u2033]|''|$)"), r" ft \1 inch"),
    (re.compile(rf"(?<=[0-9{_VULGAR_FRACTIONS}])(?:[\"”\u2033]|\s?in\.?\s*$)"), " inch"),
    (re.compile(r"(?<=[0-9])\s?st\.?(?=\s?[0-9]+\s?(?:lbs?|pounds?)\b)"), " stone "),
)
_FORMAT_HINT: Final = 'write it like "473 ml", "half a litre" or "3 pieces"'


def parse_amount(
    text: str, measure: Measure | None = None, mark: Mark | None = None
) -> TypedAmount:
    """Parse a quantity such as "half a litre" into a whole number of base units.

    Accepts forms such as "473 ml", "1/2 l", "half a quart", "a dozen eggs", "1 lb 4 oz", "2x6", "3
    jars", "zwei Gläser" and "2 LTR". A bare number means pieces. Named pieces are returned as
    `Counted`, and weights, volumes and lengths as `Measured`. Minutes are rounded down, and other
    units to the nearest base unit. Whole metres that were typed as m or km are in metres, and any
    other length is in millimetres. "oz" is a weight (see `converted`).

    `measure` selects US or imperial volumes, and `mark` is the decimal separator.

    Raises:
        AmbiguousMeasure: the unit is quarts, pints, gallons or fluid ounces, and `measure` is None.
        UsageError: the unit is unknown, the number is missing, or the amount is zero or too large.
    """
    tokens = _tokens(text)
    total: TypedAmount | None = None
    terms: list[tuple[Fraction, str]] = []
    pos = 0
    while pos < len(tokens):
        start = pos
        number, pos = _parse_compound_number(tokens, pos, text, mark)
        counted = _named_pieces(tokens, start, pos, number) if total is None else None
        if counted is not None:
            total = counted
            break
        code = _unit_code(tokens[pos], measure) if pos < len(tokens) else "H87"
        pos += 1
        if _word(tokens, pos) in AND:
            extra, end = _parse_simple_number(tokens, pos + 1, mark)
            if extra == Fraction(1, 2) and end == len(tokens):  # "a litre and a half"
                number, pos = number + extra, end
        if code == "ONZ" and isinstance(total, Measured) and total.unit is Unit.MILLILITRE:
            code = _fluid_ounce(total.code)  # "1 pint 4 oz"
        terms.append((number, code))
        total = _sum_of(terms, text)
        noun_words = [word for word in tokens[pos:] if word.casefold() not in OF]
        if total.unit is Unit.PIECE and noun_words and all(word.isalpha() for word in tokens[pos:]):
            total = Counted.of(total.value, f"{total.value} {' '.join(noun_words)}")
            break
    if total is None:
        raise UsageError("no amount was entered", _FORMAT_HINT)
    if total.value == 0:
        raise UsageError(
            _(
                '"{text}" is below the smallest possible amount, 1 {unit}',
                text=shown(text),
                unit=SYMBOL[total.unit],
            ),
            "enter a larger amount",
        )
    if total.value > AMOUNT_MAX:
        raise UsageError(
            _('the amount "{text}" is too large', text=shown(text)), "use a smaller amount"
        )
    return total


def _named_pieces(tokens: list[str], start: int, pos: int, number: Fraction) -> Counted | None:
    """Return `number` as named pieces if the token at `pos` is a container or an ordinary noun.

    Returns None if the token is a unit, or if the remaining tokens are not all words.
    """
    word = _word(tokens, pos)
    if word not in CONTAINERS and not _is_noun(tokens, pos):
        return None
    if not all(token.isalpha() for token in tokens[pos:]):
        return None
    end = pos + 1 if word in CONTAINERS else len(tokens)
    if number.denominator != 1:
        return Counted.of(1, re.sub(r"(?<=[0-9]) (?=[½⅓⅔¼¾⅛⅜⅝⅞])", "", " ".join(tokens[start:end])))
    return Counted.of(int(number), f"{number} {' '.join(tokens[pos:end])}")


def _is_noun(tokens: list[str], pos: int) -> bool:
    """Return whether the token at `pos` is a noun, as in "3 eggs", not a unit or misspelt unit."""
    word = _word(tokens, pos)
    if len(word) < _NOUN_LENGTH_MIN or not all(token.isalpha() for token in tokens[pos:]):
        return False
    vocabularies = (OTHER_MEASURES, NUMBERS, PARTS, AND, OF, JOINING)
    if (
        is_unit(word)
        or any(word in table for table in vocabularies)
        or tokens[pos].isupper()
        or word.upper() in TO_BASE
    ):
        return False
    from difflib import SequenceMatcher  # lazy: takes 3 ms to import and is rarely needed

    return not any(
        abs(len(unit) - len(word)) <= 1
        and SequenceMatcher(None, unit, word).ratio() > _TYPO_SIMILARITY
        for unit, code in UNITS.items()
        if code not in _EVERYDAY_WORD_CODES and len(unit) > _NOUN_LENGTH_MIN
    )


_EVERYDAY_WORD_CODES: Final = frozenset({"H87", "PR", "IE", "STI", "ONZ", "INH", "FOT", "YRD"})
"""Units whose names resemble too many nouns to detect typos in them: "finches", "boot"."""
_NOUN_LENGTH_MIN: Final = 3
"""Minimum length of a noun after a number. A shorter word is more likely an unknown unit."""
_TYPO_SIMILARITY: Final = 0.8
"""Similarity ratio above which a word counts as a misspelt unit ("litrs") rather than a noun."""


def amount_in(number: Fraction, code: str, measure: Measure | None = None) -> TypedAmount:
    """Convert a number and a unit, given as a UN/CEFACT code or a word, to base units.

    Raises:
        UsageError: the unit is unknown or ambiguous, or the amount is out of range.
    """
    word = code.strip()
    unit_code = "INH" if word.casefold() == "in" else _unit_code(word, measure)
    amount = _sum_of([(number, unit_code)], code)
    value, unit = amount
    if not 1 <= value <= AMOUNT_MAX:
        raise UsageError(
            _("the amount is out of range: {value} {unit}", value=value, unit=SYMBOL[unit]),
            f"give at least 1 {SYMBOL[unit]}" if value < 1 else "use a smaller amount",
        )
    return amount


def converted(amount: TypedAmount, unit: Unit, code: str | None = None) -> TypedAmount | None:
    """Return `amount` in the base unit `unit`, or None if it cannot be expressed in it.

    Metres and millimetres convert if the result is whole. For goods that are measured by volume,
    ounces are fluid ounces: imperial ones if the goods' own unit `code` is, and otherwise US ones.
    """
    if amount.unit is unit:
        return amount
    if isinstance(amount, Measured) and amount.code == "ONZ" and unit is Unit.MILLILITRE:
        fluid = _fluid_ounce(code)
        return Measured.of(amount.exact / size_of("ONZ") * size_of(fluid), unit, fluid)
    if (amount.unit, unit) == (Unit.PIECE, Unit.SEAT):  # the 2 in "buy 2 seats"
        return TypedAmount(amount.value, unit)
    value = rescale(amount.value, amount.unit, unit)
    return None if value is None else TypedAmount(value, unit)


def _fluid_ounce(code: str | None) -> str:
    """Return the code of the fluid ounce in the same system as `code`, by default the US one."""
    return "OZI" if any(code == imperial for __, imperial in REGIONAL_UNITS.values()) else "OZA"


def value_in(amount: TypedAmount, unit: Unit, code: str | None = None) -> int:
    """Return `amount` as a number of `unit`, like `converted`, or raise `UsageError`."""
    if (result := converted(amount, unit, code)) is not None:
        return result.value
    if amount.unit in LENGTH_UNITS and unit in LENGTH_UNITS:
        raise UsageError(
            _(
                "This is listed in whole metres, so {amount} won't work.",
                amount=show_amount(amount),
            ),
            _("Use a whole number, such as {metres} m.", metres=-(-amount.value // MM_PER_METRE)),
        )
    raise UsageError(
        _(
            "{amount} can't be converted to {symbol}.",
            amount=show_amount(amount),
            symbol=SYMBOL[unit],
        ),
        _("Enter the amount in {symbol}.", symbol=SYMBOL[unit]),
    )


def show_quantity(quantity: DisplayQuantity) -> str:
    """Format a quantity with a decimal point and its symbol, such as "1.25 lb"."""
    whole, rest = divmod(int(quantity.value * 10_000), 10_000)
    return f"{whole}{f'.{rest:04}'.rstrip('0').rstrip('.')} {quantity.symbol}"


def show_amount(amount: TypedAmount) -> str:
    """Format an amount without rounding, such as "473 ml", "1.5 l", "2 h 30 min" or "2 seats".

    `parse_amount` parses the result as the same amount. Named pieces keep their wording, as in "3
    jars".
    """
    if isinstance(amount, Counted) and amount.words:
        return amount.words
    value, unit = amount
    match unit:
        case Unit.MINUTE:
            hours, minutes = divmod(value, 60)
            parts = [f"{hours} h"] * (hours > 0) + [f"{minutes} min"] * (minutes > 0 or not hours)
            return " ".join(parts)
        case Unit.SEAT:
            return f"{value} seat" if value == 1 else f"{value} seats"
        case Unit.PIECE:
            return f"{value} pc"
        case Unit.MILLILITRE | Unit.GRAM | Unit.METRE | Unit.MILLIMETRE:
            return show_quantity(display_quantity(value, unit))
        case _:
            assert_never(unit)


def _tokens(text: str) -> list[str]:
    if len(text) > TYPED_MAX:
        raise UsageError(
            _("the amount is too long ({length} characters)", length=len(text)),
            'use a format like "473 ml"',
        )
    narrow = _WIDE_LETTERS.sub(lambda match: unicodedata.normalize("NFKC", match[0]), text)
    normalised = join_unit_phrases(ascii_digits(narrow))
    for phrase, word in _PHRASES:
        normalised = phrase.sub(word, normalised)
    normalised = normalised.rstrip()
    tokens: list[str] = []
    pos = 0
    while pos < len(normalised):
        match = _TOKEN.match(normalised, pos)
        if match is None:
            raise UsageError(_('"{text}" is not a valid amount', text=shown(text)), _FORMAT_HINT)
        pos = match.end()
        tokens.append(match[1])
    for index, unit in enumerate(tokens[1:]):
        # Grams, pieces and similar units have no thousandths, so "1.500 g" means 1500 g.
        if (
            _GROUPED_THOUSANDS.fullmatch(tokens[index])
            and UNITS.get(unit.casefold()) in _BASE_CODES
        ):
            tokens[index] = re.sub("[.,]", "", tokens[index])
    return tokens


_GROUPED_THOUSANDS: Final = re.compile("[1-9][0-9]{0,2}[.,][0-9]{3}")
_BASE_CODES: Final = frozenset({"MLT", "GRM", "H87", "MIN", "MMT"})


def _word(tokens: list[str], at: int) -> str:
    return tokens[at].casefold() if at < len(tokens) else ""


def _parse_compound_number(
    tokens: list[str], pos: int, text: str, mark: Mark | None
) -> tuple[Fraction, int]:
    """Parse a number such as "2", "1 1/2", "1½", "two and a half" or "2x6" from token `pos`.

    Returns the value and the index of the next token.
    """
    pos += pos > 0 and _word(tokens, pos) in AND
    pos += (
        _word(tokens, pos) in _MULTIPLICATION_SIGNS and _word(tokens, pos + 1)[:1].isdecimal()
    )  # "x6"
    total, pos = _parse_simple_number(tokens, pos, mark)
    if total is None:
        raise UsageError(
            _(
                '"{text}" has no number before "{value}"',
                text=shown(text),
                value=_word(tokens, pos),
            ),
            _FORMAT_HINT,
        )
    if total.denominator == 1:
        fraction_pos = pos + (_word(tokens, pos) in AND)
        fraction, end = _parse_simple_number(tokens, fraction_pos, mark)
        if fraction is not None and fraction < 1 and fraction.denominator != 1:
            return total + fraction, end
    if _word(tokens, pos) in _MULTIPLICATION_SIGNS and _word(tokens, pos + 1)[:1].isdecimal():
        factor, end = _parse_simple_number(tokens, pos + 1, mark)
        return total * (factor or 1), end
    return total, pos


def _parse_simple_number(
    tokens: list[str], pos: int, mark: Mark | None
) -> tuple[Fraction | None, int]:
    """Parse one number or fraction from token `pos` and return it with the next token's index.

    The value is None if there is no number at that position.
    """
    word = _word(tokens, pos)
    if word[:1].isdecimal():
        value = parse_number(word, mark)
    elif word in ONES and _word(tokens, pos + 1) in PARTS:  # "a half", "ein halbes"
        value, pos = PARTS[_word(tokens, pos + 1)], pos + 1
    elif word in NUMBERS or word in PARTS:
        value = NUMBERS[word] if word in NUMBERS else PARTS[word]
    else:
        return None, pos
    pos += 1
    if _word(tokens, pos) in ("/", "⁄") and _word(tokens, pos + 1)[:1].isdecimal():
        denominator = parse_number(tokens[pos + 1])
        if not denominator:
            raise UsageError("the amount contains a division by zero", _FORMAT_HINT)
        value, pos = value / denominator, pos + 2
    elif value.denominator == 1 and _word(tokens, pos) in PART_WORDS:
        value, pos = value * PARTS[_word(tokens, pos)], pos + 1
    if value.denominator != 1:
        pos += _word(tokens, pos) in OF
        pos += _word(tokens, pos) in ONES
    return value, pos


def _sum_of(terms: list[tuple[Fraction, str]], text: str) -> TypedAmount:
    """Add up (number, unit code) pairs exactly, and round the sum once.

    Raises:
        UsageError: the units measure different things, or pieces or seats are not whole.
    """
    parts = [_in_base_unit(number, code) for number, code in terms]
    unit, code = parts[0][1], terms[0][1].split()[-1]
    if other := next((other for __, other in parts if other is not unit), None):
        raise UsageError(
            _(
                '"{text}" mixes {unit} and {unit_2}',
                text=shown(text),
                unit=SYMBOL[other],
                unit_2=SYMBOL[unit],
            ),
            "enter a single amount, without mixing different kinds of unit",
        )
    exact = sum((quantity for quantity, __ in parts), Fraction(0))
    if unit in (Unit.PIECE, Unit.SEAT) and exact.denominator != 1:
        name = "pieces" if unit is Unit.PIECE else "seats"
        raise UsageError(
            _("the number of {name} must be a whole number", name=name),
            "enter a whole number, or use another unit",
        )
    if unit in (Unit.PIECE, Unit.SEAT, Unit.MINUTE):
        return TypedAmount(int(exact), unit)  # rounding minutes up would overstate the amount
    if TO_BASE[code][0] is Unit.METRE and not exact % MM_PER_METRE:
        return Measured.of(exact / MM_PER_METRE, Unit.METRE, code)
    return Measured.of(exact, unit, code)


def _in_base_unit(number: Fraction, code: str) -> tuple[Fraction, Unit]:
    """Return the exact quantity and its base unit, with every length in millimetres."""
    multiplier, __, unit_code = code.rpartition(" ")
    exact, unit = number * int(multiplier or 1) * size_of(unit_code), TO_BASE[unit_code][0]
    return (exact * MM_PER_METRE, Unit.MILLIMETRE) if unit is Unit.METRE else (exact, unit)


def _unit_code(word: str, measure: Measure | None) -> str:
    """Return the UN/CEFACT code for a unit word or code.

    A code from `UNITS` may be preceded by a multiplier and a space.
    """
    if word in TO_BASE:
        return word
    folded = join_unit_phrases(word).casefold()
    if folded in UNITS:
        return UNITS[folded]
    if folded in REGIONAL_UNITS:
        us, imperial = REGIONAL_UNITS[folded]
        match measure:
            case "us":
                return us
            case "imperial":
                return imperial
            case None:
                name = "fl oz" if us == "OZA" else folded
                raise AmbiguousMeasure(name, to_base(us, 1, 1)[1], to_base(imperial, 1, 1)[1])
    if word.upper() in TO_BASE:
        return word.upper()
    raise UsageError(
        _('unknown unit "{word}"', word=shown(word)),
        _("use one of these: {understood}", understood=UNDERSTOOD),
    )
