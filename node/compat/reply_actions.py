"""Deprecated helpers that interpret a typed sentence as a reply to an open trade or bid.

The current implementation is in `node/nlu/`. This module preserves the older functions and types
for programs that import them.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from enum import StrEnum
from pathlib import Path
from typing import Any, Final, NamedTuple

import click

from passby.node.api.trade_types import TradeJson
from passby.node.cli.edit_offers import is_ad, is_talk, offer_as_said
from passby.node.cli.framework import Session
from passby.node.cli.option_parsers import moment_option
from passby.node.cli.resolve_names import chosen_line
from passby.node.cli.sentence_parsing import heard as read_words
from passby.node.cli.trade_state_text import day, day_to_agree, seen
from passby.node.nlu import reply_words as known
from passby.node.nlu.phrase_commands import _phrases
from passby.node.nlu.phrase_matcher import plain
from passby.node.parsing.word_table_loader import words as words_in
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

__all__ = ["is_ad", "is_talk", "offer_as_said"]

_TELLING: Final = known.YES | known.NO | known.SORRY | known.THANKS


class HeardAnswer(NamedTuple):
    """A reply typed by the user, with the words, prices and times extracted from it.

    Attributes:
        said: the words as typed.
        bare: the same words normalised by `plain` (no case, accents or punctuation).
        opening: the words for yes, no, sorry and thanks with which the reply begins.
        prices: the prices stated in the reply, in minor currency units.
        numbers: bare numbers that could be prices if a price is under discussion, in minor units.
        times: the date and time phrases in the reply.
    """

    said: list[str]
    bare: list[str]
    opening: frozenset[str]
    prices: list[int]
    numbers: list[int]
    times: list[str]

    @property
    def figures(self) -> set[int]:
        """All amounts in the reply that could be a price, in minor currency units."""
        return {*self.prices, *self.numbers}

    @property
    def text(self) -> str:
        """The reply's words joined into the text that would be sent."""
        return " ".join(self.said)

    def has(self, phrases: Iterable[str]) -> bool:
        """Return whether the normalised reply contains any of `phrases` as whole words."""
        text = f" {' '.join(self.bare)} "
        return any(f" {phrase} " in text for phrase in phrases)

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
        """Whether the reply begins with an apology, which may precede a refusal."""
        return bool(self.opening & known.SORRY)

    @property
    def is_denied(self) -> bool:
        """Whether the reply is a refusal or contains a negation anywhere."""
        return self.is_no or bool(set(self.bare) & known.DENYING)

    @property
    def is_yes(self) -> bool:
        if self.has(known.NO_PROBLEM):
            return True
        return not self.is_denied and (bool(self.opening & known.YES) or self.has(known.GRANTING))

    @property
    def is_grant(self) -> bool:
        """Whether the reply says that someone may have an item: "it's yours", "bo can take it"."""
        may_index = next(
            (index for index, word in enumerate(self.bare) if word in known.MAY and index), None
        )
        grants = may_index is not None and bool(set(self.bare[may_index:]) & known.HAVING)
        return not self.is_denied and (grants or bool(set(self.bare) & known.YOURS))

    @property
    def is_giving(self) -> bool:
        """Whether the reply agrees to give an item, explicitly or with a plain yes."""
        return self.is_yes or self.is_grant

    @property
    def is_taking(self) -> bool:
        """Whether the reply agrees to take an item, with a yes or a phrase like "I'll have it"."""
        return self.is_yes or (not self.is_denied and self.has(known.TAKING))

    @property
    def is_question(self) -> bool:
        return self.said[-1].endswith("?") or self.bare[0] in known.ASKING

    @property
    def is_paid(self) -> bool:
        """Whether the reply says that its writer has paid."""
        is_mine = bool(set(self.bare[:4]) & known.MINE)
        mentions_money = self.prices or set(self.bare) & known.MONEY or not self.bare[-1:]
        payment_words = set(self.bare) & known.PAYING
        return is_mine and bool(payment_words - known.HANDING or (payment_words and mentions_money))


def begins_as_answer(words: Sequence[str]) -> bool:
    """Return whether a sentence begins with yes, no, sorry or thanks, or mentions stars."""
    bare = [plain(word) for word in " ".join(words).split()]
    return bool(_opening(bare, ())) or bool(set(bare) & known.STARS)


