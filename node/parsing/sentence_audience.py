"""Parses a listing's audience, as in "first to people I trust, later to everyone"."""

from __future__ import annotations

import re
from typing import Final, NamedTuple

from passby.node.parsing.ambiguity import AmbiguousInput
from passby.node.parsing.datetime_grammar import Now, read_length, read_moment, read_when, span_of
from passby.node.parsing.sentence_parts import cut, words_in
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

FIRST_MS: Final = 24 * 3_600_000
"""Default head start for "first for people I trust": a day, as most people check daily."""
ALWAYS_MS: Final = 366 * 24 * 3_600_000
"""Duration that represents "only for people I trust". No offer stays listed for a year."""

# --- patterns ----------------------------------------------------------------------------
# Compiling these takes a tenth of a second, so it happens only if `_ABOUT_PEOPLE` matches.

_ABOUT_PEOPLE: Final = re.compile(
    r"trust|know|friend|neighb|famil|relativ|acquaint|mates|people"
    r"|persons?|those|ones|others|rest|mensen|menschen|leute|gens|gente|(?:ik|wij) ken"
    r"|freund|nachbar|bekannt|verwandt"
    r"|vertrau|kenn|vriend|buren|vertrouw|amis|amie|voisin|proche|connai|confian|amig|vecin|conoc"
    r"|conf[ií]|strang|fremd|vreemd|inconnu|extrañ|everyone|everybody|iedereen|jeder|le monde|todos"
    r"|then all|for all|für alle|voor alle|pour tous",
    re.IGNORECASE,
)

