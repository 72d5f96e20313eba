"""Answers to what is open, in the forms that programs of before ask for."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from enum import StrEnum
from pathlib import Path
from typing import Any, Final, NamedTuple

import click

from passby.node.cli.edit_offers import is_ad, is_talk, offer_as_said
from passby.node.cli.framework import Session
from passby.node.cli.interpret import heard as read_words
from passby.node.cli.options import moment_option
from passby.node.cli.resolve import chosen_line
from passby.node.cli.trade_state import day, day_to_agree, seen
from passby.node.nlu import reply_words as known
from passby.node.nlu.phrase_commands import _phrases
from passby.node.nlu.phrase_matcher import plain
from passby.node.parsing.table_loader import words as words_in
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

__all__ = ["is_ad", "is_talk", "offer_as_said"]

_TELLING: Final = known.YES | known.NO | known.SORRY | known.THANKS


class HeardAnswer(NamedTuple):
    """A sentence, and what it says.

    Attributes:
        said: its words.
        bare: the same as `plain` has them.
        opening: words of yes, no, sorry and thanks with which it begins.
        prices: in minor units, as they are named.
        numbers: in minor units, what may be a price where one has been spoken of.
        times: words of a time, each.
    """

    said: list[str]
    bare: list[str]
    opening: frozenset[str]
    prices: list[int]
    numbers: list[int]
    times: list[str]

    @property
    def figures(self) -> set[int]:
        """All that may be a price."""
        return {*self.prices, *self.numbers}

    @property
    def text(self) -> str:
        """The whole sentence, as it is sent."""
        return " ".join(self.said)

    def has(self, phrases: Iterable[str]) -> bool:
        """Tell whether one of these stands in it."""
        text = f" {' '.join(self.bare)} "
        return any(f" {one} " in text for one in phrases)

    @property
    def is_no(self) -> bool:
        if self.has(known.NO_PROBLEM):
            return False
        is_refused = self.is_sorry and (
            bool(set(self.bare) & known.REFUSING) or bool(self.opening & known.LEIDER)
        )
        return bool(self.opening & known.NO) or is_refused or self.has(known.TOO_LITTLE)

    @property
    def is_sorry(self) -> bool:
        """Whether it begins with a regret, which may come before a no."""
        return bool(self.opening & known.SORRY)

    @property
    def is_denied(self) -> bool:
        """Whether it says no to something, wherever that stands."""
        return self.is_no or bool(set(self.bare) & known.DENYING)

    @property
    def is_yes(self) -> bool:
        if self.has(known.NO_PROBLEM):
            return True
        return not self.is_denied and (bool(self.opening & known.YES) or self.has(known.GRANTING))

    @property
    def is_grant(self) -> bool:
        """Whether it says that somebody can have something: "it's yours", "bo can take it"."""
        may = next((at for at, word in enumerate(self.bare) if word in known.MAY and at), None)
        grants = may is not None and bool(set(self.bare[may:]) & known.HAVING)
        return not self.is_denied and (grants or bool(set(self.bare) & known.YOURS))

    @property
    def is_giving(self) -> bool:
        """Whether it lets somebody have something, also by a bare yes."""
        return self.is_yes or self.is_grant

    @property
    def is_taking(self) -> bool:
        """Whether it takes something: "I'll have it"."""
        return self.is_yes or (not self.is_denied and self.has(known.TAKING))

    @property
    def is_question(self) -> bool:
        return self.said[-1].endswith("?") or self.bare[0] in known.ASKING

    @property
    def is_paid(self) -> bool:
        """Whether somebody says that they have paid."""
        is_mine = bool(set(self.bare[:4]) & known.MINE)
        about = self.prices or set(self.bare) & known.MONEY or not self.bare[-1:]
        pays = set(self.bare) & known.PAYING
        return is_mine and bool(pays - known.HANDING or (pays and about))


def begins_as_answer(words: Sequence[str]) -> bool:
    """Tell whether a sentence begins with yes, no, sorry or thanks, or gives stars."""
    bare = [plain(word) for word in " ".join(words).split()]
    return bool(_opening(bare, ())) or bool(set(bare) & known.STARS)


def heard(session: Session, said: list[str], names: Collection[str]) -> HeardAnswer:
    """Return what a sentence says.

    Args:
        session: this call.
        said: its words.
        names: of the people who may be spoken to, as `plain` has them.
    """
    from passby.node.nlu.keyword_intents import times_in

    bare = [plain(word) for word in said]
    times = [(start, end) for start, end in times_in(said)]
    in_time = {at for start, end in times for at in range(start, end)}
    prices, numbers = _prices(session, [w for at, w in enumerate(said) if at not in in_time])
    return HeardAnswer(
        said,
        bare,
        _opening(bare, names),
        prices,
        numbers,
        [" ".join(said[start:end]).strip(" ,.;:!?") for start, end in times],
    )


def _opening(bare: Sequence[str], names: Collection[str]) -> frozenset[str]:
    """Return the words of yes, no, sorry and thanks at the beginning."""
    found = set()
    for word in bare:
        if word in _TELLING:
            found.add(word)
        elif word and word not in known.BESIDE and word not in names:
            break
    return frozenset(found)


def _prices(session: Session, said: Sequence[str]) -> tuple[list[int], list[int]]:
    """Return all prices that are named, and the bare numbers that may be one."""
    from passby.node.cli.options import price_in
    from passby.node.parsing.prices import parse_price

    found, numbers, rest = [], [], tuple(said)
    while (one := price_in(session, rest)).price is not None:
        found.append(one.price.minor)
        rest = one.rest
    currency = session.home.config().currency
    for word in map(plain, rest):
        if word.replace(".", "").isdecimal():
            with suppress(UsageError):
                numbers.append(parse_price(word, currency).minor)
    return found, numbers


# What is open with neighbours: trades, and prices that wait for an answer.


class MatterStage(StrEnum):
    """How far something has come, from the reader's side."""

    WANTED = "wanted"
    """They ask for something of the reader's, who has not said yes or no."""
    ASKED = "asked"
    """The reader asks for something of theirs."""
    AGREED = "agreed"
    UNDER_WAY = "under way"
    """It is handed over, and not all has been confirmed."""
    LENT = "lent"
    """It is to come back."""
    BID = "bid"
    """They offer the reader a price."""
    REFUSED = "refused"
    """They offered the reader a price, who said no and may still name another."""
    PRICED = "priced"
    """They ask the reader for a price."""


