"""Commands for the steps of a trade.

These are `propose`, `accept`, `handover`, `return`, `putback`, `receive`, `later` and `cancel`.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, TextIO, TypedDict

import click

from passby.node import _trade_status
from passby.node.api import admin_endpoints
from passby.node.api import market_endpoints as api
from passby.node.api.amount_due import unpaid_minor
from passby.node.cli import (
    _buyer_privacy,
    _return_date,
    _second_reservation,
    _visibility_note,
    formatting,
)
from passby.node.cli.cancel_listing import cancel_listing
from passby.node.cli.deposit import deposit_facts, money_option
from passby.node.cli.framework import Session, agree, clean, command
from passby.node.cli.lot_input import until_clear
from passby.node.cli.no_show import says_nobody_came, tell_nobody_came
from passby.node.cli.option_parsers import (
    amount_option,
    in_unit,
    measure_option,
    moment_option,
    price_in,
    text_option,
)
from passby.node.cli.pay import how_to_pay, paid_trade, tell_paid
from passby.node.cli.pickup_address import ask_pickup_address
from passby.node.cli.quotes import refuse_bid, take_bid, take_bid_by_id, take_quote
from passby.node.cli.recall_prompts import confirm_recalls
from passby.node.cli.render_trades import whose_turn
from passby.node.cli.reschedule import (
    ask_another_day,
    meant_in,
    moment_of,
    reason_in,
    without_asking,
)
from passby.node.cli.resolve_names import can_be_done, thing_in, which
from passby.node.cli.settle_all import confirm_all, is_total, names_person, settle_all, without_all
from passby.node.cli.trade_prompts import (
    anyway_option,
    asked_at_door,
    at_most,
    check_call_off,
    is_known,
    open_leg,
    post_as_seen,
    quotes_deposit,
    said_at_return,
    tell_known,
    yes_to_day,
    yes_to_trade,
)
from passby.node.cli.trade_state_text import day, day_to_agree
from passby.node.cli.trades import tell
from passby.node.parsing import times as _times
from passby.node.parsing._message_text import sent_times as _sent_times
from passby.node.parsing.ids import is_id
from passby.protocol.errors import Exit, LocalError, RecalledError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.api.trade_types import (
        PartFields,
        ProposeFields,
        StepFields,
        StepName,
        TradeJson,
    )

CODE_FILE_MAX = 256
"""Maximum number of characters read from a `--code-file`, which holds a four-word code."""
HANDOVER_WORDS = 4


@command(
    "propose",
    'passby trade propose ab12cd34 --amount "half a quart"',
    "passby trade propose ab12cd34 --for 9f0e1d2c",
    "passby trade propose ab12cd34 --carrier 77be10c4",
    "passby trade propose ab12cd34 --quote 77aa01bc",
    'passby trade propose ab12cd34 --waitlist --wait "3 days"',
    'passby trade propose ab12cd34 --with "9f0e1d2c=2 pieces"',
    "passby trade propose --for 9f0e1d2c",
    'passby trade propose ab12cd34 --give "77aa01bc=6 pieces"',
)
@click.argument("lot", nargs=-1)
@click.option(
    "--amount",
    metavar="AMOUNT",
    help="Amount to buy. The default is the amount in your request, or else the whole offer.",
)
@click.option(
    "--for",
    "request",
    metavar="REQUEST",
    help="The request that this trade fulfils, or `none`. The default is your matching request.",
)
@click.option(
    "--carrier",
    "carriers",
    multiple=True,
    metavar="LOT",
    help="A carrier's offer to deliver the goods. Give several carriers in travel order.",
)
@click.option(
    "--with",
    "more",
    multiple=True,
    metavar="LOT[=AMOUNT]",
    help="Add another offer to the trade. You get either all of them or none.",
)
@click.option(
    "--give", metavar="LOT[=AMOUNT]", help="For a swap: the offer that you give in exchange."
)
@click.option(
    "--room", metavar="AMOUNT", help="Weight or volume for the carrier, such as 900g or 2l."
)
@click.option("--quote", metavar="QUOTE", help="Use the price and amount from this quote.")
@click.option(
    "--most", metavar="PRICE", help="Send the request only if the total is at most this price."
)
@click.option("--deposit", metavar="PRICE", help="Agree to a loan's deposit of up to this sum.")
@click.option(
    "--backup", is_flag=True, help="Join the waiting list if the item is reserved for someone else."
)
@click.option(
    "--wait",
    metavar="TIME",
    help='How long the seller has to respond, such as "3 hours". The default is a week.',
)
@click.option("--by", metavar="TIME", help="Deadline for the handover.")
@_return_date.option
@anyway_option
@text_option
@measure_option
def propose_command(
    session: Session,
    *,
    lot: tuple[str, ...],
    amount: str | None,
    request: str | None,
    more: tuple[str, ...],
    give: str | None,
    carriers: tuple[str, ...],
    room: str | None,
    quote: str | None,
    most: str | None,
    deposit: str | None = None,
    backup: bool,
    wait: str | None,
    by: str | None,
    return_by: str | None = None,
    anyway: bool,
    text: str | None,
    measure: str | None,
) -> None:
    """Ask to buy an offer, or part of it.

    You pay the current price, even if it changes later.
    """
    for_no_request = request is not None and request.lower() == "none"
    has_other_source = quote is not None or (request is not None and not for_no_request)
    lot_id = which(session, "take", lot) if lot or not has_other_source else None
    body: ProposeFields = {"lot": lot_id} if lot_id else {}
    if text is not None:
        body["text"] = text
    if more:
        body["more"] = [_lot_and_amount(session, text, measure) for text in more]
    if give is not None:
        body["given"] = [_lot_and_amount(session, give, measure, "offer")]
    if request is not None:
        body["request"] = "" if for_no_request else which(session, "request", request)
    body = {**body, **_amount_and_unit(session, amount, measure)}
    if room is not None and not carriers:
        raise click.UsageError("--cargo works only with --carrier.")
    cargo_size = _amount_and_unit(session, room, measure)
    if carriers:
        body["carriers"] = [
            {"lot": which(session, "take", carrier), **cargo_size} for carrier in carriers
        ]
    if by is not None:
        body["handover_until_ms"] = moment_option(by)
    body |= _return_date.field(return_by)
    if quote is not None:
        body["quote"] = quote_id = which(session, "quote", quote)
        quotes = api.list_quotes(session)["quotes"]
        lot_id = lot_id or next(
            (candidate["lot"] for candidate in quotes if candidate["id"].startswith(quote_id)),
            None,
        )
    if most is not None:
        body["seen"] = at_most(session, most)
    if deposit is not None and lot_id:
        given = body.get("given", ())
        minor = money_option(deposit, api.get_lot(session, lot_id)["currency"])
        first, *others = body.get("seen") or [{} for __ in (lot_id, *more, *carriers, *given)]
        body["seen"] = [{**first, "deposit_minor": minor}, *others]
    if backup:
        body["backup"] = True
    if wait is not None:
        body["respond_within_s"] = max(1, round((moment_option(wait) - formatting.now_ms()) / 1000))
    _visibility_note.before_prompt(session, body)
    acknowledged = tell_known(
        session, lot_id, *(part["lot"] for part in body.get("more", ())), anyway=anyway
    )
    ask_for(session, body, acknowledged, anyway=anyway)


def ask_for(
    session: Session,
    body: ProposeFields,
    acknowledged: Sequence[str] = (),
    *,
    anyway: bool = False,
    _is_confirmed: bool = False,
) -> None:
    """Propose a trade with the `POST /v1/trades` body `body`, and print the resulting trade.

    An interactive session first confirms the terms if the user may not have seen the current ones,
    or if the purchase is public.
    Recalls need confirmation too, unless their ids are in `acknowledged` or `anyway` is set.
    """
    may_be_unasked = session.can_ask and not _is_confirmed and "seen" not in body
    if may_be_unasked and _visibility_note.is_public_purchase(session, body):
        body["seen"] = None
    elif session.can_ask and not body.keys() & {"seen", "quote"}:
        if session.is_unseen or not is_known(session, body):
            body["seen"] = None
    elif session.can_ask and "seen" not in body and quotes_deposit(session, body):
        body["seen"] = None
    elif session.is_unseen and (quote_id := body.get("quote")):
        take_quote(session, [quote_id])
    body = {**body, "acknowledged_recalls": list(acknowledged)}
    trade = post_as_seen(session, "/v1/trades", body, anyway=anyway)
    tell(session, trade)
    if "respond_within_s" not in body and not session.as_json:
        _note_offline_sellers(session, trade)


def _note_offline_sellers(session: Session, trade: TradeJson) -> None:
    """Print the deadline for the answer if a seller's node is not a connected peer."""
    connected = {peer["author"] for peer in admin_endpoints.list_peers(session)["peers"]}
    offline_names = {
        formatting.who(leg["lister_name"], leg["lister"])
        for leg in trade["legs"]
        if leg["lister"] not in connected and not leg["own"]
    }
    if offline_names:
        session.note(
            _(
                "  {names} can respond until {moment}.",
                names=", ".join(sorted(offline_names)),
                moment=formatting.moment(trade["respond_by_ms"]),
            )
        )


