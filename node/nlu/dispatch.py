"""Resolves the words typed after `passby` to one action, or to a clarifying question.

Open trades are not considered here; see `clause_splitting`. The parser decides every sentence about
trading. The phrase patterns (`phrase_commands`) cover the commands that the parser doesn't know,
such as `backup`, and the sentences for which it has no result. A pattern for a binding command must
have only plain names in its slots, because the command would ignore a number or a time there.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from passby.node.nlu.clarification import SEVERAL, has_two_meanings
from passby.node.nlu.compatible_offers import is_compatibility
from passby.node.nlu.deferral import line_for_then
from passby.node.nlu.listing import Listing, read_listing
from passby.node.nlu.model_numbers import without_model_numbers
from passby.node.nlu.parse_result import Question, ReadSentence
from passby.node.nlu.parser import KnownHere, likely_deed, read, says_one_of
from passby.node.nlu.phrase_commands import (
    SPEAKERS,
    SaidInstead,
    is_question,
    said_instead,
    without_manners,
)
from passby.node.nlu.phrase_matcher import ARTICLES, plain
from passby.node.nlu.time_slots import tells_time
from passby.node.nlu.to_argv import LISTING_INTENTS, line_of
from passby.node.nlu.tokenizer import TypedWord, words_of
from passby.node.parsing.journey_phrases import take_on_the_way
from passby.node.parsing.listing_cues import (
    as_listing_command,
    take_label,
    take_verb,
    without_verb,
)
from passby.node.parsing.listing_terms import take_side_terms
from passby.node.parsing.sentence_money import money_in
from passby.node.parsing.sentence_to_lot import each_priced
from passby.node.parsing.word_table_loader import words as listed
from passby.protocol.errors import UsageError

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Sequence

    from passby.node.parsing.datetime_grammar import Now

OF_THE_READER: Final = listed("""
    offer give lend swap ride request book buy bid quote edit accept cancel later handover receive
    return pay refund rate close say ask answer pause resume totals owed wish block dispute
""")
"""Commands that the parser can produce and generally handles better than phrase patterns."""
_STRICT: Final = listed("""
    swap request buy bid quote edit accept cancel receive refund
""")
"""Commands that commit a party or change public data.

A phrase pattern for one of them applies only if its slots contain plain names.
"""
_INTENTS_BY_COMMAND: Final[dict[str, frozenset[str]]] = {
    "buy": listed("buy bid rule"),
    "offer": listed("swap bid"),
    "request": listed("ride status"),
    "edit": listed("edit"),
    "cancel": listed("nobody_came"),
    "give": listed("give refund rate"),
    "lend": listed("lend"),
    "remind": listed("remind"),
}
"""Commands whose arguments also go through the parser, with the intents allowed for each.

