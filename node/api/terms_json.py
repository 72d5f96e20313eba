"""Builds the JSON for price offers, deposits, issues and collected gifts."""

from __future__ import annotations

from typing import Final, assert_never

from passby.ledger.open_lots import said_in
from passby.node.api.terms_types import (
    CollectionJson,
    DepositJson,
    IssueJson,
    NegotiatedTerms,
    PriceOfferJson,
)
from passby.node.market.listing_edit_entries import first_id
from passby.node.parsing._message_text import sent_times as _sent_times
from passby.node.parsing.display_formatting import money_with_sign
from passby.node.participant import Participant
from passby.node.storage.trade_queries import priced_in, terms_in
from passby.node.trade import _stranded
from passby.node.trade._model import agreement as _agreement
from passby.node.trade._model import steps as _steps
from passby.node.trade._model import view as _view
from passby.node.trade.deposits import Deposit
from passby.node.trade.follow_ups import Collection
from passby.node.trade.issues import Issue
from passby.node.trade.price_offers import PriceOffer, price_offers
from passby.node.trade.replaced_trades import is_negotiated, replaced_by, replacement_of
from passby.node.trade.shown_terms_check import offer_changes
from passby.protocol.direct_messages import Quote
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import AMOUNT_MAX
from passby.protocol.payloads import Offer
from passby.protocol.trade import Trade
from passby.protocol.trade_model import is_closed_by_giver

ISSUE_STEPS: Final = _steps.ISSUE_STEPS
"""The name of the API's trade step for each action on an issue."""


def price_offer_json(node: Participant, offer: PriceOffer) -> PriceOfferJson:
    """Return a price offer as JSON, from this device's point of view."""
    price, listing = offer.price, offer.offer
    # After a restore, the user's side of a price offer is an earlier device.
    me = offer.seller if offer.seller in node.web_of_trust.own else offer.buyer
    other = offer.buyer if offer.seller == me else offer.seller
    by_you = offer.message.author == me
    return {
        "id": offer.message.id.hex(),
        "at_ms": offer.message.at_ms,
        "lot": first_id(node.chains, offer.lot).hex(),
        "name": listing.name,
        "selling": offer.seller == me,
        "other": other.hex(),
        "other_name": node.names.of(other),
        "state": offer.state,
        "by_you": by_you,
        "your_turn": not by_you and offer.state != "declined",
        "amount": price.amount,
        "unit": str(listing.unit),
        "total_minor": price.total_minor,
        "currency": listing.price.currency,
        "asking_minor": min(listing.price.total_minor(price.amount, node.clock()), AMOUNT_MAX),
        "lent_s": listing.lent_s,
        "deposit_minor": listing.deposit_minor if listing.lent_s else None,
        "text": price.text and _sent_times.localised(price.text),
        "handover_until_ms": offer.handover_until_ms,
        "valid_until_ms": price.valid_until_ms if isinstance(price, Quote) else None,
        "trade": offer.request.id.hex() if offer.request else None,
        "changes": _changes_since_request(node, offer) if offer.buyer == me else [],
        "recalls": node.trading.trade_service.recalls.of_offers([offer.lot]),
    }


def _changes_since_request(node: Participant, offer: PriceOffer) -> list[str]:
    if offer.request is None:
        return []
    requested = said_in(node.chains.reader.record(offer.request.legs[0].lot))
    return offer_changes(requested, offer.offer) if isinstance(requested, Offer) else []


def is_negotiable(node: Participant, trade: Trade) -> bool:
    """Return whether this device can offer another price for a request."""
    return _is_negotiable(node, node.trading.views.of(trade))


def _is_negotiable(node: Participant, view: _view.View) -> bool:
    agreement = view.agreement
    if view.stage != "request" or len(agreement.trade.legs) != 1 or agreement.leg.reserves:
        return False
    has_price = (
        agreement.ledger.legs[1].offer is not None and agreement.total_minor(agreement.leg) > 0
    )
    return has_price and bool(view.turns) and node.chains.author in agreement.trade.parties()


