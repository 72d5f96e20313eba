"""Recognises phrases about journeys: recurring days, offers of seats, and "on my way"."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from passby.node.parsing.amount_words import NUMBERS
from passby.node.parsing.calendar_words import EACH_WEEK, WEEKDAYS
from passby.node.parsing.limits import SENTENCE_MAX
from passby.node.parsing.money_words import CURRENCIES
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _


def _any_of(words: Iterable[str]) -> str:
    return "(?:{})".format("|".join(map(re.escape, sorted(words, key=len, reverse=True))))


_WEEKDAY: Final = _any_of(WEEKDAYS)
_RECURRING: Final = re.compile(
    rf"\b(?:{_any_of(EACH_WEEK)}|(?:week|work)days|weekends|daily|weekly|everyday|t[äa]glich"
    r"|werktags|wochentags|(?:every|jeden|elke|iedere|tous les|todos los) \w+"
    rf"|(?:each|jedes|chaque|cada) (?:{_WEEKDAY}|(?:week|work)?day|morning|wochenende|jour|día)"
    rf"|{_WEEKDAY}(?: ?[-\u2013] ?| (?:to|through|bis) ){_WEEKDAY})\b",
    re.IGNORECASE,
)

_COUNT: Final = rf"(?:[1-9]\d?|{_any_of(NUMBERS)})"
_PEOPLE: Final = r"(?:people|persons?|passengers?|leute|personen|mitfahrer|mensen)"
_VACANT: Final = r"(?:free|spare|empty|available|left|freien?|frei|vrije?|libres?)"
_SEATS: Final = r"(?:seats?|pl[äa]tze|plaatsen|plekken)"
_PLACES: Final = r"(?:platz|plaats|plek|places?|plazas?)"
"""Words for a seat that are also part of addresses, such as "5 Place Vendôme"."""
_CLAUSE_END: Final = r"(?=[,.;!?]|$| (?:in|to|at|for|on|from|and|im|nach|f[üu]r|und|\d+)\b)"
_SEAT_OFFER: Final = re.compile(
    r"(?:,? (?:and|und|en|et|y))?(?: (?:(?:i|we) have|i've got|got|with|(?:ich |wir )?haben?|mit"
    r"|(?:ik )?heb|met|j'ai|avec|tengo|con))?,? ?(?<![\w:.])(?:"
    rf"(?P<seats>{_COUNT}) (?:(?:{_VACANT} )?{_SEATS}(?: {_VACANT})?|{_VACANT} {_PLACES}"
    rf"|{_PLACES} {_VACANT}|(?<=\d ){_PLACES}{_CLAUSE_END})"
    rf"|(?:(?:room|space|platz|plek|plaats) (?:for|f[üu]r|voor)|(?:i |we )?can take|(?:ich )?kann)"
    rf" (?P<people>{_COUNT})(?: more)?(?: {_PEOPLE}(?: mitnehmen)?| mitnehmen|{_CLAUSE_END})"
    rf"|{_VACANT} {_SEATS}|(?:{_SEATS}|platz) {_VACANT}"
    r"|(?:i |we )?can take (?:someone|somebody|passengers|people)(?: along)?"
    r"|(?:ich )?(?:kann|nehme) (?:gerne? )?jemanden mit(?:nehmen)?"
    r"|(?:anyone|anybody|who) (?:want|need)s? (?:to (?:come|ride|join)(?: along)?|a (?:lift|ride))"
    r"|wer (?:will|m[öo]chte) mit(?:fahren|kommen)?"
    r"|(?:i |we )?(?:can )?(?:give|giving|offer|offering) (?:\w+ )?a (?:lift|ride)"
    r"|(?:lift|ride) (?:offered|available)|(?:biete )?mitfahrgelegenheit"
    r"|^(?:offer|offering|offered|anbieten|biete|(?:a )?lift)"
    r")\b\??",
    re.IGNORECASE,
)
_MONEY: Final = rf"(?:\d+(?:[.,]\d+)? ?{_any_of(CURRENCIES)}(?!\w)|[€$£] ?\d+(?:[.,]\d+)?)"
_FARE: Final = re.compile(
    rf"(?:,| for| f[üu]r| voor) (?:{_MONEY}|free|kostenlos)(?=,|$)"
    rf"|{_MONEY} ?(?:each|pp|(?:per |pro |a |/)(?:seat|person|head|platz|persoon))\b",
    re.IGNORECASE,
)
"""Matches a price per seat, or a price that stands alone, but not "5 euro parking"."""
_NO_OFFER: Final = re.compile(
    r"(?<!anyone )(?<!anybody )(?<!who )\b(?:need|needed|wanted|looking for|suche|gesucht|brauche)"
    r"\b|\b(?:no|not|don't|can't|cannot|without|keine?n?|nicht|ohne|geen) (?:\w+ ){0,2}"
    r"(?:seats?|room|space|lift|passengers|pl[äa]tze?|mitfahr\w+|plaats\w*)\b",
    re.IGNORECASE,
)
"""Matches words with which the user asks for seats, or says that there are none."""

_TRAVELLING: Final = re.compile(
    r"(?:(?:i|we)(?:'?m|'re| am| are)? )?(?:(?:head|go|driv|travell?|commut|leav)(?:e|ing)?|off) "
    r"|(?:ich |wir )?(?:fahren?|gehen?) ",
    re.IGNORECASE,
)
_ASKING: Final = re.compile(
    r"\?|\b(?:ride|lift|need\w*|want\w*|who|can|could|looking|(?:any|some)(?:one|body)"
    r"|wer|jemand|such\w*|brauch\w*|mit(?:fahr|nehm)\w*)\b",
    re.IGNORECASE,
)

_ON_THE_WAY: Final = re.compile(
    r",? ?\b(?:"
    r"(?:on|along) (?:my|our|the(?= way (?:home|back|to|from)\b)) (?:way|route|commute)s?\b"
    r"(?: back\b)?(?: home\b)?"
    r"(?: (?:to|from) (?:the |my )?[^\s,]+(?-i: [A-Z][a-z]+\b)*){0,2}"
    r"|auf (?:dem|meinem|unserem) (?:heim|arbeits|rück|nachhause|schul)weg\b"
    r"|auf (?:meiner|unserer) (?:route|strecke)\b"
    r"|auf (?:(?:meinem|unserem) weg\b|dem weg(?= (?:nach|zu[rm]?|von|vom|ins) ))"
    r"(?: (?:nach|zu[rm]?|von der|von|vom|ins) [^\s,]+){0,2}"
    r")",
    re.IGNORECASE,
)

_JOURNEY: Final = re.compile(
    r"\b(?:(?:i|we)(?:['\u2019]?m|['\u2019]re| am| are)?(?: \w+ly| always| often)?"
    r" (?:commut|driv|travell?|cycl|rid|go)(?:e|ing)?|(?:my|our) (?:\w+ )?(?:commute|route) is"
    r"|(?:ich|wir) (?:fahren?|pend(?:le|el|eln)))\b"
    r"(?=(?: [^\s,.;]+){0,6} (?:to|between|nach|zu[rm]|zwischen) )"
    rf".*?(?=[,.;] [^,.;]*{_MONEY}|(?:[,.;]| and| und| so)(?: and| so)? (?:(?:i|we|ich|wir)\S* )?"
    r"(?:am |are )?(?:need|want|looking for|suchen?|brauchen?)\b|$)",
    re.IGNORECASE,
)
"""Matches "I drive from A to B" and all that follows, up to a price or a wanted item."""
_ROUTE_CUE: Final = re.compile(
    r"\b(?:commut|pend[el]|route\b|(?:from|between|von|zwischen) \D)", re.IGNORECASE
)
_SHARED_RIDE: Final = re.compile(
    r"(?<!\bi )(?<!\bwe )\b(?:ride|lift|carpool\w*|mitfahr\w+|fahrgemeinschaft)\b(?!-)",
    re.IGNORECASE,
)


def has_recurring_days(text: str) -> bool:
    """Return whether a journey is repeated, as with "every weekday", "on Fridays" or "mon-thu"."""
    return _RECURRING.search(text) is not None


def offers_seats(text: str) -> bool:
    """Return whether the description of a journey offers seats, a lift or a fare."""
    return not _NO_OFFER.search(text) and bool(_SEAT_OFFER.search(text) or _FARE.search(text))


def states_own_journey(text: str) -> bool:
    """Return whether text says that the user travels ("heading to Breda") and asks for no ride."""
    return _TRAVELLING.match(text) is not None and _ASKING.search(text) is None


def take_seats(text: str) -> tuple[str, int]:
    """Return a journey without the phrases that offer seats, and the number of seats offered.

    The number is 0 unless `offers_seats` is true, and 1 if the offer has no number. A fare stays in
    the text.
    """
    if not offers_seats(text):
        return text, 0
    counts = (match["seats"] or match["people"] for match in _SEAT_OFFER.finditer(text))
    count = next(filter(None, counts), "1").casefold()
    seats = int(count) if count.isdecimal() else int(NUMBERS.get(count, 1))
    return _SEAT_OFFER.sub("", text).strip(" ,:"), seats


def take_on_the_way(text: str) -> tuple[str, str]:
    """Split a phrase such as "on my way to work" off the description of a wanted item.

    The phrase may also be a route: "I commute from Delft to Gouda on weekdays".

    Returns the remaining text and the phrase, or `(text, "")` if there is none. A phrase in double
    quotes, or one that is the whole text, is a title and stays.
    """
    if route := _find_route(text):
        before = re.sub(r"(?:[\s,.;:(-]|\b(?:and|und|as|because)\b)+$", "", text[: route.start()])
        after = re.sub(r"^(?:[\s,.;]|(?:and|und|so)\b)+", "", text[route.end() :])
        if rest := ", ".join(filter(None, (before, after))):
            return take_on_the_way(rest)[0], route[0].strip(" ,.!?)")
    for match in _ON_THE_WAY.finditer(text):
        rest = (text[: match.start()] + text[match.end() :]).strip(" ,")
        if rest and text.count('"', 0, match.start()) % 2 == 0:
            return rest, match[0].strip(" ,.!?")
    return text, ""


def _find_route(text: str) -> re.Match[str] | None:
    """Find the user's own route outside quotes, unless the text is about sharing a ride."""
    if len(text) > SENTENCE_MAX or _SHARED_RIDE.search(text):
        return None
    if any(" " in offer[0].strip() for offer in _SEAT_OFFER.finditer(text)):  # not just "offering"
        return None
    for match in _JOURNEY.finditer(text):
        is_route = _ROUTE_CUE.search(match[0]) or has_recurring_days(match[0])
        if is_route and text.count('"', 0, match.start()) % 2 == 0:
            return match
    return None


def has_route(text: str) -> bool:
    """Return whether the description of a listing includes the user's own route."""
    return _find_route(text) is not None


def check_no_route(text: str) -> None:
    """Raise `UsageError` if the description of a listing would publish the user's route."""
    if route := _find_route(text):
        raise UsageError(
            _("“{phrase}” looks like your route, and titles are public.", phrase=route[0]),
            _("Describe only the item. To publish these words anyway, put them in double quotes."),
        )


def on_the_way_note(phrase: str) -> str:
    """Return the message that explains why a phrase from `take_on_the_way` is left out."""
    if _JOURNEY.match(phrase):
        return _(
            "“{phrase}” is not part of the title and was not saved. "
            "Add it as a route to get matches along it.",
            phrase=phrase,
        )
    return _(
        "“{phrase}” was left out of the title. Alerts and requests are matched along all"
        " your routes.",
        phrase=phrase,
    )
