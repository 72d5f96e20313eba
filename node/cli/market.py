"""book and matches: what there is near you, and what fits."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, Final

import click

from passby.node.cli import show
from passby.node.cli.command import Session, beside, clean, command
from passby.node.cli.lot_lines import (
    listed_by,
    match_lines,
    named,
    price_of,
    taking,
    together_lines,
)
from passby.node.cli.typed import limit_option, radius_option, typed_gtin
from passby.node.cli.which import can_be_done, which
from passby.node.formats.ids import is_id
from passby.node.formats.lot_fields import FIELDS, Kind
from passby.node.formats.times import local_zone
from passby.node.reading.command_phrases import plain
from passby.protocol.errors import UsageError
from passby.protocol.language import say
from passby.protocol.units import Unit


@command(
    "book",
    "passby book",
    "passby book ladder",
    "passby book ab12cd34",
    "passby book --wanted --category fluids",
    "passby book --own",
)
@click.argument("words", nargs=-1)
@click.option("--wanted", is_flag=True, help="Show requests, not offers.")
@click.option("--category", metavar="PATH", help="Only this category and those below it.")
@click.option(
    "--text",
    metavar="WORDS",
    help="Words of the name, brand or description. You may stop in the middle of the last.",
)
@click.option(
    "--gtin", metavar="DIGITS", help="Only the product with this number under its bar code."
)
@click.option("--own", is_flag=True, help="Only your own.")
@click.option("--fits", is_flag=True, help="Only what fits something in your garage.")
@click.option("--radius", metavar="DISTANCE", help='Only what is so near: "800 m", "5km".')
@click.option("--of", metavar="NAME", hidden=True, help="Only what this neighbour has.")
@limit_option(50)
def book_command(
    session: Session,
    *,
    words: tuple[str, ...],
    wanted: bool,
    category: str | None,
    text: str | None,
    gtin: str | None,
    own: bool,
    radius: str | None,
    fits: bool,
    limit: int,
    of: str | None = None,
) -> None:
    """See what is on offer near you, or find something.

    WORDS are those of a name, a brand or a description. With an id, you see all that is known of
    this offer or request.
    """
    is_search = any((words, category, text, gtin, own, radius, fits, of))
    if words and is_id(words[0]):
        if words[1:] or wanted or any((category, text, gtin, own, radius, fits)):
            raise click.UsageError("Give an id, or words and options to search with, not both.")
        found = session.get(f"/v1/lots/{session.identity(words[0])}")
        session.out(found, lambda: _lot_lines(session, found))
        return
    if category:
        from passby.geo.categories import parse_category

        category = parse_category(category)
    if gtin:
        gtin = typed_gtin(gtin)
    typed = " ".join((*words, text or "")).strip()
    asked = {
        "side": "request" if wanted else "offer",
        "category": category,
        "gtin": gtin,
        "own": 1 if own else None,
        "radius_m": radius_option(radius) if radius else None,
        "limit": 1000 if fits or of else limit,
    }
    answer = session.get("/v1/book", text=typed or None, looks=1, **asked)
    if not answer["lots"] and words and not text and (name := _name_in(session, typed)) != typed:
        answer = session.get("/v1/book", text=name, **asked)
    if not answer["lots"] and words and not text:
        answer["lots"] = found_otherwise(session, typed, asked)
    if fits:
        answer["lots"] = [lot for lot in answer["lots"] if lot["fits_yours"]][:limit]
    if of:
        names = ((lot, plain(lot["author_name"] or "").split()) for lot in answer["lots"])
        answer = {"lots": [lot for lot, name in names if plain(of) in name][:limit]}
    paused = answer.get("paused") or []
    ahead = answer.get("paused_ahead") or []

    def lines() -> list[str]:
        if paused and not answer["lots"]:
            return _paused_lines(session, paused)
        if (resting := answer.get("resting")) and not answer["lots"]:
            return _resting_lines(session, resting, words)
        found = _book_lines(session, answer["lots"], wanted=wanted, is_search=is_search)
        if words and not wanted and not own:
            found += _asking_around(session, words, is_there=bool(answer["lots"]))
        if not (words or wanted or own or of):
            found += _wanted_lines(session)
        return [*found, *_paused_lines(session, paused), *_ahead_lines(session, ahead)]

    session.out(answer, lines)


def is_offered(session: Session, words: tuple[str, ...]) -> bool:
    """Tell whether a neighbour offers what the words name."""
    query = {"side": "offer", "own": 0, "limit": 1}
    return bool(session.get("/v1/book", text=_name_in(session, " ".join(words)), **query)["lots"])


def _name_in(session: Session, typed: str) -> str:
    """Return what is looked for, without its day: "a ride to the station friday at seven"."""
    from passby.node.formats.sentence import read_sentence

    try:
        return read_sentence(
            typed, show.now_ms(), local_zone(), session.home.config().currency
        ).name
    except UsageError:
        return typed


def _book_lines(
    session: Session,
    lots: list[dict[str, Any]],
    *,
    wanted: bool,
    is_search: bool,
) -> list[str]:
    if not lots and is_search:
        everything = session.line("book --wanted" if wanted else "book")
        return [say("Nothing like that is here. See everything: {command}", command=everything)]
    if not lots:
        first = 'request "..."' if wanted else 'offer "..."'
        return [say("Nothing here yet. Be the first: {command}", command=session.line(first))]
    # Most lots can be fetched at any time: the column appears with the first that cannot.
    has_times = any(lot["window"] for lot in lots)
    rows = [
        [
            show.short(lot["id"]),
            _name_and_fit(lot),
            left(lot),
            price_of(lot),
            *([show.window(lot["window"]) if lot["window"] else "-"] if has_times else ()),
            show.until(lot.get("best_before_ms")) or "-",
            listed_by(lot),
            show.distance(lot.get("distance_m")),
        ]
        for lot in lots
    ]
    head = [
        "id",
        "what",
        ">wanted" if wanted else ">left",
        "price",
        *(["when"] if has_times else ()),
        say("best before"),
        "by",
        ">away",
    ]
    return show.table(head, rows, squeeze=1)


def _asking_around(session: Session, words: tuple[str, ...], *, is_there: bool) -> list[str]:
    """Return what somebody can do who does not find what they look for."""
    what = " ".join(words)
    request = session.line(f"request {what}")
    if is_there:
        return [say("Not what you look for? Ask your neighbours: {command}", command=request)]
    wish = session.line(f"wish save {what}")
    return [
        say("Ask your neighbours for it: {command}", command=request),
        say("Be told when somebody offers it: {command}", command=wish),
    ]


def _resting_lines(
    session: Session, resting: list[dict[str, Any]], words: tuple[str, ...]
) -> list[str]:
    """Return what neighbours have paused, where nothing else is there."""
    by_name: dict[str, list[str]] = {}
    for one in resting:
        who = show.who(one["author_name"], one["author"])
        by_name.setdefault(who, []).append(clean(one["name"]))
    lines = [
        say("{who} has paused this, and offers it again later: {things}.", who=who, things=things)
        for who, names in by_name.items()
        for things in [", ".join(names)]
    ]
    return [*lines, *(_asking_around(session, words, is_there=False) if words else ())]


def _paused_lines(session: Session, paused: list[dict[str, Any]]) -> list[str]:
    """Return the own offers that nobody can ask for now, and how to offer them again."""
    return [
        say(
            "Paused{hour}: {thing}. Offer it again: ",
            hour=say(" until {hour}", hour=show.hour(until))
            if (until := lot["paused_until_ms"])
            else "",
            thing=clean(lot["name"] or "?"),
        )
        + session.line(f"resume {show.short(lot['id'])}")
        for lot in paused
    ]


def _wanted_lines(session: Session) -> list[str]:
    """Return where to see what neighbours look for, if they do."""
    if not session.get("/v1/book", side="request", own=0, limit=1)["lots"]:
        return []
    return [say("What neighbours look for: {command}", command=session.line("book --wanted"))]


def _ahead_lines(session: Session, ahead: list[dict[str, Any]]) -> list[str]:
    """Return the own offers that will be paused, from when on, and how to leave them on offer."""
    return [
        say(
            "Will be paused from {hour}: {thing}. Leave it on offer: {command}",
            hour=show.hour(lot["paused_from_ms"]),
            thing=clean(lot["name"] or "?"),
            command=session.line(f"resume {show.short(lot['id'])}"),
        )
        for lot in ahead
    ]


def _lot_lines(session: Session, lot: dict[str, Any]) -> list[str]:
    """Return all that a lister says of a lot, and the command to take it."""
    wanted = lot["side"] == "request"
    who = listed_by(lot)
    title = click.style(clean(lot["name"] or "?"), bold=True)

    identity = show.short(lot["id"])
    has_matches = wanted or lot["own"]
    line = session.line(f"matches {identity}") if has_matches else taking(session, lot)
    pairs = [
        ("id", identity),
        (say("wanted" if wanted else "left"), left(lot)),
        ("!", lot.get("warning") or ""),
        ("price", price_of(lot)),
        ("fits your", clean(", ".join(lot["fits_yours"]))),
        *_said(lot),
        ("its history", session.line(f"thing history {identity}") if lot.get("thing") else ""),
        (say("what fits") if has_matches else say("take it"), line),
    ]
    side = say("wanted by") if wanted else say("from")
    return [
        say(
            "{title}, {side} {who}, {distance} away",
            title=title,
            side=side,
            who=who,
            distance=show.distance(lot["distance_m"]),
        ),
        *show.facts(pairs),
    ]


def _said(lot: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield a label and a value for each field that a lister has filled."""
    for field in FIELDS:
        value = lot.get(field.name)
        if not (field.label and value):
            continue
        match field.kind:
            case "part" | "share":
                is_told = field.kind == "share" or value > 1
                yield field.label, show.amount(value, lot["unit"]) if is_told else ""
            case "names" | "words":
                yield field.label, clean(("; " if field.kind == "names" else ", ").join(value))
            case kind:
                yield field.label, _SHOWN.get(kind, clean)(value)