def negotiated_terms(
    node: Participant,
    trade: Trade,
    party: bytes,
    issue: Issue | None,
    *,
    _known: _view.View | None = None,
) -> NegotiatedTerms:
    """Return a trade's fields about offers, deposits, its issue and collection, for `party`."""
    view = _known or node.trading.views.of(trade)
    agreement, actions = view.agreement, view.actions.get(party, [])
    replacement = replacement_of(node.chains, trade)
    if agreement.ledger.is_stranded and not agreement.is_unfinished(party):
        replacement = _stranded.continuation_of(node.chains, trade, node.clock())
    has_new_price = is_negotiated(node.chains, trade)
    replaced = replaced_by(node.chains, trade) if has_new_price else None
    can_negotiate = _is_negotiable(node, view)
    offer = _offer_for(node, trade) if can_negotiate else None
    collection = agreement.collection and Collection(*agreement.collection)
    remedies = agreement.remedies if "issue" in actions else []
    is_noted = has_new_price and view.stage in ("request", "agreed") and trade.legs[0].reserve
    private = node.chains.private_trades
    # Only the parties of a private loan can read whether its deposit was agreed.
    is_hidden = private.is_private(trade.propose) and private.opened(trade.propose) is None
    deposits = () if is_hidden else agreement.deposits
    fields: NegotiatedTerms = {
        "replaced_by": None
        if replacement is None
        else {"id": replacement.id.hex(), "words": _price_note(node, replacement, party)},
        "replaces": replaced.id.hex() if replaced else None,
        "price_note": _price_note(node, trade, party) if is_noted else None,
        "price_offer": price_offer_json(node, offer) if offer else None,
        "can_negotiate": can_negotiate,
        "deposits": [_deposit_json(node, trade, deposit, party) for deposit in deposits],
        "issue": _issue_json(node, agreement, issue, party) if issue else None,
        "can_report_issue": bool(remedies),
        "issue_remedies": [*remedies],
        "collected": _collection_json(node, trade, collection, party) if collection else None,
        "can_mark_collected": "collected" in actions,
        "status_note": None,
        "needs_reply": False,
    }
    if offer is None and view.stage == "request" and (price := _accepted_quote_price(node, trade)):
        fields["price_note"] = _("You accepted at {price}", price=price)
    fields["status_note"] = (
        _status_note(fields, trade) if view.local.is_complete else _("Incomplete")
    )
    fields["needs_reply"] = _needs_reply(fields, trade, party) or any(
        prompt.is_awaited for _step, prompt in view.prompts
    )
    return fields


def _offer_for(node: Participant, trade: Trade) -> PriceOffer | None:
    listing = first_id(node.chains, trade.legs[0].lot)
    offers = price_offers(node.chains, node.messenger, node.clock(), listing)
    return next((offer for offer in offers if offer.request and offer.request.id == trade.id), None)


def _accepted_quote_price(node: Participant, trade: Trade) -> str | None:
    """Return the price of the user's pending request, if the seller has quoted exactly that."""
    leg = trade.legs[0]
    if len(trade.legs) != 1 or trade.taker != node.chains.author:
        return None
    terms = priced_in(terms_in(node.chains, trade), leg)
    if terms is None:
        return None
    is_quoted = any(
        isinstance(quote := message.body, Quote)
        and message.author == leg.lister
        and message.about != trade.id
        and (quote.lot, quote.amount, quote.total_minor) == (leg.lot, leg.amount, terms.total_minor)
        for message in node.trading.quotes.open()
    )
    return money_with_sign(terms.total_minor, terms.currency) if is_quoted else None


def _other_name(node: Participant, trade: Trade, party: bytes, number: int = 1) -> str:
    return node.names.shown((trade.party(number) if party == trade.taker else trade.taker) or b"")


def _price_note(node: Participant, trade: Trade, party: bytes) -> str:
    leg = trade.legs[0]
    terms = priced_in(terms_in(node.chains, trade), leg)
    price = money_with_sign(terms.total_minor, terms.currency) if terms else "?"
    if leg.reserve is None:
        return _("Requested again at {price}", price=price)
    if party == leg.lister:
        return _("You accepted at {price}", price=price)
    return _("{who} accepted at {price}", who=node.names.shown(leg.reserve.author), price=price)


def _status_note(fields: NegotiatedTerms, trade: Trade) -> str | None:
    issue, offer = fields["issue"], fields["price_offer"]
    if fields["replaced_by"]:
        return fields["replaced_by"]["words"]
    if fields["collected"]:
        return _("Marked as collected")
    if offer and offer["state"] != "declined":
        labels = {
            "pending": _("Offer pending"),
            "countered": _("Counter-offer pending"),
            "accepted": _("Offer accepted"),
        }
        return labels[offer["state"]]
    if issue and issue["state"] in ("open", "declined", "disputed"):
        return _("In dispute") if issue["state"] == "disputed" else _("Issue reported")
    if issue and issue["state"] == "agreed":
        if issue["remedy"] == "return" and trade.legs[0].returned is None:
            return _("Return accepted")
        if issue["refund_minor"]:
            return _("Refund due")
        if trade.legs[0].disputed:
            return _("Issue resolved")
    if any(deposit["state"] == "to_return" for deposit in fields["deposits"]):
        return _("Deposit to be paid back")
    if _has_unconfirmed_return(fields):
        return _("Deposit marked as paid back")
    return None


