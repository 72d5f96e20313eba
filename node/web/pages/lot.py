"""The page of someone else's listing: its stock, price over time and author, and its forms.

The user's own listings are rendered by `own_lot.py`, unless the user asks to view one as a stranger
would.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from datetime import datetime
from fractions import Fraction
from html import unescape
from typing import Any, Final

from markupsafe import Markup
from starlette.responses import PlainTextResponse, Response

from passby.geo.limits import ANY_PRICE_MINOR
from passby.node.api.limits import ANSWER_AWAITED_MAX_S
from passby.node.api.listing_types import LotJson, OfferTerms
from passby.node.api.lots import OwnAnswer
from passby.node.api.trade_types import TradeJson
from passby.node.market.deposit_note import without_deposit_note
from passby.node.parsing._message_text import sent_times as _sent_times
from passby.node.parsing.sentence_to_lot import lent_until_ms
from passby.node.parsing.times import parse_until
from passby.node.trade import _pickup_price
from passby.node.trade.limits import QUOTE_FOR_S
from passby.node.web import _purchase_notice, formatting, terms_panels
from passby.node.web import picker_values as _picker_values
from passby.node.web.http_base import SHOWN_ENDED, SHOWN_NEW
from passby.node.web.listing_form_reader import picked_ms
from passby.node.web.lot_timeline import tally_of
from passby.node.web.lot_view import (
    ListingCard,
    bars_of,
    facts_of,
    how_much,
    left_of,
    loan_terms,
    thing_view,
    total_at,
    where_of,
    with_stars,
)
from passby.node.web.map import listing_map
from passby.node.web.pages import _bundle, own_lot
from passby.node.web.pages.terms import typed_price
from passby.node.web.recall_confirmation import acknowledged_in, confirms_recalls
from passby.node.web.reputation_view import connection, rating_line
from passby.node.web.request_context import Path, RequestContext
from passby.node.web.stale_pages import lot_in, shown_lot
from passby.node.web.trade_view import trade_view
from passby.node.web.witness_indicator import WitnessIndicator, witness_indicator
from passby.protocol.customary_units import CUSTOMARY_CODES, nearest, size_of
from passby.protocol.errors import Exit, LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _

_PICKUP_DAY_MS = 24 * 3_600_000 - 1
"""Time to collect from the start of a bar in the price chart, which may stand for a whole day."""


async def thing(visit: RequestContext) -> Response:
    """Render a listing's page, using the owner's view for the user's own listings."""
    try:
        lot = visit.node.lots.lot(visit.part("id"))
    except LocalError as error:
        return await _render_ended(visit, error)
    is_stranger = not visit.is_owner or visit.query.get("as") == "stranger"
    if (lot["own"] or lot["other_device"]) and not is_stranger:
        return await own_lot.shown(visit, lot)
    return await _render_listing(visit, lot)


async def _render_ended(visit: RequestContext, error: LocalError) -> Response:
    """Render the 410 page for an ended listing. The user's own listing can be relisted there."""
    if error.exit_code != Exit.REFUSED:
        raise error
    ended = visit.node.lots.ended(limit=SHOWN_ENDED)["ended"]
    own = next(
        (listing for listing in ended if listing["id"].startswith(visit.part("id").lower())), None
    )
    indicator = None if own else await _fraud_warning(visit)
    return await visit.page("gone", 410, own=own, lamp=indicator)


async def _fraud_warning(visit: RequestContext) -> WitnessIndicator | None:
    """Return the warning to show on an ended listing if its author is proven to have cheated."""
    try:
        entry = visit.node.ledger.entry(visit.part("id"))
    except LocalError:
        return None  # this node has never seen the listing
    reputation = visit.node.people.reputation_summary(author=entry["author"])
    if not reputation["frozen"]:
        return None
    name = reputation["name"] or _("a neighbour")
    return await witness_indicator(visit, entry["id"], entry["author"], name)


