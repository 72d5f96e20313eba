"""The subjects that a sentence can refer to, and the actions that each one allows.

A subject is a trade, a bid, a quote, a conversation or a listing.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Literal, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from passby.node.parsing.json_value import Json

_OVER: Final = frozenset({"DECLINED", "LAPSED", "WITHDRAWN", "CANCELLED"})
_AGREED: Final = frozenset({"RESERVED", "CONFIRMED", "NO_SHOW"})
_WORDS: Final = frozenset({"say"})


class Subject(NamedTuple):
    """A trade, bid, quote, conversation or listing that a sentence can refer to.

    Attributes:
        kind: `trade`, `bid` (a price that a buyer offers), `quote` (a price that a seller asks),
            `thread` (a conversation only), `own` (the user's listing), or `offer` or `request` (a
            neighbour's listing).
        id: the id to pass to commands.
        name: the item's name.
        who: the other party's name. Empty for the user's own listing.
        steps: the actions that the user can take now.
        key: the other party's public key.
        lot: the id of the offer that a trade, bid or quote concerns.
        minor: the total price in minor units, or None if unknown.
        currency: the currency of `minor`.
        amount: the quantity in `unit`. After a trade's handover, the quantity handed over.
        unit: the API's unit code.
        day_ms: a new date that the other party has requested and the user can agree to, in Unix
            milliseconds.
        back_ms: when a loan is due back, in Unix milliseconds.
        thread: the id of the related conversation, or "" if there is none yet.
        at_ms: the time of the latest activity, in Unix milliseconds.
        is_unanswered: the last message in the conversation is a plain text from the other party.
    """

    kind: Literal["trade", "bid", "quote", "thread", "own", "offer", "request"]
    id: str
    name: str
    who: str
    steps: frozenset[str]
    key: str = ""
    lot: str = ""
    minor: int | None = None
    currency: str = ""
    amount: int | None = None
    unit: str = ""
    day_ms: int | None = None
    back_ms: int | None = None
    thread: str = ""
    at_ms: int = 0
    is_unanswered: bool = False


STEPS_OF_LOTS: Final = {
    "own": frozenset({"edit", "close", "pause", "resume", "repeat", "matches"}),
    "offer": frozenset({"buy", "bid", "ask"}),
    "request": frozenset({"quote", "supply", "ask"}),
}


def between_people(trades: Iterable[Json], prices: Json, threads: Iterable[Json]) -> list[Subject]:
    """Build the subjects for the user's trades, bids, quotes and conversations.

    Skips trades that the user only observes, and bids that were answered other than by a refusal. A
    conversation about one of the other subjects is merged into that subject.

    Args:
        trades: the entries of `GET /v1/trades`, newest first, each with an added `is_rated`.
        prices: the response of `GET /v1/quotes`.
        threads: the entries of `GET /v1/threads`.
    """
    found = [
        *(_priced("bid", one) for one in prices["bids"] if not one["answered"] or one["refused"]),
        *(_priced("quote", one) for one in prices["quotes"]),
        *(_traded(one) for one in trades if one["role"] != "observer"),
    ]
    for thread in threads:
        last = thread["last"]
        at = next((at for at, one in enumerate(found) if _is_of(thread, one)), len(found))
        if at == len(found):
            who, name = thread["other_name"] or thread["other"][:8], thread["name"] or "?"
            found.append(Subject("thread", thread["id"], name, who, _WORDS, thread["other"]))
        found[at] = found[at]._replace(
            thread=thread["id"],
            at_ms=max(last["at_ms"], found[at].at_ms),
            is_unanswered=(last["state"], last["kind"], last.get("until_ms"))
            == ("in", "say", None),
        )
    return found


def _is_of(thread: Json, one: Subject) -> bool:
    if one.kind == "trade":
        return bool(thread["trade"] == one.id)
    return not one.thread and (thread["other"], thread["name"]) == (one.key, one.name)


def _priced(kind: Literal["bid", "quote"], said: Json) -> Subject:
    steps = {"say", "state", "counter"} | (set() if said.get("refused") else {"take", "refuse"})
    return Subject(
        kind,
        said["id"],
        said["name"] or "?",
        said["other_name"] or said["other"][:8],
        frozenset(steps),
        said["other"],
        said["about" if kind == "bid" else "lot"],
        said["total_minor"],
        said["currency"],
        said["amount"],
        said["unit"],
        at_ms=said["at_ms"],
    )


def _traded(trade: Json) -> Subject:
    takes = trade["role"] == "taker"
    legs = [leg for leg in trade["legs"] if leg["own"] is not takes] or trade["legs"]
    leg, asked = legs[0], trade["day_asked"]
    name, key = (
        (leg["lister_name"], leg["lister"]) if takes else (trade["taker_name"], trade["taker"])
    )
    steps = frozenset(_steps(trade, legs))
    return Subject(
        "trade",
        trade["id"],
        " + ".join(one["name"] or "?" for one in legs),
        name or key[:8],
        steps,
        key,
        leg["lot"],
        sum(one["total_minor"] or 0 for one in legs),
        leg["currency"],
        leg["handed_amount"] or leg["amount"],
        leg["goods_unit"],
        asked["until_ms"] if "agree" in steps else None,
        leg["back_by_ms"],
        at_ms=trade["at_ms"],
    )


def _steps(trade: Json, legs: list[Json]) -> Iterator[str]:
    """Yield the names of the actions that the user can take in a trade.

    Payment and rating are included one step early: payment before the handover, and rating before
    the receipt.
    """
    state, takes = trade["state"], trade["role"] == "taker"
    turns = {turn["command"].split()[1] for turn in trade["your_turn"] if turn["command"]}
    is_handed = any(leg["handed_over"] for leg in legs)
    yield from ("say", "state")
    if state in _OVER:
        return
    if state == "PROPOSED":
        yield from ("cancel",) if takes else ("accept", "decline")
        return
    yield from turns & {"handover"}
    if state in _AGREED and not is_handed:
        yield from ("cancel", "nobody_came", *(["code"] if takes else []))
    is_lent = any(leg["back_by_ms"] and not leg["returned"] for leg in legs)
    if trade["can_ask_later"] and state != "RESERVED" and (is_lent or not is_handed):
        yield "later"
        if trade["day_asked"] and not trade["day_asked"]["said"]:
            yield "agree"
    if any(leg["total_minor"] and not leg["paid"] for leg in legs):
        yield "paid" if takes else "got_paid"
    if not takes and any(leg["paid_minor"] for leg in legs):
        yield "refund"
    if is_lent:
        yield "return"
    if takes and is_handed:
        yield "dispute"
        if not all(leg["received"] for leg in legs):
            yield "receive"
    if not takes and "accept" in turns:
        yield "accept"  # accept the buyer's report of a short delivery
    if is_handed and not trade["is_rated"]:
        yield "rate"
