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
from passby.node.cli.trade_state_text import day, seen
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.cli.framework import Session
    from passby.node.parsing.json_value import Json

_PATH_PATTERN: Final = re.compile(r"/v1/(\w+)(?:/(\w+)/(\w+))?")
_RATEABLE_STATES: Final = frozenset({"IN_CUSTODY", "DELIVERED", "SETTLED", "RETURNED"})


def show_first(*, is_needed: bool = True) -> None:
    """Enable or disable confirmation prompts before the current command's POST requests.

    When enabled, an interactive session previews each request that `will_do` can describe, until
    the user has confirmed a prompt.
    """
    click.get_current_context().meta[UNSEEN] = _confirm_request if is_needed else None


def _confirm_request(session: Session, path: str, body: Json) -> None:
    """Describe a POST request and ask the user to confirm it, unless it needs no preview.

    Raises:
        Abort: the user declines, so the request is not sent.
    """
    if description := will_do(session, path, body):
        agree(f"{clean(description)}?", default=True)


def will_do(session: Session, path: str, body: Json) -> str:
    """Describe the effect of a POST request as an imperative phrase for a confirmation prompt.

    Returns "" if the request gets no preview here, for example because it changes nothing that
    other people see or because its command has its own prompt.
    """
    path_match = _PATH_PATTERN.fullmatch(path)
    resource, object_id, step = path_match.groups("") if path_match else ("", "", "")
    match resource, step:
        case "lots", "":
            return "; ".join(map(_describe_publish, body["lots"]))
        case "lots", "edit" | "close" | "pause" | "resume" | "repeat":
            return _describe_listing_change(session.get(f"/v1/lots/{object_id}"), step, body)
        case "trades", "":
            return ""  # `ask_for` confirms the amount and price itself
        case ("rides" | "blocked" | "vouches" | "rules", "") | ("things", "publish"):
            ctx = click.get_current_context()
            return shlex.join([*ctx.command_path.split(), *ctx.meta[TYPED]])
        case "trades", _:
            return _describe_trade_step(session.get(f"/v1/trades/{object_id}"), step, body)
        case "threads", "say":
            thread = session.get(f"/v1/threads/{object_id}")
            return _describe_message(
                formatting.who(thread["other_name"], thread["other"]), thread["name"], body
            )
        case "questions" | "bids" | "quotes", "":
            return _describe_negotiation(session, resource, body)
        case "bids", "refuse":
            bids = session.get("/v1/quotes")["bids"]
            bid = next(
                (candidate for candidate in bids if candidate["id"].startswith(object_id)), None
            )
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


def _describe_publish(lot: Json) -> str:
    if lot["side"] == "request":
        return _("Ask all neighbours for: {what}", what=said_of(lot))
    return _("Offer to all neighbours: {what}", what=said_of(lot))


def _describe_listing_change(lot: Json, step: str, body: Json) -> str:
    name = named(lot)
    if step == "close":
        return _("Take {thing} off the market for good", thing=name)
    if step == "resume":
        return _("Offer {thing} again", thing=name)
    if step == "pause":
        placeholders = {"thing": name, "time": _pause_period(body)}
        return _("Pause {thing} {time}", **placeholders).strip()
    if step == "repeat":
        every_s = body["every_s"]
        if not every_s:
            return _("Let {thing} not come again", thing=name)
        return _("Offer {thing} again every {span}", thing=name, span=formatting.every(every_s))
    changes = body["changes"]
    edited = {**lot, **changes, "remaining": changes.get("amount", lot["remaining"])}
    old_summary, new_summary = (
        said_of({**version, "amount": version["remaining"]}) for version in (lot, edited)
    )
    return _("Change “{old}” to “{new}”", old=old_summary, new=new_summary)


def of_all_offers(step: str, body: Json) -> str:
    """Return the confirmation text for pausing or resuming all of the user's offers.

    `step` is "pause" or "resume", and `body` is the API request with the optional pause times.
    """
    if step == "resume":
        return _("Offer all again that is paused")
    return _("Pause all that you offer {time}", time=_pause_period(body)).strip()


def _pause_period(body: Json) -> str:
    phrases = [_("from {time}", time=formatting.hour(body["from_ms"]))] if "from_ms" in body else []
    if "until_ms" in body:
        phrases.append(_("until {time}", time=formatting.hour(body["until_ms"])))
    return " ".join(phrases)