For example, a sentence that starts with the command `give` may turn out to be a refund or a rating.
"""
_CONJUNCTIONS: Final = listed("and or und oder en of et ou y o but aber maar")


class ResolvedAction(NamedTuple):
    """The context-free interpretation of a sentence: a command line, a question or both.

    Args:
        line: the command's arguments. Empty if the sentence yields no command.
        question: the parser's clarifying question, if it has one.
        reading: the parser's result, if it is available.
        is_sure: the command can run immediately. If false, it is only suggested, for example
            because it is irreversible.
        step: the parser's command line, if `line` comes from a phrase pattern and differs from it.
        listings: the offers or the request that the sentence publishes.
    """

    line: tuple[str, ...] = ()
    question: Question | None = None
    reading: ReadSentence | None = None
    is_sure: bool = True
    step: tuple[str, ...] = ()
    listings: tuple[Listing, ...] = ()


_IRREVERSIBLE: Final = listed("cancel block")


def meant(
    words: Sequence[str], commands: Collection[str], now: Now, known: KnownHere
) -> ResolvedAction:
    """Interpret a sentence that was typed instead of a command, or after a command name.

    Args:
        words: the typed words, up to the first option.
        commands: the names of all CLI commands.
        now: the reference time for expressions such as "tomorrow".
        known: the node's currency, locale conventions and known names.
    """
    tokens = " ".join(words).split()
    if (wanted := _resolve_wanted_on_the_way(tokens, commands, now, known)) is not None:
        return wanted
    resolved = _resolve_listing(" ".join(tokens), commands, now, known)
    deferred = line_for_then(resolved.line or tokens, tokens, now)
    if deferred is not None:
        return resolved._replace(line=tuple(deferred), is_sure=False)
    is_request = resolved.line[:1] == ("request",) and "--if-none" not in resolved.line
    if is_request and _asks_for_anybody(tokens):
        return resolved._replace(line=("request", "--if-none", *resolved.line[1:]))
    if resolved.line and resolved.line[0] in _MUTATING and _is_real_question(tokens):
        return resolved._replace(is_sure=False)
    _, comma, last_clause = " ".join(tokens).rpartition(", ")
    if resolved.line[:1] == ("ask",) and comma and says_one_of(last_clause, _MUTATING):
        # "is it gone, remove it?" is not meant for a neighbour
        return resolved._replace(is_sure=False)
    return resolved


_CONDITIONAL: Final = listed("when whenever if once wenn sobald falls zodra quand cuando")
"""Words that can make a sentence a rule, as in "sell the milk when it expires in two days"."""
_OFFER_INTENTS: Final = listed("sell give lend")
_WANTED_INTENTS: Final = listed("request borrow")


def _resolve_listing(
    text: str, commands: Collection[str], now: Now, known: KnownHere
) -> ResolvedAction:
    """Resolve a sentence, and parse its listings if it publishes any."""
    rest, verb = take_verb(text)
    label = None if is_question(text.split()) or _is_spoken(text) else take_label(rest)[1]
    bare = (
        _without_side_terms(text, now, known.currency)
        if _CONDITIONAL.isdisjoint(_plain_words(text))
        else text
    )
    resolved = _resolve(bare.split(), commands, now, known)
    if resolved.line[:1] == ("book",) and resolved.question and says_one_of(bare, _WANTED_INTENTS):
        resolved = ResolvedAction(("request", "--if-none"))
    command = as_listing_command(resolved.line[0] if resolved.line else None)
    is_other = bool(resolved.line) and command is None
    if is_other and not (label and resolved.line[0] in ("book", "buy", "bid", "edit", "ask")):
        return resolved if bare == text else _resolve(text.split(), commands, now, known)
    if resolved.reading is not None and resolved.reading.do == "rule":
        return resolved
    options = resolved.line[1:2] if resolved.line[:2] == ("request", "--if-none") else ()
    if verb or label:
        command = verb or label
        resolved = resolved._replace(line=(str(command), *rest.split()), is_sure=True)
    elif command:
        command = "offer" if command == "give" and money_in(bare) else command
        resolved = resolved._replace(line=(command, *options, *without_verb(text).split()))
    elif not resolved.line and _is_listing(bare, resolved):
        command = as_listing_command(LISTING_INTENTS[likely_deed(bare)])
        if _is_spoken(text) or without_verb(text) != text or command == "request":
            resolved = resolved._replace(line=(str(command), *without_verb(text).split()))
            resolved = resolved._replace(is_sure=True)
    if command is None:
        return resolved
    if command == "give" and not resolved.line and money_in(bare):
        command = "offer"
    words = " ".join(resolved.line[1:]).removeprefix("--if-none ") if resolved.line else text
    items = (each_priced(words) if command == "offer" and bare == text else ()) or [words]
    try:
        listings = tuple(read_listing(item, command, now, known) for item in items)
    except UsageError as error:
        return ResolvedAction(resolved.line, Question.of_error(error), is_sure=resolved.is_sure)
    reading = listings[0].reading._replace(is_ad=not resolved.line)
    is_unpriced = reading.do == "sell" and "price" not in reading.values
    if is_unpriced and resolved.question and not (resolved.line and resolved.question.is_left):
        return resolved  # the 30 in "sell eggs 30" may be the price
    return ResolvedAction(resolved.line, None, reading, resolved.is_sure, listings=listings)


def _plain_words(text: str) -> list[str]:
    """Return the words of `text` without case, accents or punctuation."""
    return [plain(word) for word in text.split()]


def _without_side_terms(text: str, now: Now, currency: str) -> str:
    """Remove the terms that mislead the intent classifier, such as a best-before date."""
    rest, verb = take_verb(text)
    try:
        terms = take_side_terms(rest, now, currency, is_request=verb == "request")
    except UsageError:
        return text
    return text if terms.rest == rest or not terms.rest else text.removesuffix(rest) + terms.rest


def _is_spoken(text: str) -> bool:
    return plain(text.split()[0]).partition("'")[0] in SPEAKERS


def _is_listing(text: str, resolved: ResolvedAction) -> bool:
    """Return whether a sentence without a command line is an ad, or clearly publishes a listing.

    A spoken sentence with a word that the parser doesn't know is neither, because that word may
    change its meaning.
    """
    if resolved.reading is not None:
        return resolved.reading.is_ad and resolved.reading.do in LISTING_INTENTS
    intent, question = likely_deed(text), resolved.question
    if question is None or intent not in LISTING_INTENTS or intent == "ride":
        return False
    group = _OFFER_INTENTS if intent in _OFFER_INTENTS else _WANTED_INTENTS
    is_chat = _is_spoken(text) or is_question(text.split())
    return says_one_of(text, group) and not (question.is_left and is_chat)


def _resolve_wanted_on_the_way(
    tokens: list[str], commands: Collection[str], now: Now, known: KnownHere
) -> ResolvedAction | None:
    """Resolve a sentence such as "I need flour on my way home", or return None for any other.

    The parser would take the phrase for a place, so it is passed to the command as typed. An item
    without a verb, or a search, becomes a saved search, because those match along routes.
    """
    rest, phrase = take_on_the_way(" ".join(tokens))
    if not phrase or tokens[0].casefold() in commands:
        return None
    resolved = meant(rest.split(), commands, now, known)
    line = resolved.line
    if line[:1] == ("book",) and line[1:] and is_plain(" ".join(line[1:])):
        line = ("wish", "save", *line[1:])
    elif not line and is_plain(rest) and _is_product(rest):
        line = ("wish", "save", *rest.split())
    if line[:1] not in (("request",), ("wish",)):
        return None
    return ResolvedAction(
        _with_phrase(line, f" {phrase}"), is_sure=resolved.is_sure or not resolved.line
    )


def _is_product(name: str) -> bool:
    from passby.geo.lexicon.classify import shipped_names  # slow to load

    return shipped_names().meaning(name).thing is not None


def _with_phrase(line: Sequence[str], phrase: str) -> tuple[str, ...]:
    """Append text to the words of a command line, before the options that follow them."""
    start = 2 if line[1:2] == ("--if-none",) else 0
    end = next((at for at in range(start, len(line)) if line[at].startswith("--")), len(line))
    return (*(" ".join(line[:end]) + phrase).split(), *line[end:])


_MUTATING: Final = listed("""
    pause resume close cancel accept handover receive return refund edit block rate
