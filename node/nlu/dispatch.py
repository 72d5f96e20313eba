"""What somebody means who types words behind `passby`: a command line, or a question to them.

First comes what a home can do besides trading, then the reader. Where it asks, a phrase may still
say the line, if its gaps hold plain names: a number, a time or a second thing in them might mean
something that the line does not do.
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
"""Commands whose sentences the reader knows better than any phrase."""
_STRICT: Final = listed("""
    swap request buy bid quote edit accept cancel receive refund
""")
"""Those of them that bind somebody, or change what others see."""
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
"""What may be said behind a command that its own words would not tell."""
_JOINED: Final = listed("and or und oder en of et ou y o but aber maar")


class ResolvedAction(NamedTuple):
    """What a sentence means.

    Args:
        line: the words of the command line; empty if it must be asked first, or nothing is known.
        question: what to ask, where the reader has one.
        reading: what the line does, where the reader has said it.
        is_sure: it can be done at once; else it is only shown, since it cannot be undone.
        step: the line that the reader makes of the words, where a phrase says another command.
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
    """Return what a sentence means that is typed instead of a command, or behind one.

    Args:
        words: as they were typed, up to the first option.
        commands: every first word that is a command.
        now: from when "tomorrow" counts.
        known: what the home knows.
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
        return found._replace(is_sure=False)  # "is it gone, remove it?" is for no neighbour
    return found


_CHANGING: Final = listed("""
    pause resume close cancel accept handover receive return refund edit block rate