def _describe_trade_step(trade: Json, step: str, body: Json) -> str:
    legs, other = seen(trade)
    other_name, currency = formatting.who(*other), legs[0]["currency"]
    total = sum(leg["total_minor"] or 0 for leg in legs)
    amount_override = {"amount": body["amount"]} if "amount" in body else {}
    placeholders: dict[str, Any] = {
        "who": other_name,
        "thing": " + ".join(much_of(leg | amount_override, is_named=True) for leg in legs),
        "price": formatting.money(body.get("amount_minor", total), currency),
    }
    match step:
        case "say":
            return _describe_message(other_name, legs[0]["name"], body)
        case "accept" | "queue" if total:
            return _("Say yes to {who}: {thing} for {price}", **placeholders)
        case "accept" | "queue":
            return _("Say yes to {who}: {thing}", **placeholders)
        case "cancel" if trade["state"] == "PROPOSED" and trade["role"] != "taker":
            return _("Say no to {who}: {thing}", **placeholders)
        case "cancel":
            return _("Call off {thing} with {who}", **placeholders)
        case "later" if "until_ms" in body:
            return _("Meet {who} for {thing} by {day}", **placeholders, day=day(body["until_ms"]))
        case "receive":
            return _("Confirm that you got {thing} from {who}", **placeholders)
        case "paid":
            return _("Confirm that {who} has paid {price} for {thing}", **placeholders)
        case "pay":
            return _("Tell {who} that you have paid {price} for {thing}", **placeholders)
        case "refund":
            return _("Tell {who} that you gave {price} back for {thing}", **placeholders)
        case "rate" if (
            trade["state"] in _RATEABLE_STATES
        ):  # in other states the node explains its refusal
            stars = "★" * body["stars"] + (f" “{body['text']}”" if "text" in body else "")
            return _("Give {who} {stars} for {thing}, for all to read", **placeholders, stars=stars)
        case _:
            return ""  # for example a handover, whose code is valid for only one trade


def much_of(one: Json, *, is_named: bool) -> str:
    """Format the `amount` and `unit` of a listing or of one item in a trade, such as "500 ml".

    The name of the goods is appended if `is_named` is true. A single piece is shown by its name
    alone, if it has one.
    """
    quantity, name = formatting.amount(one["amount"], one["unit"]), clean(one["name"] or "")
    if (one["amount"], one["unit"]) == (1, "H87"):
        return name or quantity
    return f"{quantity} {name}".strip() if is_named else quantity


def _describe_message(recipient: str, subject: str | None, body: Json) -> str:
    placeholders = {"who": recipient, "thing": subject or "?", "text": body["text"]}
    return _("Only write to {who} about {thing}: “{text}”", **placeholders)


def _describe_negotiation(session: Session, resource: str, body: Json) -> str:
    lot = session.get(f"/v1/lots/{body.get('about') or body['lot']}")
    other_name = formatting.who(lot["author_name"], lot["author"])
    if resource == "questions":
        return _describe_message(other_name, lot["name"], body)
    quantity = body.get("amount")
    if lot["own"]:  # the quote goes to the bidder in `to`, or else to the latest bidder
        recipient = body.get("to", "")
        bids = [
            candidate
            for candidate in session.get("/v1/quotes")["bids"]
            if candidate["about"] == lot["entry"]
        ]
        bid = next(
            (
                candidate
                for candidate in bids
                if candidate["other"].startswith(recipient) or candidate["other_name"] == recipient
            ),
            None,
        )
        people = session.get("/v1/which", **{"for": "person"}, words="")["found"]
        known_names = (
            person["name"] for person in people if recipient and person["id"].startswith(recipient)
        )
        other_name = (
            formatting.who(bid["other_name"], bid["other"])
            if bid
            else next(known_names, recipient or "?")
        )
        quantity = quantity or (bid and bid["amount"])
    placeholders = {
        "who": other_name,
        "thing": much_of({**lot, "amount": quantity or lot["remaining"]}, is_named=True),
        "price": formatting.money(
            body["total_minor"], body.get("currency", lot["price"]["currency"])
        ),
    }
    if resource == "bids":
        return _("Offer {who} {price} for {thing}", **placeholders)
    return _("Ask {price} from {who} for {thing}", **placeholders)
