"""Confirmation prompts for API requests that result from a free-form sentence.

Each prompt is built from the request itself, after the listing, person and values have been
resolved. The user therefore confirms the request that the node will receive, however the sentence
was parsed.
"""

from __future__ import annotations

import re
import shlex
from typing import TYPE_CHECKING, Any, Final

import click

from passby.node.cli import formatting
from passby.node.cli.framework import TYPED, UNSEEN, agree, clean
from passby.node.cli.render_lots import named, said_of
from passby.node.cli.trade_state import day, seen
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.cli.framework import Session
    from passby.node.parsing.json_value import Json

_ASKED: Final = re.compile(r"/v1/(\w+)(?:/(\w+)/(\w+))?")
_RATED: Final = frozenset({"IN_CUSTODY", "DELIVERED", "SETTLED", "RETURNED"})


def show_first(*, is_needed: bool = True) -> None:
    """Enable or disable confirmation prompts before the current command's POST requests.

    When enabled, an interactive session previews each request that `will_do` can describe, until
    the user has confirmed a prompt.
    """
    click.get_current_context().meta[UNSEEN] = _show if is_needed else None


def _show(session: Session, path: str, body: Json) -> None:
    """Describe a POST request and ask the user to confirm it, unless it needs no preview.

    Raises:
        Abort: the user declines, so the request is not sent.
    """
    if what := will_do(session, path, body):
        agree(f"{clean(what)}?", default=True)


def will_do(session: Session, path: str, body: Json) -> str:
    """Describe the effect of a POST request as an imperative phrase for a confirmation prompt.

    Returns "" if the request gets no preview here, for example because it changes nothing that
    other people see or because its command has its own prompt.
    """
    asked = _ASKED.fullmatch(path)
    room, identity, step = asked.groups("") if asked else ("", "", "")
    match room, step:
        case "lots", "":
            return "; ".join(map(_published, body["lots"]))
        case "lots", "edit" | "close" | "pause" | "resume" | "repeat":
            return _of_lot(session.get(f"/v1/lots/{identity}"), step, body)
        case "trades", "":
            return ""  # `ask_for` confirms the amount and price itself
        case ("rides" | "blocked" | "vouches" | "rules", "") | ("things", "publish"):
            ctx = click.get_current_context()
            return shlex.join([*ctx.command_path.split(), *ctx.meta[TYPED]])
        case "trades", _:
            return _of_trade(session.get(f"/v1/trades/{identity}"), step, body)
        case "threads", "say":
            thread = session.get(f"/v1/threads/{identity}")
            return _written(
                formatting.who(thread["other_name"], thread["other"]), thread["name"], body
            )
        case "questions" | "bids" | "quotes", "":
            return _of_price(session, room, body)
        case "bids", "refuse":
            bids = session.get("/v1/quotes")["bids"]
            bid = next((one for one in bids if one["id"].startswith(identity)), None)
            if bid is None:
                return ""  # the bid no longer exists, which the node will report
            return _(
                "Say no to {price} from {who} for {thing}",
                price=formatting.money(bid["total_minor"], bid["currency"]),
                who=formatting.who(bid["other_name"], bid["other"]),
                thing=bid["name"],
            )
        case _:
            return ""


def _published(lot: Json) -> str:
    if lot["side"] == "request":
        return _("Ask all neighbours for: {what}", what=said_of(lot))
    return _("Offer to all neighbours: {what}", what=said_of(lot))


def _of_lot(lot: Json, step: str, body: Json) -> str:
    thing = named(lot)
    if step == "close":
        return _("Take {thing} off the market for good", thing=thing)
    if step == "resume":
        return _("Offer {thing} again", thing=thing)
    if step == "pause":
        told = {"thing": thing, "time": _from_until(body)}
        return _("Pause {thing} {time}", **told).strip()
    if step == "repeat":
        every_s = body["every_s"]
        if not every_s:
            return _("Let {thing} not come again", thing=thing)
        return _("Offer {thing} again every {span}", thing=thing, span=formatting.every(every_s))
    changes = body["changes"]
    after = {**lot, **changes, "remaining": changes.get("amount", lot["remaining"])}
    before, now = (said_of({**one, "amount": one["remaining"]}) for one in (lot, after))
    return _("Change “{old}” to “{new}”", old=before, new=now)