def _lot_and_amount(
    session: Session, text: str, measure: str | None, purpose: str = "take"
) -> PartFields:
    lot, _, amount = text.partition("=")
    return {
        "lot": which(session, purpose, lot),
        **_amount_and_unit(session, amount or None, measure),
    }


class _Quantity(TypedDict, total=False):
    amount: int
    unit: str


def _amount_and_unit(session: Session, amount: str | None, measure: str | None) -> _Quantity:
    if amount is None:
        return {}
    parsed = amount_option(session, amount, measure)
    return {"amount": parsed.value, "unit": parsed.unit.value}


@command("accept", "passby accept 5c77aa01", "passby accept 77be10c4 --queue")
@click.argument("trade", nargs=-1)
@click.option(
    "--queue",
    is_flag=True,
    help="Queue the request. Your node accepts it as soon as enough stock is available.",
)
@click.option("--text", metavar="TEXT", hidden=True, help="A message to send when you accept.")
@anyway_option
def accept_command(
    session: Session,
    *,
    trade: tuple[str, ...],
    queue: bool,
    text: str | None = None,
    anyway: bool = False,
) -> None:
    """Accept a buyer's request for your offer.

    The goods are then reserved for the buyer. This command also accepts a quote that you have
    received, or a buyer's report of a short delivery. To decline, run `passby trade cancel TRADE`.
    """
    is_one_id = len(trade) == 1 and is_id(trade[0])
    if not queue and is_one_id and take_bid_by_id(session, trade[0].rstrip("…").lower()):
        return
    if not queue and not can_be_done(session, "accept", trade):
        if can_be_done(session, "quote", trade):
            quote_id = which(session, "quote", trade)
            quotes = api.list_quotes(session)["quotes"]
            lots = [quote["lot"] for quote in quotes if quote["id"].startswith(quote_id)]
            acknowledged = tell_known(session, *lots, anyway=anyway)
            ask_for(session, take_quote(session, [quote_id]), acknowledged, anyway=anyway)
            return
        if take_bid(session, trade):
            return
    trade_id = which(session, "accept", trade)
    if not queue and not is_id("".join(trade)):
        current = api.get_trade(session, trade_id)
        if day_to_agree(current) is not None:
            _take_step(session, trade_id, "later", yes_to_day(session, current))
            return
    body = yes_to_trade(session, trade_id, is_named=not is_id("".join(trade)))
    body |= {} if queue else _second_reservation.consent(session, trade_id)
    try:
        updated = _take_step(session, trade_id, "queue" if queue else "accept", body)
    except RecalledError as recalled:
        body["acknowledged_recalls"] = confirm_recalls(session, recalled.recalls, anyway=anyway)
        updated = _take_step(session, trade_id, "accept", body)
    if not updated["id"].startswith(trade_id):
        session.note(_("  You lowered the price after their request, so they pay the lower price."))
    if text:
        api.trade_step(session, updated["id"], "say", {"text": text})
    own_leg = next((leg for leg in updated["legs"] if leg["own"]), None)
    if own_leg and _trade_status.stage_in(updated) in ("request", "agreed"):
        ask_pickup_address(session, own_leg["unit"])


