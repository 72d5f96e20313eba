"""The trade page and its forms: acceptance, handover, payment, review and chat."""

from __future__ import annotations

from typing import Any, Final, NamedTuple
from urllib.parse import quote, urlencode

from starlette.responses import Response

from passby.node.api.message_types import ThreadJson
from passby.node.api.trade_types import PaymentDetails, TradeJson
from passby.node.messages import _delivery_wording
from passby.node.parsing.bank_transfer import epc_picture
from passby.node.trade._model import steps as _steps
from passby.node.web import (
    _bundle_view,
    _own_trade,
    _reveal_confirmation,
    formatting,
    qr_code,
    terms_panels,
)
from passby.node.web.chat import chat_of
from passby.node.web.handover_code import code_to_show, read_photo, shown_code, words_in
from passby.node.web.http_base import SHOWN_THREADS
from passby.node.web.pages import _bundle, _chat_photos
from passby.node.web.recall_confirmation import acknowledged_in, confirms_recalls
from passby.node.web.request_context import Path, RequestContext, with_code_photo
from passby.node.web.stale_pages import COMPARED, trade_in
from passby.node.web.trade_addresses import addresses_of
from passby.node.web.trade_schedule import suggested_ms, time_picker
from passby.node.web.trade_view import (
    TradeView,
    hands_of,
    trade_view,
)
from passby.node.web.witness_indicator import WitnessIndicator, witness_indicator
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import gettext as _

_FORM_STEPS: Final = {
    "yes": "accept",
    "no": "cancel",
    "in-line": "queue",
    "hand-over": "handover",
    "bring-back": "return",
    "received": "receive",
    "paid": "paid",
    "pay": "pay",
    "put-back": "putback",
    "another-day": "later",
    "say": "say",
    "rate": "rate",
    "place": "place",
}
"""Maps the last path segment of each trade form to its API step."""
_TYPED_FIELDS: Final = frozenset({"amount", "amount_minor", "code", "reason", "stars", "text"})
"""The parameters of a step that are read from form fields of the same name."""
_MAY_REVEAL_BUYER: Final = frozenset({"rate", "receive"})
_ANCHORS: Final = {"say": "#say", "rate": "#review"}
"""The part of the page to return to after a step, if it is not at the top."""
_PNG_SCALE: Final = 10
"""Pixels per module in a downloadable QR code, so that it stays sharp when a gallery scales it."""
_DIGITS_MAX: Final = 15
"""Maximum number of digits in a valid amount."""


async def trade(visit: RequestContext) -> Response:
    """Render the page of a trade, with the user's next step, the chat and any payment details."""
    await visit.compile("terms_main", "terms_more")
    trade_json = await _own_trade.from_path(visit)
    if replacement := trade_json["replaced_by"]:
        return visit.redirect(f"/trade/{replacement['id']}")
    view = _view(visit, trade_json)
    places = [message for message in trade_json["talk"] if message["kind"] == "place"]
    own_ratings = [
        rating for rating in trade_json["ratings"] if rating["author"] not in view.other_keys
    ]
    own_review = own_ratings[0] if own_ratings else trade_json["kept_rating"]
    issue = trade_json["issue"]
    custody = hands_of(trade_json, visit.now_ms, visit.zone)
    # A handover needs an address. A carrier needs the addresses of both the seller and the buyer.
    lacks_place = trade_json["view"]["stage"] == "agreed" and not places
    sellers = {leg["lister"] for leg in trade_json["legs"]}
    lacks_place = lacks_place and (len(sellers) == 1 or custody is not None)
    is_at_own_address = view.is_giver if custody is None else trade_json["role"] != "carrier"
    conversation = await talk_in(visit, trade_json, view)
    return await visit.page(
        "trade",
        here=view.path,
        trade=view,
        view=trade_json["view"],
        bundle=_bundle.summary_of(visit, trade_json),
        got=await visit.render_slot("trade", trade=trade_json),
        lamp=await _witness_indicator(visit, trade_json, view),
        talk=await chat_of(visit, conversation, trade_json),
        thread_id=conversation["id"],
        code=code_to_show(trade_json, view),
        delivery=_delivery_wording.advice(trade_json["delivery"], view.others),
        address_delivery=[
            _delivery_wording.advice(place["state"], place["other_name"] or view.other)
            for place in places
            if place["state"] != "in"
        ],
        doors=addresses_of(trade_json, view),
        directions=(view.awaits_pickup and trade_json["directions"]) or {},
        panels=terms_panels.for_trade(visit, trade_json),
        can_report_issue=trade_json["can_report_issue"],
        # The issue's panel reports such a return itself.
        has_agreed_return=issue is not None
        and (issue["state"], issue["remedy"]) == ("agreed", "return"),
        hands=custody,
        is_told_where=lacks_place and not is_at_own_address,
        tells_where=lacks_place
        and is_at_own_address
        and not trade_json["other_device"]
        and not visit.own_place(),
        picker=time_picker(trade_json, visit.now_ms, visit.zone)
        if trade_json["can_ask_later"] and (view.is_out or view.awaits_pickup or view.over)
        else None,
        is_agreed=trade_json["view"]["stage"] != "request",
        is_unavailable=trade_json["role"] == "taker"
        and trade_json["view"]["availability"] != "available"
        and not any(leg["reserved"] for leg in trade_json["legs"]),
        has_received_bundle=trade_json["role"] == "taker"
        and bool(_bundle_view.items_of(trade_json))
        and any(leg["handed_over"] for leg in trade_json["legs"]),
        is_day_open=visit.query.get("ask") == "day",
        transfers=[_transfer(payment, trade_json["id"]) for payment in trade_json["payments"]],
        lacks_account=view.turn is not None
        and view.turn.kind == "paid"
        and not trade_json["other_device"]
        and not any(message["kind"] == "payment" for message in trade_json["talk"]),
        brought=await visit.render_slot("trade-end", trade=trade_json),
        can_rate=own_review is None
        and "rate" in trade_json["view"]["actions"]
        and not view.awaits_pickup,
        mine=own_review,
        buyer_privacy=trade_json["buyer_privacy"],
        is_buyer=trade_json["role"] == "taker",
        is_complete=trade_json["fulfilled"],
        is_published=bool(own_ratings),
        theirs=[rating for rating in trade_json["ratings"] if rating["author"] in view.other_keys],
    )