_STAGES: Final = {
    "RESERVED": MatterStage.AGREED,
    "CONFIRMED": MatterStage.AGREED,
    "NO_SHOW": MatterStage.AGREED,
}


_NAMED_PRICES: Final = frozenset({MatterStage.BID, MatterStage.REFUSED, MatterStage.PRICED})


class Matter(NamedTuple):
    """One thing that is open.

    Attributes:
        stage: see above.
        id: of the trade, or of the message with the price.
        name: of the thing.
        who: the other person's name.
        key: the other person's key.
        gives: the reader gives it.
        said: the trade or the message as the API has it.
        spoken_ms: when something was last said about a trade; 0 for a price.
    """

    stage: MatterStage
    id: str
    name: str
    who: str
    key: str
    gives: bool
    said: dict[str, Any]
    spoken_ms: int = 0

    @property
    def minor(self) -> int | None:
        """The price that somebody has named, and that waits for an answer."""
        return int(self.said["total_minor"]) if self.stage in _NAMED_PRICES else None

    @property
    def sums(self) -> set[int]:
        """What is to be paid, or may be, in minor units."""
        if self.minor is not None:
            return {self.minor}
        return {leg["total_minor"] for leg in self.said["legs"] if leg["total_minor"]}

    @property
    def at_ms(self) -> int:
        """When it was last spoken of."""
        return max(int(self.said["at_ms"]), self.spoken_ms)

    @property
    def is_waiting(self) -> bool:
        """Whether the other side waits for an answer."""
        waiting = {MatterStage.BID, MatterStage.PRICED, MatterStage.WANTED}
        return self.stage in waiting or bool(self.day_asked_ms)

    @property
    def day_asked_ms(self) -> int | None:
        """Another day to meet that the other side asks for, and waits for a yes to."""
        return None if self.stage in _NAMED_PRICES else day_to_agree(self.said)

    def is_turn(self, step: str) -> bool:
        """Tell whether a step of this name is the reader's to take."""
        turns = [] if self.stage in _NAMED_PRICES else self.said["your_turn"]
        return any(turn["command"].split()[1:2] == [step] for turn in turns)