def _listing_path(visit: RequestContext) -> str:
    return f"/thing/{visit.part('id')}"


@confirms_recalls(_listing_path)
async def ask(visit: RequestContext) -> Response:
    """Propose a trade at the current price, or send the user's price offer.

    For a falling price and a later pickup time, this proposes the price at that time. It bids that
    price instead if the seller's node is older, or if the listing has changed since it was shown.
    """
    lot = visit.node.lots.lot(visit.part("id"))
    amount, snapshot = _validated_amount(visit.form, lot), lot_in(visit.form)
    typed = str(amount) if "customary" in visit.form else _typed_amount(visit.form)
    seen = {} if snapshot is None else {"seen": snapshot.seen(typed)}
    text = visit.form.get("text", "").strip() or None
    pickup = visit.form.get("come", "")
    pickup_ms = int(pickup) if re.fullmatch(r"[0-9]{1,15}", pickup) else 0
    day = visit.form.get("return_day", "").strip()
    return_ms = picked_ms(day, "", visit.zone) if day else None
    # Pressing Enter in the price field submits the form without the offer button's name.
    if "offer" in visit.form or visit.form.get("price", "").strip():
        await visit.do(
            visit.node.price_offers.make,
            total_minor=typed_price(visit.form.get("price", ""), lot["currency"]),
            lot=lot["id"],
            amount=amount,
            text=_with_return_date(visit, text, return_ms),
            handover_until_ms=pickup_ms if pickup_ms > visit.now_ms else _chosen_pickup_ms(visit),
        )
        return visit.redirect(f"/thing/{lot['id']}#offers")
    body: dict[str, Any] = {"lot": lot["id"], "amount": amount, "text": text, **seen}
    if pickup_ms > visit.now_ms:  # it may have passed since the page was loaded
        pickup_text = _sent_times.stamp(pickup_ms, visit.zone)
        body["text"] = f"{_('I can pick it up {day}.', day=pickup_text)} {text or ''}".strip()
        shown_minor = total_at(lot if snapshot is None else snapshot.lot(), amount, pickup_ms)
        chains, version = visit.node.participant.chains, bytes.fromhex(lot["entry"])
        is_unchanged = shown_minor == total_at(lot, amount, pickup_ms)
        if not (is_unchanged and _pickup_price.is_supported(chains, version)):
            body["text"] = _with_return_date(visit, body["text"], return_ms)
            await visit.do(visit.node.messages.bid, total_minor=shown_minor, **body)
            return visit.redirect(f"/thing/{lot['id']}?said=price")
        body |= {"priced_at_ms": pickup_ms, "handover_until_ms": pickup_ms + _PICKUP_DAY_MS}
    elif chosen_ms := _chosen_pickup_ms(visit):
        body["handover_until_ms"] = chosen_ms
    return await _propose(visit, body | {"return_by_ms": return_ms})


def _with_return_date(visit: RequestContext, text: str | None, return_ms: int | None) -> str | None:
    """Add a return date to the message of a bid, which has no trade to agree on it in yet."""
    if return_ms is None:
        return text
    wish = _("I’d like to return it by {day}.", day=_sent_times.stamp(return_ms, visit.zone))
    return f"{wish} {text or ''}".strip()


async def _propose(visit: RequestContext, body: Mapping[str, Any]) -> Response:
    trade = await visit.do(
        visit.node.trades.begin,
        acknowledged_recalls=acknowledged_in(visit),
        only_private=_purchase_notice.only_private(visit.form),
        **body,
    )
    return visit.redirect(f"/trade/{trade['id']}")


async def question(visit: RequestContext) -> Response:
    """Send a question to the author of a listing without proposing a trade."""
    lot = visit.node.lots.lot(visit.part("id"))
    body = {"lot": lot["id"], "text": visit.form.get("question", "")}
    thread = await visit.do(visit.node.threads.ask, **body)
    return visit.redirect(f"/messages/{thread['id']}")


