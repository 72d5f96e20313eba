"""What is asked before a step of a trade: the words at the door, and whether it is meant."""

from __future__ import annotations

import re
from collections.abc import Sequence
from datetime import datetime, timedelta, tzinfo
from typing import Any, Final

import click

from passby.node.api.terms_snapshot import seen_in_trade
from passby.node.cli import formatting
from passby.node.cli.confirm_preview import much_of
from passby.node.cli.framework import Session, agree, clean, command_hooks
from passby.node.cli.options import moment_option
from passby.node.cli.render_lots import loan
from passby.node.cli.trade_state import day, seen
from passby.node.parsing.damage_reasons import tells_no_longer_good
from passby.node.parsing.datetime_grammar import Now, read_when
from passby.node.parsing.epoch_ms import from_ms, to_ms
from passby.node.parsing.localised import with_weekdays
from passby.node.parsing.times import local_zone
from passby.protocol.errors import ChangedError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _


def open_leg(trade: dict[str, Any]) -> dict[str, Any]:
    """Return the lot that the person's step is about: the first that waits for them."""
    numbers = {turn["number"] for turn in trade["your_turn"]}
    legs: list[dict[str, Any]] = trade["legs"]
    return next((leg for leg in legs if leg["number"] in numbers), legs[0])


def asked_at_door(session: Session, trade: dict[str, Any]) -> str:
    """Return the four words of whoever gets goods back, or say how the two come by them."""
    leg = open_leg(trade)
    who, identity = formatting.who(leg["lister_name"], leg["lister"]), formatting.short(trade["id"])
    told = _(
        "Bring {thing} to {who}, who reads you four words at the door: `passby return {trade}`.",
        thing=clean(leg["name"] or "it"),
        who=who,
        trade=identity,
    )
    if not session.can_ask:
        raise UsageError(told, session.line(f"return {identity} FOUR WORDS"))
    words: str = click.prompt(_("The four words that {who} reads you", who=who))
    return words


def said_at_return(trade: dict[str, Any]) -> str:
    """Return what a giver says who gets goods back, and when."""
    words, who = trade["back_code"], formatting.who(trade["taker_name"], trade["taker"])
    if not words:
        return _("{who} has nothing of yours that could come back now.", who=who)
    said = _(
        "Once it is back in your hands, read {who} these four words: {words}",
        who=who,
        words=click.style(clean(words), bold=True),
    )
    again = f"passby putback {formatting.short(trade['id'])}"
    return _("It is on offer again only when you say so: {line}", line=again) + f"\n{said}"


def check_call_off(session: Session, trade: dict[str, Any], *, heard: bool = False) -> None:
    """Ask before something agreed is called off that nobody has named.

    Args:
        session: this call.
        trade: what it is about.
        heard: a sentence only probably means it, so that a request is asked about, too.
    """
    legs, other = seen(trade)
    told = {"thing": clean(legs[0]["name"] or "it"), "who": formatting.who(*other)}
    if trade["state"] == "CONFIRMED":
        question = _("Call off {thing} with {who}? You two have agreed on it.", **told)
    elif heard and trade["role"] == "taker":
        question = _("Take back that you asked {who} for {thing}?", **told)
    elif heard:
        question = _("Say no to {who}, who asks for {thing}?", **told)
    else:
        return
    if not session.can_ask:
        raise UsageError(question, session.line(f"cancel {formatting.short(trade['id'])}"))
    agree(question)


# Another day, without saying which: the other side is asked for one, and all stays agreed.


_ASKING: Final = re.compile(
    r"\b(?:can|could|shall|may) (?:we|i) (?:do|make|meet|find|come|have)\b(?: it)?(?: on)?"
    r"|\b(?:instead|please|stattdessen|bitte)\b",
    re.IGNORECASE,
)
"""What goes around a day. Left there, "do" would be read as a Thursday."""
_ANOTHER: Final = re.compile(
    r"\b(?:an ?)?(?:other|different) (?:day|time|moment)\b"
    r"|\b(?:(?:einen )?anderen (?:tag|termin)|(?:een )?andere dag|(?:un )?autre jour|otro día)\b",
    re.IGNORECASE,
)
_JOINING: Final = frozenset({"to", "on", "at", "for", "auf", "am", "zu", "naar", "op", "au", "el"})
"""Words before a day that are no reason."""


def without_asking(words: Sequence[str]) -> tuple[tuple[str, ...], bool]:
    """Return what is said beside "can we do another day", and whether another day is asked for."""
    said = _ASKING.sub("", " ".join(words))
    bare = _ANOTHER.sub("", said)
    return tuple(bare.split()), bare != said


