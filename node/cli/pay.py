"""pay, and the money's receipt: who has paid sees how, and who gets it says that it has come."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import click

from passby.node.cli import show
from passby.node.cli.command import Session, beside, clean, command
from passby.node.cli.messages import payment_lines
from passby.node.cli.trade_state import seen
from passby.node.cli.typed import price_in
from passby.node.cli.which import can_be_done, which
from passby.node.formats.ids import is_id
from passby.node.formats.times import local_zone
from passby.node.reading.command_phrases import plain
from passby.protocol.errors import Exit, LocalError, RefusedError, UsageError
from passby.protocol.language import say, say_number

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.formats.prices import TypedPrice


@command("pay", "passby pay bike", "passby pay anna 40 euro")
@click.argument("words", nargs=-1, metavar="[WHOM OR WHAT]")
def pay_command(session: Session, *, words: tuple[str, ...]) -> None:
    """Show how to pay for what you got.

    passby moves no money. Whoever gets it says that it has come.
    """
    named = price_in(session, words, bare=True).rest
    trade = session.get(f"/v1/trades/{which(session, 'pay', named)}")
    session.out(trade, lambda: how_to_pay(session, trade))


def how_to_pay(session: Session, trade: dict[str, Any]) -> list[str]:
    """Return how to pay what the reader owes in a trade, and who then says so."""
    lines = []
    told = payment_lines(trade.get("payments", []))
    owed = [leg for leg in trade["legs"] if leg["total_minor"] and not (leg["paid"] or leg["own"])]
    for leg in owed:
        who = show.who(leg["lister_name"], leg["lister"])
        price, thing = show.money(leg["total_minor"], leg["currency"]), clean(leg["name"] or "?")
        lines.append(say("You owe {who} {price} for {thing}.", who=who, price=price, thing=thing))
        if not told:
            ask = session.line(f"say {show.short(trade['id'])} how shall I pay?")
            lines.append(say("Pay in cash when you meet, or ask: {line}", line=ask))
    lines += told
    for who in dict.fromkeys(show.who(leg["lister_name"], leg["lister"]) for leg in owed):
        lines.append(say("Once it has come, {who} confirms it: passby paid", who=who))
    return lines or [say("Nothing is left to pay here.")]


def tell_paid(session: Session, trade_id: str, text: str) -> None:
    """Tell who gets the money that it is paid; only they can confirm that."""
    debts = session.get(f"/v1/trades/{trade_id}")["debts"]
    step = "pay" if any(not (one["to_you"] or one["refund"]) for one in debts) else "say"
    after = session.post(f"/v1/trades/{trade_id}/{step}", {"text": text})
    who = show.who(*seen(after)[1])
    lines = [
        say("Sent to {name}: {text}", name=who, text=text),
        say("Once the money has come, {who} confirms it: passby paid", who=who),
    ]
    session.out(after, lambda: lines)


def paid_trade(
    session: Session, words: Sequence[str], price: TypedPrice | None = None
) -> tuple[str, bool]:
    """Return the trade whose money is spoken of, and whether it comes to the reader.

    Of several, it is the one that costs as much as `price`.
    """
    if len(words) == 1 and is_id(words[0]):
        # Who names a trade by its id means that one; the node says what cannot be.
        return which(session, "paid", words), True
    if not can_be_done(session, "paid", words) and can_be_done(session, "pay", words):
        return which(session, "pay", words), False
    if price is not None and (one := _of_price(session, words, price)):
        return one, True
    found = which(session, "paid", words)
    legs = session.get(f"/v1/trades/{found}")["legs"]
    return found, any(leg["own"] for leg in legs)


def _of_price(session: Session, words: Sequence[str], price: TypedPrice) -> str | None:
    """Return the only trade that the words may mean in which just so much is owed."""
    there = session.get("/v1/which", **{"for": "paid"}, words=" ".join(words))["found"]
    owed = (price.minor, price.currency)
    found = [
        str(one["id"])
        for one in there
        for leg in session.get(f"/v1/trades/{one['id']}")["legs"]
        if leg["own"] and not leg["paid"] and (leg["total_minor"], leg["currency"]) == owed
    ]
    return found[0] if len(found) == 1 else None


# refund: whoever was paid says how much of it they have given back.


@command("refund", "passby refund ida 10 euro", "passby refund sledge 5 euro")
@click.argument("words", nargs=-1, metavar="[WHOM OR WHAT] PRICE")
@click.option("--reason", metavar="TEXT", hidden=True, help="What it is for.")
def refund_command(session: Session, *, words: tuple[str, ...], reason: str | None = None) -> None:
    """Say how much money you have given back.

    passby moves no money. Both of you find it among the messages of the trade, and in your totals.
    """
    named = price_in(session, words, bare=True)
    one, why = _refunded(session, named.rest)
    reason = reason or why
    trade = session.get(f"/v1/trades/{one}")
    paid = [leg for leg in trade["legs"] if leg["own"] and leg["paid_minor"]]
    if not paid:
        raise UsageError(say("Nobody has paid you anything here."))
    most = sum(leg["paid_minor"] - leg["refunded_minor"] for leg in paid)
    currency = paid[0]["currency"]
    if not most:
        raise RefusedError(say("You have given all of it back."))
    if (price := named.price) is None or price.minor > most or price.currency != currency:
        # What is said cannot be unsaid, so the sum is not guessed.
        line = session.line(f"refund {show.short(trade['id'])} {show.money(most, currency)}")
        raise UsageError(say("You got {money} for it.", money=show.money(most, currency)), line)
    who, thing = show.who(trade["taker_name"], trade["taker"]), clean(paid[0]["name"] or "?")
    money = show.money(price.minor, currency)
    text = say("I have given you {money} back for “{thing}”.", money=money, thing=thing)
    if reason:
        text = f"{text} ({reason})"
    body = {"text": text, "amount_minor": price.minor}
    after = session.post(f"/v1/trades/{trade['id']}/refund", body)
    session.out(after, lambda: [say("You told {who}: {text}", who=who, text=text)])


def _refunded(session: Session, words: Sequence[str]) -> tuple[str, str]:
    """Return the trade that money goes back for, and the reason if one is said.

    "Bo, for the missing egg" names no thing. It is the reason where Bo has paid for only one, and
    where it names nothing else that is or was on offer: what is told cannot be taken back.
    """
    try:
        return which(session, "refund", words), ""
    except LocalError as error:
        if error.exit_code != Exit.REFUSED:
            raise
        from passby.node.api.which_words import Candidate, mentioned

        text = " ".join(words)
        paid = session.get("/v1/which", **{"for": "refund"}, words="")["found"]
        with_them = mentioned(text, [Candidate(one["id"], "trade", "", one["who"]) for one in paid])
        if len(with_them) != 1:
            raise
        traded = [leg for one in session.get("/v1/trades")["trades"] for leg in one["legs"]]
        offered = session.get("/v1/which", **{"for": "own"}, words="")["found"]
        this = next(one["name"] for one in paid if one["id"] == with_them[0].id)
        others = {one["name"] or "" for one in (*traded, *offered)} - {this}
        names = set(map(plain, with_them[0].who.split()))
        reason = " ".join(word for word in words if plain(word) not in names)
        if mentioned(reason, [Candidate(name, "offer", name, "") for name in others]):
            raise
        return with_them[0].id, reason


# totals, owed: what your trades have brought you, and who still owes whom.


_MONEY: Final = ("earned", "spent", "saved")
_THINGS: Final = {
    "gave": "gave away",
    "got": "got as a gift",
    "lent": "lent",
    "borrowed": "borrowed",
    "swapped": "swapped",
}


@command("totals", "passby totals", "passby totals last month", "passby totals march to may")
@click.argument("when", nargs=-1)
@click.option("--each", is_flag=True, help="List each deal, too.")
def totals_command(session: Session, *, when: tuple[str, ...], each: bool) -> None:
    """See what you earned, spent, gave, got, lent, borrowed and saved.

    WHEN is this year, unless you name another time: a year, a month, a day, "last month",
    "last 30 days", "january to march", or "all".

    The trades of all your devices count, and each currency stays apart. Money counts from the day
    on which its receipt was signed. Saved is how much less you paid than was first asked for as
    much of the same thing.
    """
    from passby.node.formats.periods import parse_period

    period = parse_period(" ".join(when) or say("this year"), show.now_ms(), local_zone())
    found = session.get("/v1/totals", from_ms=period.from_ms, until_ms=period.until_ms)
    session.out(
        found,
        lambda: [
            *_total_lines(session, found, each=each),
            *(
                line
                for tell in beside("totals")
                for line in tell(session, found["from_ms"], found["until_ms"])
            ),
        ],
    )


def _total_lines(session: Session, found: dict[str, Any], *, each: bool) -> list[str]:
    sums = found["sums"]
    first, last = (show.day(at) for at in (found["from_ms"], found["until_ms"] - 1))
    if first == last:
        span = say("On {day}", day=first)
    else:
        span = say("From {first} to {last}", first=first, last=last)
    if not any(sums["counts"].values()):
        return [
            say("{span}, no trade of yours has come to its end.", span=span),
            say("See what is under way: {command}", command=session.line("trade list")),
        ]
    money = {kind: _sum(sums[kind]) for kind in _MONEY}
    if sums["saved"]:
        money["saved"] = money["saved"] or say("nothing")
    things = [(words, _things(sums["counts"][kind])) for kind, words in _THINGS.items()]
    lines = [f"{span}:", *show.facts([*money.items(), *things])]
    if sums["saved"]:
        lines.append(f"  {clean(found['saved_means'])}")
    if sums["uncompared"]:
        said = say_number(
            sums["uncompared"],
            "One thing that you got or borrowed never had a price to compare with.",
            "{number} things that you got or borrowed never had a price to compare with.",
        )
        lines.append(f"  {said}")
    if found["unread"]:
        said = say_number(
            found["unread"],
            "One trade is left out: its terms are not held here.",
            "{number} trades are left out: their terms are not held here.",
        )
        lines.append(f"  {said}")
    people = [(show.who(one["author_name"], one["author"]), one) for one in found["people"]]
    kinds = [(show.category(one["category"]) or say("other things"), one) for one in found["kinds"]]
    lines += ["", *_table("with", people), "", *_table("what", kinds)]
    if each:
        rows = [_deal_row(deal) for deal in found["deals"]]
        lines += ["", *show.table(["day", "you", "what", ">money", "with", "trade"], rows)]
    return lines


def _table(head: str, named: list[tuple[str, dict[str, Any]]]) -> list[str]:
    """Return a line for each name, without the columns in which nobody has anything."""
    kinds = [
        kind
        for kind in (*_MONEY, *_THINGS)
        if any(
            _sum(one["sums"][kind]) if kind in _MONEY else one["sums"]["counts"][kind]
            for _, one in named
        )
    ]
    rows = [
        [
            name,
            *(
                _sum(one["sums"][kind])
                if kind in _MONEY
                else str(one["sums"]["counts"][kind] or "")
                for kind in kinds
            ),
        ]
        for name, one in named
    ]
    return show.table([head, *(f">{_THINGS.get(kind, kind)}" for kind in kinds)], rows)


def _deal_row(deal: dict[str, Any]) -> list[str]:
    amount = show.amount(deal["amount"], deal["unit"])
    what = say("{amount} of {thing}", amount=amount, thing=clean(deal["name"] or "something"))
    return [
        show.day(deal["at_ms"]),
        say(_THINGS.get(deal["kind"], deal["kind"])),
        what,
        show.money(deal["minor"], deal["currency"]) if deal["minor"] else "",
        show.who(deal["author_name"], deal["author"]),
        show.short(deal["trade"]),
    ]


@command("owed", "passby owed")
def owed_command(session: Session) -> None:
    """See what is agreed but not paid yet, and who owes whom."""
    found = session.get("/v1/owed")
    session.out(found, lambda: _owed_lines(session, found))


def _owed_lines(session: Session, found: dict[str, Any]) -> list[str]:
    if not found["debts"]:
        return [say("Nobody owes you money, and you owe nobody.")]
    rows = []
    for debt in found["debts"]:
        who = show.who(debt["author_name"], debt["author"])
        rows.append(
            [
                say("{name} owes you", name=who)
                if debt["to_you"]
                else say("you owe {name}", name=who),
                show.money(debt["minor"], debt["currency"]),
                clean(debt["name"] or "something"),
                _due(debt),
                session.line(clean(debt["command"]).removeprefix("passby ")),
            ]
        )
    lines = show.table(
        ["who", say(">how much"), "for", "due", say("to settle it")], rows, squeeze=2
    )
    sums = [("due to you", _sum(found["to_you"])), ("due by you", _sum(found["by_you"]))]
    if any(not debt["to_you"] for debt in found["debts"]):
        lines += [
            "",
            say("What you owe is settled once the other side says that the money has come."),
        ]
    return [*lines, *show.facts(sums)]


def _due(debt: dict[str, Any]) -> str:
    if debt["said_paid_ms"]:
        return say("said to be paid")
    return say("now") if debt["due"] else say("at the hand-over")


def _sum(money: list[dict[str, Any]]) -> str:
    return ", ".join(show.money(one["minor"], one["currency"]) for one in money if one["minor"])


def _things(number: int) -> str:
    return show.count(number, "thing") if number else ""