_SHOWN: Final[dict[Kind, Callable[[Any], str]]] = {
    "length": show.span,
    "moment": show.until,
    "place": show.place,
    "window": show.window,
}


def _name_and_fit(lot: dict[str, Any]) -> str:
    yours = lot.get("fits_yours")
    return named(lot) + (
        say(" (fits your {things})", things=clean(", ".join(yours))) if yours else ""
    )


def left(lot: dict[str, Any]) -> str:
    """Return how much of a lot is left, and how much is set aside for others."""
    value = lot["remaining"] if lot.get("remaining") is not None else lot["amount"]
    reserved = lot.get("reserved") or 0
    aside = (
        say(" (+{amount} set aside)", amount=show.amount(reserved, lot["unit"])) if reserved else ""
    )
    return show.amount(value, lot["unit"]) + aside


@command("matches", "passby matches", "passby matches ladder")
@click.argument("lot", nargs=-1)
@limit_option(20)
def matches_command(session: Session, *, lot: tuple[str, ...], limit: int) -> None:
    """Show what fits your offers and requests, and why.

    The best comes first. With an offer or a request, you see only what fits it.
    """
    is_asked = bool(lot) and can_be_done(session, "request", lot)  # first what one looks for
    one = which(session, "request" if is_asked else "look", lot) if lot else None
    answer = session.get("/v1/matches", lot=one, limit=limit)
    answer["swaps"] = swaps = session.get("/v1/swaps", limit=limit)["swaps"] if not lot else []
    answer.setdefault("wishes", [])

    def lines() -> list[str]:
        found = [line for match in answer["matches"] for line in match_lines(session, match)]
        found += together_lines(session, answer["matches"])
        found += [line for swap in swaps for line in _swap_lines(session, swap)]
        found += [line for tell in beside("matches") for line in tell(session, answer)]
        return found or [
            say("Nothing fits yet. See all there is: {command}", command=session.line("book")),
            *_too_dear(session, one),
        ]

    session.out(answer, lines)