def reason_in(text: str) -> str:
    """Return why somebody wants another day, from what stands around the thing and the day."""
    reason = " ".join(text.split()).strip(" ,.;:-?")
    return "" if reason.casefold() in _JOINING else reason


def meant_in(session: Session, why: str) -> str | None:
    """Return the trade of which a reason speaks, where several could be put off."""
    from passby.node.api.resolve_matching import Candidate, mentioned

    answer = session.get("/v1/which", **{"for": "later"}, words="")
    there = [Candidate(one["id"], "trade", one["name"], one["who"]) for one in answer["found"]]
    found = mentioned(why, there) if there[1:] else []
    return found[0].id if len(found) == 1 else None


def moment_of(trade: dict[str, Any], when: str) -> int:
    """Return the moment that somebody names for a trade; an hour by itself is on its day."""
    asked = trade["day_asked"]
    windows = [leg["window"]["from_ms"] for leg in trade["legs"] if leg["window"]]
    days = [asked and asked["until_ms"], trade["put_off_until_ms"], *windows]
    day_ms = next((one for one in days if one and one > formatting.now_ms()), None)
    named_ms = None if day_ms is None else on_that_day(when, day_ms, local_zone())
    if named_ms is not None and named_ms > formatting.now_ms():
        return named_ms
    return moment_option(f"at {when}" if when[0].isdecimal() and len(when) <= _HOUR_MAX else when)


_HOUR_MAX: Final = 2
"""Digits of an hour: "7" is at seven."""


def ask_another_day(session: Session, trade_id: str, why: str) -> None:
    """Ask the other side of a trade for another day."""
    trade = session.get(f"/v1/trades/{trade_id}")
    legs, other = seen(trade)
    who, thing = formatting.who(*other), clean(legs[0]["name"] or "?")
    text = _("Can we find another day for “{thing}”? {why}", thing=thing, why=why).strip()
    after = session.post(f"/v1/trades/{trade_id}/say", {"text": text})
    line = session.line(f"later {formatting.short(trade_id)} friday 18:00")
    session.out(
        after,
        lambda: [
            _("Sent to {name}: {text}", name=who, text=text),
            _("Nothing is called off. To name a day: {line}", line=line),
        ],
    )


# Nobody came: whoever has waited says so, is not blamed, and has the thing on offer again.


_NOBODY_CAME: Final = re.compile(
    r"(?:because )?(?:nobody|no one|noone|they|he|she|niemand|keiner|er|sie)"
    r"(?: has| have| is| ist| did| hat)?"
    r"(?: (?:came|come|not come|never came|didn'?t come|not show(?: up)?|didn'?t show(?: up)?"
    r"|showed up|turned up|kam|kam nicht|nicht gekommen|gekommen))"
    r"|no[- ]show|didn'?t (?:come|show(?: up)?)|did not (?:come|show(?: up)?)|nicht gekommen",
    re.IGNORECASE,
)
OFFERED_FOR_MS: Final = 14 * 86_400_000
"""For how long a thing is on offer again whose offer has ended meanwhile: two weeks."""


def says_nobody_came(text: str) -> bool:
    """Return whether somebody says that they have waited in vain."""
    return _NOBODY_CAME.fullmatch(text.replace("’", "'").strip(" ,.;!")) is not None


def tell_nobody_came(session: Session, trade_id: str) -> None:
    """Say that nobody came to a hand-over. Nobody is blamed, since nobody can know who stayed away.

    Once its time is over, the goods are free by themselves, and an offer that has ended is put up
    again. Before that they stay set aside, since only who calls off could free them.
    """
    trade = session.get(f"/v1/trades/{trade_id}")
    (leg, *__), other = seen(trade)
    thing = clean(leg["name"] or "?")
    if trade["state"] == "NO_SHOW":
        if leg["own"]:
            _offer_again(session, leg["lot"])
        session.out(trade, lambda: [_told(leg, thing)])
        return
    if not trade["can_ask_later"]:
        raise RefusedError(
            _("Nobody is to come for “{thing}”.", thing=thing),
            session.line(f"trade show {formatting.short(trade_id)}"),
        )
    text = _("Nobody came for “{thing}”. Shall we find another day?", thing=thing)
    after = session.post(f"/v1/trades/{trade_id}/say", {"text": text})
    until = formatting.hour(trade["put_off_until_ms"] or leg["handover_until_ms"])
    identity = formatting.short(trade_id)
    session.out(
        after,
        lambda: [
            _("Sent to {name}: {text}", name=formatting.who(*other), text=text),
            _(
                "If you do not meet by {until}, nobody is blamed, and “{thing}” is free again.",
                until=until,
                thing=thing,
            ),
            _(
                "To free it now, and be seen to have called it off: {command}",
                command=session.line(f'cancel {identity} --reason "no time to wait"'),
            ),
        ],
    )