""")


def _only_asks(said: list[str]) -> bool:
    """Tell whether a sentence is a question, and no order as "can you pause my bike?" is."""
    order = without_manners(said)
    return is_question(order) or (said[-1].endswith("?") and order[0] == said[0])


def _asks_for_anybody(said: Sequence[str]) -> bool:
    """Tell whether a sentence asks who has something, and does not yet ask everybody for it."""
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
            is_clear = False  # "get me a tent" names no trade that could be put off
        if said and said.line[0] in _GIVING and _PEOPLE & set(_bare_words(said.names)):
            said = None  # "petra can have a jar from me" names no thing
        if said and not is_clear and (first in commands or not _is_likely(said.line[0], text)):
            said = None
        return ResolvedAction(tuple(said.line) if said else (), found, is_sure=is_clear)
    is_typed = first in commands  # then the rest must say what the command does
    if first == "edit" and is_typed and "name" not in found.values:
        return ResolvedAction(tuple(said.line) if said else ())
    if is_typed and found.do not in _CORRECTED[first]:
        return ResolvedAction(tuple(said.line) if said else ())
    # Without a verb it may answer somebody, or bid for what a neighbour offers.
    line = (not found.is_ad and line_of(found, text)) or ()
    if said and found.do == "rule" and said.line[0] == "edit":
        said = None  # "from now on decline …" changes no offer
    if said and (not line or _says_more(said, found, line)):
        is_same = not line or line[0] == said.line[0]
        return ResolvedAction(tuple(said.line), reading=found, step=() if is_same else tuple(line))
    is_for_good = bool(_FOR_GOOD.intersection(line[:1])) and line[-2:] != ["nobody", "came"]
    is_sure = bool(said) or first in _FOR_GOOD or not is_for_good
    return ResolvedAction(tuple(line), reading=found, is_sure=is_sure)


def _is_likely(command: str, text: str) -> bool:
    """Tell whether a line is worth showing, of which only a value has two meanings."""
    deeds = {"later": ("later",), "request": ("request", "borrow", "ride")}
    deed = likely_deed(text)
    return deed in deeds.get(command, ()) and not (deed == "ride" and SEVERAL.search(text))


def _says_more(said: SaidInstead, found: ReadSentence, line: Sequence[str]) -> bool:
    """Tell whether the line of a phrase is meant, and not the one that the reader makes.

    A phrase stands for just what it says. Only a number, a time or a second thing in its gaps is
    better known to the reader, and so is a price.
    """
    if found.do == "rule" or "--moved" in said.line:
        return False
    if found.do == "find" and said.line[0] in _CHANGING:
        return False  # "anything for skiing around here?" has not come
    if found.do == "bid" and said.line[0] == "buy":
        return False
    if said.line[0] == "dispute" and found.do in ("accept", "say"):
        return False  # "yes Lou, come round" blames nobody
    if found.do == "borrow" and said.line[0] in _GIVING:
        return False  # "hedge trimmer wanted to borrow" lends none
    is_priced = found.do == "edit" and "price" in found.values
    if (is_priced or found.do in _PUBLISHED) and said.line[0] in ("later", "cancel"):
        return False  # "I have a tent to lend, friday" is no reason for another day
    if said.line[0] == "book" and found.do in _SOUGHT:
        # To look comes before others are asked, unless it is said what for and when.
        is_name = _CLOSED.isdisjoint(_bare_words(said.names))  # "someone who can …" is none
        return line[0] != "request" or ("price" not in found.values and is_name)
    is_home = said.line[0] not in OF_THE_READER
    if line[0] != said.line[0]:
        return is_home or all(map(is_plain, said.names))
    return line[0] in ("dispute", "ask") or said.line[1:2] == ["first"]


_SOUGHT: Final = listed("request borrow ride ask find")
_GIVING: Final = listed("offer give lend")
_ASKING: Final = listed("offer give lend ride book")
"""Commands that ask themselves where words have two meanings, and say again all that was said."""


def _can_be_meant(said: SaidInstead) -> bool:
    """Tell whether what a line has taken up for names can be names, where that decides."""
    is_strict = said.line[0] in _STRICT and said.line[-2:] != ["nobody", "came"]
    return not is_strict or all(map(is_plain, said.names))


_PUBLISHED: Final = listed("sell give lend swap seats request borrow ride")
_NO_REASON: Final = _PUBLISHED | listed("buy bid quote edit")
"""Words that say one of these are a step themselves, which no phrase behind them may drop."""


def as_json(found: ResolvedAction) -> dict[str, Any]:
    """Return what a sentence means, as the API and `--json` show it."""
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
    """Tell whether words can only be a name, and hold no number, time or second thing."""
    if not name or name in _IT:
        return True
    said = words_of(_RIDE.sub("", name))
    while len(said) > 1 and said[0].bare in ARTICLES:
        said = said[1:]
    return not any(_is_open(word) for word in said)


def leaves_open(words: str) -> bool:
    """Tell whether a word has two meanings whatever it stands beside: "biweekly", "or"."""
    return has_two_meanings(words) or bool(_OR.intersection(plain(word) for word in words.split()))


_OR: Final = listed("or oder of ou o")


def _bare_words(names: Sequence[str]) -> list[str]:
    """Return each word of some names, without case and accents."""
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


# Orders for a later day that a command would carry out at once: "remove the bike on friday".


_AT_ONCE: Final = listed("close refund resume move")
"""Commands that change something as soon as they are typed, and know no other day."""


def line_for_then(line: Sequence[str], said: Sequence[str], now: Now) -> list[str] | None:
    """Return the line to show for one that would be done now, though its day is still to come.

    An offer can end then, or rest until then; anything else is to be typed again on that day.

    Args:
        line: what would be run.
        said: the words that it was made of.
        now: the present.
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
    """Return the words that name a later moment, and that as a clock has it.

    Where it may be in the morning or in the evening, it is empty.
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
    """Yield where words may be a time: a day, or what stands behind the last "at"."""
    yield from times_in(said)
    for start in range(len(said) - 1, 0, -1):
        if said[start].casefold() in AT:
            yield start, len(said)


def _without(line: Sequence[str], named: Sequence[str]) -> list[str]:
    """Return the words of a line without a time, if that stands in it."""
    for at in range(len(line)):
        if list(line[at : at + len(named)]) == list(named):
            return [*line[:at], *line[at + len(named) :]]
    return list(line)