""")


def _is_real_question(tokens: list[str]) -> bool:
    """Return whether a sentence asks for information.

    A request phrased as a question, such as "can you pause my bike?", does not.
    """
    stripped = without_manners(tokens)
    return is_question(stripped) or (tokens[-1].endswith("?") and stripped[0] == tokens[0])


def _asks_for_anybody(tokens: Sequence[str]) -> bool:
    """Return whether a sentence starts like "who has ..." or "does anyone have ...".

    Such a question should look for existing offers before it publishes a request.
    """
    first, *rest = (plain(word) for word in tokens)
    return first in _ANYONE or (first in _AUXILIARIES and not _ANYONE.isdisjoint(rest))


_ANYONE: Final = listed("""
    who anyone anybody someone somebody wer jemand wie iemand qui quelqu'un alguien quien
""")
_AUXILIARIES: Final = listed("""
    does do has have is are can could would will hat kann konnte ist heeft kan zou est-ce a peut
    tiene puede
""")


def _resolve(
    words: Sequence[str], commands: Collection[str], now: Now, known: KnownHere
) -> ResolvedAction:
    text = " ".join(words)
    first = text.split()[0].casefold()

    def fits(phrase_match: SaidInstead) -> bool:
        if phrase_match.line[0] == "swap" and is_compatibility(text):
            return False
        return _has_valid_slots(phrase_match) and not (
            phrase_match.why and says_one_of(phrase_match.why, _ACTION_INTENTS)
        )

    phrase_match = said_instead(words, commands, fits)
    if first in commands and first not in _INTENTS_BY_COMMAND:
        return ResolvedAction(tuple(phrase_match.line) if phrase_match else ())
    parsed = read(text, now, known)
    if isinstance(parsed, Question):
        is_pattern_only = phrase_match is not None and phrase_match.line[0] not in OF_THE_READER
        is_clear = phrase_match is not None and (
            parsed.is_left or is_pattern_only or phrase_match.line[0] in _SELF_CHECKING
        )
        if (
            phrase_match
            and phrase_match.line[0] == "later"
            and _FUNCTION_WORDS & set(_bare_words(phrase_match.names))
        ):
            is_clear = False  # "get me a tent" names no trade to postpone
        if (
            phrase_match
            and phrase_match.line[0] in _OFFER_COMMANDS
            and _PRONOUNS & set(_bare_words(phrase_match.names))
        ):
            phrase_match = None  # in "petra can have a jar from me", the slot is not an item name
        if (
            phrase_match
            and not is_clear
            and (first in commands or not _is_likely(phrase_match.line[0], text))
        ):
            phrase_match = None
        return ResolvedAction(
            tuple(phrase_match.line) if phrase_match else (), parsed, is_sure=is_clear
        )
    starts_with_command = first in commands  # if so, the parsed intent must agree with the command
    if first == "edit" and starts_with_command and "name" not in parsed.values:
        return ResolvedAction(tuple(phrase_match.line) if phrase_match else ())
    if starts_with_command and parsed.do not in _INTENTS_BY_COMMAND[first]:
        return ResolvedAction(tuple(phrase_match.line) if phrase_match else ())
    # A sentence without a verb may be a reply, or a bid on a neighbour's offer, so the parser's
    # command is not used for it.
    line = (not parsed.is_ad and line_of(parsed, text)) or ()
    if phrase_match and parsed.do == "rule" and phrase_match.line[0] == "edit":
        phrase_match = None  # "from now on decline …" is a rule, not an edit
    if phrase_match and not line:
        return ResolvedAction(tuple(phrase_match.line), reading=parsed)
    if phrase_match and phrase_match.line[0] != line[0]:
        return _reconciled(phrase_match, parsed, tuple(line))
    is_irreversible = bool(_IRREVERSIBLE.intersection(line[:1])) and line[-2:] != ["nobody", "came"]
    is_sure = bool(phrase_match) or first in _IRREVERSIBLE or not is_irreversible
    return ResolvedAction(tuple(line), reading=parsed, is_sure=is_sure)


def _reconciled(
    phrase_match: SaidInstead, parsed: ReadSentence, line: tuple[str, ...]
) -> ResolvedAction:
    """Return the action for a sentence in which a pattern and the parser find different commands.

    The pattern applies only to a job that the parser has no intent for. If both are about trading
    and the pattern accounts for every word, the user chooses.
    """
    other = tuple(phrase_match.line)
    is_search = other[0] == "book" and not other[-1].startswith("--")
    if parsed.do == "rule":
        return ResolvedAction(line, reading=parsed)
    if is_search and line[0] == "request":
        return ResolvedAction(("request", "--if-none", *line[1:]), reading=parsed)
    if other[0] not in OF_THE_READER or (other[0] == "book" and not is_search):
        return ResolvedAction(other, step=line)
    if all(map(is_plain, phrase_match.names)) and not phrase_match.why:
        return ResolvedAction(other, reading=parsed, is_sure=False, step=line)
    return ResolvedAction(line, reading=parsed)


def _is_likely(command: str, text: str) -> bool:
    """Return whether the intent classifier agrees with a command found by a phrase pattern.

    Used to decide whether to suggest the command when the parser found a value ambiguous. Only
    `later` and `request` can qualify, and a ride request for several people does not.
    """
    intents = {"later": ("later",), "request": ("request", "borrow", "ride")}
    intent = likely_deed(text)
    return intent in intents.get(command, ()) and not (intent == "ride" and SEVERAL.search(text))


_OFFER_COMMANDS: Final = listed("offer give lend")
_SELF_CHECKING: Final = listed("offer give lend ride book")
"""Commands for which a pattern match is safe to run even if the parser has a question.