def _too_dear(session: Session, one: str | None) -> list[str]:
    """Return what is called as a request of the reader's, and costs more than they would pay."""
    wanted = [session.get(f"/v1/lots/{one}")] if one else []
    wanted = wanted or session.get("/v1/book", side="request", own=1, limit=_NEARLY_MAX)["lots"]
    found = []
    for request in (lot for lot in wanted if lot["side"] == "request" and lot["name"]):
        query = {"side": "offer", "own": 0, "text": request["name"], "limit": _NEARLY_MAX}
        for offer in session.get("/v1/book", **query)["lots"]:
            much, limit = offer["price"], request["price"]
            is_like = offer["unit"] == request["unit"] and offer["currency"] == request["currency"]
            if is_like and (
                much["minor"] * limit["per_amount"] > limit["minor"] * much["per_amount"]
            ):
                told = {
                    "what": named(offer),
                    "price": price_of(offer),
                    "who": show.who(offer.get("author_name"), offer["author"]),
                    "limit": price_of(request),
                }
                line = say("{what} from {who} costs {price}; you would pay {limit}.", **told)
                bid = session.line(f"bid {show.short(offer['id'])} PRICE")
                found += [line, f"  {bid}"]
    return found


_NEARLY_MAX: Final = 3


def _swap_lines(session: Session, swap: dict[str, Any]) -> list[str]:
    own, other = swap["own"], swap["other"]
    gives, gets = show.amount(swap["gives"], own["unit"]), show.amount(swap["gets"], other["unit"])
    who = show.who(other.get("author_name"), other["author"])
    line = (
        f'propose {show.short(other["id"])} --amount "{gets}"'
        f' --give "{show.short(own["id"])}={gives}"'
    )
    mine, theirs = clean(own["name"] or "?"), clean(other["name"] or "?")
    away = show.distance(swap["distance_m"])
    return [
        say(
            "Swap: your {mine}, {gives}, for {theirs}, {gets}, of {who}, {away} away",
            mine=mine,
            gives=gives,
            theirs=theirs,
            gets=gets,
            who=who,
            away=away,
        ),
        say("    ask for it: {command}", command=session.line(line)),
    ]