def _told(leg: dict[str, Any], thing: str) -> str:
    if leg["own"]:
        return _("Nobody came, and nobody is blamed. “{thing}” is on offer again.", thing=thing)
    return _("Nobody came, and nobody is blamed. You can ask for “{thing}” again.", thing=thing)


def _offer_again(session: Session, lot_id: str) -> None:
    """Put up an offer again that has ended while somebody was waited for."""
    lot = session.get(f"/v1/lots/{lot_id}")
    if lot["until_ms"] and lot["until_ms"] <= formatting.now_ms():
        until_ms = formatting.now_ms() + OFFERED_FOR_MS
        session.post(f"/v1/lots/{lot['id']}/edit", {"changes": {"until_ms": until_ms}})


# A yes to what the terminal has shown; if that has changed meanwhile, it is asked about anew.


def post_as_seen(session: Session, path: str, body: dict[str, Any]) -> Any:
    """Send a yes with what was `seen`; while something has changed, ask about it as it is now.

    If `seen` is None, it is shown and asked about first.
    """
    while True:
        try:
            return session.post(path, body)
        except ChangedError as changed:
            if not session.can_ask:
                raise
            if body["seen"] is not None:
                click.echo(clean(changed.message))
            agree(question(changed.now, given=len(body.get("given", ()))))
            body = {**body, "seen": changed.now}


def question(seen: list[dict[str, Any]], when: str | None = None, *, given: int = 0) -> str:
    """Return the question whether to ask for it, with how much, at what price and for when.

    Args:
        seen: what was shown of each lot.
        when: for which day.
        given: how many of the last lots go for the others.
    """
    told, more = [], len(seen) > 1
    for one in seen[: len(seen) - given]:
        told.append(much_of(one, is_named=more))
        if one["total_minor"]:
            told.append(formatting.money(one["total_minor"], one["currency"]))
    what = ", ".join([*told, *([when] if when else [])])
    if not given:
        return _("Ask for {what}?", what=what)
    mine = ", ".join(much_of(one, is_named=True) for one in seen[len(seen) - given :])
    return _("Give {mine} for {what}?", mine=mine, what=what)


def is_known(session: Session, body: dict[str, Any]) -> bool:
    """Tell whether a person surely knows what a proposal takes and gives, and at what price.

    An offer may have been changed since they have read it, or others have got some of it. What is
    suggested for a request is computed only now, and so is what a carrier gets.
    """
    if body.get("carriers") or not body.get("lot"):
        return False
    parts = [body, *body.get("more", ()), *body.get("given", ())]
    lots = [session.get(f"/v1/lots/{one['lot']}") for one in parts]
    return all(
        lot["entry"] == lot["id"] and ("amount" in one or lot["remaining"] == lot["listed"])
        for lot, one in zip(lots, parts, strict=True)
    )


def at_most(session: Session, typed: str) -> list[dict[str, Any]]:
    """Return what was seen by somebody who names the most that they pay."""
    from passby.node.parsing.prices import parse_price

    price = parse_price(typed, session.home.config().currency)
    return [{"total_minor": price.minor, "currency": price.currency}]


def yes_to_trade(session: Session, trade_id: str, *, is_named: bool) -> dict[str, Any]:
    """Return what goes with a yes to who has asked, once the person has agreed to its terms.

    They are asked where it costs more today, and where the same neighbour had asked before for
    something else of the same: by its name, the person may mean that.
    """
    trade = session.get(f"/v1/trades/{trade_id}")
    if session.as_json:
        return {}
    if session.can_ask and trade["state"] == "PROPOSED":
        _show_words(session, trade)
    for leg in trade["legs"]:
        if (leg["now_minor"] or 0) > (leg["total_minor"] or 0):
            told = {
                "price": formatting.money(leg["total_minor"], leg["currency"]),
                "now": formatting.money(leg["now_minor"], leg["currency"]),
            }
            session.note(_("  They pay {price}, as they asked; today it is {now}.", **told))
            if session.can_ask:
                agree(_("Say yes to {price}?", **told))
            break
    else:
        if is_named and session.can_ask and _has_asked_before(session, trade):
            (leg,) = trade["legs"][:1]
            told = {
                "who": formatting.who(trade["taker_name"], trade["taker"]),
                "what": much_of(leg, is_named=True),
                "price": formatting.money(leg["total_minor"] or 0, leg["currency"]),
            }
            agree(_("{who} asks for {what} now, {price}. Say yes?", **told))
    return _compared(trade, seen_in_trade(trade))