_FIRST: Final = (
    r"(?:at first|first of all|firstly|first|initially|zuallererst|zuerst|zunächst|erstmal|erst"
    r"|als erstes|eerst|als eerste|tout d['’]abord|d['’]abord|en premier|en priorité"
    r"|primeramente|primero|antes)"
)
_ONLY: Final = (
    r"(?:only|just|exclusively|nur|ausschließlich|alleen|enkel|uitsluitend|seulement|uniquement"
    r"|solamente|solo|sólo|únicamente)"
)
_TO: Final = r"(?:to|for|für|an|voor|aan|naar|pour|à|aux|para|a)\s"
_MY: Final = (
    r"(?:(?:all|the|my|our|alle|meine[nr]?|unsere[nr]?|die|den|mijn|onze|de|mes|nos|les|mis"
    r"|nuestr[oa]s|los|las|la|mi|ma)\s){0,2}"
)
_GOOD: Final = (
    r"(?:(?:trusted|good|close|closest|direct|next-door|gute[n]?|enge[n]?|direkte[n]?|goede"
    r"|directe|bons|buenos)\s)?"
)
_KIN: Final = (
    r"(?:friends|neighbou?rs|family|relatives|acquaintances|mates|freunde[n]?|nachbar(?:n|schaft)"
    r"|bekannte[n]?|familie|verwandte[n]?|vrienden|buren|bekenden|kennissen|ami(?:e)?s"
    r"|voisin(?:e)?s|proches|famille|connaissances|amig[oa]s|vecin[oa]s|conocidos|familia)"
)
_AND: Final = r"(?:\s(?:and|or|&|und|oder|en|of|et|ou|y|o)\s)"
_ANY: Final = (
    r"(?:people|those|persons|anyone|anybody|everyone|everybody|ones|folks|leute[n]?|menschen"
    r"|alle[n]?|personen|die|denen|mensen|iedereen|wie|gens|personnes|ceux|celles|personas|gente"
    r"|los|quienes)"
)
_KNOWN: Final = (
    r"(?:,?\s(?:(?:that|who|whom)\s)?(?:i|we)\s(?:already\s)?(?:trust|know)(?:\s(?:well|already))?"
    r"|,?\s(?:(?:denen|die)\s)?(?:ich|wir)\s(?:gut\s)?(?:vertrauen?|kennen?)"
    r"|,?\s(?:die\s)?(?:ik|wij|we)\s(?:goed\s)?(?:vertrouwen|vertrouw|kennen|ken)"
    r"|\s(?:en|à)\squi\s(?:j['’]ai|je\sfais|nous\savons|nous\sfaisons)\sconfiance"
    r"|\sque\s(?:je\sconnais|nous\sconnaissons|conozco|conocemos)"
    r"|\s(?:en\s(?:quien(?:es)?|los\sque|las\sque)\s)?(?:conf[ií]o|confiamos))"
)
_TRUSTED_ONES: Final = (
    r"(?:trusted\s(?:people|persons|ones|contacts|members)|vertrauenspersonen"
    r"|vertrouwde\s(?:mensen|personen)|personnes\sde\sconfiance|(?:gente|personas)\sde\sconfianza)"
)
_PEOPLE: Final = (
    rf"{_MY}{_GOOD}(?:{_TRUSTED_ONES}|{_KIN}(?:{_AND}{_MY}{_KIN})*(?:{_KNOWN})?|{_ANY}{_KNOWN})"
)
_GET: Final = (
    r"(?:\s(?:can have|may have|gets?|have|has|go|goes|come|comes|bekommen|kriegen|haben|dürfen"
    r"|krijgen|hebben|mogen|gaan|ont|passent|tienen)(?:\s(?:it|them|es|sie|het|ze))?)?"
)
_PRIORITY: Final = (
    r"(?:(?:the\s)?first\s(?:pick|choice|dibs|refusal|go|chance)|priority|vorrang|voorrang"
    r"|(?:la\s)?priorité|prioridad)"
)
_END: Final = (
    r"(?=\s*(?:$|[,;:.)!\n€$£0-9])|\s(?:until|till|by|from|after|then|later|and|for|bis|ab|dann"
    r"|danach|später|und|für|tot|vanaf|daarna|dan|en|voor|jusqu|puis|ensuite|et|pour|hasta|luego"
    r"|después|y|por)(?!\w))"
)
"""Lookahead for a phrase's end: accepts "only friends until friday", not "only friends dvd"."""
_ALL: Final = (
    rf"(?:{_TO})?(?:everyone else|everybody else|everyone|everybody|anyone|anybody|all others"
    r"|all the others|the others|others|the rest|the public|all|alle[n]? anderen|alle[n]?"
    r"|de[nr] rest|jede[nr]?|iedereen|de rest|de anderen|anderen|tout le monde|tous|toutes"
    r"|les autres|todo el mundo|todos|los demás|el resto)(?!\w)"
)
_SINCE: Final = (
    r"(?:from|after|as of|starting|ab|nach|vanaf|na|à partir de|à partir du|dès|après"
    r"|a partir de|a partir del|desde|después de)"
)
_LATER: Final = (
    r"(?:later on|later|afterwards|after that|thereafter|then|after|dann|danach|später|nachher"
    r"|anschließend|daarna|dan|nadien|ensuite|puis|après|plus tard|luego|después|más tarde)"
)
_NOW: Final = (
    r"(?:(?:from|as of|ab|vanaf|dès|desde)\s)?(?:now|today|jetzt|heute|sofort|nu|vandaag"
    r"|maintenant|aujourd['’]hui|ahora|hoy)"
)
_RESERVED: Final = r"(?:keep it|kept|held|reserved|reserviert|gereserveerd|réservée?|reservad[oa])"
_TILL: Final = r"(?:until|till|bis|tot|jusqu['’]\w+|hasta(?: el)?)"
_TRUSTED: Final = (
    rf"(?<![^\s,;(])(?:(?:(?P<first>{_FIRST})|(?P<only>{_ONLY}))\s{_TO}{_PEOPLE}(?![^\s,;.)!])"
    rf"|(?:(?P<first2>{_FIRST})|(?P<only2>{_ONLY}))\s{_PEOPLE}{_END}"
    rf"|(?:{_TO})?{_PEOPLE}{_GET}\s(?:(?P<first3>{_PRIORITY}|{_FIRST})|(?P<only3>{_ONLY})){_END}"
    rf"|(?:(?P<first4>{_PRIORITY})|(?P<only4>{_RESERVED}))\s{_TO}{_PEOPLE}(?![^\s,;.)!])"
    rf"|(?<=[,;\n]\s)(?P<first5>(?:{_TO})?{_PEOPLE})(?=\s{_TILL}\s)"
    rf"|(?<=[,;\n]\s)(?P<first6>(?:{_TO})?{_PEOPLE}{_GET}(?:\s{_NOW})?)"
    rf"(?=[,;]?\s(?:(?:and|und|en|et|y)\s)?(?:{_ALL}\s(?:{_SINCE}|{_LATER})|{_LATER}\s{_ALL})))"
)
_TIME_FIRST: Final = (
    rf"(?<![^\s,;(])(?:{_TILL}\s(?P<until>[^,;]{{2,30}}?)"
    r"|(?:(?:for|in|für|in den|de|pendant|durante)\s)?(?:the|die|den|de|het|les|la|los)\s"
    r"(?:first|ersten?|eerste|premi(?:ers?|ères?)|primer[oa]s?)\s(?P<long>[^,;]{3,20}?))"
    rf",?\s(?:(?:{_FIRST}|{_ONLY})\s(?:{_TO})?|{_TO}){_PEOPLE}{_END}"
)
"""Regex for an audience phrase that starts with its time.

Examples are "until friday only for friends" and "the first week only friends".
"""
_JOIN: Final = r"[\s,;.]*(?:(?:and|but|und|aber|en|maar|et|mais|y|pero)\s)?"
_OPENS_AT: Final = (
    rf"{_JOIN}(?:(?:{_LATER}|only),?\s)*"
    rf"(?:{_SINCE}\s(?P<from>[^,;]+?),?(?:\s(?:on|an))?\s{_ALL}"
    rf"|{_ALL}\s{_SINCE}\s(?P<from2>[^,;]+?)(?:\s(?:on|an))?(?=$|[,;])"
    rf"|(?P<on>on\s[^,;]+?)\s{_ALL})"
)
"""Regex for the time from which an offer is open to everyone: "from friday for all"."""
_OPENS_LATER: Final = (
    rf"{_JOIN}(?:{_LATER},?\s(?:also\s|auch\s|ook\s|aussi\s|también\s)?{_ALL}|{_ALL}\s{_LATER})"
    r"(?=\s*(?:$|[,;:.)!\n]))"
)
"""Regex for opening an offer to everyone at an unspecified time: "later to everyone"."""
_UNTIL: Final = re.compile(
    r"\s*,?\s*(?:until|till|bis|tot|jusqu['’]\w+|hasta|for|für|voor|pendant|durante)\s",
    re.IGNORECASE,
)
_TIME_WORDS_MAX: Final = 7
"""Maximum number of words in a time, as in "until Friday 24 December at 18:00"."""