def open_matters(session: Session) -> list[Matter]:
    """Return all that is open, the newest trades first."""
    prices = session.get("/v1/quotes")
    trades = session.get("/v1/trades", state="open")["trades"]
    threads = session.get("/v1/threads")["threads"]
    spoken = {one["trade"]: one["last"]["at_ms"] for one in threads}
    return [
        *(_priced(MatterStage.BID, one) for one in prices["bids"] if not one["answered"]),
        *(_priced(MatterStage.REFUSED, one) for one in prices["bids"] if one["refused"]),
        *(_priced(MatterStage.PRICED, one) for one in prices["quotes"]),
        *(
            _traded(one)._replace(spoken_ms=spoken.get(one["id"], 0))
            for one in trades
            if one["role"] != "observer"
        ),
    ]


def spoken_of(text: str, among: Sequence[Matter]) -> list[Matter]:
    """Return the matters whose thing or person a text names; none if it names nothing of them."""
    from passby.node.api.resolve_matching import Candidate, mentioned

    by_id = {one.id: one for one in among}
    there = [Candidate(one.id, "trade", one.name, one.who) for one in among]
    people = mentioned(text, [one._replace(name="") for one in there])
    things = mentioned(text, [one._replace(who="") for one in there])
    both = {one.id for one in people} & {one.id for one in things}
    found = both or {one.id for one in people or things}
    return [by_id[one] for one in by_id if one in found]


def _priced(stage: MatterStage, said: dict[str, Any]) -> Matter:
    who = said["other_name"] or said["other"][:8]
    is_bid = stage is not MatterStage.PRICED
    return Matter(stage, said["id"], said["name"] or "?", who, said["other"], is_bid, said)


def _traded(trade: dict[str, Any]) -> Matter:
    legs, (name, key) = seen(trade)
    gives = trade["role"] != "taker"
    state = trade["state"]
    stage = _STAGES.get(state, MatterStage.UNDER_WAY)
    if state == "PROPOSED":
        stage = MatterStage.WANTED if gives else MatterStage.ASKED
    elif stage is MatterStage.UNDER_WAY and any(leg["back_by_ms"] for leg in trade["legs"]):
        stage = MatterStage.LENT
    return Matter(stage, trade["id"], legs[0]["name"] or "?", name or key[:8], key, gives, trade)


def is_day(answer: HeardAnswer, moment_ms: int, *, to_hour: bool = False) -> bool:
    """Tell whether a sentence names the day of a moment, or its hour, too."""
    size = None if to_hour else len("2026-12-24")
    for when in answer.times:
        with suppress(UsageError):
            if day(moment_option(when))[:size] == day(moment_ms)[:size]:
                return True
    return False


def said_in(session: Session, one: Matter, text: str) -> list[str]:
    """Return the line that says something to the other person of a matter."""
    if one.stage not in _NAMED_PRICES:
        threads = session.get("/v1/threads", text=one.id)["threads"]
        return ["say", threads[0]["id"] if threads else one.id, text]
    threads = session.get("/v1/threads", text=one.who.casefold())["threads"]
    fitting = [each for each in threads if each["other"] == one.key]
    same = [each for each in fitting if each["name"] == one.name] or fitting
    return ["say", same[0]["id"] if same else one.who, text]