def heard(session: Session, said: list[str], names: Collection[str]) -> HeardAnswer:
    """Parse a reply into its normalised words, opening words, prices and times.

    Args:
        session: the current CLI session.
        said: the words of the reply.
        names: the names of the people who may be addressed, normalised by `plain`.
    """
    from passby.node.nlu.keyword_intents import times_in

    bare = [plain(word) for word in said]
    times = [(start, end) for start, end in times_in(said)]
    time_indices = {index for start, end in times for index in range(start, end)}
    prices, numbers = _prices(
        session, [token for index, token in enumerate(said) if index not in time_indices]
    )
    return HeardAnswer(
        said,
        bare,
        _opening(bare, names),
        prices,
        numbers,
        [" ".join(said[start:end]).strip(" ,.;:!?") for start, end in times],
    )


def _opening(bare: Sequence[str], names: Collection[str]) -> frozenset[str]:
    """Return the leading words for yes, no, sorry and thanks, skipping fillers and names."""
    opening = set()
    for word in bare:
        if word in _TELLING:
            opening.add(word)
        elif word and word not in known.BESIDE and word not in names:
            break
    return frozenset(opening)


def _prices(session: Session, said: Sequence[str]) -> tuple[list[int], list[int]]:
    """Return the stated prices and the bare numbers that could be prices, in minor units."""
    from passby.node.cli.option_parsers import price_in
    from passby.node.parsing.prices import parse_price

    prices, numbers, rest = [], [], tuple(said)
    while (parsed := price_in(session, rest)).price is not None:
        prices.append(parsed.price.minor)
        rest = parsed.rest
    currency = session.home.config().currency
    for word in map(plain, rest):
        if word.replace(".", "").isdecimal():
            with suppress(UsageError):
                numbers.append(parse_price(word, currency).minor)
    return prices, numbers


# Open matters: trades in progress, and bids or quotes that are waiting for a reply.


class MatterStage(StrEnum):
    """The stage of an open trade or price negotiation, from the user's point of view."""

    WANTED = "wanted"
    """The other party proposed a trade, and the user has not accepted or declined it yet."""
    ASKED = "asked"
    """The user proposed a trade and is waiting for the other party's response."""
    AGREED = "agreed"
    UNDER_WAY = "under way"
    """The goods were handed over, but not all receipts have been written."""
    LENT = "lent"
    """The goods are on loan and have yet to be returned."""
    BID = "bid"
    """The other party has sent the user a bid."""
    REFUSED = "refused"
    """The user refused the other party's bid and may still name another price."""
    PRICED = "priced"
    """The other party has sent the user a quote."""


_STAGES: Final = {
    "RESERVED": MatterStage.AGREED,
    "CONFIRMED": MatterStage.AGREED,
    "NO_SHOW": MatterStage.AGREED,
}


_NAMED_PRICES: Final = frozenset({MatterStage.BID, MatterStage.REFUSED, MatterStage.PRICED})


class Matter(NamedTuple):
    """An open trade, buyer's bid or seller's price quote that the user may want to reply to.

    Attributes:
        stage: how far the trade or negotiation has progressed.
        id: the ID of the trade, or of the message that contains the price.
        name: the name of the listing.
        who: the other party's display name.
        key: the other party's public key.
        gives: whether the user is the party who gives the goods.
        said: the API's JSON for the trade or the message.
        spoken_ms: the time of the latest message about a trade, or 0 for a bid or quote.
    """

    stage: MatterStage
    id: str
    name: str
    who: str
    key: str
    gives: bool
    said: Any
    spoken_ms: int = 0

    @property
    def minor(self) -> int | None:
        """The total of a bid or quote in minor currency units, or None for a trade."""
        return int(self.said["total_minor"]) if self.stage in _NAMED_PRICES else None

    @property
    def sums(self) -> set[int]:
        """The amounts that are agreed or proposed for payment, in minor currency units."""
        if self.minor is not None:
            return {self.minor}
        return {leg["total_minor"] for leg in self.said["legs"] if leg["total_minor"]}

    @property
    def at_ms(self) -> int:
        """When the trade, bid or quote was created or last discussed, in Unix milliseconds."""
        return max(int(self.said["at_ms"]), self.spoken_ms)

    @property
    def is_waiting(self) -> bool:
        """Whether the other party is waiting for the user's response."""
        waiting = {MatterStage.BID, MatterStage.PRICED, MatterStage.WANTED}
        return self.stage in waiting or bool(self.day_asked_ms)

    @property
    def day_asked_ms(self) -> int | None:
        """The new handover time that the other party asked the user to agree to, or None."""
        return None if self.stage in _NAMED_PRICES else day_to_agree(self.said)

    def is_turn(self, step: str) -> bool:
        """Return whether it is the user's turn to take the trade step named `step`."""
        turns = [] if self.stage in _NAMED_PRICES else self.said["your_turn"]
        return any(turn["command"].split()[1:2] == [step] for turn in turns)


