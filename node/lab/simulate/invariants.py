"""Consistency checks between users' views of trades and offers, once the network is quiet.

The checks are pure functions of local API responses. They therefore work on simulated nodes, on
real nodes and on responses written by a test.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from passby.node.parsing.json_value import Json

OPEN: Final = frozenset({"PROPOSED", "RESERVED", "CONFIRMED", "IN_CUSTODY", "DELIVERED"})
_TRADE: Final = ("state", "fulfilled", "put_off_until_ms", "faults", "called_off")
_DONE: Final = (
    *("reserved", "committed", "released", "handed_over", "returned", "received", "paid"),
)
_LEG: Final = (
    *("name", "amount", "total_minor", "currency", "handover_until_ms", "back_by_ms", "lent_s"),
    *("handed_amount", "received_amount", "paid_minor", "disputed"),
    *_DONE,
)
_LOT: Final = (
    *("name", "remaining", "reserved", "price", "until_ms", "text", "lent_s", "step", "minimum"),
)
_WAYS_OUT: Final = frozenset({"cancel", "release", "adjust"})


class SeenMarket(NamedTuple):
    """A snapshot of one user's API responses: their trades, own listings and nearby listings.

    `author` is the user's device key, and `now_ms` the time of the snapshot.
    """

    author: str
    now_ms: int
    trades: Sequence[Json]
    own: Sequence[Json]
    paused: Sequence[Json]
    near: Sequence[Json]


def disagreements(seen: Mapping[str, SeenMarket]) -> list[str]:
    """Return a description of each inconsistency in the users' snapshots, without duplicates.

    `seen` maps user names to snapshots. The users' nodes must be running and in sync.
    """
    found = [
        *_of_trades(seen),
        *_of_offers(seen),
        *(each for name, one in seen.items() for each in _of_stock(name, one)),
    ]
    return list(dict.fromkeys(found))


def lost(name: str, before: SeenMarket, after: SeenMarket) -> list[str]:
    """Return a description of each trade, trade step or offer that a node lost in a restart.

    `before` and `after` are the snapshots of the user `name` around the restart.
    """
    trades = {trade["id"]: trade for trade in after.trades}
    offers = {lot["id"] for lot in after.own}
    found = []
    for trade in before.trades:
        now = trades.get(trade["id"])
        if now is None:
            found.append(f"{title(trade)}: {name} has lost it")
            continue
        for old, new in zip(trade["legs"], now["legs"], strict=True):
            found += [
                f"{title(trade)}: {name} has forgotten that it was {step.replace('_', ' ')}"
                for step in _DONE
                if old[step] and not new[step]
            ]
    found += [
        f"{lot['name']}: {name} has lost the offer"
        for lot in before.own
        if lot["id"] not in offers and lot["until_ms"] > after.now_ms
    ]
    return found


def _of_trades(seen: Mapping[str, SeenMarket]) -> Iterator[str]:
    views: dict[str, dict[str, Json]] = {}
    for name, one in seen.items():
        for trade in one.trades:
            if trade["role"] != "observer":
                views.setdefault(trade["id"], {})[name] = trade
    names = {one.author: name for name, one in seen.items()}
    for view in views.values():
        first, *others = view
        trade = view[first]
        what = title(trade)
        parties = {trade["taker"], *(leg["lister"] for leg in trade["legs"])}
        for author in sorted(parties & names.keys(), key=names.__getitem__):
            if names[author] not in view:
                yield f"{what}: {first} has it, {names[author]} does not"
        for other in others:
            yield from _differences(what, first, trade, other, view[other])
        yield from _of_turns(what, view, names)
        if parties <= names.keys() and (why := _is_stuck(view, seen[first].now_ms)):
            yield f"{what}: {why}"


def title(trade: Json) -> str:
    """Return a readable label for a trade, such as "ladder and saw for Ann"."""
    things = " and ".join(leg["name"] or "something" for leg in trade["legs"])
    return f"{things} for {trade['taker_name']}"


def _differences(what: str, one: str, here: Json, other: str, there: Json) -> Iterator[str]:
    for key in _TRADE:
        if here[key] != there[key]:
            yield f"{what}: {key} is {here[key]} for {one}, {there[key]} for {other}"
    for mine, theirs in zip(here["legs"], there["legs"], strict=True):
        for key in _LEG:
            if mine[key] != theirs[key]:
                yield (
                    f"{what}: {key} of {mine['name']} is {mine[key]} for {one},"
                    f" {theirs[key]} for {other}"
                )


def _of_turns(what: str, view: Mapping[str, Json], names: Mapping[str, str]) -> Iterator[str]:
    """Check that each step a user is waiting for is offered to the party who must take it."""
    for name, trade in view.items():
        has_turn = any(step["step"] not in _WAYS_OUT for step in trade["your_turn"])
        for wait in () if has_turn else trade["waiting_for"]:
            other = names.get(wait["party"])
            if other is None or other not in view:
                continue
            told = {(step["step"], step["number"]) for step in view[other]["your_turn"]}
            if (wait["step"], wait["number"]) not in told:
                yield (
                    f"{what}: {name} waits for {other} {wait['words']}, who is told"
                    f" {sorted(step for step, _ in told) or 'nothing'}"
                )
        for step in trade["your_turn"]:
            if step["step"] in _WAYS_OUT or (step["step"] == "return" and not step["by_ms"]):
                continue
            yield from _of_words(what, name, trade, step, view, names)


def _of_words(
    what: str,
    name: str,
    trade: Json,
    step: Json,
    view: Mapping[str, Json],
    names: Mapping[str, str],
) -> Iterator[str]:
    """Check that the recipient of a pending handover or return has the handover code."""
    if step["step"] not in {"handover", "return"}:
        return
    leg = trade["legs"][step["number"] - 1]
    if step["step"] == "return":
        other, key = names.get(leg["lister"]), "return_code"
    else:
        to = trade["legs"][leg["to"] - 1]["lister"] if leg["to"] else trade["taker"]
        other, key = names.get(to), "code"
    if other is not None and other in view and not view[other][key]:
        yield f"{what}: {name} is told {step['words']}, and {other} has no words for that"


def _is_stuck(view: Mapping[str, Json], now_ms: int) -> str | None:
    """Return a message if an open trade has no possible step and no pending deadline, else None."""
    trade = next(iter(view.values()))
    if trade["state"] not in OPEN:
        return None
    for each in view.values():
        if any(step["step"] not in _WAYS_OUT for step in each["your_turn"]):
            return None
    ends = {
        "PROPOSED": trade["respond_by_ms"],
        "RESERVED": trade["commit_by_ms"],
        "CONFIRMED": max(
            trade["put_off_until_ms"] or 0, *(leg["handover_until_ms"] for leg in trade["legs"])
        ),
    }
    if (ends.get(trade["state"]) or 0) >= now_ms:
        return None
    return f"it is {trade['state']}, and nobody can go on with it"


def _of_offers(seen: Mapping[str, SeenMarket]) -> Iterator[str]:
    """Check that each user's active offers look the same to every other user."""
    for name, one in seen.items():
        paused = {lot["id"] for lot in one.paused}
        mine = {lot["id"]: lot for lot in one.own if lot["id"] not in paused}
        for other, another in seen.items():
            if other == name:
                continue
            theirs = {lot["id"]: lot for lot in another.near if lot["author"] == one.author}
            for lot in mine.keys() - theirs.keys():
                yield f"{mine[lot]['name']}: {name} offers it, {other} does not see it"
            for lot in theirs.keys() - mine.keys():
                yield f"{theirs[lot]['name']}: {other} sees it, {name} does not offer it"
            for lot in mine.keys() & theirs.keys():
                for key in _LOT:
                    if mine[lot][key] != theirs[lot][key]:
                        yield (
                            f"{mine[lot]['name']}: {key} is {mine[lot][key]} for {name},"
                            f" {theirs[lot][key]} for {other}"
                        )


def _of_stock(name: str, one: SeenMarket) -> Iterator[str]:
    """Check that no offer has more stock reserved than its trades account for."""
    held: dict[str, int] = {}
    for trade in one.trades:
        for leg in trade["legs"]:
            if leg["own"] and leg["reserved"] and not leg["released"] and not leg["handed_over"]:
                held[leg["first"]] = held.get(leg["first"], 0) + leg["amount"]
    for lot in one.own:
        # Less is allowed: reservations made before an offer was edited stay with its earlier entry.
        if lot["side"] == "offer" and lot["reserved"] > held.get(lot["id"], 0):
            yield (
                f"{lot['name']}: {name} has set aside {lot['reserved']} of it,"
                f" for trades {held.get(lot['id'], 0)}"
            )