@confirms_recalls(_listing_path)
async def take(visit: RequestContext) -> Response:
    """Propose a trade at the price that the seller has quoted."""
    body: dict[str, Any] = {"quote": visit.form.get("quote", "")}
    if re.fullmatch(r"[0-9]{1,15}", deposit := visit.form.get("deposit", "")):
        body["seen"] = [{"deposit_minor": int(deposit)}]
    return await _propose(visit, body)


async def _send_price(visit: RequestContext) -> Response:
    """Answer a request with a quote for one of the user's offers, on the displayed terms."""
    request = visit.node.lots.lot(visit.part("id"))
    key, _colon, shown_minor = visit.form.get("answer", "").partition(":")
    answers = visit.node.lots.own_answers(request["entry"], SHOWN_NEW)
    answer = next((answer for answer in answers if _answer_key(answer) == key), None)
    if answer is None or not re.fullmatch(r"[0-9]{1,15}", shown_minor):
        raise UsageError(
            _("This listing has changed since you saw it."), _("Check it and try again.")
        )
    valid_within_s = QUOTE_FOR_S
    if window := request["window"]:  # a passer-by must be able to take it until the trip
        until_trip_s = (window["until_ms"] - visit.now_ms) // 1000
        valid_within_s = min(max(valid_within_s, until_trip_s), ANSWER_AWAITED_MAX_S)
    await visit.tell_place()
    await visit.do(
        visit.node.messages.quote,
        about=request["entry"],
        lot=answer.lot["entry"],
        amount=answer.amount,
        total_minor=int(shown_minor),  # a falling price has moved since the page was shown
        valid_within_s=valid_within_s,
    )
    return visit.redirect(f"/thing/{request['id']}?said=price")


def _answer_key(answer: OwnAnswer) -> str:
    return f"{answer.lot['entry']}-{answer.amount}"


def _answer_views(visit: RequestContext, request: LotJson) -> list[dict[str, str]]:
    """Return the user's offers that can answer someone else's request, for display."""
    return [
        {
            "key": f"{_answer_key(answer)}:{answer.total_minor}",
            "name": answer.lot["name"] or _("Untitled"),
            "path": f"/thing/{answer.lot['id']}",
            "amount": formatting.amount(answer.amount, answer.lot["unit"]),
            "price": formatting.money(answer.total_minor, answer.lot["currency"])
            if answer.total_minor
            else _("Free"),
        }
        for answer in visit.node.lots.own_answers(request["entry"], SHOWN_NEW)
    ]


def _validated_amount(form: Mapping[str, str], lot: LotJson) -> int:
    if (limits := how_much(lot)) is None:
        return int(lot["remaining"])
    typed = _typed_amount(form, str(limits.usual))
    if limits.customary and form.get("customary") == limits.customary:
        # The form shows these amounts rounded, as in 11.02 lb for all of 5 kg.
        offered = {
            limits.shown(amount): str(amount)
            for amount in (limits.least, limits.usual, limits.most)
        }
        typed = offered.get(form.get("amount", "").strip(), typed)
    if (
        not typed.isascii()
        or not typed.isdigit()
        or not limits.least <= int(typed[:16]) <= limits.most
    ):
        min_text, max_text = (
            formatting.amount(bound, lot["unit"]) for bound in (limits.least, limits.most)
        )
        raise UsageError(
            _("Choose a quantity from {least} to {most}.", least=min_text, most=max_text)
        )
    return int(typed)