_STRANGERS: Final = r"(?<!\w)(?:strangers|fremde|vreemden|inconnus|desconocidos|extraños)$"
_BARE_AUDIENCE: Final = rf"(?:{_TO})?{_PEOPLE}"
_UNPARSED: Final = (
    rf"(?<!\w)(?:(?:not?|nicht|keine|niet|geen|pas|no)\s(?:{_TO})?"
    r"(?:strangers|fremde|vreemden|inconnus|desconocidos|extraños)$"
    r"|(?:everyone|everybody|jeder|iedereen|tout le monde|todos)"
    rf"\s(?:{_SINCE}|{_LATER})(?!\w)|{_ANY}{_KNOWN}|(?:{_LATER})\s{_ALL}\s*$"
    rf"|(?:{_FIRST}|{_ONLY}|{_PRIORITY})\s(?:\w+\s){{0,2}}(?:{_KIN}|{_TRUSTED_ONES})\s*$"
    rf"|(?:{_KIN}|{_TRUSTED_ONES})\s(?:\w+\s){{0,3}}(?:{_PRIORITY}|{_FIRST}|{_ONLY})\s*$"
    rf"|(?:i|we)\strust(?!\w)|(?:ich|wir)\svertrau|(?:ik|wij)\svertrouw|confiance|conf[ií]o(?!\w))"
)
"""Regex for text that looks like an audience restriction but was not parsed as one."""


class TrustedFirst(NamedTuple):
    """An offer's restriction to trusted people, and the text that remains after parsing it.

    Args:
        text: the sentence without the restriction.
        until_ms: when the restriction ends, in Unix milliseconds, or None if there is none.
        is_only: the restriction is meant to be permanent.
    """

    text: str
    until_ms: int | None = None
    is_only: bool = False


