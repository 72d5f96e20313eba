"""Chooses a sentence's command, from the parser's intent or from a phrase pattern.

The parser decides every sentence about trading. The phrase patterns (`phrase_commands`) cover the
commands that the parser doesn't know, such as `backup`, and the sentences for which it has no
result. If the two disagree, the user is asked.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from passby.node.nlu.clarification import SEVERAL
from passby.node.nlu.compatible_offers import is_compatibility
from passby.node.nlu.model_numbers import without_model_numbers
from passby.node.nlu.parse_result import Question, ReadSentence
from passby.node.nlu.parser import KnownHere, likely_deed, read, says_one_of
from passby.node.nlu.phrase_commands import (
    SaidInstead,
    said_instead,
)
from passby.node.nlu.phrase_matcher import ARTICLES
from passby.node.nlu.resolved_action import ResolvedAction
from passby.node.nlu.time_slots import tells_time
from passby.node.nlu.to_argv import line_of
from passby.node.nlu.tokenizer import TypedWord, words_of
from passby.node.parsing.word_table_loader import words as listed

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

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
    "offer": listed("swap bid repeat resume"),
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


_IRREVERSIBLE: Final = listed("cancel block")


def choose_command(
    words: Sequence[str], commands: Collection[str], now: Now, known: KnownHere
) -> ResolvedAction:
    """Return the command line for a sentence. The arguments are those of `dispatch.meant`."""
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
    line = (not parsed.is_ad and line_of(parsed, text)) or []
    if phrase_match and parsed.do == "rule" and phrase_match.line[0] == "edit":
        phrase_match = None  # "from now on decline …" is a rule, not an edit
    is_priced_ad = parsed.is_ad and "price" in parsed.values
    if phrase_match and is_priced_ad and phrase_match.line[0] in _TRADE_STEPS:
        phrase_match = None  # "wellies size 28, 4€" proposes no time
    if phrase_match and not line:
        return ResolvedAction(tuple(phrase_match.line), reading=parsed)
    if phrase_match and phrase_match.line[0] != line[0]:
        return _reconciled(phrase_match, parsed, tuple(line))
    is_irreversible = bool(_IRREVERSIBLE.intersection(line[:1])) and "--no-show" not in line
    is_sure = bool(phrase_match) or first in _IRREVERSIBLE or not is_irreversible
    return ResolvedAction(tuple(line), reading=parsed, is_sure=is_sure)


def _reconciled(
    phrase_match: SaidInstead, parsed: ReadSentence, line: tuple[str, ...]
) -> ResolvedAction:
    """Return the action for a sentence in which a pattern and the parser find different commands.

    The pattern applies to a job that the parser has no intent for, and to a question that passby
    can answer itself. If both are about trading and the pattern accounts for every word, the user
    chooses.
    """
    other = tuple(phrase_match.line)
    is_search = other[0] == "book" and not other[-1].startswith("--")
    if parsed.do == "rule" or (parsed.do, other[0]) == ("bid", "buy") or "--moved" in other:
        return ResolvedAction(line, reading=parsed)
    if (parsed.do, other[0]) in _SAME_INTENT:
        return ResolvedAction(other, reading=parsed)
    if is_search and line[0] == "request":
        options = () if "price" in parsed.values else SEARCH_FIRST
        return ResolvedAction(("request", *options, *line[1:]), reading=parsed)
    if line[0] in _READ_ONLY and other[0] in _TRADE_STEPS and parsed.do == "find":
        return ResolvedAction(line, reading=parsed)  # "anything for skiing?" is not a receipt
    if parsed.do == "status" and is_search and not _POSSESSIVES.isdisjoint(other):
        return ResolvedAction(line, reading=parsed)  # "any news about my ladder?" is not a search
    is_complaint = other[0] == "dispute" and parsed.do == "receive" and parsed.because
    if is_complaint or parsed.do == "status":
        # The parser has skipped the "broken" of "it arrived broken", or has only seen a question.
        return ResolvedAction(other, step=line)
    is_own_job = other[0] not in OF_THE_READER or (other[0] == "book" and not is_search)
    if is_own_job or (other[0] in _READ_ONLY and line[0] in _READ_ONLY | {"ask"}):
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


SEARCH_FIRST: Final = ("--if-none", "--ask")
"""The options of `request` for "looking for a drill", which may only be meant as a search."""
_SAME_INTENT: Final = frozenset({("borrow", "buy"), ("answer", "say"), ("say", "answer")})
"""Pairs of the parser's intent and a pattern's command that carries out that intent too."""
_POSSESSIVES: Final = listed("my our mein meine meinem meiner meinen mijn")
_READ_ONLY: Final = listed("book owed news matches totals pay")
_TRADE_STEPS: Final = listed("later cancel dispute accept receive handover return")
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