def _typed_amount(form: Mapping[str, str], default: str = "") -> str:
    """Return the quantity entered in the form, in the listing's own unit: "1500" for 1.5 kg."""
    if (code := form.get("customary", "")) in {*CUSTOMARY_CODES, "HUR"}:
        typed = form.get("amount", "").strip()
        is_number = re.fullmatch(r"[0-9]{1,9}|[0-9]{0,9}\.[0-9]{1,6}", typed)
        return str(nearest(Fraction(typed) * size_of(code))) if is_number else ""
    if "thousands" not in form:
        return form.get("amount", default).strip()
    number = re.fullmatch(r"([0-9]{0,12})(?:\.([0-9]{0,3}))?", form["thousands"].strip())
    return f"{number[1]}{number[2] or '':0<3}" if number else ""


def _chosen_pickup_ms(visit: RequestContext) -> int | None:
    """Return the pickup time from the form's pickers, or from its earlier free-text field."""
    day, time, when = (visit.form.get(name, "").strip() for name in ("day", "time", "when"))
    if not (day or time):
        return parse_until(when, visit.now_ms, visit.zone) if when else None
    if not day:
        raise UsageError(_("Choose a pickup date as well."))
    if (at_ms := picked_ms(day, time, visit.zone)) <= visit.now_ms:
        raise UsageError(_("Choose a date and time in the future."))
    return at_ms


async def _total(visit: RequestContext) -> Response:
    """Return the text for the request button, given the request form's fields in the query.

    The text is empty if the quantity is invalid or the listing has ended.
    """
    try:
        lot = visit.node.lots.lot(visit.part("id"))
        amount, snapshot = _validated_amount(visit.query, lot), lot_in(visit.query)
    except (UsageError, RefusedError):
        return PlainTextResponse("")
    come = visit.query.get("come", "")
    at_ms = max(int(come) if re.fullmatch(r"[0-9]{1,15}", come) else 0, visit.now_ms)
    is_bid = snapshot is not None and at_ms > visit.now_ms  # `ask` uses the price that was shown
    terms = snapshot.lot() if snapshot and is_bid else lot
    return PlainTextResponse(_total_text(terms, amount, at_ms))


def _total_text(lot: OfferTerms, amount: int, at_ms: int) -> str:
    """Return the total for `amount` as it follows the request button's label, or "" if free."""
    minor = total_at(lot, amount, at_ms)
    return f"· {formatting.money(minor, lot['price']['currency'])}" if minor else ""


async def _same_cell_listings(visit: RequestContext, lot: LotJson) -> list[ListingCard]:
    """Return a few other offers in the same cell, which a buyer could collect on one trip."""
    book = await visit.node.lots.book(own=False, cell=lot["cell"], limit=SHOWN_NEW + 1)
    others = [other for other in book["lots"] if other["id"] != lot["id"]]
    return await with_stars(visit, others[:SHOWN_NEW])


def _is_buyer_of(trade: TradeJson, lot: LotJson) -> bool:
    """Return whether the user is the buyer of `lot` in `trade`."""
    return trade["role"] == "taker" and any(leg["first"] == lot["id"] for leg in trade["legs"])


def _without_shown_recall(text: str | None, warnings: Markup) -> str | None:
    """Remove the recall at the start of an offer's text if the HTML `warnings` already show it."""
    for warning in re.findall(r"<span>([^<]+)</span>", warnings):
        text = text and text.removeprefix(unescape(warning)).lstrip()
    return text