@command(
    "handover",
    "passby handover 5c77aa01",
    "passby handover 5c77aa01 lake moon tree stone",
    'passby handover 5c77aa01 --code "lake moon tree stone"',
    "passby handover 5c77aa01 --code-file -",
)
@click.argument("words", nargs=-1, metavar="[TRADE] [FOUR WORDS]")
@click.option("--code", metavar="WORDS", help="The recipient's four-word pickup code.")
@click.option(
    "--code-file",
    type=click.File(),
    metavar="FILE",
    help="Read the pickup code from FILE, or from standard input with -. This hides it from"
    " other users of this computer.",
)
@click.option(
    "--amount",
    metavar="AMOUNT",
    help="The amount handed over, if it differs from the agreed amount.",
)
@measure_option
def handover_command(
    session: Session,
    *,
    words: tuple[str, ...],
    code: str | None,
    code_file: TextIO | None,
    amount: str | None,
    measure: str | None,
) -> None:
    """Hand over the goods.

    The other person gives you their four-word pickup code, which proves that you met.
    """
    words, code = _join_unquoted_code(words, code)
    name_words, code_words = _split_code(words)
    if code_words:
        if code is not None or code_file is not None:
            raise click.UsageError(
                "Give the code only once, either as an argument or with an option."
            )
        code = " ".join(code_words)
    if (
        code_words
        and amount is None
        and (handed_over := _hand_over_by_code(session, name_words, code or ""))
    ):
        tell(session, handed_over)
        return
    trade = thing_in(session, "handover", name_words).id
    if code is None and code_file is not None:
        code = code_file.read(CODE_FILE_MAX)
    if code is None:
        if session.can_ask:
            click.echo(
                _("The other person can find their pickup code with `passby notifications`.")
            )
        code = session.ask("Pickup code", '--code "lake moon tree stone"')
    body: StepFields = {"code": " ".join(code.lower().split())}
    if amount is not None:
        body["amount"] = _goods_amount(session, trade, amount, measure)
    _take_step(session, trade, "handover", body)