def open_matters(session: Session) -> list[Matter]:
    """Return all open bids and quotes, followed by the open trades, newest first."""
    prices = session.get("/v1/quotes")
    trades = session.get("/v1/trades", state="open")["trades"]
    threads = session.get("/v1/threads")["threads"]
    last_message_ms = {thread["trade"]: thread["last"]["at_ms"] for thread in threads}
    return [
        *(_priced(MatterStage.BID, bid) for bid in prices["bids"] if not bid["answered"]),
        *(_priced(MatterStage.REFUSED, bid) for bid in prices["bids"] if bid["refused"]),
        *(_priced(MatterStage.PRICED, quote) for quote in prices["quotes"]),
        *(
            _traded(trade)._replace(spoken_ms=last_message_ms.get(trade["id"], 0))
            for trade in trades
            if trade["role"] != "observer"
        ),
    ]


def spoken_of(text: str, among: Sequence[Matter]) -> list[Matter]:
    """Return the trades, bids and quotes whose listing or other party is mentioned in `text`.

    Those that match on both are preferred, then those that match on the person. The result is empty
    if `text` mentions neither.
    """
    from passby.node.api.fuzzy_name_matching import Candidate, mentioned

    by_id = {matter.id: matter for matter in among}
    candidates = [Candidate(matter.id, "trade", matter.name, matter.who) for matter in among]
    people = mentioned(text, [candidate._replace(name="") for candidate in candidates])
    things = mentioned(text, [candidate._replace(who="") for candidate in candidates])
    both = {candidate.id for candidate in people} & {candidate.id for candidate in things}
    matched_ids = both or {candidate.id for candidate in people or things}
    return [by_id[matter_id] for matter_id in by_id if matter_id in matched_ids]


def _priced(stage: MatterStage, said: dict[str, Any]) -> Matter:
    other_name = said["other_name"] or said["other"][:8]
    is_bid = stage is not MatterStage.PRICED
    return Matter(stage, said["id"], said["name"] or "?", other_name, said["other"], is_bid, said)


def _traded(trade: TradeJson) -> Matter:
    legs, (name, key) = seen(trade)
    key = key or ""
    gives = trade["role"] != "taker"
    state = trade["state"]
    stage = _STAGES.get(state, MatterStage.UNDER_WAY)
    if state == "PROPOSED":
        stage = MatterStage.WANTED if gives else MatterStage.ASKED
    elif stage is MatterStage.UNDER_WAY and any(leg["back_by_ms"] for leg in trade["legs"]):
        stage = MatterStage.LENT
    return Matter(stage, trade["id"], legs[0]["name"] or "?", name or key[:8], key, gives, trade)


def is_day(answer: HeardAnswer, moment_ms: int, *, to_hour: bool = False) -> bool:
    """Return whether a reply names the day of `moment_ms`, and its time too if `to_hour`."""
    prefix_length = None if to_hour else len("2026-12-24")
    for phrase in answer.times:
        with suppress(UsageError):
            if day(moment_option(phrase))[:prefix_length] == day(moment_ms)[:prefix_length]:
                return True
    return False


def said_in(session: Session, one: Matter, text: str) -> list[str]:
    """Return the command line that sends `text` to the other party of a trade, bid or quote."""
    if one.stage not in _NAMED_PRICES:
        threads = session.get("/v1/threads", text=one.id)["threads"]
        return ["say", threads[0]["id"] if threads else one.id, text]
    threads = session.get("/v1/threads", text=one.who.casefold())["threads"]
    with_person = [thread for thread in threads if thread["other"] == one.key]
    best = [thread for thread in with_person if thread["name"] == one.name] or with_person
    return ["say", best[0]["id"] if best else one.who, text]


