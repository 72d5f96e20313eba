"""The `bid`, `quote` and `quotes` commands, for negotiating a price.

A bid is a buyer's non-binding price suggestion. A quote is a seller's time-limited promise of a
price to one buyer.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Any

import click

from passby.node.api.terms_snapshot import seen_in_lot
from passby.node.cli import formatting
from passby.node.cli.framework import Session, agree, clean, command
from passby.node.cli.option_parsers import (
    amount_option,
    deal_in,
    in_unit,
    measure_option,
    moment_option,
    place_option,
    price_in,
    span_option,
    text_option,
)
from passby.node.cli.resolve import can_be_done, thing_in, which
from passby.node.nlu.phrase_matcher import plain
from passby.node.nlu.reply_words import BIDDEN
from passby.node.parsing.ids import is_id
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.units import Unit

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.parsing.prices import TypedPrice

_ARRIVES = "If their node is off, it arrives when their node is back."


@command(
    "quote",
    'passby quote 9f0e1d2c --lot ab12cd34 --price "1.80"',
    'passby quote jam 1.50 euro --valid "2 hours"',
    "passby quote ab12cd34 --price free --place 52.37403,4.89025",
)
@click.argument("request", nargs=-1)
@click.option("--lot", metavar="LOT", help="Your offer, if it answers a request.")
@click.option("--price", metavar="PRICE", help="For the whole amount; or say it behind the name.")
@click.option("--amount", metavar="AMOUNT", help="How much; without it, what they ask for.")
@click.option("--to", metavar="NAME", help="Whom you answer; without it, who came last.")
@click.option("--valid", metavar="TIME", help='How long it holds: "2 hours"; without it, a day.')
@click.option(
    "--place", metavar="PLACE", help="Where exactly: latitude,longitude. Only they see it."
)
@click.option("--window", metavar="SPAN", help="When exactly; without it, as your offer says.")
@text_option
@measure_option
def quote_command(
    session: Session,
    *,
    request: tuple[str, ...],
    lot: str | None,
    price: str | None,
    amount: str | None,
    to: str | None,
    valid: str | None,
    place: str | None,
    window: str | None,
    text: str | None,
    measure: str | None,
) -> None:
    """Answer with a price.

    REQUEST is what somebody asks for; or an offer of yours for which they have offered another
    price: then the answer goes to the last of them, or to whom you say. Whoever asks for it at your
    price gets your yes at once, from your node.
    """
    request, price = _with_price(session, request, price)
    about = which(session, "wanted", request)
    is_own = lot is None and session.get(f"/v1/lots/{about}")["own"]
    body = {
        "about": about,
        "lot": about if is_own else which(session, "offer", lot),
        "text": text,
        "to": to,
    }
    given = {**body, **_priced(session, price, amount, measure)}
    price = formatting.money(given["total_minor"], given.pop("currency"))
    if amount is None and session.can_ask and (line := _asked_anew(session, about, to)):
        click.echo(line)
        agree(_("Answer with {price}?", price=price))
    if valid is not None:
        given["valid_within_s"] = max(1, (moment_option(valid) - formatting.now_ms()) // 1000)
    if place is not None:
        given["at"] = list(place_option(session, place).at)
    if window is not None:
        given["window"] = span_option(window)
    answer = session.post("/v1/quotes", {k: v for k, v in given.items() if v is not None})
    session.out(answer, lambda: [price_line(answer), _(_ARRIVES)])


def _asked_anew(session: Session, about: str, to: str | None) -> str:
    """Describe the bid or request being quoted for, in case it changed since the user read it.

    For the user's own offer, this is the latest bid, from `to` if given. For another person's
    request, it is the current quantity if the request was edited. Returns "" if there is no such
    bid or edit.
    """
    lot = session.get(f"/v1/lots/{about}")
    if not lot["own"]:
        told = {"amount": formatting.amount(lot["amount"], lot["unit"]), "what": clean(lot["name"])}
        is_changed = lot["entry"] != lot["id"]
        return _("They want {amount} of {what} now.", **told) if is_changed else ""
    bids = [
        bid
        for bid in session.get("/v1/quotes")["bids"]
        if bid["about"] == lot["entry"]
        and (to is None or bid["other"].startswith(to) or bid["other_name"] == to)
    ]
    return price_line(bids[0]) if bids else ""  # bids are sorted newest first


@command("bid", "passby bid sofa 30 euro", 'passby bid ab12cd34 --price "1.50"')
@click.argument("lot", nargs=-1)
@click.option("--price", metavar="PRICE", help="For the whole amount; or say it behind the name.")
@click.option("--amount", metavar="AMOUNT", help="How much of it; without it, all.")
@text_option
@measure_option
def bid_command(
    session: Session,
    *,
    lot: tuple[str, ...],
    price: str | None,
    amount: str | None,
    text: str | None,
    measure: str | None,
) -> None:
    """Offer another price than is asked. It binds nobody.

    The other side may answer with a price at which you can take it.
    """
    lot, price = _with_price(session, lot, price)
    said = _priced(session, price, amount, measure)
    deal = deal_in(session, lot)
    one = which(session, "take", deal.words)
    much = said.get("amount")
    if much is None and deal.amount is not None:
        much = in_unit(deal.amount, session.get(f"/v1/lots/{one}")["unit"])
    total = said["total_minor"]
    if (each := _each(session, price)) is not None:
        from passby.node.parsing.amounts import TypedAmount

        found = session.get(f"/v1/lots/{one}")
        amounts = TypedAmount(found["remaining"] if much is None else much, Unit(found["unit"]))
        total = each.price(amounts).total_minor(amounts.value, 0)
    offer_price(session, one, total, said["currency"], much, text)


def _each(session: Session, price: str) -> TypedPrice | None:
    """Parse a per-unit price such as "2 euro a jar", or return None if the price is a total."""
    from passby.node.parsing.prices import parse_price

    typed = parse_price(price, session.home.config().currency)
    return None if typed.per in {None, "all"} else typed


def offer_price(
    session: Session, lot: str, total_minor: int, currency: str, much: int | None, text: str | None
) -> None:
    """Send a bid of `total_minor` for the offer with the id `lot`, and print the result.

    `much` is the quantity, or None for the whole offer. An interactive session asks for
    confirmation if the bid exceeds the current asking price.
    """
    if session.can_ask:
        found = session.get(f"/v1/lots/{lot}")
        (asked,) = seen_in_lot(found, much or found["remaining"], formatting.now_ms())
        if total_minor > asked["total_minor"] and currency == asked["currency"]:
            told = {
                "price": formatting.money(total_minor, currency),
                "now": formatting.money(asked["total_minor"], currency),
            }
            question = _("It costs {now} now. Offer {price} all the same?", **told)
            agree(f"{clean(found['name'] or '?')}: {question}")
    body = {
        "lot": lot,
        "total_minor": total_minor,
        "currency": currency,
        "amount": much,
        "text": text,
    }
    answer = session.post("/v1/bids", {k: v for k, v in body.items() if v is not None})
    session.out(answer, lambda: [price_line(answer), _(_ARRIVES)])


def take_bid(session: Session, words: Sequence[str]) -> bool:
    """Accept the bid that `words` name by sending a quote at the same price.

    Returns False if there is no such bid.
    """
    named = price_in(session, words).rest
    if not can_be_done(session, "bid", named):
        return False
    one = which(session, "bid", named)
    bid = next(bid for bid in session.get("/v1/quotes")["bids"] if bid["id"] == one)
    check_price(session, bid)
    body = {
        "about": bid["about"],
        "lot": bid["about"],
        "total_minor": bid["total_minor"],
        "amount": bid["amount"],
        "to": bid["other"],
        "seen": [{"total_minor": bid["total_minor"], "amount": bid["amount"]}],
    }
    answer = session.post("/v1/quotes", body)
    who = formatting.who(bid["other_name"], bid["other"])
    more = _("{who} only has to say yes now; your node then agrees by itself.", who=who)
    session.out(answer, lambda: [price_line(answer), more])
    return True


def take_quote(session: Session, words: Sequence[str]) -> dict[str, Any]:
    """Resolve a seller's quote by name and return the `POST /v1/trades` body that accepts it.

    An interactive session asks the user to confirm the price first.
    """
    one = which(session, "quote", words)
    found = session.get("/v1/quotes")["quotes"]
    for quote in found:
        if quote["id"].startswith(one):
            check_price(session, quote)
    return {"quote": one}


def check_price(session: Session, said: dict[str, Any]) -> None:
    """In an interactive session, show the bid or quote `said` and ask the user to confirm it.

    A newer price may have replaced the one that the user last saw.
    """
    if session.can_ask:
        click.echo(price_line(said))
        price = formatting.money(said["total_minor"], said["currency"])
        agree(_("Say yes to {price}?", price=price))


def refuse_bid(
    session: Session, words: Sequence[str], reason: str | None, *, is_asked: bool
) -> bool:
    """Reject the unanswered bid that `words` name, and return whether there was one.

    Args:
        session: the current CLI invocation.
        words: the bid's id, or the bidder's or listing's name, optionally followed by a reason.
        reason: the message for the bidder, which overrides a reason in `words`.
        is_asked: whether the user is declining something that awaits their decision. Only then is a
            bid looked up by name, and only if no trade proposal matches.
    """
    said = " ".join(words).split()
    if {plain(word) for word in said} <= BIDDEN:
        said = []
    bids = [bid for bid in session.get("/v1/quotes")["bids"] if not bid["answered"]]
    if said and is_id(said[0]):
        bid = next((bid for bid in bids if bid["id"].startswith(said[0].rstrip("…"))), None)
        rest = said[1:]
    elif is_asked and bids and not can_be_done(session, "decline", said):
        thing = thing_in(session, "bid", said)
        bid, rest = next((bid for bid in bids if bid["id"] == thing.id), None), thing.rest
    else:
        return False
    if bid is None:
        return False
    text = reason or " ".join(rest).strip(" ,.;:-")
    answer = session.post(f"/v1/bids/{bid['id']}/refuse", {"text": text} if text else {})
    told = {
        "who": formatting.who(bid["other_name"], bid["other"]),
        "price": formatting.money(bid["total_minor"], bid["currency"]),
        "what": clean(bid["name"] or "?"),
        "text": clean(answer["text"]),
    }
    step = session.line(
        f"quote {formatting.short(bid['about'])} --price PRICE --to {bid['other'][:12]}"
    )
    session.out(
        answer,
        lambda: [
            _("You have said no to {price}. Sent to {who}, about {what}: {text}", **told),
            _("    name another price: {step}", step=step),
        ],
    )
    return True


@command("quotes", "passby quotes")
def quotes_command(session: Session) -> None:
    """List the prices that others ask from you, and what they offer for your things."""
    answer = session.get("/v1/quotes")

    def lines() -> list[str]:
        bids = [bid for bid in answer["bids"] if not bid["answered"]]
        if not answer["quotes"] and not bids:
            return [_("Nobody waits for a price, and nobody has offered you one.")]
        shown = []
        for quote in answer["quotes"]:
            shown += [
                price_line(quote),
                _(
                    "    take it: {command_to_take}",
                    command_to_take=command_to_take(session, quote),
                ),
            ]
        latest: dict[str, str] = {}
        for bid in bids:
            lot = formatting.short(bid["about"])
            step = session.line(f"quote {lot} --price PRICE")
            if latest.setdefault(bid["about"], bid["other"]) != bid["other"]:
                step += f" --to {bid['other'][:12]}"
            low = bid.get("reaches_lowest")
            fits = (
                ""
                if low is None
                else _(" (reaches your lowest price)" if low else " (below your lowest price)")
            )
            refusal = session.line(f"cancel {formatting.short(bid['id'])}")
            shown += [
                price_line(bid) + fits,
                _("    answer: {step}", step=step),
                _("    say no: {step}", step=refusal),
            ]
        return shown

    session.out(answer, lines)


def command_to_take(session: Session, quote: dict[str, Any]) -> str:
    """Return the `passby propose` command line that accepts a quote."""
    return session.line(
        f"propose {formatting.short(quote['lot'])} --quote {formatting.short(quote['id'])}"
    )


def price_line(message: dict[str, Any]) -> str:
    """Format a sent or received bid or quote, such as "Bo offers 3.00 EUR for jam, 2 pc"."""
    told = {
        "who": formatting.who(message.get("other_name"), message["other"]),
        "price": formatting.money(message["total_minor"], message["currency"]),
        "amount": formatting.amount(message["amount"], message["unit"]),
        "what": clean(message["name"] or "something"),
    }
    match message["kind"], message["state"]:
        case "bid", "in":
            line = _("{who} offers {price} for {what}, {amount}", **told)
        case "bid", _:
            line = _("You offer {who} {price} for {what}, {amount}", **told)
        case _, "in":
            line = _("{who} asks {price} for {what}, {amount}", **told)
        case _:
            line = _("You ask {price} from {who} for {what}, {amount}", **told)
    if "valid_until_ms" in message:
        line += _(", until {time}", time=formatting.hour(message["valid_until_ms"]))
    if message.get("at"):
        latitude, longitude = (part / 1_000_000 for part in message["at"])
        line += _(", at {latitude:.5f},{longitude:.5f}", latitude=latitude, longitude=longitude)
    return f"{line}: {clean(message['text'])}" if message.get("text") else line


def _with_price(
    session: Session, words: tuple[str, ...], price: str | None
) -> tuple[tuple[str, ...], str]:
    """Split typed words into the words that name a listing, and the price text.

    If the `--price` value `price` is given, the words are returned unchanged.

    Raises:
        UsageError: there is no price.
    """
    from passby.node.parsing.prices import parse_price

    if price is not None:
        return words, price
    said = " ".join(words).split()
    for at in (at for at, word in enumerate(said[:-1]) if at and word.casefold() in {"for", "für"}):
        with suppress(UsageError):  # "30 euro for the sofa"
            parse_price(" ".join(said[:at]), session.home.config().currency)
            return tuple(said[at + 1 :]), " ".join(said[:at])
    for at in range(len(words) - 1, -1, -1):
        text = " ".join(words[at:])
        with suppress(UsageError):
            parse_price(text, session.home.config().currency)
            named = words[:at]
            return (named[:-1] if named[-1:] == ("for",) else named), text
    raise UsageError(_("At what price?"), "Say it like this: `passby bid sofa 30 euro`")


def _priced(
    session: Session, price: str, amount: str | None, measure: str | None
) -> dict[str, Any]:
    from passby.node.parsing.prices import parse_price

    typed = parse_price(price, session.home.config().currency)
    given: dict[str, Any] = {"total_minor": typed.minor, "currency": typed.currency}
    if amount is not None:
        given["amount"] = amount_option(session, amount, measure).value
    return given
