"""Checks that ask for clarification when a parsed sentence is incomplete or ambiguous.

These checks catch problems that remain even if every word has been labelled and parsed.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final

from passby.node.nlu.parse_result import Question
from passby.node.nlu.slot_values import people
from passby.node.nlu.tokenizer import words_of
from passby.node.parsing.epoch_ms import from_ms
from passby.node.parsing.ids import SURE_ID
from passby.node.parsing.word_table_loader import words
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.nlu.tagger import Tagged
    from passby.node.parsing.datetime_grammar import Now

_REQUIRED_FIELDS: Final[dict[str, str]] = {
    "sell": "thing", "give": "thing", "lend": "thing", "swap": "thing for", "seats": "place",
    "request": "thing", "borrow": "thing", "bid": "price", "quote": "price", "say": "text who",
    "wish": "thing", "find": "thing", "later": "at|from|until", "rate": "stars", "block": "who",
    "return": "who|thing", "refund": "who|price|thing", "answer": "text who|thing",
    "decline": "who|thing|price", "accept": "who|thing|price", "buy": "thing",
    "remind": "at|from|until|every",
    "edit": "price|price_by|percent|amount|amount_by|until|at|from|name|lasts|deposit|at_most"
    "|every thing",
}  # fmt: skip
"""Required fields for each intent, separated by spaces. `a|b` requires either field."""
_FUTURE_INTENTS: Final = words("""
    sell give lend swap seats request borrow ride remind later quote repeat
""")
"""Intents that refer to the future, so that a time of day in the past is an error."""
_AMBIGUOUS: Final = re.compile(
    r"(?i)[0-9][^ ]*,? (?:or|maybe|oder|of|vielleicht|misschien|ou|o) "
    rf"(?!{SURE_ID})[^ ]*[0-9]"
    r"|\b(?:bi|semi)-?(?:weekly|monthly|annual\w*)"
)
"""Matches two alternative numbers ("5 or 6") and ambiguous words such as "biweekly"."""
_VAGUE: Final = re.compile(
    r"(?i)\b(?:some|several|a few|einige|ein paar|enkele|een paar) (?:of|von|van)\b"
)
_NEGATION: Final = re.compile(
    r"(?i)\b(?:not|can'?t|cannot|won'?t|doesn'?t|don'?t|nicht|niet|kein|geen)\b"
)
_ANYONE_NEEDS: Final = re.compile(
    r"(?i)\b(?:any(?:one|body)|who|some(?:one|body)) (?:else )?(?:need|want)s?\b"
    r"|\b(?:braucht (?:jemand|wer)|wer (?:braucht|will)|wie wil)\b"
)
_OPEN_QUESTION: Final = re.compile(r"(?i)(?:what|was|wat)\b(?!.*\b(?:it|that|es|das|dat)\b)")
_SPEAKER: Final = re.compile(r"(?i)\b(?:i|we|ich|habe?|wir|ik|heb|wij|je|j'ai|nous|he|hemos)\b")
_TRAILING_NUMBER: Final = re.compile(r"(?<!\w)[0-9]+$")
_SALE: Final = words("sale verkaufen koop vendre vender")
_TO: Final = words("to auf naar")
_KILO: Final = 1000
"""Grams per kilogram, or millilitres per litre.