def _needs_reply(fields: NegotiatedTerms, trade: Trade, party: bytes) -> bool:
    issue, offer, is_buyer = fields["issue"], fields["price_offer"], party == trade.taker
    if (offer and offer["your_turn"]) or (fields["collected"] and fields["can_mark_collected"]):
        return True
    if is_buyer or party not in trade.parties():
        is_declined = issue is not None and issue["state"] == "declined"
        return is_buyer and (is_declined or _has_unconfirmed_return(fields))
    if issue and (issue["state"] == "open" or issue["refund_minor"] or issue["unconfirmed_minor"]):
        return True
    return any(deposit["state"] == "to_return" for deposit in fields["deposits"])


def _has_unconfirmed_return(fields: NegotiatedTerms) -> bool:
    """Return whether the user can confirm that a deposit was paid back, as the other party says."""
    return any(
        deposit["state"] == "returned" and deposit["steps"] for deposit in fields["deposits"]
    )


def _deposit_json(node: Participant, trade: Trade, deposit: Deposit, party: bytes) -> DepositJson:
    other = _other_name(node, trade, party, deposit.leg.number)
    describe = _borrowers_deposit if party == trade.taker else _lenders_deposit
    is_confirmed = deposit.is_confirmed(trade)
    money = money_with_sign(deposit.minor, deposit.currency)
    return {
        "number": deposit.leg.number,
        "minor": deposit.minor,
        "currency": deposit.currency,
        "state": deposit.state,
        "confirmed": is_confirmed,
        "steps": [f"deposit-{event}" for event in deposit.events_for(trade, party)],
        "words": describe(deposit, other, money, is_confirmed=is_confirmed),
    }


def _borrowers_deposit(deposit: Deposit, who: str, money: str, *, is_confirmed: bool) -> str:
    match deposit.state:
        case "not_agreed":
            return _("You haven’t agreed to the {money} deposit, so you don’t owe it.", money=money)
        case "due":
            return _(
                "Pay {who} a {money} deposit at pickup. You get it back when you return the item.",
                who=who,
                money=money,
            )
        case "paid" if is_confirmed:
            return _("{who} has your {money} deposit.", who=who, money=money)
        case "paid":
            return _(
                "You marked the {money} deposit as paid. {who} hasn’t confirmed it yet.",
                who=who,
                money=money,
            )
        case "to_return":
            return _("{who} still has to pay back your {money} deposit.", who=who, money=money)
        case "returned" if is_confirmed:
            return _("You got your {money} deposit back.", money=money)
        case "returned":
            return _("{who} marked your {money} deposit as paid back.", who=who, money=money)
        case "void":
            return _("The {money} deposit was never marked as paid.", money=money)
        case _:
            assert_never(deposit.state)


def _lenders_deposit(deposit: Deposit, who: str, money: str, *, is_confirmed: bool) -> str:
    match deposit.state:
        case "not_agreed":
            return _(
                "{who} hasn’t agreed to your {money} deposit. Their app may be out of date."
                " This loan has no deposit unless you arrange one in the chat.",
                who=who,
                money=money,
            )
        case "due":
            return _("{who} pays you a {money} deposit at pickup.", who=who, money=money)
        case "paid" if is_confirmed:
            return _("You have {who}’s {money} deposit.", who=who, money=money)
        case "paid":
            return _("{who} marked the {money} deposit as paid.", who=who, money=money)
        case "to_return" if not is_confirmed:
            return _(
                "{who} marked the {money} deposit as paid. If you received it, pay it back.",
                who=who,
                money=money,
            )
        case "to_return":
            return _("Pay the {money} deposit back to {who}.", who=who, money=money)
        case "returned" if is_confirmed:
            return _("{who} got the {money} deposit back.", who=who, money=money)
        case "returned":
            return _("You marked the {money} deposit as paid back.", money=money)
        case "void":
            return _("The {money} deposit was never marked as paid.", money=money)
        case _:
            assert_never(deposit.state)