def of_all_offers(step: str, body: Json) -> str:
    """Return the confirmation text for pausing or resuming all of the user's offers.

    `step` is "pause" or "resume", and `body` is the API request with the optional pause times.
    """
    if step == "resume":
        return _("Offer all again that is paused")
    return _("Pause all that you offer {time}", time=_from_until(body)).strip()


def _from_until(body: Json) -> str:
    told = [_("from {time}", time=formatting.hour(body["from_ms"]))] if "from_ms" in body else []
    if "until_ms" in body:
        told.append(_("until {time}", time=formatting.hour(body["until_ms"])))
    return " ".join(told)


def _of_trade(trade: Json, step: str, body: Json) -> str:
    legs, other = seen(trade)
    who, currency = formatting.who(*other), legs[0]["currency"]
    total = sum(leg["total_minor"] or 0 for leg in legs)
    got = {"amount": body["amount"]} if "amount" in body else {}
    told: dict[str, Any] = {
        "who": who,
        "thing": " + ".join(much_of(leg | got, is_named=True) for leg in legs),
        "price": formatting.money(body.get("amount_minor", total), currency),
    }
    match step:
        case "say":
            return _written(who, legs[0]["name"], body)
        case "accept" | "queue" if total:
            return _("Say yes to {who}: {thing} for {price}", **told)
        case "accept" | "queue":
            return _("Say yes to {who}: {thing}", **told)
        case "cancel" if trade["state"] == "PROPOSED" and trade["role"] != "taker":
            return _("Say no to {who}: {thing}", **told)
        case "cancel":
            return _("Call off {thing} with {who}", **told)
        case "later" if "until_ms" in body:
            return _("Meet {who} for {thing} by {day}", **told, day=day(body["until_ms"]))
        case "receive":
            return _("Confirm that you got {thing} from {who}", **told)
        case "paid":
            return _("Confirm that {who} has paid {price} for {thing}", **told)
        case "pay":
            return _("Tell {who} that you have paid {price} for {thing}", **told)
        case "refund":
            return _("Tell {who} that you gave {price} back for {thing}", **told)
        case "rate" if trade["state"] in _RATED:  # in other states the node explains its refusal
            stars = "★" * body["stars"] + (f" “{body['text']}”" if "text" in body else "")
            return _("Give {who} {stars} for {thing}, for all to read", **told, stars=stars)
        case _:
            return ""  # for example a handover, whose code is valid for only one trade


def much_of(one: Json, *, is_named: bool) -> str:
    """Format the `amount` and `unit` of a listing or trade leg, such as "500 ml".

    The name of the goods is appended if `is_named` is true. A single piece is shown by its name
    alone, if it has one.
    """
    much, name = formatting.amount(one["amount"], one["unit"]), clean(one["name"] or "")
    if (one["amount"], one["unit"]) == (1, "H87"):
        return name or much
    return f"{much} {name}".strip() if is_named else much


def _written(who: str, thing: str | None, body: Json) -> str:
    told = {"who": who, "thing": thing or "?", "text": body["text"]}
    return _("Only write to {who} about {thing}: “{text}”", **told)


def _of_price(session: Session, room: str, body: Json) -> str:
    lot = session.get(f"/v1/lots/{body.get('about') or body['lot']}")
    who = formatting.who(lot["author_name"], lot["author"])
    if room == "questions":
        return _written(who, lot["name"], body)
    much = body.get("amount")
    if lot["own"]:  # the quote goes to the bidder in `to`, or else to the latest bidder
        to = body.get("to", "")
        bids = [one for one in session.get("/v1/quotes")["bids"] if one["about"] == lot["entry"]]
        bid = next(
            (one for one in bids if one["other"].startswith(to) or one["other_name"] == to), None
        )
        people = session.get("/v1/which", **{"for": "person"}, words="")["found"]
        known = (one["name"] for one in people if to and one["id"].startswith(to))
        who = formatting.who(bid["other_name"], bid["other"]) if bid else next(known, to or "?")
        much = much or (bid and bid["amount"])
    told = {
        "who": who,
        "thing": much_of({**lot, "amount": much or lot["remaining"]}, is_named=True),
        "price": formatting.money(
            body["total_minor"], body.get("currency", lot["price"]["currency"])
        ),
    }
    if room == "bids":
        return _("Offer {who} {price} for {thing}", **told)
    return _("Ask {price} from {who} for {thing}", **told)