async def words_page(visit: RequestContext) -> Response:
    """Render a trade's pickup code or return code on a page of its own."""
    trade_json = await _own_trade.from_path(visit)
    is_return = visit.request.url.path.endswith("/return-words")
    code = shown_code(trade_json, "return" if is_return else "pickup")
    return await visit.page(
        "trade_words", code=code, is_return=is_return, trade=_view(visit, trade_json)
    )


@_chat_photos.accepts_photos
@with_code_photo(read_photo)
@confirms_recalls(lambda visit: f"/trade/{visit.part('id')}")
async def step(visit: RequestContext) -> Response:
    """Perform the trade action that a form submits, then redirect to the trade's page."""
    if visit.part("step") not in _FORM_STEPS:
        raise UsageError(_("Page not found."))
    api_step = _FORM_STEPS[visit.part("step")]
    rule = _steps.STEPS.get(api_step)
    fields = sorted(_TYPED_FIELDS.intersection(rule.parameters if rule else ()))
    fields += ["return_by_ms"] if api_step in {"accept", "queue"} else []
    body: dict[str, Any] = {key: visit.form[key] for key in fields if visit.form.get(key)}
    trade_id = visit.part("id")
    if api_step == "say" and _chat_photos.has_photos(visit):
        return await _send_photos(visit, trade_id)
    if "code" in fields:
        body["code"] = await _submitted_code(visit, trade_id)
    if api_step in COMPARED:
        body |= trade_in(visit.form)
    for key in {"stars", "amount", "amount_minor", "return_by_ms"} & body.keys():
        body[key] = _parse_int(body[key])
    if api_step in _MAY_REVEAL_BUYER:
        trade_json = visit.node.trades.trade(trade_id)
        if page := await _reveal_confirmation.page_if_needed(
            visit, trade_json, f"/trade/{trade_json['id']}"
        ):
            return page
        body["reveal_buyer"] = _reveal_confirmation.reveals_buyer(visit)
    body["allow_second_reservation"] = bool(visit.form.get("allow_second_reservation"))
    body["pause"] = bool(visit.form.get("pause"))
    body["acknowledged_recalls"] = acknowledged_in(visit)
    if api_step in {"accept", "queue", "place"}:
        await visit.tell_place()
    if api_step == "place":
        return visit.redirect(f"/trade/{trade_id}")
    if api_step == "later":
        await _reschedule(visit, trade_id)
    else:
        updated = await visit.do(visit.node.trades.step, trade_id, api_step, **body)
        trade_id = updated["id"]  # accepting at a lower price creates a new trade
    if visit.form.get("back") == "/things":
        return visit.redirect("/things")
    return visit.redirect(f"/trade/{trade_id}{_ANCHORS.get(api_step, '')}")