def _lines(session: Session, words: Sequence[str], *commands: str) -> list[list[str]]:
    """Return the command lines that a sentence could mean, given the open trades, bids and quotes.

    If `commands` are given, only lines that run one of those commands are returned.
    """
    steps = read_words(session, words, steps=True).get("steps", ())
    lines = [choice["line"] for step in steps[:1] for choice in step["choices"] if choice["line"]]
    return [line for line in lines if not commands or line[0] in commands]


def reply(session: Session, words: Sequence[str], meant: str | None = None) -> list[str] | None:
    """Translate a typed reply to an open trade, bid or quote into a command line.

    Returns None if the words reply to none of them. If the reply is ambiguous, the user is asked to
    choose.
    """
    del meant  # the node infers the intent itself
    for step in read_words(session, words, steps=True).get("steps", ())[:1]:
        choices = [
            (choice["about"], choice["line"]) for choice in step["choices"] if choice["line"]
        ]
        if choices:
            return (
                choices[0][1]
                if step["sure"]
                else chosen_line(session, _("What do you want to do?"), choices)
            )
    return None


def answered_line(ctx: click.Context, args: list[str], end: int) -> list[str] | None:
    """Translate `args[:end]` with `reply`, and append the remaining options to the result.

    Returns None if the words are not a reply.
    """
    home_option = args[args.index("--home") + 1 :][:1] if "--home" in args else []
    home = Path(home_option[0]) if home_option else ctx.params.get("home_path")
    line = reply(Session(home, as_json="--json" in args), args[:end])
    return None if line is None else [*line, *args[end:]]


def said_to(session: Session, words: Sequence[str]) -> list[list[str]]:
    """Return the `say` and `ask` command lines that send a sentence to each likely recipient."""
    return _lines(session, words, "say", "ask")


def asked_last(session: Session, words: Sequence[str]) -> list[str] | None:
    """Return the `say` command line for a sentence that is best read as a chat message.

    Returns None if the sentence most likely means another command, or nothing.
    """
    lines = _lines(session, words)
    return lines[0] if lines and lines[0][0] == "say" else None


def rating(session: Session, answer: HeardAnswer) -> list[str] | None:
    """Return the `rate` command line for a reply such as "thanks Bo, 4 stars", or None."""
    return next(iter(_lines(session, answer.said, "rate")), None)


Reading = Callable[[Session, HeardAnswer, Matter], "list[str] | None"]
"""A function that maps a reply about a matter to a command line, or None if it does not apply."""


def _step(session: Session, answer: HeardAnswer, one: Matter) -> list[str] | None:
    ids = {one.id, one.said.get("about"), one.said.get("lot")}
    lines = _lines(session, answer.said)
    return next((line for line in lines if line[0] != "say" and ids.intersection(line)), None)


def _words(session: Session, answer: HeardAnswer, one: Matter) -> list[str] | None:
    return said_in(session, one, answer.text) if answer.opening or answer.times else None


ALL: Final[tuple[Reading, ...]] = (_step, _words)
"""All reply interpreters, in order.

The last treats the reply as a chat message if it names a time or begins with yes, no, sorry or
thanks.
"""
INSTEAD: Final[dict[str, tuple[Reading, ...]]] = dict.fromkeys(
    words_in(
        "accept ask bid buy cancel close dispute handover later pay quote receive resume return say"
    ),
    (_step,),
)
"""For each command, the reply interpreters that may override it when a matter is open."""


# Tables that map command lines to natural-language phrases, grouped by topic. They are built from
# the current phrase list.


def _said(commands: str) -> Mapping[str, tuple[str, ...]]:
    """Map command lines to the natural-language phrases that stand for them.

    Only lines that run one of the space-separated `commands` are included.
    """
    phrases_by_line: dict[str, tuple[str, ...]] = {}
    for line, phrase in _phrases():
        if line.split()[0] in commands.split():
            phrases_by_line[line] = (*phrases_by_line.get(line, ()), phrase)
    return phrases_by_line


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
