"""The trade page and its forms: acceptance, handover, payment, rating and chat."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Any, Final, NamedTuple
from urllib.parse import quote, urlencode

from starlette.responses import Response

from passby.node.parsing.gtin import epc_picture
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
"""Number of upcoming days offered for rescheduling a handover, so each weekday name is unique."""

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
"""Maps the last path segment of each trade form to its API step and the form fields to pass."""
_SAVED_SCALE: Final = 10
"""Pixels per module in a downloadable QR code, so that it stays sharp when a gallery scales it."""
_DIGITS_MAX: Final = 15
"""Maximum number of digits in a valid amount."""


async def trade(visit: RequestContext) -> Response:
    """Render the page of a trade, with the user's next step, the chat and any payment details."""
    found = await visit.node.trading.agreed_trade(visit.part("id"))
    view = _view(visit, found)
    places = [one for one in found["talk"] if one["kind"] == "place"]
    mine = [one for one in found["ratings"] if one["author"] not in view.other_keys]
    hands = hands_of(found, visit.now_ms, visit.zone)
    # A handover needs an address. A carrier needs the addresses of both the seller and the buyer.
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
    """Render the four-word handover code, or the return code of a loan.

    The trade page fetches this only while its button is held down. Without JavaScript, it is a
    separate page.
    """
    found = await visit.node.trading.agreed_trade(visit.part("id"))
    code = (
        found["return_code"] if visit.request.url.path.endswith("/return-words") else found["code"]
    )
    shown = (code or "").split()
    return await visit.page("trade_words", shown=shown, trade=_view(visit, found))


async def step(visit: RequestContext) -> Response:
    """Perform the trade step that a form submits, then redirect to the trade's page."""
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
        trade_id = after["id"]  # accepting at a lower price creates a new trade
    return visit.go(f"/trade/{trade_id}")


class Transfer(NamedTuple):
    """The details needed to pay a party to a trade by bank transfer.

    Attributes:
        name, amount, text: the payee, the formatted amount and the payee's note.
        fields: (label, value) pairs to copy into a bank's transfer form.
        link: a `payto` URI (RFC 8905) that opens a banking app, or "" if there is no account.
        code, picture: the payment QR code (EPC069-12), as an SVG path and as a PNG data URI. The
        standard supports only euros.
    """

    name: str
    amount: str
    text: str
    fields: tuple[tuple[str, str], ...] = ()
    link: str = ""
    code: qr_code.QrCode | None = None
    picture: str = ""


def _transfer(told: dict[str, Any], trade_id: str) -> Transfer:
    """Build the bank transfer details for one element of a trade's `payments`."""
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
    """Parse a non-negative integer from a form field, raising `UsageError` if it is invalid."""
    if not (typed.isascii() and typed.isdecimal() and len(typed) <= _DIGITS_MAX):
        raise UsageError(_("“{typed}” is no whole number.", typed=typed))
    return int(typed)


async def _another_day(visit: RequestContext, trade_id: str) -> None:
    """Propose the new handover time in the form, or agree to the other party's if it is empty."""
    body = trade_in(visit.form)
    if typed := visit.form.get("when", "").strip():
        body["until_ms"] = parse_until(typed, visit.now_ms, visit.zone)
    await visit.do(visit.node.trading.step, trade_id, "later", **body)


def _doors(found: dict[str, Any], places: list[dict[str, Any]]) -> list[dict[str, str]]:
    """Return the newest pickup or delivery address per party, each with a caption."""
    is_brought, hands = is_carried(found), [one.author for one in parties_of(found)]
    newest = {(one["state"] == "in", one["other"]): one for one in places}
    shown = []
    for (is_heard, other), one in newest.items():
        if is_brought and one["author"] in hands[: holder_at(found)]:
            continue  # the goods have already left this address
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
    """Return the witness indicator for a buyer who has yet to pay or has been warned, or None."""
    goods = found["legs"][0]
    is_to_pay = bool(goods["total_minor"]) and not goods["paid"]
    if found["role"] != "taker" or not view.is_open or not (is_to_pay or found["warnings"]):
        return None
    name = goods["lister_name"] or _("a neighbour")
    return await lamp_for(visit, found["id"], goods["lister"], name)


async def talk_in(visit: RequestContext, found: dict[str, Any], view: TradeView) -> dict[str, Any]:
    """Return the conversation with the other party about a trade's listing, marking it as read.

    `found` is the trade's API JSON.
    """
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
    """Return the value and label of each upcoming day offered for rescheduling a handover."""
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