A price for a smaller quantity is assumed to cover the whole quantity.
"""
_PRICE: Final = re.compile(r"(?i)price|pri[js]|preis|prix|precio")


class UnclearError(Exception):
    """The sentence needs clarification. `question` holds the question to ask the user."""

    def __init__(self, question: str, about: str = "", *, is_left: bool = False) -> None:
        super().__init__(question)
        self.question = Question(question, (about,) if about else (), is_left)


def left_over(about: str) -> UnclearError:
    """Return an error that asks the user to explain the words in `about`.

    Used for typed words that the parser cannot assign to any field, such as the item or the price.
    """
    question = _('What does "{words}" mean here? Try rephrasing it.', words=about)
    return UnclearError(question, about, is_left=True)


def has_two_meanings(text: str) -> bool:
    """Return whether text has alternative numbers ("5 or 6") or a word like "biweekly"."""
    return _AMBIGUOUS.search(text) is not None


def ask_if_unclear(
    do: str, text: str, values: dict[str, Any], said: dict[str, str], now: Now
) -> None:
    """Check a parsed sentence for missing fields, ambiguous values and past times.

    Args:
        do: the intent.
        text: the sentence.
        values: the parsed fields.
        said: the source text of each field.
        now: the current time.

    Raises:
        UnclearError: the user has to clarify the sentence.
    """
    times = {said[key] for key in ("at", "from", "until", "lasts", "every") if key in said}
    without_times = text
    for time_text in times:
        without_times = without_times.replace(time_text, " ")
    if match := _AMBIGUOUS.search(without_times) or _VAGUE.search(without_times):
        raise left_over(match[0])
    is_browsing = do == "find" and _OPEN_QUESTION.match(text)  # "what are the neighbours offering?"
    for needed in () if is_browsing else _REQUIRED_FIELDS.get(do, "").split():
        if not any(field in values for field in needed.split("|")):
            raise UnclearError(_("Please add more details."), is_left=True)
    if do == "request" and _ANYONE_NEEDS.search(text):
        raise left_over(text)  # "anyone need a ..." may be an offer, not a request
    starts_with_time = "," not in text and text.startswith(said.get("at", "\n"))
    if do == "later" and starts_with_time and _NEGATION.search(text):
        raise left_over(said["at"])  # "friday doesn't work" names the old day, not a new one
    if do == "paid" and "who" not in values and not _SPEAKER.search(text):
        raise UnclearError(_("Who has paid?"), is_left=True)
    price = said.get("price", "")
    if do in ("sell", "edit") and "amount" not in values and _may_be_quantity(do, text, said):
        raise UnclearError(_('Is "{words}" the price or the quantity?', words=price), price)
    trailing_number = _TRAILING_NUMBER.search(values["thing"]) if do == "sell" else None
    if trailing_number and "price" not in values:
        question = _('Is "{words}" the price or the quantity?', words=trailing_number[0])
        raise UnclearError(question, values["thing"])
    has_bare_price = bool(values.get("price")) and "per" not in values
    is_small_quantity = values.get("unit") in ("g", "ml") and values.get("amount", _KILO) < _KILO
    if (
        do in ("sell", "seats")
        and has_bare_price
        and values.get("amount", 1) != 1
        and not is_small_quantity
    ):
        raise UnclearError(_('Is "{price}" the price per item or the total?', price=price), price)
    per = values.get("per", 0)
    is_counted = isinstance(per, int) and not values.keys() & {"unit", "per_unit"}
    # "3 euro, 2 for 5" has two prices.
    is_below_bundle = is_counted and values.get("amount", per) < per
    is_weighed = values.get("unit") in ("g", "ml") and values.get("amount", 0) > _KILO
    if do == "sell" and (is_below_bundle or (is_weighed and per == 1 and "per_unit" not in values)):
        raise left_over(said["per"])  # "2 kg apples, 3 euro each": per kilo or per apple?
    field = next((key for key in ("until", "at", "from") if key in values), "")
    present = from_ms(now.ms, now.tz).isoformat()
    if do in _FUTURE_INTENTS and "T" in str(values.get(field)) and values[field] <= present:
        raise UnclearError(_('"{words}" is in the past.', words=said[field]), said[field])


def ask_of_ride(do: str, text: str, tagged: list[Tagged]) -> None:
    """Check that a ride request has a destination and a clear number of passengers.

    Does nothing unless the intent `do` is `ride`.

    Raises:
        UnclearError: the sentence mentions several people without counting them, or its only place
            is the starting point.
    """
    if do != "ride":
        return
    counts = (people(text[span.start : span.end]) for span in tagged if span.label == "amount")
    is_counted = any(count and count.fields["amount"] > 1 for count in counts)
    if not is_counted and (several := SEVERAL.search(text)):
        raise UnclearError(
            _('How many seats do you need? For example, add "for 2 people".'), several[0]
        )
    places = [span for span in tagged if span.label == "place"]
    if len(places) == 1 and _FROM.search(text[: places[0].start]):
        raise UnclearError(_("Where do you want to go?"))


SEVERAL: Final = re.compile(
    r"(?i)\b(?:we|us|wir|uns|wij|(?:and|und|en) (?:i|ich|ik) (?:need|want|brauchen|suchen|zoeken)"
    r"|(?:me|mich|mij) (?:and|und|en|plus)|(?:with|mit|met) (?:my|meine\w*|mijn) "
    r"|com(?:es|ing) (?:too|along|as well|with)|kommt (?:auch )?mit)\b"
)
_FROM: Final = re.compile(r"(?i)\b(?:from|vo[nm]|vanaf)(?: the| der| de| het)? $")
_IS: Final = frozenset({"is", "ist", "est"})


def _may_be_quantity(intent: str, text: str, sources: dict[str, str]) -> bool:
    """Return whether a price without a currency could be a quantity, as in "eggs 30"."""
    price = sources.get("price", "")
    preceding = words_of(text[: text.index(price)]) if price.strip().isdecimal() else []
    if not preceding or "per" in sources:
        return False
    name = words_of(sources.get("thing", ""))
    follows_name = preceding[-1].low in _SALE or preceding[-1].text in [
        word.text for word in name[-1:]
    ]
    is_plural = bool(name) and re.search("[^s]s$", name[-1].low) is not None
    if intent == "edit" and (preceding[-1].low in _IS or _PRICE.search(text)):
        return False  # "is" or the word "price" marks a price, whereas "are" may not
    if intent == "edit" and preceding[-1].low in _TO:
        return is_plural or preceding[-1].low != "to"  # "change the cello to 700" is a price
    return is_plural or (follows_name and intent == "sell")