@command("return", "passby trade return ladder", "passby trade return ladder lake moon tree stone")
@click.argument("words", nargs=-1, metavar="[TRADE] [FOUR WORDS]")
@click.option("--code", metavar="WORDS", help="The four-word return code that the owner gives you.")
def return_command(session: Session, *, words: tuple[str, ...], code: str | None) -> None:
    """Return goods, using the owner's return code as proof that you met.

    If the goods are being returned to you, this shows the four-word code for you to read out.
    """
    words, code = _join_unquoted_code(words, code)
    name_words, code_words = _split_code(words)
    if code_words:
        if code is not None:
            raise click.UsageError(
                "Give the code only once, either as an argument or with an option."
            )
        code = " ".join(code_words)
    trade = thing_in(session, "return", name_words).id
    if code is None:
        current = api.get_trade(session, trade)
        if current["role"] == "lister":
            deposits = formatting.facts(deposit_facts(session, current))
            session.out(current, lambda: [*deposits, session.addressed(said_at_return(current))])
            return
        code = asked_at_door(session, current)
    _take_step(session, trade, "return", {"code": " ".join(code.lower().split())})


@command("putback", "passby trade relist 5c77aa01")
@click.argument("trade", nargs=-1)
@click.option("--amount", metavar="AMOUNT", help="Amount to relist, if only part is still usable.")
@measure_option
def putback_command(
    session: Session, *, trade: tuple[str, ...], amount: str | None, measure: str | None
) -> None:
    """Relist goods that were returned to you."""
    trade_id = which(session, "putback", trade)
    body: StepFields = (
        {} if amount is None else {"amount": _goods_amount(session, trade_id, amount, measure)}
    )
    _take_step(session, trade_id, "putback", body)