def _show_words(session: Session, trade: dict[str, Any]) -> None:
    """Show what the taker has written; of a loan also its length, which words do not change."""
    who = formatting.who(trade["taker_name"], trade["taker"])
    said = (*trade["entries"], *trade["talk"])
    texts = [one["text"] for one in said if one["author"] == trade["taker"] and one.get("text")]
    for text in texts:
        click.echo(_("{who} writes: “{text}”", who=who, text=clean(text)))
    for leg in trade["legs"] if texts else ():
        if leg["own"] and leg["lent_s"]:
            lent = loan(session.get(f"/v1/lots/{leg['lot']}"))
            click.echo(with_weekdays(f"{clean(leg['name'] or '?')}: {lent}"))


def _has_asked_before(session: Session, trade: dict[str, Any]) -> bool:
    """Tell whether the taker of a trade has asked for the same, and taken that back."""
    lots = {leg["first"] for leg in trade["legs"]}
    return any(
        one["taker"] == trade["taker"] and lots & {leg["first"] for leg in one["legs"]}
        for one in session.get("/v1/trades")["trades"]
        if one["state"] in {"WITHDRAWN", "CANCELLED"}
    )


def yes_to_day(session: Session, trade: dict[str, Any]) -> dict[str, Any]:
    """Return what goes with a yes to another day, once the person has read which."""
    asked = trade["day_asked"]
    until_ms = asked["until_ms"]
    if session.can_ask:
        told = {"who": formatting.who(asked["name"], asked["party"]), "day": day(until_ms)}
        thing = clean(trade["legs"][0]["name"] or "?")
        agree(f"{thing}: " + _("{who} asks for {day}. Say yes?", **told))
    return {"until_ms": until_ms} | _compared(trade, [{"until_ms": until_ms}])


def _compared(trade: dict[str, Any], seen: list[dict[str, Any]]) -> dict[str, Any]:
    """Return what was seen, for a step; another device may be of a version that knows no such."""
    return {} if trade["other_device"] else {"seen": seen}


# An hour by itself, said about something that has its day already: "make it 7 instead".


_EXACT: Final = re.compile(r"\b0?[0-9][:.][0-9]{2}\b|\b0[0-9]\b")
"""An hour as on a clock of 24 hours: 7:00 is in the morning."""
_NOON: Final = 12


def on_that_day(text: str, day_ms: int, tz: tzinfo) -> int | None:
    """Return the moment of a day that has an hour's name; None if more or less is named.

    Args:
        text: "7pm", "at seven", "19 Uhr".
        day_ms: Unix milliseconds, when it was to be so far. Who is to come at six, and says seven,
            means the evening if six is in the evening.
        tz: of the clock on the wall.
    """
    plain = " ".join(text.casefold().split())
    if plain[:1].isdecimal():
        plain = f"at {plain}"
    found = read_when(plain, Now(day_ms, tz))
    if found is None or found.days is not None or found.clock is None:
        return None
    before, clock = from_ms(day_ms, tz), found.clock
    if found.hours is not None and found.hours[0] >= _NOON:
        clock = clock.in_evening()
    at = datetime.combine(before.date(), clock.at, tz)
    is_open = found.hours is None and not clock.is_half and _EXACT.search(plain) is None
    if is_open and at.hour < _NOON:
        at = min(at, at + timedelta(hours=_NOON), key=lambda one: abs(one - before))
    return to_ms(at)


def note_left_off(session: Session, trade: dict[str, Any], reason: str) -> None:
    """Say which offers of a trade stay off the market, since its reason calls them broken."""
    for leg in trade["legs"]:
        if leg["own"] and tells_no_longer_good(reason, leg["name"] or ""):
            session.note(
                _(
                    "“{name}” is offered to nobody else until you say so: {command}",
                    name=clean(leg["name"] or "?"),
                    command=session.line(f"resume {formatting.short(leg['lot'])}"),
                )
            )


# What features know of an offer is shown before anybody asks for it.

anyway_option = click.option(
    "--anyway", is_flag=True, help="Also if it is recalled, or somebody else offers the same."
)


def tell_known(session: Session, *lots: str | None, anyway: bool) -> None:
    """Show who has signed what of offers, and what speaks against them.

    Raises:
        UsageError: that is grave, nobody can be asked, and `anyway` was not said.
    """
    for tell in command_hooks("asking"):
        for lot in filter(None, lots):
            tell(session, lot, anyway=anyway)