def _lines(session: Session, words: Sequence[str], *commands: str) -> list[list[str]]:
    """Return the lines that a sentence may mean where something is open; of some commands only."""
    parts = read_words(session, words, steps=True).get("steps", ())
    lines = [one["line"] for part in parts[:1] for one in part["choices"] if one["line"]]
    return [line for line in lines if not commands or line[0] in commands]


def reply(session: Session, words: Sequence[str], meant: str | None = None) -> list[str] | None:
    """Return the command line that a sentence means as an answer; None if it answers nothing."""
    del meant  # the node reads that itself
    for part in read_words(session, words, steps=True).get("steps", ())[:1]:
        found = [(one["about"], one["line"]) for one in part["choices"] if one["line"]]
        if found:
            return (
                found[0][1] if part["sure"] else chosen_line(session, _("What do you mean?"), found)
            )
    return None


def answered_line(ctx: click.Context, args: list[str], end: int) -> list[str] | None:
    """Return what `reply` does for the words before `end`, with the options behind them."""
    told = args[args.index("--home") + 1 :][:1] if "--home" in args else []
    home = Path(told[0]) if told else ctx.params.get("home_path")
    line = reply(Session(home, as_json="--json" in args), args[:end])
    return None if line is None else [*line, *args[end:]]


def said_to(session: Session, words: Sequence[str]) -> list[list[str]]:
    """Return the lines that say a sentence to whom it may be for."""
    return _lines(session, words, "say", "ask")


def asked_last(session: Session, words: Sequence[str]) -> list[str] | None:
    """Return the line that answers who asked last, if a sentence is only words."""
    lines = _lines(session, words)
    return lines[0] if lines and lines[0][0] == "say" else None


def rating(session: Session, answer: HeardAnswer) -> list[str] | None:
    """Return the rating that a sentence gives: "thanks Bo, all in order, 4 stars"."""
    return next(iter(_lines(session, answer.said, "rate")), None)


Reading = Callable[[Session, HeardAnswer, Matter], "list[str] | None"]
"""Returns the command line that a sentence means for a matter; None if it says nothing of it."""


def _step(session: Session, answer: HeardAnswer, one: Matter) -> list[str] | None:
    ids = {one.id, one.said.get("about"), one.said.get("lot")}
    lines = _lines(session, answer.said)
    return next((line for line in lines if line[0] != "say" and ids.intersection(line)), None)


def _words(session: Session, answer: HeardAnswer, one: Matter) -> list[str] | None:
    return said_in(session, one, answer.text) if answer.opening or answer.times else None


ALL: Final[tuple[Reading, ...]] = (_step, _words)
"""All readings; the last says only that the words are for the other person."""
INSTEAD: Final[dict[str, tuple[Reading, ...]]] = dict.fromkeys(
    words_in(
        "accept ask bid buy cancel close dispute handover later pay quote receive resume return say"
    ),
    (_step,),
)
"""What may be said, where something is open, instead of what a sentence means by itself."""


# Command lines and what people say for them, by the kind of command, from the texts of today.


def _said(commands: str) -> Mapping[str, tuple[str, ...]]:
    """Return the phrases for each line that begins with one of these commands."""
    found: dict[str, tuple[str, ...]] = {}
    for line, phrase in _phrases():
        if line.split()[0] in commands.split():
            found[line] = (*found.get(line, ()), phrase)
    return found


ANSWERS: Final = _said("accept bid buy cancel later messages quote rate remind trade")
HOME: Final = _said(
    "backup block book config device export help hide import invite leave move name news owed pause"
    " peers reputation restore resume thing totals trade undo unhide vouch wish"
)
KEPT: Final = _said("thing")
LEARNT: Final = _said("learn")
OFFERS: Final = _said("buy close edit give lend offer pause receive resume share")
THINGS: Final = _said("buy close dispute edit give later lend offer receive request resume")
TRADES: Final = _said(
    "accept ask book dispute handover owed pay receive refund return say swap trade"
)
WANTS: Final = _said("book buy carriers request ride")