def take_trust(text: str, now: Now) -> TrustedFirst:
    """Cut a restriction to friends, neighbours or trusted people out of a sentence.

    Without an end time, the restriction lasts `FIRST_MS`, or `ALWAYS_MS` if it says "only" and does
    not open the offer later.

    Raises:
        OverflowError, ValueError: the restriction has an impossible date.
    """
    if not _ABOUT_PEOPLE.search(text):
        return TrustedFirst(text)
    time_first = re.search(_TIME_FIRST, text, re.IGNORECASE)
    if time_first:
        until_ms = _restriction_end_ms(time_first, now)
        if until_ms is not None:
            end = time_first.end()
            if later := re.match(_OPENS_LATER, text[end:], re.IGNORECASE):
                end += later.end()
            return TrustedFirst(cut(text, time_first.start(), end), until_ms)
    match = re.search(_TRUSTED, text, re.IGNORECASE)
    if match is None:
        return TrustedFirst(text)
    start, end = match.span()
    opens = re.match(_OPENS_AT, text[end:], re.IGNORECASE)
    if opens:
        from_ms = _opening_ms((opens["from"] or opens["from2"] or opens["on"]).casefold(), now)
        if from_ms is not None:
            return TrustedFirst(cut(text, start, end + opens.end()), from_ms)
    is_only = any(match[name] for name in ("only", "only2", "only3", "only4"))
    until_ms = None
    if until := _UNTIL.match(text, end):
        words = words_in(text[end:])[:_TIME_WORDS_MAX]
        for word in reversed(words[1:]):
            time_text = text[until.start() : end + word.end].strip(" ,")
            until_ms = read_moment(time_text.casefold(), now)
            if until_ms is not None:
                end += word.end
                break
    if later := re.match(_OPENS_LATER, text[end:], re.IGNORECASE):
        end, is_only = end + later.end(), False
    if until_ms is not None:
        return TrustedFirst(cut(text, start, end), until_ms)
    until_ms = now.ms + (ALWAYS_MS if is_only else FIRST_MS)
    return TrustedFirst(cut(text, start, end), until_ms, is_only)


def _restriction_end_ms(match: re.Match[str], now: Now) -> int | None:
    """Return when an offer's restriction to trusted people ends, in Unix milliseconds, or None.

    `match` is a match of `_TIME_FIRST`.
    """
    if match["until"]:
        return read_moment(f"until {match['until'].casefold()}", now)
    duration = match["long"].casefold()
    return read_length(duration, now) or read_length(f"a {duration}", now)


def _opening_ms(time_text: str, now: Now) -> int | None:
    """Return when a restricted offer opens to everyone, in Unix milliseconds, or None.

    That is the start of a day such as "friday", or the end of a duration such as "2 days".
    """
    when = read_when(time_text, now)
    return read_length(time_text, now) if when is None else span_of(when, now).from_ms


def check_trust(name: str, text: str) -> None:
    """Raise an error if a listing's name seems to contain an unparsed audience restriction.

    This prevents an offer that is meant for a few people from being open to everyone.

    Args:
        name: the text that remains after parsing the sentence.
        text: the whole sentence, in which the user's answer will replace the ambiguous words.

    Raises:
        AmbiguousInput: the words may be a restriction or part of the name.
        UsageError: the same, but the words are not contiguous in `text` and cannot be replaced.
    """
    for index, part in enumerate(name.split(", ") if _ABOUT_PEOPLE.search(name) else ()):
        match = re.search(_UNPARSED, part, re.IGNORECASE) or (
            re.fullmatch(_BARE_AUDIENCE, part, re.IGNORECASE) if index else None
        )
        if match:
            words = part if index else part[match.start() :].strip()
            original = re.search(rf"(?:(?<!\w){_TO})?{re.escape(words)}", text, re.IGNORECASE)
            if original is None:
                raise UsageError(
                    _('"{words}" might limit who the offer is for.', words=words),
                    _('Write "first for people I trust", or put the title in quotes.'),
                )
            words = original[0]
            is_only = re.fullmatch(_BARE_AUDIENCE, part, re.IGNORECASE) or re.search(
                _STRANGERS, part, re.IGNORECASE
            )
            raise AmbiguousInput(
                words,
                (f"{'only' if is_only else 'first'} for people I trust", f'"{words}"'),
                _(
                    '"{words}" could limit who the offer is for, or be part of the title',
                    words=words,
                ),
            )
