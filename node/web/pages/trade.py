"""A trade, to its end: the answer, the door, the money, the stars; and what is said beside it."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Any, Final, NamedTuple
from urllib.parse import quote, urlencode

from starlette.responses import Response

from passby.node.parsing.bank_transfer import epc_picture
from passby.node.parsing.times import parse_until
from passby.node.web import formatting, qr_code
from passby.node.web.forms import COMPARED, trade_in
from passby.node.web.http_base import SHOWN_THREADS
from passby.node.web.lot_view import WitnessIndicator, lamp_for
from passby.node.web.pages.messages import talk_of
from passby.node.web.request_context import Path, RequestContext
from passby.node.web.trade_view import (
    TradeView,
    hands_of,
    holder_at,
    is_carried,
    parties_of,
    trade_view,
)
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

DAYS_SHOWN: Final = 6
"""Days to choose from for another hand-over: of each the name alone says which it is."""

_DONE: Final = {
    "yes": ("accept", ()),
    "no": ("cancel", ()),
    "in-line": ("queue", ()),
    "hand-over": ("handover", ("code",)),
    "bring-back": ("return", ("code",)),
    "received": ("receive", ("amount",)),
    "paid": ("paid", ("amount_minor",)),
    "pay": ("pay", ("text",)),
    "put-back": ("putback", ()),
    "another-day": ("later", ()),
    "say": ("say", ("text",)),
    "rate": ("rate", ("stars", "text")),
    "place": ("place", ()),
}
"""What a form does, by the end of its path: the step of the local API, and its fields."""
_SAVED_SCALE: Final = 10
"""Pixels for a square of a saved code: a gallery's scaling leaves it sharp."""
_DIGITS_MAX: Final = 15
"""No amount has more."""


async def trade(visit: RequestContext) -> Response:
    """Show a trade."""
    found = await visit.node.trading.agreed_trade(visit.part("id"))
    view = _view(visit, found)
    places = [one for one in found["talk"] if one["kind"] == "place"]
    mine = [one for one in found["ratings"] if one["author"] not in view.other_keys]
    hands = hands_of(found, visit.now_ms, visit.zone)
    # Nobody can come before they know where. A carrier comes to who gives it, and to who gets it.
    lacks_place = found["state"] in {"RESERVED", "CONFIRMED"} and not places
    lacks_place = lacks_place and (len(found["legs"]) == 1 or hands is not None)
    is_at_home = view.is_giver if hands is None else found["role"] != "carrier"
    has_come = hands is None and all(leg["received"] and not leg["lent_s"] for leg in found["legs"])
    return await visit.page(
        "trade",
        here=view.path,
        trade=view,
        got=await visit.render_slot("trade", trade=found),
        lamp=await _lamp(visit, found, view),
        talk=await talk_of(visit, await talk_in(visit, found, view)),
        doors=_doors(found, places) if view.is_out or (view.is_open and not has_come) else [],
        hands=hands,
        is_told_where=lacks_place and not is_at_home,
        tells_where=lacks_place and is_at_home and not visit.own_place(),
        asks_place=view.turn is not None
        and view.turn.kind == "answer"
        and is_at_home
        and not visit.own_place(),
        days=_days(visit) if found["can_ask_later"] else [],
        can_ask_later=found["can_ask_later"],
        is_day_open=visit.query.get("ask") == "day",
        transfers=[_transfer(one, found["id"]) for one in found["payments"]],
        lacks_account=view.turn is not None
        and view.turn.kind == "paid"
        and not any(one["kind"] == "payment" for one in found["talk"]),
        brought=await visit.render_slot("trade-end", trade=found),
        can_rate=found["fulfilled"] and not mine,
        mine=mine[0] if mine else None,
        theirs=[one for one in found["ratings"] if one["author"] in view.other_keys],
    )


async def words_page(visit: RequestContext) -> Response:
    """Show the four words of the door: only while the button is held, or to who has no script."""
    found = await visit.node.trading.agreed_trade(visit.part("id"))
    code = (
        found["return_code"] if visit.request.url.path.endswith("/return-words") else found["code"]
    )
    shown = (code or "").split()
    return await visit.page("trade_words", shown=shown, trade=_view(visit, found))


async def step(visit: RequestContext) -> Response:
    """Do what a form of the trade's page asks for, and show how it stands."""
    if visit.part("step") not in _DONE:
        raise UsageError(_("There is no such page here."))
    taken, fields = _DONE[visit.part("step")]
    body: dict[str, Any] = {key: visit.form[key] for key in fields if visit.form.get(key)}
    trade_id = visit.part("id")
    if taken in COMPARED:
        body |= trade_in(visit.form)
    for key in {"stars", "amount", "amount_minor"} & body.keys():
        body[key] = _whole(body[key])
    if taken in {"accept", "place"}:
        await visit.tell_place()
    if taken == "place":
        return visit.go(f"/trade/{trade_id}")
    if taken == "later":
        await _another_day(visit, trade_id)
    else:
        after = await visit.do(visit.node.trading.step, trade_id, taken, **body)
        trade_id = after["id"]  # a yes at a lower price makes another trade
    return visit.go(f"/trade/{trade_id}")