def _issue_json(
    node: Participant, agreement: _agreement.Agreement, issue: Issue, party: bytes
) -> IssueJson:
    report, trade = issue.report, agreement.trade
    fields: IssueJson = {
        "number": report.number,
        "at_ms": issue.at_ms,
        "problem": report.problem,
        "remedy": report.remedy,
        "discount_minor": report.discount_minor,
        "currency": report.currency,
        "received": report.received,
        "text": report.note,
        "state": issue.state,
        "price_minor": agreement.cost_minor,
        "refund_minor": agreement.refund_due_minor,
        "unconfirmed_minor": agreement.unconfirmed_minor,
        "steps": [ISSUE_STEPS[action] for action in issue.actions(trade, party)],
        "words": "",
    }
    who, is_buyer = _other_name(node, trade, party), party == trade.taker
    refunded_minor = agreement.refunded[agreement.leg.lister or b""]
    fields["words"] = (
        _agreement_words(fields, trade, who, refunded_minor, is_buyer=is_buyer)
        if issue.state == "agreed"
        else _issue_words(fields, who, is_buyer=is_buyer)
    )
    return fields


def _issue_words(issue: IssueJson, who: str, *, is_buyer: bool) -> str:
    money = money_with_sign(issue["discount_minor"], issue["currency"])
    match issue["state"], issue["remedy"], is_buyer:
        case "open", "return", True:
            return _("You asked to return the item. Waiting for {who} to reply.", who=who)
        case "open", "return", False:
            return _("{who} wants to return the item.", who=who)
        case "open", _, True:
            return _("You asked for {money} off. Waiting for {who} to reply.", money=money, who=who)
        case "open", _, False:
            return _("{who} is asking for {money} off.", who=who, money=money)
        case "declined", _, True:
            return _("{who} declined your request. The original price applies.", who=who)
        case "declined", _, False:
            return _("You declined {who}’s request. The original price applies.", who=who)
        case "disputed", _, True:
            return _("You opened a dispute. Try to sort it out with {who} in the chat.", who=who)
        case "disputed", _, False:
            return _("{who} opened a dispute. Try to sort it out together in the chat.", who=who)
        case _:
            return _("This issue is closed. The original price applies.")


def _agreement_words(
    issue: IssueJson, trade: Trade, who: str, refunded_minor: int, *, is_buyer: bool
) -> str:
    currency = issue["currency"]
    if issue["remedy"] == "discount":
        outcome = _(
            "You agreed on {money} off. The new price is {price}.",
            money=money_with_sign(issue["discount_minor"], currency),
            price=money_with_sign(issue["price_minor"], currency),
        )
    elif trade.legs[0].returned is not None:
        outcome = _("The item has been returned.")
    elif is_buyer:
        outcome = _("{who} accepted the return. Arrange a time to bring the item back.", who=who)
    else:
        outcome = _("You accepted the return. {who} will bring the item back.", who=who)
    if issue["unconfirmed_minor"]:
        return f"{outcome} {_unconfirmed_words(issue, trade, who, is_buyer=is_buyer)}"
    if not issue["refund_minor"]:
        if not refunded_minor:
            return outcome
        refunded = _("{money} refunded.", money=money_with_sign(refunded_minor, currency))
        return refunded if trade.legs[0].returned is not None else f"{outcome} {refunded}"
    money = money_with_sign(issue["refund_minor"], currency)
    refund = (
        _("{who} owes you a refund of {money}.", who=who, money=money)
        if is_buyer
        else _("You owe {who} a refund of {money}.", who=who, money=money)
    )
    return f"{outcome} {refund}"


def _unconfirmed_words(issue: IssueJson, trade: Trade, who: str, *, is_buyer: bool) -> str:
    money = money_with_sign(issue["unconfirmed_minor"], issue["currency"])
    match trade.legs[0].returned is not None, is_buyer:
        case True, True:
            return _("{who} hasn’t marked your {money} as refunded yet.", who=who, money=money)
        case True, False:
            return _("{who} says they paid {money}. If so, refund it.", who=who, money=money)
        case False, True:
            return _(
                "To get a refund, you need {who} to confirm your {money} payment.",
                who=who,
                money=money,
            )
        case _:
            return _(
                "{who} marked {money} as paid. Please confirm what you received.",
                who=who,
                money=money,
            )


def _collection_json(
    node: Participant, trade: Trade, collection: Collection, party: bytes
) -> CollectionJson:
    who = _other_name(node, trade, party)
    is_own = (collection.by == "recipient") == (party == trade.taker)
    if collection.by == "recipient" and is_closed_by_giver(trade.legs[0]):
        words = _("You’ve both marked this as collected.")
    elif not is_own:
        words = _("{who} marked this as collected.", who=who)
    else:
        words = _("You marked this as collected. {who} hasn’t confirmed it.", who=who)
    return {"by": collection.by, "at_ms": collection.at_ms, "words": words}
