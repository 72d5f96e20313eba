"""Consistency checks between users' views of trades and offers, once the network is quiet.

The checks are pure functions of local API responses. They therefore work on simulated nodes, on
real nodes and on responses written by a test.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from passby.node.parsing.json_value import Json

OPEN: Final = frozenset({"PROPOSED", "RESERVED", "CONFIRMED", "IN_CUSTODY", "DELIVERED"})
_TRADE_FIELDS: Final = ("state", "fulfilled", "put_off_until_ms", "faults", "called_off")
_STEP_FIELDS: Final = (
    *("reserved", "committed", "released", "handed_over", "returned", "received", "paid"),
)
_LEG_FIELDS: Final = (
    *("name", "amount", "total_minor", "currency", "handover_until_ms", "back_by_ms", "lent_s"),
    *("handed_amount", "received_amount", "paid_minor", "disputed"),
    *_STEP_FIELDS,
)
_LOT_FIELDS: Final = (
    *("name", "remaining", "reserved", "price", "until_ms", "text", "lent_s", "step", "minimum"),
)
_EXIT_STEPS: Final = frozenset({"cancel", "release", "adjust"})


class UserSnapshot(NamedTuple):
    """A snapshot of one user's API responses: their trades, own listings and nearby listings.

    `author` is the user's device key, and `now_ms` the time of the snapshot.
    """

    author: str
    now_ms: int
    trades: Sequence[Json]
    own: Sequence[Json]
    paused: Sequence[Json]
    near: Sequence[Json]


def disagreements(seen: Mapping[str, UserSnapshot]) -> list[str]:
    """Return a description of each inconsistency in the users' snapshots, without duplicates.

    `seen` maps user names to snapshots. The users' nodes must be running and in sync.
    """
    problems = [
        *_check_trades(seen),
        *_check_offers(seen),
        *(problem for name, snapshot in seen.items() for problem in _check_stock(name, snapshot)),
    ]
    return list(dict.fromkeys(problems))


def lost(name: str, before: UserSnapshot, after: UserSnapshot) -> list[str]:
    """Return a description of each trade, trade step or listing that a node lost in a restart.

    `before` and `after` are the snapshots of the user `name` around the restart. Listings that have
    expired in between do not count as lost.
    """
    trades = {trade["id"]: trade for trade in after.trades}
    offers = {lot["id"] for lot in after.own}
    problems = []
    for trade in before.trades:
        current = trades.get(trade["id"])
        if current is None:
            problems.append(f"{title(trade)}: {name} has lost it")
            continue
        for old, new in zip(trade["legs"], current["legs"], strict=True):
            problems += [
                f"{title(trade)}: {name} has forgotten that it was {step.replace('_', ' ')}"
                for step in _STEP_FIELDS
                if old[step] and not new[step]
            ]
    problems += [
        f"{lot['name']}: {name} has lost the offer"
        for lot in before.own
        if lot["id"] not in offers and lot["until_ms"] > after.now_ms
    ]
    return problems


def _check_trades(snapshots: Mapping[str, UserSnapshot]) -> Iterator[str]:
    views: dict[str, dict[str, Json]] = {}
    for name, snapshot in snapshots.items():
        for trade in snapshot.trades:
            if trade["role"] != "observer":
                views.setdefault(trade["id"], {})[name] = trade
    names = {snapshot.author: name for name, snapshot in snapshots.items()}
    for view in views.values():
        first, *others = view
        trade = view[first]
        label = title(trade)
        parties = {trade["taker"], *(leg["lister"] for leg in trade["legs"])}
        for author in sorted(parties & names.keys(), key=names.__getitem__):
            if names[author] not in view:
                yield f"{label}: {first} has it, {names[author]} does not"
        for other in others:
            yield from _differences(label, first, trade, other, view[other])
        yield from _check_turns(label, view, names)
        if parties <= names.keys() and (reason := _stuck_reason(view, snapshots[first].now_ms)):
            yield f"{label}: {reason}"


def title(trade: Json) -> str:
    """Return a readable label for a trade, such as "ladder and saw for Ann"."""
    names = " and ".join(leg["name"] or "something" for leg in trade["legs"])
    return f"{names} for {trade['taker_name']}"


def _differences(
    label: str, name: str, trade: Json, other: str, other_trade: Json
) -> Iterator[str]:
    for key in _TRADE_FIELDS:
        if trade[key] != other_trade[key]:
            yield f"{label}: {key} is {trade[key]} for {name}, {other_trade[key]} for {other}"
    for leg, other_leg in zip(trade["legs"], other_trade["legs"], strict=True):
        for key in _LEG_FIELDS:
            if leg[key] != other_leg[key]:
                yield (
                    f"{label}: {key} of {leg['name']} is {leg[key]} for {name},"
                    f" {other_leg[key]} for {other}"
                )


def _check_turns(label: str, view: Mapping[str, Json], names: Mapping[str, str]) -> Iterator[str]:
    """Check that each trade step a user is waiting for is offered to the party who must take it.

    Users who have a step of their own to take, other than cancelling, releasing or adjusting
    (`_EXIT_STEPS`), do not count as waiting. Also checks that the confirmation codes for due
    handovers and returns exist.
    """
    for name, trade in view.items():
        has_turn = any(step["step"] not in _EXIT_STEPS for step in trade["your_turn"])
        for wait in () if has_turn else trade["waiting_for"]:
            other = names.get(wait["party"])
            if other is None or other not in view:
                continue
            offered_steps = {(step["step"], step["number"]) for step in view[other]["your_turn"]}
            if (wait["step"], wait["number"]) not in offered_steps:
                yield (
                    f"{label}: {name} waits for {other} {wait['words']}, who is told"
                    f" {sorted(step for step, _ in offered_steps) or 'nothing'}"
                )
        for step in trade["your_turn"]:
            if step["step"] in _EXIT_STEPS or (step["step"] == "return" and not step["by_ms"]):
                continue
            yield from _check_handover_code(label, name, trade, step, view, names)


def _check_handover_code(
    label: str,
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
        recipient = trade["legs"][leg["to"] - 1]["lister"] if leg["to"] else trade["taker"]
        other, key = names.get(recipient), "code"
    if other is not None and other in view and not view[other][key]:
        yield f"{label}: {name} is told {step['words']}, and {other} has no words for that"


def _stuck_reason(view: Mapping[str, Json], now_ms: int) -> str | None:
    """Return a message if an open trade cannot advance and has no pending deadline, else None.

    Steps in `_EXIT_STEPS`, such as cancelling, do not count as advancing.
    """
    trade = next(iter(view.values()))
    if trade["state"] not in OPEN:
        return None
    for party_view in view.values():
        if any(step["step"] not in _EXIT_STEPS for step in party_view["your_turn"]):
            return None
    deadlines = {
        "PROPOSED": trade["respond_by_ms"],
        "RESERVED": trade["commit_by_ms"],
        "CONFIRMED": max(
            trade["put_off_until_ms"] or 0, *(leg["handover_until_ms"] for leg in trade["legs"])
        ),
    }
    if (deadlines.get(trade["state"]) or 0) >= now_ms:
        return None
    return f"it is {trade['state']}, and nobody can go on with it"


def _check_offers(snapshots: Mapping[str, UserSnapshot]) -> Iterator[str]:
    """Check that each user's active offers look the same to every other user."""
    for name, snapshot in snapshots.items():
        paused = {lot["id"] for lot in snapshot.paused}
        published = {lot["id"]: lot for lot in snapshot.own if lot["id"] not in paused}
        for other, other_snapshot in snapshots.items():
            if other == name:
                continue
            visible = {
                lot["id"]: lot for lot in other_snapshot.near if lot["author"] == snapshot.author
            }
            for lot in published.keys() - visible.keys():
                yield f"{published[lot]['name']}: {name} offers it, {other} does not see it"
            for lot in visible.keys() - published.keys():
                yield f"{visible[lot]['name']}: {other} sees it, {name} does not offer it"
            for lot in published.keys() & visible.keys():
                for key in _LOT_FIELDS:
                    if published[lot][key] != visible[lot][key]:
                        yield (
                            f"{published[lot]['name']}: {key} is {published[lot][key]} for {name},"
                            f" {visible[lot][key]} for {other}"
                        )


def _check_stock(name: str, snapshot: UserSnapshot) -> Iterator[str]:
    """Check that no offer has more stock reserved than its trades account for."""
    reserved: dict[str, int] = {}
    for trade in snapshot.trades:
        for leg in trade["legs"]:
            if leg["own"] and leg["reserved"] and not leg["released"] and not leg["handed_over"]:
                reserved[leg["first"]] = reserved.get(leg["first"], 0) + leg["amount"]
    for lot in snapshot.own:
        # Less is allowed: reservations made before an offer was edited stay with its earlier entry.
        if lot["side"] == "offer" and lot["reserved"] > reserved.get(lot["id"], 0):
            yield (
                f"{lot['name']}: {name} has set aside {lot['reserved']} of it,"
                f" for trades {reserved.get(lot['id'], 0)}"
            )