class Transfer(NamedTuple):
    """How to pay somebody through a bank.

    Attributes:
        name, amount, text: who gets how much, and what they say about it.
        fields: what a bank's form asks for, to be copied: a label and a value each.
        link: opens a banking app that knows `payto` (RFC 8905); "" without an account.
        code, picture: what a banking app reads (EPC069-12), drawn and as a PNG in an address; the
            standard has none but for euros.
    """

    name: str
    amount: str
    text: str
    fields: tuple[tuple[str, str], ...] = ()
    link: str = ""
    code: qr_code.QrCode | None = None
    picture: str = ""


def _transfer(told: dict[str, Any], trade_id: str) -> Transfer:
    """Return what a page shows of one of a trade's `payments`."""
    name, iban, money = told["name"], told["iban"], (told["total_minor"], told["currency"])
    found = Transfer(name, formatting.money(*money), told["text"] or "")
    if not iban:
        return found
    reference = f"passby {trade_id[:12]}"
    amount = f"{told['currency']}:{formatting.plain_money(*money, point='.')}"
    asked = urlencode({"receiver-name": name, "message": reference}, quote_via=quote)
    found = found._replace(
        fields=(
            (_("Account"), iban),
            (_("Sum"), formatting.plain_money(*money)),
            (_("Name"), name),
            (_("Reference"), reference),
        ),
        link=f"payto://iban/{iban}?amount={amount}&{asked}",
    )
    if not told["epc"]:
        return found
    picture = epc_picture(told["epc"]).png_data_uri(scale=_SAVED_SCALE)
    return found._replace(code=qr_code.drawn(told["epc"]), picture=picture)


def _whole(typed: str) -> int:
    """Return a number that a form has sent."""
    if not (typed.isascii() and typed.isdecimal() and len(typed) <= _DIGITS_MAX):
        raise UsageError(_("“{typed}” is no whole number.", typed=typed))
    return int(typed)


async def _another_day(visit: RequestContext, trade_id: str) -> None:
    """Ask for the moment that was typed, or say yes to the one that is asked for."""
    body = trade_in(visit.form)
    if typed := visit.form.get("when", "").strip():
        body["until_ms"] = parse_until(typed, visit.now_ms, visit.zone)
    await visit.do(visit.node.trading.step, trade_id, "later", **body)


def _doors(found: dict[str, Any], places: list[dict[str, Any]]) -> list[dict[str, str]]:
    """Return where to come, or who comes where: of each place the newest word, while it counts."""
    is_brought, hands = is_carried(found), [one.author for one in parties_of(found)]
    newest = {(one["state"] == "in", one["other"]): one for one in places}
    shown = []
    for (is_heard, other), one in newest.items():
        if is_brought and one["author"] in hands[: holder_at(found)]:
            continue  # the thing has left this place
        who = one["other_name"] or _("a neighbour")
        if not is_heard:
            says = _("{who} comes to:", who=who)
        elif not is_brought:
            says = _("Come to:")
        elif other == found["taker"]:
            says = _("Bring it to {who}:", who=who)
        else:
            says = _("Fetch it from {who}:", who=who)
        shown.append({"says": says, "text": one["text"]})
    return shown


async def _lamp(
    visit: RequestContext, found: dict[str, Any], view: TradeView
) -> WitnessIndicator | None:
    """Return the lamp for whoever still has to pay, or deals with somebody who has cheated."""
    goods = found["legs"][0]
    is_to_pay = bool(goods["total_minor"]) and not goods["paid"]
    if found["role"] != "taker" or not view.is_open or not (is_to_pay or found["warnings"]):
        return None
    name = goods["lister_name"] or _("a neighbour")
    return await lamp_for(visit, found["id"], goods["lister"], name)


async def talk_in(visit: RequestContext, found: dict[str, Any], view: TradeView) -> dict[str, Any]:
    """Return all that both have said about the thing, which is read then."""
    lot = found["legs"][0]["first"]
    threads = visit.node.threads.all(text=lot, limit=SHOWN_THREADS)["threads"]
    ours = (one for one in threads if view.other_key == one["other"] or found["id"] == one["trade"])
    if (thread := next(ours, None)) is not None:
        said = visit.node.threads
        return await said.read(thread["id"]) if thread["unread"] else said.one(thread["id"])
    return {
        "messages": found["talk"],
        "other_name": view.other,
        "name": view.name,
        "trade": found["id"],
    }


def _days(visit: RequestContext) -> list[dict[str, str]]:
    """Return the next days, to choose another one by a tap."""
    now = datetime.fromtimestamp(visit.now_ms / 1000, visit.zone)
    days = [now + timedelta(days=number) for number in range(1, DAYS_SHOWN + 1)]
    return [{"value": f"{day:%Y-%m-%d}", "name": formatting.day(day, now)} for day in days]


def _view(visit: RequestContext, found: dict[str, Any]) -> TradeView:
    return trade_view(found, visit.now_ms, visit.zone)


PATHS: Final[list[Path]] = [
    ("GET", "/trade/{id}", trade),
    ("GET", "/trade/{id}/words", words_page),
    ("GET", "/trade/{id}/return-words", words_page),
    ("POST", "/trade/{id}/{step}", step),
]