async def _render_listing(visit: RequestContext, lot: LotJson) -> Response:
    view = thing_view(lot, visit.now_ms, visit.zone)
    reputation = visit.node.people.reputation_summary(author=lot["author"])
    quotes = visit.node.messages.quotes()["quotes"] if not view.is_own else []
    minor = lot["price"]["minor"]
    trades = visit.node.trades.trades(state="open")["trades"]
    owner = reputation["name"] or _("a neighbour")
    much = None if view.is_wanted else how_much(lot)
    is_buying = not view.is_own and not view.is_wanted
    warnings = await visit.render_slot("offer-warnings", lot=lot)
    description = without_deposit_note(lot["text"], lot.get("deposit_minor"))
    can_answer = view.is_wanted and not view.is_own and visit.is_owner
    answers = _answer_views(visit, lot) if can_answer else []
    return await visit.page(
        "thing",
        here=f"{view.path}?as=stranger" if view.is_own else view.path,
        thing=view,
        text=_without_shown_recall(description, warnings),
        owner=owner,
        lamp=await witness_indicator(visit, lot["entry"], lot["author"], owner)
        if is_buying
        else None,
        may_reply_slowly=lot["may_reply_slowly"],
        visibility_notice=_purchase_notice.for_lot(lot),
        owner_key=lot["author"],
        pays=formatting.money(lot["total_minor"], lot["currency"])
        if view.is_wanted and 0 < minor < ANY_PRICE_MINOR
        else "",
        wants=formatting.amount(wanted, lot["unit"]) if (wanted := lot["amount"] or 1) > 1 else "",
        left=None if view.is_wanted else left_of(lot),
        is_left=view.is_wanted or lot["remaining"] > 0,
        tally=await tally_of(visit, lot),
        much=much,
        bars=() if view.is_wanted else bars_of(lot, visit.now_ms, visit.zone),
        facts=list(facts_of(lot, visit.now_ms, visit.zone)),
        until=formatting.until(lot["until_ms"], visit.now_ms, visit.zone),
        where=where_of(lot),
        location_map=await listing_map(visit, lot["cell"]),
        rating=rating_line(reputation),
        connection=connection(reputation),
        posted=own_lot.posted_on(visit, lot),
        loan=loan_terms(lot, visit.now_ms, visit.zone),
        loan_s=lot["lent_s"],
        loan_due=_picker_values.datetime_value(lent_until_ms(lot, visit.now_ms), visit.zone),
        utc_offset_ms=formatting.offset_ms(visit.now_ms, visit.zone),
        total=_total_text(lot, much.usual if much else lot["remaining"], visit.now_ms),
        today=f"{datetime.fromtimestamp(visit.now_ms / 1000, visit.zone):%Y-%m-%d}",
        is_reserved=lot["reserved"] > 0
        and not any(
            _is_buyer_of(trade, lot) and trade["view"]["stage"] == "agreed" for trade in trades
        ),
        price_offers=terms_panels.for_listing(visit, lot) if is_buying else "",
        offer_fields=terms_panels.offer_fields(visit, lot) if is_buying else "",
        quotes=[
            {
                **own_lot.named_price(quote, lot["unit"]),
                "deposit": terms_panels.quoted_deposit(visit, quote),
            }
            for quote in quotes
            # A quote about the listing itself answers a price offer, and is shown with that.
            if quote["lot"] in {lot["id"], lot["entry"]} - {quote["about"]}
        ],
        asked=next(
            (
                trade_view(trade, visit.now_ms, visit.zone)
                for trade in trades
                if _is_buyer_of(trade, lot)
            ),
            None,
        ),
        lives=list(filter(None, await visit.collect_slot("offer", lot=lot, owner=owner))),
        warnings=warnings,
        actions=await visit.render_slot("offer-actions", lot=lot),
        bundle_link=await _bundle.link_for_listing(visit, lot),
        below=await visit.render_slot("offer-end", thing=view),
        beside=await _same_cell_listings(visit, lot),
        cell=lot["cell"],
        seen="" if view.is_wanted else shown_lot(lot, visit.now_ms),
        answers=answers,
        is_fitting=bool(lot["fits_yours"]) and is_buying and visit.is_owner,
        said=visit.query.get("said", ""),
    )


PATHS: Final[list[Path]] = [
    ("GET", "/thing/{id}", thing),
    ("GET", "/thing/{id}/total", _total),
    ("POST", "/thing/{id}/ask", ask),
    ("POST", "/thing/{id}/question", question),
    ("POST", "/thing/{id}/take", take),
    ("POST", "/thing/{id}/send-price", _send_price),
    *own_lot.PATHS,
]
