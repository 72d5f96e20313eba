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
from passby.node.nlu.keyword_intents import times_in
from passby.node.nlu.parse_result import Question, ReadSentence
from passby.node.nlu.parser import KnownHere, likely_deed, read, says_one_of
from passby.node.nlu.phrase_commands import SaidInstead, is_question, said_instead, without_manners
from passby.node.nlu.phrase_matcher import ARTICLES, plain
from passby.node.nlu.time_slots import tells_time, when
from passby.node.nlu.to_argv import line_of
from passby.node.nlu.tokenizer import TypedWord, words_of
from passby.node.parsing.calendar_words import AT
from passby.node.parsing.epoch_ms import from_ms
from passby.node.parsing.table_loader import words as listed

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
_CORRECTED: Final[dict[str, frozenset[str]]] = {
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
_JOINED: Final = listed("and or und oder en of et ou y o but aber maar")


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


_FOR_GOOD: Final = listed("cancel block")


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
    said = " ".join(words).split()
    found = _meant(words, commands, now, known)
    then = line_for_then(found.line or said, said, now)
    if then is not None:
        return found._replace(line=tuple(then), is_sure=False)
    if found.line[:1] == ("request",) and _asks_for_anybody(said):
        return found._replace(line=("request", "--if-none", *found.line[1:]))
    if found.line and found.line[0] in _CHANGING and _only_asks(said):
        return found._replace(is_sure=False)
    _, comma, last = " ".join(said).rpartition(", ")
    if found.line[:1] == ("ask",) and comma and says_one_of(last, _CHANGING):
        # "is it gone, remove it?" is not meant for a neighbour
        return found._replace(is_sure=False)
    return found


_CHANGING: Final = listed("""
    pause resume close cancel accept handover receive return refund edit block rate
""")


def _only_asks(said: list[str]) -> bool:
    """Return whether a sentence is a real question, unlike "can you pause my bike?"."""
    order = without_manners(said)
    return is_question(order) or (said[-1].endswith("?") and order[0] == said[0])


def _asks_for_anybody(said: Sequence[str]) -> bool:
    """Return whether a sentence starts like "who has ..." or "does anyone have ...".

    Such a question should look for existing offers before it publishes a request.
    """
    first, *rest = (plain(word) for word in said)
    return first in _WHOEVER or (first in _OPENING and not _WHOEVER.isdisjoint(rest))


_WHOEVER: Final = listed("""
    who anyone anybody someone somebody wer jemand wie iemand qui quelqu'un alguien quien
""")
_OPENING: Final = listed("""
    does do has have is are can could would will hat kann konnte ist heeft kan zou est-ce a peut
    tiene puede
""")


def _meant(
    words: Sequence[str], commands: Collection[str], now: Now, known: KnownHere
) -> ResolvedAction:
    text = " ".join(words)
    first = text.split()[0].casefold()

    def fits(said: SaidInstead) -> bool:
        return _can_be_meant(said) and not (said.why and says_one_of(said.why, _NO_REASON))

    said = said_instead(words, commands, fits)
    if first in commands and first not in _CORRECTED:
        return ResolvedAction(tuple(said.line) if said else ())
    found = read(text, now, known)
    if isinstance(found, Question):
        is_home = said is not None and said.line[0] not in OF_THE_READER
        is_clear = said is not None and (found.is_left or is_home or said.line[0] in _ASKING)
        if said and said.line[0] == "later" and _CLOSED & set(_bare_words(said.names)):
            is_clear = False  # "get me a tent" names no trade to postpone
        if said and said.line[0] in _GIVING and _PEOPLE & set(_bare_words(said.names)):
            said = None  # in "petra can have a jar from me", the slot is not an item name
        if said and not is_clear and (first in commands or not _is_likely(said.line[0], text)):
            said = None
        return ResolvedAction(tuple(said.line) if said else (), found, is_sure=is_clear)
    is_typed = first in commands  # if so, the parsed intent must agree with the command
    if first == "edit" and is_typed and "name" not in found.values:
        return ResolvedAction(tuple(said.line) if said else ())
    if is_typed and found.do not in _CORRECTED[first]:
        return ResolvedAction(tuple(said.line) if said else ())
    # A sentence without a verb may be a reply, or a bid on a neighbour's offer, so the parser's
    # command is not used for it.
    line = (not found.is_ad and line_of(found, text)) or ()
    if said and found.do == "rule" and said.line[0] == "edit":
        said = None  # "from now on decline …" is a rule, not an edit
    if said and (not line or _says_more(said, found, line)):
        is_same = not line or line[0] == said.line[0]
        return ResolvedAction(tuple(said.line), reading=found, step=() if is_same else tuple(line))
    is_for_good = bool(_FOR_GOOD.intersection(line[:1])) and line[-2:] != ["nobody", "came"]
    is_sure = bool(said) or first in _FOR_GOOD or not is_for_good
    return ResolvedAction(tuple(line), reading=found, is_sure=is_sure)


def _is_likely(command: str, text: str) -> bool:
    """Return whether the tagger's top intent supports suggesting a pattern's command.

    Used when the parser found a value ambiguous. Only `later` and `request` can qualify, and a ride
    request for several people does not.
    """
    deeds = {"later": ("later",), "request": ("request", "borrow", "ride")}
    deed = likely_deed(text)
    return deed in deeds.get(command, ()) and not (deed == "ride" and SEVERAL.search(text))


def _says_more(said: SaidInstead, found: ReadSentence, line: Sequence[str]) -> bool:
    """Return whether a phrase pattern's command should override the parser's command.

    Apart from the special cases below, a pattern for a different command wins if the parser does
    not handle that command, or if its slots contain only plain names. The parser is better at
    numbers, prices, times and second items.
    """
    if found.do == "rule" or "--moved" in said.line:
        return False
    if found.do == "find" and said.line[0] in _CHANGING:
        return False  # "anything for skiing around here?" is a search, not a receipt
    if found.do == "bid" and said.line[0] == "buy":
        return False
    if said.line[0] == "dispute" and found.do in ("accept", "say"):
        return False  # "yes Lou, come round" is not a complaint
    if found.do == "borrow" and said.line[0] in _GIVING:
        return False  # "hedge trimmer wanted to borrow" is not an offer
    is_priced = found.do == "edit" and "price" in found.values
    if (is_priced or found.do in _PUBLISHED) and said.line[0] in ("later", "cancel"):
        return False  # "I have a tent to lend, friday" is not a reason to postpone
    if said.line[0] == "book" and found.do in _SOUGHT:
        # Prefer searching to publishing a request, unless there is a price or the slot holds more
        # than a name.
        is_name = _CLOSED.isdisjoint(_bare_words(said.names))  # false for "someone who can …"
        return line[0] != "request" or ("price" not in found.values and is_name)
    is_home = said.line[0] not in OF_THE_READER
    if line[0] != said.line[0]:
        return is_home or all(map(is_plain, said.names))
    return line[0] in ("dispute", "ask") or said.line[1:2] == ["first"]


_SOUGHT: Final = listed("request borrow ride ask find")
_GIVING: Final = listed("offer give lend")
_ASKING: Final = listed("offer give lend ride book")
"""Commands for which a pattern match is safe to run even if the parser has a question.

They ask about ambiguous words themselves and repeat back everything that they understood.
"""


def _can_be_meant(said: SaidInstead) -> bool:
    """Return whether a pattern match is acceptable: strict commands need plain names."""
    is_strict = said.line[0] in _STRICT and said.line[-2:] != ["nobody", "came"]
    return not is_strict or all(map(is_plain, said.names))


_PUBLISHED: Final = listed("sell give lend swap seats request borrow ride")
_NO_REASON: Final = _PUBLISHED | listed("buy bid quote edit")
"""Intents that are actions in their own right, and so cannot be a reason for another.

If the text before a matched phrase has one of these intents, the match would drop that action.
"""


def as_json(found: ResolvedAction) -> dict[str, Any]:
    """Return an interpretation as JSON for the API and for `--json` output."""
    answer: dict[str, Any] = {}
    if found.reading is not None:
        answer = found.reading.as_json() | ({"is_ad": True} if found.reading.is_ad else {})
    elif found.question is not None:
        answer = found.question.as_json()
    if found.line:
        answer |= {"line": list(found.line), "sure": found.is_sure}
    if found.step:
        answer["step"] = list(found.step)
    return answer


_RIDE: Final = re.compile(r"^(?:an? |the )?(?:ride|lift) to (?=.)", re.IGNORECASE)
_IT: Final = listed("it them this that es ihn sie hem het ze le la lo")


def is_plain(name: str) -> bool:
    """Return whether text is a plain name, without numbers, times or conjunctions.

    Question words and personal pronouns also disqualify it. An empty string, a pronoun such as "it"
    and the prefix "a ride to" are allowed.
    """
    if not name or name in _IT:
        return True
    said = words_of(_RIDE.sub("", name))
    while len(said) > 1 and said[0].bare in ARTICLES:
        said = said[1:]
    return not any(_is_open(word) for word in said)


def leaves_open(words: str) -> bool:
    """Return whether text is ambiguous in any context, as with "biweekly" or "or"."""
    return has_two_meanings(words) or bool(_OR.intersection(plain(word) for word in words.split()))


_OR: Final = listed("or oder of ou o")


def _bare_words(names: Sequence[str]) -> list[str]:
    """Return all words of the given names, without case or accents."""
    return [word.bare for name in names for word in words_of(name)]


def _is_open(word: TypedWord) -> bool:
    return (
        word.low in _JOINED
        or word.bare in _CLOSED
        or tells_time(word)
        or not word.text[0].isalpha()
    )


_PEOPLE: Final = listed("""
    i me we us you they he she ich mich mir wir uns ihr ik wij je tu il elle nous vous yo tu usted
""")
_CLOSED: Final = listed("""
    who whom what which when where why how i me we us you they he she
    wer wen wem welche wann wo warum ich mich mir wir uns ihr waarom ik wij qui
    if but not unless except only also then because since while and
    wenn aber nicht ausser nur auch dann weil als maar niet tenzij alleen ook omdat
""")


# Instructions for a later day that a command would carry out now: "remove the bike on friday".


_AT_ONCE: Final = listed("close refund resume move")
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
    is_news = "--ask" in line and plain(said[0]) not in _TAKING  # "sold the bike on friday"
    if not line or line[0] not in _AT_ONCE or is_news:
        return None
    named, at = _still_to_come(said, now)
    if not named:
        return None
    rest = _without([word for word in line[1:] if word != "--ask"], named)
    if line[0] in _LATER and at:
        return [_LATER[line[0]], *(word for word in rest if word != "--all"), "until", *at.split()]
    return [line[0], *rest]


_TAKING: Final = listed("take pull withdraw nimm haal")
_LATER: Final = {"close": "edit", "resume": "pause"}


def _still_to_come(said: Sequence[str], now: Now) -> tuple[Sequence[str], str]:
    """Return the words of the first future or ambiguous time, and that time in ISO form.

    The time has a space instead of "T", and can be empty if it is ambiguous. Returns `((), "")` if
    there is no such time.
    """
    present = from_ms(now.ms, now.tz).isoformat()
    for start, end in _times(said):
        found = when(" ".join(said[start:end]).rstrip(",.;!?"), now)
        if found is None:
            continue
        at = str(next((found.fields[key] for key in _MOMENTS if key in found.fields), ""))
        if found.doubt or at > present[: len(at)]:
            return said[start:end], at.replace("T", " ")
    return (), ""


_MOMENTS: Final = ("at", "from", "until")


def _times(said: Sequence[str]) -> Iterator[tuple[int, int]]:
    """Yield the index ranges of possible time expressions.

    First come the runs of time words, then the rest of the sentence from each "at", starting with
    the last.
    """
    yield from times_in(said)
    for start in range(len(said) - 1, 0, -1):
        if said[start].casefold() in AT:
            yield start, len(said)


def _without(line: Sequence[str], named: Sequence[str]) -> list[str]:
    """Return `line` without the first occurrence of the given run of words, if any."""
    for at in range(len(line)):
        if list(line[at : at + len(named)]) == list(named):
            return [*line[:at], *line[at + len(named) :]]
    return list(line)