@command(
    "receive",
    "passby receive 5c77aa01",
    "passby receive 5c77aa01 --money",
    "passby receive bo --money --all",
    'passby receive 5c77aa01 --amount "400 ml"',
)
@click.argument("trade", nargs=-1)
@click.option(
    "--money", is_flag=True, help="Confirm, as the seller, that you received the payment."
)
@click.option(
    "--paid",
    metavar="PRICE",
    help="With --money: the sum received, if it differs from the agreed price.",
)
@click.option(
    "--amount", metavar="AMOUNT", help="The amount received, if it differs from the agreed amount."
)
@click.option(
    "--all",
    "every",
    is_flag=True,
    help="With --money: confirm all outstanding payments from one person.",
)
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@click.option("--text", metavar="TEXT", hidden=True, help="A message to the person you paid.")
@_buyer_privacy.show_name_option
@measure_option
def receive_command(
    session: Session,
    *,
    trade: tuple[str, ...],
    money: bool,
    paid: str | None,
    amount: str | None,
    text: str | None,
    measure: str | None,
    every: bool = False,
    yes: bool = False,
    show_name: bool = False,
) -> None:
    """Confirm that you received the goods, or the payment with --money."""
    if paid is not None and not money:
        raise click.UsageError("--paid works only with --money.")
    if money and amount is not None:
        raise click.UsageError("--amount is for goods. With --money, use --paid.")
    if every and (not money or paid is not None):
        raise click.UsageError("Use --all only with --money, and without --paid.")
    if money or (amount is None and text is None and _names_payment(session, trade)):
        if text is None and _settle_several(session, trade, paid, every=every, yes=yes):
            return
        if text is not None:
            tell_paid(session, which(session, "pay", trade), text)
            return
        parsed = price_in(session, trade, bare=True)
        trade_id, is_payee = paid_trade(session, parsed.rest, parsed.price)
        if not is_payee:
            owed_trade = api.get_trade(session, trade_id)
            session.out(owed_trade, lambda: how_to_pay(session, owed_trade))
            return
        paid = paid or parsed.text or None
        body: StepFields = {}
        if paid is not None:
            from passby.node.parsing.prices import parse_price

            current = api.get_trade(session, trade_id)
            leg = open_leg(current)
            price = parse_price(paid, leg["currency"])
            if price.currency != leg["currency"]:
                raise RefusedError(
                    _(
                        "This trade is in {currency}, not {typed}.",
                        currency=leg["currency"],
                        typed=price.currency,
                    ),
                    _("Enter the amount you received in {currency}.", currency=leg["currency"]),
                )
            body["amount_minor"] = price.minor
            if session.can_ask and (shortfall := unpaid_minor(current, leg) - price.minor) > 0:
                question = _(
                    "This settles the trade and waives the remaining {price}. Continue?",
                    price=formatting.money(shortfall, leg["currency"]),
                )
                agree(question)
        _take_step(session, trade_id, "paid", body)
        return
    trade_id = which(session, "receive", trade)
    body = {} if amount is None else {"amount": _goods_amount(session, trade_id, amount, measure)}
    _confirm_goods(session, trade_id, body, show_name=show_name)
    if text is not None:
        tell_paid(session, trade_id, text)


def _names_payment(session: Session, words: tuple[str, ...]) -> bool:
    """Return whether `words` name exactly a sum that the user is owed, and cannot mean goods.

    Confirming a payment is final and waives any remainder, so other cases need `--money`.
    """
    rest, price, text = price_in(session, words)
    if price is None or not text.strip("0123456789., "):
        return False
    if can_be_done(session, "receive", rest) or not can_be_done(session, "paid", rest):
        return False
    trade = api.get_trade(session, paid_trade(session, rest, price)[0])
    leg = open_leg(trade)
    return (unpaid_minor(trade, leg), leg["currency"]) == (price.minor, price.currency)