They ask about ambiguous words themselves and repeat back everything that they understood.
"""


def _has_valid_slots(phrase_match: SaidInstead) -> bool:
    """Return whether a pattern match is acceptable: strict commands need plain names."""
    is_strict = phrase_match.line[0] in _STRICT and phrase_match.line[-2:] != ["nobody", "came"]
    return not is_strict or all(map(is_plain, phrase_match.names))


_PUBLISHED: Final = listed("sell give lend swap seats request borrow ride")
_ACTION_INTENTS: Final = _PUBLISHED | listed("buy bid quote edit")
"""Intents that are actions in their own right, and so cannot be a reason for another.

If the text before a matched phrase has one of these intents, the match would drop that action.
"""


def as_json(
    found: ResolvedAction, listing_json: Callable[[Listing], dict[str, Any]] | None = None
) -> dict[str, Any]:
    """Return the interpretation of a typed sentence as JSON, for the API and `--json` output.

    `listing_json` adds the fields of a listing, such as `lot`. If a sentence has several listings,
    those after the first are under `more`.
    """
    result: dict[str, Any] = {}
    if found.listings and listing_json is not None:
        try:
            result, *more = map(listing_json, found.listings)
        except UsageError as error:  # such as an unknown place
            found = found._replace(reading=None, question=Question.of_error(error))
        else:
            result |= {"more": more} if more else {}
    if found.reading is not None:
        result |= found.reading.as_json() | ({"is_ad": True} if found.reading.is_ad else {})
    elif found.question is not None:
        result = found.question.as_json()
    if found.line:
        result |= {"line": list(found.line), "sure": found.is_sure}
    if found.step:
        result["step"] = list(found.step)
    return result


_RIDE: Final = re.compile(r"^(?:an? |the )?(?:ride|lift) to (?=.)", re.IGNORECASE)
_IT: Final = listed("it them this that es ihn sie hem het ze le la lo")


def is_plain(name: str) -> bool:
    """Return whether text is a plain name, without numbers, times or conjunctions.

    Question words and personal pronouns also disqualify it. An empty string, a pronoun such as "it"
    and the prefix "a ride to" are allowed, as is a model number such as "DOT 4".
    """
    if not name or name in _IT:
        return True
    tokens = words_of(without_model_numbers(_RIDE.sub("", name)))
    while len(tokens) > 1 and tokens[0].bare in ARTICLES:
        tokens = tokens[1:]
    return not any(_is_open(word) for word in tokens)


def leaves_open(words: str) -> bool:
    """Return whether text is ambiguous in any context, as with "biweekly" or "or"."""
    return has_two_meanings(words) or bool(_OR.intersection(plain(word) for word in words.split()))


_OR: Final = listed("or oder of ou o")


def _bare_words(names: Sequence[str]) -> list[str]:
    """Return all words of the given names, without case or accents."""
    return [word.bare for name in names for word in words_of(name)]


def _is_open(word: TypedWord) -> bool:
    return (
        word.low in _CONJUNCTIONS
        or word.bare in _FUNCTION_WORDS
        or tells_time(word)
        or not word.text[0].isalpha()
    )


_PRONOUNS: Final = listed("""
    i me we us you they he she ich mich mir wir uns ihr ik wij je tu il elle nous vous yo tu usted
""")
_FUNCTION_WORDS: Final = listed("""
    who whom what which when where why how i me we us you they he she
    wer wen wem welche wann wo warum ich mich mir wir uns ihr waarom ik wij qui
    if but not unless except only also then because since while and
    wenn aber nicht ausser nur auch dann weil als maar niet tenzij alleen ook omdat
""")