# What is looked for by its price or its way, and not by its name: "free", "a ride to Utrecht".


_LIMIT = 1000


def found_otherwise(session: Session, typed: str, asked: dict[str, Any]) -> list[dict[str, Any]]:
    """Return the lots that cost nothing, or the rides that go there, where that is looked for.

    Args:
        session: this call.
        typed: what is looked for.
        asked: what else the book is asked for.
    """
    from passby.node.formats.money_words import GIFTS
    from passby.node.formats.sentence_words import RIDES

    words = [plain(word) for word in typed.split()]
    is_free = " ".join(words) in GIFTS
    if not is_free and not set(words) & RIDES:
        return []
    found: list[dict[str, Any]] = session.get("/v1/book", **{**asked, "limit": _LIMIT})["lots"]
    if is_free:
        return [lot for lot in found if not lot["total_minor"]][: asked["limit"]]
    rides = [lot for lot in found if lot.get("way")]
    goals = [(plain(lot["way"]["to"] or "?"), lot) for lot in rides]
    return [lot for goal, lot in goals if goal in " ".join(words)][: asked["limit"]]


# carriers: how to have something brought that somebody offers.


@command("carriers", "passby carriers plum jam")
@click.argument("lot", nargs=-1, required=True, metavar="WHAT")
def carriers_command(session: Session, *, lot: tuple[str, ...]) -> None:
    """See who could bring you what somebody offers."""
    goods = session.get(f"/v1/lots/{which(session, 'take', lot)}")
    query = {"side": "offer", "own": 0, "category": "carriage", "limit": 5}
    rooms = session.get("/v1/book", **query)["lots"]
    rooms = [one for one in rooms if one["unit"] != Unit.SEAT]
    session.out({"lot": goods, "carriers": rooms}, lambda: _lines(session, goods, rooms))


def _lines(session: Session, goods: dict[str, Any], rooms: list[dict[str, Any]]) -> list[str]:
    identity, owner = show.short(goods["id"]), listed_by(goods)
    asking = session.line(f"ask {identity} {say('can you bring it to me?')}")
    return [
        say("To ask {owner} to bring it: {command}", owner=owner, command=asking),
        *(
            say(
                "{who} has room, {what} for {price}. To have it brought: {command}",
                who=listed_by(one),
                what=named(one),
                price=price_of(one),
                command=session.line(f"propose {identity} --carrier {show.short(one['id'])}"),
            )
            for one in rooms
        ),
    ]