def _confirm_goods(session: Session, trade_id: str, body: StepFields, *, show_name: bool) -> None:
    """Sign a receipt, or confirm a gift that the giver has marked as collected."""
    trade = api.get_trade(session, trade_id)
    if "amount" not in body and trade.get("collected") and trade.get("can_mark_collected"):
        _take_step(session, trade_id, "collected")
        return
    if _buyer_privacy.may_reveal(session, trade_id, show_name=show_name):
        body["reveal_buyer"] = True
    _take_step(session, trade_id, "receive", body)


def _settle_several(
    session: Session, words: tuple[str, ...], paid: str | None, *, every: bool, yes: bool
) -> bool:
    """Settle all trades with one person if the arguments ask for that, and return whether they do.

    That is the case with `--all`, with a word such as "everything", or with the exact total.
    """
    name_words, price, __ = price_in(session, words, bare=True)
    person, has_all = without_all(name_words)
    if paid is not None:
        price = price_in(session, paid.split(), bare=True).price
    if price is not None and is_total(session, person, price, to_you=True):
        confirm_all(session, person, yes=yes)
    elif price is not None or paid is not None:
        if every:
            raise UsageError(_("Give either an amount or --all."))
        return False
    elif every:
        confirm_all(session, person, yes=yes)
    elif has_all and names_person(session, person):
        settle_all(session, person, yes=yes)
    else:
        return False
    return True


@command(
    "later",
    "passby trade reschedule oil tomorrow, I am ill today",
    "passby trade reschedule 5c77aa01 friday 18:00",
    'passby trade reschedule 5c77aa01 "2 weeks" --text "I have a cold"',
    "passby trade reschedule 5c77aa01",
)
@click.argument("words", nargs=-1, metavar="[TRADE] [WHEN, WHY]")
@click.option("--to", metavar="TIME", help='The new date, such as "friday 18:00".')
@click.option(
    "--return-by",
    metavar="TIME",
    help="Before the pickup of a loan: suggest a return date instead, or `agree` to one.",
)
@text_option
def later_command(
    session: Session,
    *,
    words: tuple[str, ...],
    text: str | None,
    to: str | None = None,
    return_by: str | None = None,
) -> None:
    """Propose a new pickup date, or accept the one proposed to you.

    WHEN is the new deadline for the handover. Omit it to accept the other person's proposal, or
    use "another day" to ask them to suggest a date. Once everyone agrees, the goods stay
    reserved until the new deadline.
    """
    if return_by is not None:
        if to or text:
            raise click.UsageError("--return-by can't be combined with --to or --text.")
        trade_id = which(session, "later", words)
        until_ms = _return_date.typed_ms(api.get_trade(session, trade_id), return_by)
        _take_step(session, trade_id, "return-date", {"until_ms": until_ms})
        return
    tokens, is_any_day = without_asking(words)
    name_words, when, why = (
        (list(tokens), to or "", "") if is_any_day or to else _with_moment(tokens)
    )
    mentioned_id = meant_in(session, why) if when and why and not name_words else None
    target = thing_in(session, "later", [mentioned_id] if mentioned_id else name_words)
    why = reason_in(" ".join((*target.rest, why)))
    if not when and (is_any_day or (why and not text)):
        ask_another_day(session, target.id, why or text or "")
        return
    body: StepFields = {"text": text} if text else {}
    trade = api.get_trade(session, target.id)
    pending_request = trade["day_asked"]
    if pending_request and not when and not pending_request["said"]:
        body |= yes_to_day(session, trade)
    if when:
        until_ms = moment_of(trade, until_clear(session, when.split(), lambda text, _: text))
        # Naming "Friday" agrees to a pending request for Friday at six.
        agrees = pending_request is not None and day(pending_request["until_ms"]).startswith(
            day(until_ms)
        )
        until_ms = pending_request["until_ms"] if pending_request and agrees else until_ms
        body["until_ms"] = until_ms
        if why and not text:
            placeholders = {"day": _sent_times.stamp(until_ms, _times.local_zone()), "why": why}
            body["text"] = (
                _("Yes, by {day}. {why}", **placeholders)
                if agrees
                else _("Can we make it {day} instead? {why}", **placeholders)
            )
    _take_step(session, target.id, "later", body)


