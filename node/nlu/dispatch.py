"""Resolves the words typed after `passby` to a command line or a clarifying question.

Two interpreters are combined, and neither looks at open trades. The phrase patterns
(`phrase_commands`) generally win for commands outside trading, and the parser (`parser`) for
trading commands. If the parser has a question, a matching pattern may still supply the command. For
binding commands, the pattern's slots must then contain only plain names, because a number, a time
or a second item might mean something that the command would not do.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from passby.node.nlu.clarification import SEVERAL, has_two_meanings
from passby.node.nlu.compatible_offers import is_compatibility
from passby.node.nlu.keyword_intents import times_in
from passby.node.nlu.model_numbers import without_model_numbers
from passby.node.nlu.parse_result import Question, ReadSentence
from passby.node.nlu.parser import KnownHere, likely_deed, read, says_one_of
from passby.node.nlu.phrase_commands import SaidInstead, is_question, said_instead, without_manners
from passby.node.nlu.phrase_matcher import ARTICLES, plain
from passby.node.nlu.pickup_code import split_code, with_code
from passby.node.nlu.time_slots import tells_time, when
from passby.node.nlu.to_argv import line_of
from passby.node.nlu.tokenizer import TypedWord, words_of
from passby.node.parsing.calendar_words import AT
from passby.node.parsing.epoch_ms import from_ms
from passby.node.parsing.former_price import split_former_prices
from passby.node.parsing.journey_phrases import has_route, take_on_the_way
from passby.node.parsing.limits import SENTENCE_MAX
from passby.node.parsing.quantity_phrase import has_remainder
from passby.node.parsing.shelf_life import split_shelf_life
from passby.node.parsing.typed_text import is_undecodable
from passby.node.parsing.unknown_price import without_unknown_price
from passby.node.parsing.word_table_loader import words as listed

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Sequence

    from passby.node.parsing.datetime_grammar import Now

OF_THE_READER: Final = listed("""
    offer give lend swap ride request book buy bid quote edit accept cancel later handover receive
    return pay refund rate close say ask answer pause resume totals owed wish block dispute remind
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
        step: the parser's command line, if a phrase pattern overrode it with a different command.
    """

    line: tuple[str, ...] = ()
    question: Question | None = None
    reading: ReadSentence | None = None
    is_sure: bool = True
    step: tuple[str, ...] = ()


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
    if is_undecodable(" ".join(tokens)):
        return ResolvedAction()  # a path, or text that the command will reject
    if len(" ".join(tokens)) > SENTENCE_MAX:
        return _resolve_long_text(tokens, commands, now, known)
    if (split := split_code(" ".join(tokens), (*known.things, *known.people))).code:
        rest = meant(split.rest.split(), commands, now, known) if split.rest else ResolvedAction()
        line, is_sure = with_code(rest.line, split)
        return ResolvedAction(line, reading=rest.reading if is_sure else None, is_sure=is_sure)
    if (unpriced := _resolve_unpriced_offer(tokens, commands, now, known)) is not None:
        return unpriced
    if (verbatim := _resolve_verbatim_listing(tokens)) is not None:
        return verbatim
    if (expiring := _resolve_expiring_offer(tokens, commands, now, known)) is not None:
        return expiring
    if (wanted := _resolve_wanted_on_the_way(tokens, commands, now, known)) is not None:
        return wanted
    resolved = _resolve(words, commands, now, known)
    if resolved.line[:1] in _OFFERING:
        resolved = _resolve_reduced_offer(tokens, commands, now, known) or resolved
    deferred = line_for_then(resolved.line or tokens, tokens, now)
    if deferred is not None:
        return resolved._replace(line=tuple(deferred), is_sure=False)
    if resolved.line[:1] == ("request",) and _asks_for_anybody(tokens):
        return resolved._replace(line=("request", "--if-none", *resolved.line[1:]))
    if resolved.line and resolved.line[0] in _MUTATING and _is_real_question(tokens):
        return resolved._replace(is_sure=False)
    _, comma, last_clause = " ".join(tokens).rpartition(", ")
    if resolved.line[:1] == ("ask",) and comma and says_one_of(last_clause, _MUTATING):
        # "is it gone, remove it?" is not meant for a neighbour
        return resolved._replace(is_sure=False)
    return resolved


def _resolve_long_text(
    tokens: list[str], commands: Collection[str], now: Now, known: KnownHere
) -> ResolvedAction:
    """Resolve text that is too long to parse. Only a message can be, as in "tell Bo …"."""
    head, tail = tokens[:_MESSAGE_HEAD_WORDS], tokens[_MESSAGE_HEAD_WORDS:]
    match = said_instead(head, commands) if len(" ".join(head)) <= SENTENCE_MAX else None
    if match and match.line[0] == "say" and match.line[-1].endswith(head[-1]):
        return ResolvedAction((*match.line[:-1], " ".join([match.line[-1], *tail])))
    question = read(" ".join(tokens), now, known)
    is_command = tokens[0].casefold() in commands
    return ResolvedAction(
        question=question if isinstance(question, Question) and not is_command else None
    )


_MESSAGE_HEAD_WORDS: Final = 8
"""Number of leading words of a long message that are searched for its verb and recipient."""
_SELLING: Final = listed("offer sell selling verkaufe biete verkoop vends vendo")
_CONDITIONAL: Final = listed("when whenever if once wenn sobald falls zodra quand cuando")
"""Words that make a sentence a rule, as in "sell the milk when it expires in two days"."""


def _resolve_unpriced_offer(
    tokens: list[str], commands: Collection[str], now: Now, known: KnownHere
) -> ResolvedAction | None:
    """Resolve a sale that says its price is unknown, or return None for any other sentence.

    The parser would take "no idea what to charge" for "no charge", and give the item away.
    """
    if not tokens or tokens[0].casefold() not in _SELLING:
        return None
    rest = without_unknown_price(" ".join(tokens)).split()
    return meant(rest, commands, now, known) if 1 < len(rest) < len(tokens) else None


def _resolve_verbatim_listing(tokens: list[str]) -> ResolvedAction | None:
    """Pass a listing with a route or with "2 kg left of 4 kg" to its command as typed.

    The parser may move the route into the public description, or lose the original amount.
    """
    verb, text = "".join(tokens[:1]).casefold(), " ".join(tokens[1:])
    if verb in _SELLING and (has_route(text) or has_remainder(text)):
        is_rule = not _CONDITIONAL.isdisjoint(map(plain, tokens))
        return None if is_rule else ResolvedAction(("offer", *tokens[1:]))
    if verb in ("request", "give", "lend") and has_route(text):
        return ResolvedAction((verb, *tokens[1:]))
    return None


def _resolve_expiring_offer(
    tokens: list[str], commands: Collection[str], now: Now, known: KnownHere
) -> ResolvedAction | None:
    """Resolve a sentence that offers goods with a best-before date, or return None for any other.

    The parser would take the date for the end of the offer and the original price for the asking
    price, so both are passed to the command as typed.
    """
    rest, phrases = split_shelf_life(" ".join(tokens), now)
    if not phrases or not rest or not _CONDITIONAL.isdisjoint(map(plain, rest.split())):
        return None
    resolved = _resolve(rest.split(), commands, now, known)
    if not resolved.line and tokens[0].casefold() in _SELLING:
        return ResolvedAction(("offer", *tokens[1:]))
    if resolved.line[:1] not in (("offer",), ("give",)):
        return None
    return ResolvedAction(_with_phrase(resolved.line, phrases), is_sure=resolved.is_sure)


_OFFERING: Final = (("offer",), ("give",), ("lend",))


def _resolve_reduced_offer(
    tokens: list[str], commands: Collection[str], now: Now, known: KnownHere
) -> ResolvedAction | None:
    """Resolve an offer with a former price beside its asking price, or return None for any other.

    The parser may take one for the other, so the former price is passed to the command in quotes.
    """
    rest, phrases = split_former_prices(" ".join(tokens))
    if not phrases:
        return None
    resolved = _resolve(rest.split(), commands, now, known)
    if resolved.line[:1] in _OFFERING:
        quoted = "".join(f', "{phrase}"' for phrase in phrases)
        return ResolvedAction(_with_phrase(resolved.line, quoted), is_sure=resolved.is_sure)
    return ResolvedAction(("offer", *tokens[1:]) if tokens[0].casefold() in _SELLING else ())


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
    if phrase_match and (not line or _pattern_wins(phrase_match, parsed, line)):
        is_same_command = not line or line[0] == phrase_match.line[0]
        return ResolvedAction(
            tuple(phrase_match.line), reading=parsed, step=() if is_same_command else tuple(line)
        )
    is_irreversible = bool(_IRREVERSIBLE.intersection(line[:1])) and line[-2:] != ["nobody", "came"]
    is_sure = bool(phrase_match) or first in _IRREVERSIBLE or not is_irreversible
    return ResolvedAction(tuple(line), reading=parsed, is_sure=is_sure)


def _is_likely(command: str, text: str) -> bool:
    """Return whether the intent classifier agrees with a command found by a phrase pattern.

    Used to decide whether to suggest the command when the parser found a value ambiguous. Only
    `later` and `request` can qualify, and a ride request for several people does not.
    """
    intents = {"later": ("later",), "request": ("request", "borrow", "ride")}
    intent = likely_deed(text)
    return intent in intents.get(command, ()) and not (intent == "ride" and SEVERAL.search(text))


def _pattern_wins(phrase_match: SaidInstead, parsed: ReadSentence, line: Sequence[str]) -> bool:
    """Return whether a phrase pattern's command should override the parser's command.

    Apart from the special cases below, a pattern for a different command wins if the parser does
    not handle that command, or if its slots contain only plain names. The parser is better at
    numbers, prices, times and second items.
    """
    if parsed.do == "rule" or "--moved" in phrase_match.line:
        return False
    if parsed.do == "find" and phrase_match.line[0] in _MUTATING:
        return False  # "anything for skiing around here?" is a search, not a receipt
    if parsed.do == "bid" and phrase_match.line[0] == "buy":
        return False
    if phrase_match.line[0] == "dispute" and parsed.do in ("accept", "say"):
        return False  # "yes Lou, come round" is not a complaint
    if parsed.do == "borrow" and phrase_match.line[0] in _OFFER_COMMANDS:
        return False  # "hedge trimmer wanted to borrow" is not an offer
    is_priced = parsed.do == "edit" and "price" in parsed.values
    if (is_priced or parsed.do in _PUBLISHED) and phrase_match.line[0] in ("later", "cancel"):
        return False  # "I have a tent to lend, friday" is not a reason to postpone
    if phrase_match.line[0] == "book" and parsed.do in _SEEKING_INTENTS:
        # Prefer searching to publishing a request, unless there is a price or the slot holds more
        # than a name.
        # False for "someone who can …"
        is_name = _FUNCTION_WORDS.isdisjoint(_bare_words(phrase_match.names))
        return line[0] != "request" or ("price" not in parsed.values and is_name)
    is_pattern_only = phrase_match.line[0] not in OF_THE_READER
    if line[0] != phrase_match.line[0]:
        return is_pattern_only or all(map(is_plain, phrase_match.names))
    return line[0] in ("dispute", "ask") or phrase_match.line[1:2] == ["first"]


_SEEKING_INTENTS: Final = listed("request borrow ride ask find")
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


def as_json(found: ResolvedAction) -> dict[str, Any]:
    """Return the interpretation of a typed sentence as JSON, for the API and `--json` output."""
    result: dict[str, Any] = {}
    if found.reading is not None:
        result = found.reading.as_json() | ({"is_ad": True} if found.reading.is_ad else {})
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


# Instructions for a later day that a command would carry out now: "remove the bike on friday".


_IMMEDIATE: Final = listed("close refund resume move")
"""Commands that take effect immediately and cannot be scheduled."""


def line_for_then(line: Sequence[str], said: Sequence[str], now: Now) -> list[str] | None:
    """Return a command to suggest if an immediate command was given a future time.

    If the time is unambiguous, `close` becomes `edit ... until` and `resume` becomes `pause ...
    until`. Otherwise the result is the same command without the time, to be run again on that day.
    Returns None if the command is not an immediate one, the sentence names no future time, or the
    sentence reports a past event.

    Args:
        line: the command that would run.
        said: the words of the sentence.
        now: the current time.
    """
    # "sold the bike on friday"
    is_past_event = "--ask" in line and plain(said[0]) not in _REMOVAL_VERBS
    if not line or line[0] not in _IMMEDIATE or is_past_event:
        return None
    time_words, moment = _future_time(said, now)
    if not time_words:
        return None
    rest = _without([word for word in line[1:] if word != "--ask"], time_words)
    if line[0] in _LATER and moment:
        return [
            _LATER[line[0]],
            *(word for word in rest if word != "--all"),
            "until",
            *moment.split(),
        ]
    return [line[0], *rest]


_REMOVAL_VERBS: Final = listed("take pull withdraw nimm haal")
_LATER: Final = {"close": "edit", "resume": "pause"}


def _future_time(tokens: Sequence[str], now: Now) -> tuple[Sequence[str], str]:
    """Return the words of the first future or ambiguous time, and that time in ISO form.

    The time has a space instead of "T", and can be empty if it is ambiguous. Returns `((), "")` if
    there is no such time.
    """
    present = from_ms(now.ms, now.tz).isoformat()
    for start, end in _time_ranges(tokens):
        parsed = when(" ".join(tokens[start:end]).rstrip(",.;!?"), now)
        if parsed is None:
            continue
        moment = str(next((parsed.fields[key] for key in _TIME_FIELDS if key in parsed.fields), ""))
        if parsed.doubt or moment > present[: len(moment)]:
            return tokens[start:end], moment.replace("T", " ")
    return (), ""


_TIME_FIELDS: Final = ("at", "from", "until")


def _time_ranges(tokens: Sequence[str]) -> Iterator[tuple[int, int]]:
    """Yield the index ranges of possible time expressions.

    First come the runs of time words, then the rest of the sentence from each "at", starting with
    the last.
    """
    yield from times_in(tokens)
    for start in range(len(tokens) - 1, 0, -1):
        if tokens[start].casefold() in AT:
            yield start, len(tokens)


def _without(line: Sequence[str], removed: Sequence[str]) -> list[str]:
    """Return `line` without the first occurrence of the given run of words, if any."""
    for index in range(len(line)):
        if list(line[index : index + len(removed)]) == list(removed):
            return [*line[:index], *line[index + len(removed) :]]
    return list(line)