async def _submitted_code(visit: RequestContext, trade_id: str) -> str:
    if visit.refused_photo is not None:
        raise visit.refused_photo
    full_id = (await visit.node.trades.agreed_trade(trade_id))["id"]
    return words_in(visit.form.get("code", ""), full_id)


async def _send_photos(visit: RequestContext, trade_id: str) -> Response:
    trade_json = await visit.node.trades.agreed_trade(trade_id)
    thread = await talk_in(visit, trade_json, _view(visit, trade_json))
    await _chat_photos.send(visit, thread["id"])
    return visit.redirect(f"/trade/{trade_id}#say")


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


def _transfer(payment: PaymentDetails, trade_id: str) -> Transfer:
    """Build the bank transfer details for one element of a trade's `payments`."""
    name, iban, money = (
        payment["name"],
        payment["iban"],
        (payment["total_minor"], payment["currency"]),
    )
    transfer = Transfer(name, formatting.money(*money), payment["text"] or "")
    if not iban:
        return transfer
    reference = f"passby {trade_id[:12]}"
    amount = f"{payment['currency']}:{formatting.plain_money(*money, point='.')}"
    query = urlencode({"receiver-name": name, "message": reference}, quote_via=quote)
    transfer = transfer._replace(
        fields=(
            (_("IBAN"), iban),
            (_("Amount to pay"), formatting.plain_money(*money)),
            (_("Account holder"), name),
            (_("Payment reference"), reference),
        ),
        link=f"payto://iban/{iban}?amount={amount}&{query}",
    )
    if not payment["epc"]:
        return transfer
    picture = epc_picture(payment["epc"]).png_data_uri(scale=_PNG_SCALE)
    return transfer._replace(code=qr_code.drawn(payment["epc"]), picture=picture)


def _parse_int(typed: str) -> int:
    """Parse a non-negative integer from a form field, raising `UsageError` if it is invalid."""
    if not (typed.isascii() and typed.isdecimal() and len(typed) <= _DIGITS_MAX):
        raise UsageError(_("Enter a whole number."))
    return int(typed)


async def _reschedule(visit: RequestContext, trade_id: str) -> None:
    """Propose the new handover time in the form, or agree to the other party's if it is empty."""
    body = trade_in(visit.form)
    trade_json = await visit.node.trades.agreed_trade(trade_id)
    if (until_ms := suggested_ms(visit.form, trade_json, visit.now_ms, visit.zone)) is not None:
        body["until_ms"] = until_ms
    await visit.do(visit.node.trades.step, trade_id, "later", **body)


async def _witness_indicator(
    visit: RequestContext, trade_json: TradeJson, view: TradeView
) -> WitnessIndicator | None:
    """Return the indicator that shows whether neighbours have verified the seller's chain.

    Returns None unless the user is a buyer who has yet to pay or has been warned.
    """
    goods = trade_json["legs"][0]
    is_unpaid = bool(goods["total_minor"]) and not goods["paid"]
    if (
        trade_json["role"] != "taker"
        or not view.is_open
        or not (is_unpaid or trade_json["warnings"])
    ):
        return None
    name = goods["lister_name"] or _("a neighbour")
    return await witness_indicator(visit, trade_json["id"], goods["lister"] or "", name)


async def talk_in(visit: RequestContext, found: TradeJson, view: TradeView) -> ThreadJson:
    """Return the conversation with the other party about a trade's listing, marking it as read.

    `found` is the trade's API JSON.
    """
    lot = found["legs"][0]["first"]
    threads = visit.node.threads.all(text=lot, limit=SHOWN_THREADS, requests=True)["threads"]
    matching = (
        candidate
        for candidate in threads
        if view.other_key == candidate["other"] or found["id"] == candidate["trade"]
    )
    if (thread := next(matching, None)) is not None:
        try:
            return await visit.node.threads.read(thread["id"])
        except LocalError:  # the disk may be full
            return visit.node.threads.one(thread["id"])
    leg = found["legs"][0]
    return {
        "id": "",
        "lot": lot,
        "category": leg["category"],
        "pictures": leg["pictures"],
        "own": leg["own"],
        "other": view.other_key,
        "unread": 0,
        "unread_steps": [],
        "last": None,
        "said_ms": 0,
        "messages": found["talk"],
        "other_name": view.other,
        "name": view.name,
        "trade": found["id"],
    }


def _view(visit: RequestContext, found: TradeJson) -> TradeView:
    return trade_view(found, visit.now_ms, visit.zone)


PATHS: Final[list[Path]] = [
    ("GET", "/trade/{id}", trade),
    ("GET", "/trade/{id}/words", words_page),
    ("GET", "/trade/{id}/return-words", words_page),
    ("POST", "/trade/{id}/{step}", step),
]