@command(
    "cancel",
    "passby trade cancel oil, nobody came",
    'passby trade cancel 5c77aa01 --reason "found one at home"',
    "passby trade cancel cake --no-show --relist",
)
@click.argument("trade", nargs=-1, metavar="[TRADE] [WHY]")
@click.option(
    "--reason", metavar="TEXT", help="Reason for cancelling. Only the other party sees it."
)
@click.option("--pause", is_flag=True, help="Pause your listing, as when the item is broken.")
@click.option("--no-show", is_flag=True, help="The other person did not come to the handover.")
@click.option("--relist", is_flag=True, help="With --no-show: do not wait for the deadline.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@click.option(
    "--asked",
    is_flag=True,
    hidden=True,
    help="Choose among the requests that are waiting for your answer.",
)
@click.option(
    "--heard", is_flag=True, hidden=True, help="The command was inferred from a sentence."
)
def cancel_command(
    session: Session,
    *,
    trade: tuple[str, ...],
    reason: str | None,
    asked: bool,
    heard: bool,
    no_show: bool = False,
    relist: bool = False,
    yes: bool = False,
    pause: bool = False,
) -> None:
    """Decline or withdraw a request, or cancel an agreed trade.

    The goods become available again, unless you use --pause. You can cancel a trade at any time
    before the handover. Everyone can see which side cancelled and with how much notice. To
    reschedule instead, use `passby trade reschedule`. To report a no-show without being blamed, use
    `passby trade cancel oil, nobody came`. If you name one of your listings that has no open trade,
    the listing is closed.
    """
    if relist and not no_show:
        raise click.UsageError("Use --relist only with --no-show.")
    if pause and no_show:
        raise click.UsageError("Use either --pause or --no-show.")
    if no_show:
        tell_nobody_came(session, which(session, "later", trade), relist=relist, yes=yes)
        return
    if not pause and says_nobody_came(" ".join(trade[-2:])) and "," not in " ".join(trade):
        tell_nobody_came(session, which(session, "later", trade[:-2]))
        return
    is_for_bid = asked or (bool(trade) and is_id(trade[0]))
    if is_for_bid and not pause and refuse_bid(session, trade, reason, is_asked=asked):
        return
    if not (asked or heard or pause) and cancel_listing(session, trade, yes=yes):
        return
    target = thing_in(session, "decline" if asked else "cancel", trade)
    typed_reason = " ".join(target.rest).strip(" ,.;:-")
    if not pause and says_nobody_came(typed_reason):
        tell_nobody_came(session, target.id)
        return
    if heard or (not trade and not session.as_json):
        check_call_off(session, api.get_trade(session, target.id), heard=heard)
    body: StepFields = {"reason": reason or typed_reason} if reason or typed_reason else {}
    if pause:
        body["pause"] = True
    updated = _take_step(session, target.id, "cancel", body)
    for leg in updated["legs"] if pause else ():
        if leg["own"]:
            _note_paused(session, leg["lot"], leg["name"])


def _note_paused(session: Session, lot: str, name: str | None) -> None:
    session.note(
        _(
            "“{name}” stays paused until you resume it: {command}",
            name=clean(name or "?"),
            command=session.line(f"listing resume {formatting.short(lot)}"),
        )
    )


def _hand_over_by_code(
    session: Session, name_words: tuple[str, ...], code: str
) -> TradeJson | None:
    """If several trades match, try the handover code on each and return the trade that accepts it.

    Returns None if the user gave an id, only one trade matches, or no trade accepts the code.
    """
    if name_words and is_id(name_words[0]):
        return None
    candidates = api.resolve_name(session, for_="handover", words=" ".join(name_words))["found"]
    for candidate in candidates if len(candidates) > 1 else ():
        with suppress(LocalError):
            body: StepFields = {"code": " ".join(code.lower().split())}
            return api.trade_step(session, candidate["id"], "handover", body)
    return None


def _join_unquoted_code(
    words: tuple[str, ...], code: str | None
) -> tuple[tuple[str, ...], str | None]:
    """Move the rest of an unquoted `--code lake moon tree stone` from the arguments to the code."""
    start = len(words) - (HANDOVER_WORDS - 1)
    if code is None or len(code.split()) != 1 or start < 0:
        return words, code
    name_words, code_words = _split_code((*words[:start], code, *words[start:]))
    if code_words != (code, *words[start:]):
        return words, code
    return name_words, " ".join(code_words)


def _split_code(words: tuple[str, ...]) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Split arguments into the words that name a trade and a trailing handover code, if any.

    After an id, all remaining words are the code. Otherwise the last four words are the code if at
    most two of them are not valid code words.
    """
    if words and is_id(words[0]):
        return words[:1], words[1:]
    from passby.protocol.handover_secret import is_code

    code_start = len(words) - HANDOVER_WORDS
    has_code = (
        is_code(words[code_start:], wrong_max=HANDOVER_WORDS // 2) if code_start >= 0 else False
    )
    return (words[:code_start], words[code_start:]) if has_code else (words, ())


def _reject_misspelt_weekday(word: str) -> None:
    """Raise `UsageError` for a misspelt weekday.

    Otherwise "tusday at 6" would be parsed as today at 6.
    """
    from passby.node.nlu.tokenizer import is_slip
    from passby.node.parsing.calendar_words import SHORT_WEEKDAYS, WEEKDAYS

    normalised = word.casefold().strip(",.;:")
    if normalised not in WEEKDAYS and any(
        is_slip(normalised, day) for day in WEEKDAYS.keys() - SHORT_WEEKDAYS
    ):
        moment_option(word)  # raises the appropriate error


def _with_moment(typed: tuple[str, ...]) -> tuple[list[str], str, str]:
    """Split the arguments of `trade reschedule` into the trade's name, a new time, and a reason.

    The reason is the text after the time. Both are "" if no time is found.

    Raises:
        UsageError: the words after a leading id contain no time, or a word next to the time is a
            misspelt weekday.
    """
    words = " ".join(typed).split()
    starts_with_id = bool(words) and is_id(words[0])
    for start in range(int(starts_with_id), len(words)):
        for end in range(len(words), start, -1):
            when = " ".join(words[start:end]).rstrip(",.;:")
            try:
                moment_option(when)
            except UsageError:
                continue
            for adjacent_word in (*words[max(start - 1, 0) : start], *words[end : end + 1]):
                _reject_misspelt_weekday(adjacent_word)
            return words[:start], when, " ".join(words[end:]).lstrip(",;:- ")
    if starts_with_id and words[1:]:
        moment_option(" ".join(words[1:]))  # raises the appropriate error
    return words, "", ""


def _take_step(
    session: Session, trade: str, step: StepName, body: StepFields | None = None
) -> TradeJson:
    """Perform a trade action such as `accept` through the API, then print and return the trade.

    If the node refuses the action without a hint, or refuses an `accept` that could be queued, the
    error's hint is set to the trade's next action.
    """
    try:
        updated = api.trade_step(session, trade, step, body or {})
    except LocalError as error:
        if error.exit_code == Exit.REFUSED and (step == "accept" or not error.hint):
            current = api.get_trade(session, trade)
            # Goods reserved for another buyer may become available again.
            if not error.hint or any("--queue" in turn["command"] for turn in current["your_turn"]):
                error.hint = whose_turn(current)
        raise
    tell(session, updated)
    return updated


def _goods_amount(session: Session, trade: str, amount: str, measure: str | None) -> int:
    """Parse a typed quantity into the unit of a trade's goods.

    If the user is acting on the transport of goods, the unit is that of the goods carried.
    """
    current = api.get_trade(session, trade)
    by_number = {leg["number"]: leg for leg in current["legs"]}
    leg = open_leg(current)
    while leg["carries"]:
        leg = by_number[leg["carries"][0]]
    return in_unit(amount_option(session, amount, measure), str(leg["unit"]))
