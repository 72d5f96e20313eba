"""Converts a parsed sentence to the command line that carries it out.

Values are written in an unambiguous form, so that the command interprets them as the parser did. A
sentence with a field that its command cannot express generally yields no command.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any, Final

from passby.node.nlu.canonical_sentence import CARRIED, counted, offer_text
from passby.node.nlu.parse_result import ReadSentence
from passby.node.nlu.tokenizer import words_of
from passby.node.parsing.calendar_words import DAYS_ON, HOLIDAYS, HOURS_TODAY, MONTHS, WEEKDAYS
from passby.node.parsing.prices import DECIMALS
from passby.node.parsing.table_loader import words
from passby.protocol.i18n import gettext as _

_UNITS: Final = {"hour": "hours", "day": "days", "seat": "seats", "piece": "pieces"}
"""Maps the parser's unit names to the plurals that commands take. "g" or "ml" need none."""
_BORROWING: Final = words("borrow leihe leihen leen lenen emprunte emprunter presto")
_ENDING: Final = words("delete remove unlist close")
"""Verbs that explicitly close a listing, as opposed to reporting that the item is gone."""
_TIMES: Final = ("at", "from", "until", "lasts")
_TAKING: Final = words("buy take get order nehme nimm kaufe koop neem achete compro")
_THEIRS: Final = words("""
    your the dein deine deinen euer eure euren der die das den jouw je de het ton ta tes le la tu el
""")
_A: Final = words("a an one ein eine einen eins een une un una")


class _Values(dict[str, Any]):
    """The fields of a parsed sentence. `left` tracks the keys that have not been read yet."""

    def __init__(self, values: dict[str, Any]) -> None:
        super().__init__(values)
        self.left = set(values)

    def __getitem__(self, field: str) -> Any:
        self.left.discard(field)
        return super().__getitem__(field)

    def get(self, field: str, default: Any = None) -> Any:
        """Return a field's value, or `default`, and mark the field as consumed."""
        self.left.discard(field)
        return super().get(field, default)


def line_of(found: ReadSentence, text: str = "") -> list[str] | None:
    """Return the arguments after `passby` that carry out a parsed sentence.

    Returns None if there is no command for the intent, or if the command would drop a field that
    matters.

    Args:
        found: the parsed sentence.
        text: the original sentence. Its first word can select the command: "borrow a drill" takes
            an existing offer. Some commands, such as a complaint, forward the whole text.
    """
    values = _Values(found.values)
    line = _line(found._replace(values=values), values.left, text)
    is_whole = values.left <= _BESIDE.get(found.do, frozenset()) or found.do in _LOOKING
    return [word for word in line if word] if line and is_whole else None


def _line(found: ReadSentence, left: set[str], text: str) -> list[str] | None:
    """Build the command line. Fields that it does not use remain in `left`."""
    first = text.casefold().split()[:1]
    if found.do == "dispute" and found.values.keys() & {"thing", "who"}:
        left.clear()  # the forwarded text contains all fields
        return ["dispute", " ".join(_about(found)).strip(), text]
    named = found.words.get("thing", "").casefold().split()
    is_theirs = "who" in found.values or (named and named[0] in _THEIRS)
    # with a price limit, it is a request
    is_order = _BORROWING.issuperset(first) and "price" not in found.values
    if found.do == "borrow" and (is_order or is_theirs):
        return ["buy", "--lent", *_about(found), *_how_much(found), *_told_when(found, _TIMES)]
    if found.do == "close" and _ENDING.issuperset(first) and first and "amount" not in found.values:
        return ["close", *_thing(found.values)]
    if found.do == "bid" and _TAKING.issuperset(first) and first:
        price = ["for", *_price(found.values).split()]
        return ["buy", *_about(found), *price, *_how_much(found), *_told_when(found)]
    if found.do in _OFFERS and found.values.keys() - CARRIED:
        left.clear()
        typed = text.split()  # the command parses a falling price from the original words
        return [_OFFERS[found.do], *(typed[1:] if found.unused[:1] == (typed[0],) else typed)]
    make = _LINES.get(found.do)
    line = make(found) if make else None
    if line and found.do in _WITH_REASON and re.search(r"[,;.!] \w", text):
        line.append(f"{_WITH_REASON[found.do]}={text}")
    return line


_LOOKING: Final = words("find totals owed status")
"""Read-only intents. They may ignore fields, because showing too much is harmless."""
_BESIDE: Final = {"decline": words("price currency per per_unit"), "pause": words("lasts")}
"""Fields that an intent may leave unused.

Declining 5 euro is simply declining, and the duration of a pause has already become its end time.
"""
_WITH_REASON: Final = {"later": "--text", "cancel": "--reason"}
"""Intents that often come with a reason, and the option that forwards the whole sentence."""


# --- values --------------------------------------------------------------------------------


def amount_typed(value: Any, unit: str | None) -> str:
    """Format an amount for a command line: "1500 g", "1.5 hours", "2 pieces"."""
    name = _UNITS.get(unit or "piece", unit or "")
    return f"{value} {name.removesuffix('s') if value == 1 else name}"


def _price(values: dict[str, Any], field: str = "price") -> str:
    """Format a price and the quantity that it covers: "2.00 EUR per 6 pieces"."""
    if values[field] == 0:
        return "free"
    currency = values.get("currency", "EUR")
    digits = DECIMALS.get(currency, 2)
    money = f"{values[field] / 10**digits:.{digits}f} {currency}"
    if values.get("per_unit") == "weekend":
        return money  # no command supports this unit, so leave `per` unconsumed
    per, unit = values.get("per"), values.get("per_unit")
    if per is None:
        return money
    return f"{money} in all" if per == "all" else f"{money} per {amount_typed(per, unit)}"


def _thing(values: dict[str, Any]) -> list[str]:
    """Return the words of the item's name, without a container such as "jars of"."""
    return counted(str(values["thing"]))[1].split() if "thing" in values else []


def _about(found: ReadSentence) -> list[str]:
    """Return the arguments that identify a trade or offer: the item, the person or both."""
    return [*_thing(found.values), str(found.values.get("who", ""))]


def _how_much(found: ReadSentence) -> list[str]:
    """Return an `--amount` option, or [] if there is no amount. "A muffin" counts as one."""
    values = found.values
    if "amount" in values:
        return ["--amount", amount_typed(values["amount"], values.get("unit"))]
    first = found.words.get("thing", "").casefold().split()[:1]
    return ["--amount", amount_typed(1, None)] if first and first[0] in _A else []


def _told_when(found: ReadSentence, fields: tuple[str, ...] = ("at",)) -> list[str]:
    """Return a `--text` option with the user's own words for the time, and any remarks.

    Returns [] if the sentence has none of the time fields in `fields`.
    """
    said = [key for key in fields if key in found.words and key in found.values]
    told = dict.fromkeys(found.words[key] for key in said)
    for key in fields if told else ():
        found.values.get(key)
    text = ", ".join(filter(None, (" ".join(told), *(found.because if told else ()))))
    return ["--text", text] if text else []


def _when(values: dict[str, Any]) -> str:
    """Format the sentence's time or time range as "2026-12-25 18:00", or "" if it has none."""
    if "from" in values and "until" in values:
        return f"{_clock(values['from'])} - {_clock(values['until'])}"
    return _clock(next((values[key] for key in ("at", "from", "until") if key in values), ""))


def _clock(moment: Any) -> str:
    return str(moment).replace("T", " ")


# --- command builders ----------------------------------------------------------------------


def _offer(found: ReadSentence) -> list[str] | None:
    """Build the command that publishes an offer or a request.

    Listings have no deposit field, so a deposit goes into the description.
    """
    values = found.values
    if not values.keys() & {"thing", "place"}:
        return None
    said = offer_text(found)
    line = [_OFFERS[found.do], *(said[1:-1] if _NAMED.fullmatch(said) else said).split()]
    told = list(found.because)
    if deposit := values.get("deposit"):
        money = _price({"price": deposit, "currency": values.get("currency", "EUR")})
        told.append(_("Deposit: {money}", money=money))
    return [*line, *(["--text", ". ".join(told)] if told else [])]


_NAMED: Final = re.compile(r'"[^"]+"')
"""Matches a description that is only a quoted name, which then needs no quotes."""
_OFFERS: Final = {
    "sell": "offer",
    "give": "give",
    "lend": "lend",
    "request": "request",
    "borrow": "request",
    "ride": "request",
}


def _swap(found: ReadSentence) -> list[str]:
    values = found.values
    mine = [*_counted(values, "amount", "unit"), *_thing(values)]
    theirs = [*_counted(values, "for_amount", "for_unit"), *str(values["for"]).split()]
    if who := values.get("who"):
        theirs.append(str(who))
    return ["swap", *mine, "for", *theirs]


def _counted(values: dict[str, Any], field: str, unit: str) -> list[str]:
    """Return the arguments for an amount, with its unit unless it is pieces: "3", "2000 g"."""
    name = values.get(unit, "piece")
    if field not in values:
        return []
    return [str(values[field])] if name == "piece" else amount_typed(values[field], name).split()


def _seats(found: ReadSentence) -> list[str]:
    return ["ride", *offer_text(found).removeprefix("ride ").split()]


def _remind(found: ReadSentence) -> list[str]:
    """Build a `reminder add` command, or return [] if the text or the time is missing.

    A phrase pattern may still handle such a sentence.
    """
    if not found.values.keys() >= {"text", "at"}:
        return []
    return ["reminder", "add", str(found.values["text"]), f"--when={_clock(found.values['at'])}"]


def _buy(found: ReadSentence) -> list[str]:
    return ["buy", *_about(found), *_how_much(found), *_told_when(found, _TIMES)]


def _bid(found: ReadSentence) -> list[str]:
    return ["bid", *_about(found), "--price", _price(found.values), *_how_much(found)]


def _later(found: ReadSentence) -> list[str]:
    """Build a `later` command that proposes another time for a trade.

    If the user named only an hour, the date is omitted, so that the command keeps the agreed day.
    """
    when = _when(found.values).split()
    said = found.words.get("at", "")
    is_whole = len(when) != _DAY_AND_HOUR or has_day(said) or not said
    return ["later", *_about(found), *(when if is_whole else when[1:])]


_DAY_AND_HOUR: Final = 2


def has_day(time: str) -> bool:
    """Return whether a time expression names a day, and not only a time of day."""
    named = WEEKDAYS.keys() | MONTHS.keys() | DAYS_ON.keys() | HOLIDAYS.keys() | set(HOURS_TODAY)
    return any(
        word.low.rstrip(".") in named or {"-", "/"} & set(word.low) for word in words_of(time)
    )


def _accept(found: ReadSentence) -> list[str]:
    """Build an `accept` command, or a `quote` if the sentence names an item and a price.

    The quote limits the acceptance to that price.
    """
    values = found.values
    if "price" in values and "thing" in values:
        who = ["--to", str(values["who"])] if "who" in values else []
        return ["quote", *_thing(values), "--price", _price(values), *who]
    return ["accept", *_about(found)]


def _quote(found: ReadSentence) -> list[str]:
    return ["quote", *_about(found), "--price", _price(found.values)]


def _edit(found: ReadSentence) -> list[str]:
    """Build an `edit` command that describes the changes in words.

    Relative changes are left to the command, because it knows the offer's current values.
    """
    values, changes = found.values, []
    if "name" in values:
        return ["edit", str(values["thing"]), "--name", str(values["name"])]
    if "price" in values:
        changes.append(f"to {_price(values)}")
    if "price_by" in values:
        by = values["price_by"]
        money = _price({"price": abs(by), "currency": values.get("currency", "EUR")})
        changes.append(f"{money} {'cheaper' if by < 0 else 'dearer'}")
    if "percent" in values:
        by = values["percent"]
        changes.append(f"{abs(by)}% {'cheaper' if by < 0 else 'dearer'}")
    if "amount" in values:
        changes.append(f"only {amount_typed(values['amount'], values.get('unit'))} left")
    if "amount_by" in values:
        by = values["amount_by"]
        much = _counted({**values, "amount_by": abs(by)}, "amount_by", "unit")
        values.get("unit")
        changes.append(" ".join([*much, "gone" if by < 0 else "more"]))
    if "lasts" in values:
        changes.append(f"{values['lasts'] / 24:g} days longer")
    if when := _when(values):
        changes.append(f"until {when}")
    return ["edit", *_thing(values), *", ".join(changes).split()]


def _pause(found: ReadSentence) -> list[str]:
    """Build a `pause` command for the named offer, or for all offers if none is named."""
    thing, when = _thing(found.values), _when(found.values).split()
    if when and "from" not in found.values:
        when = ["until", *when]
    return ["pause", *thing, *when] if thing or when else ["pause", "--all"]


def _repeat(found: ReadSentence) -> list[str]:
    if every := found.values.get("every"):
        return ["repeat", *_thing(found.values), "--every", f"{every} days"]
    return ["resume", *_thing(found.values)]


def _got_paid(found: ReadSentence) -> list[str]:
    price = ["--paid", _price(found.values)] if "price" in found.values else []
    return ["receive", "--money", *_about(found), *price]


def _with_price(command: str) -> Callable[[ReadSentence], list[str]]:
    def make(found: ReadSentence) -> list[str]:
        price = _price(found.values).split() if "price" in found.values else []
        return [command, *_about(found), *price]

    return make


def _wish(found: ReadSentence) -> list[str]:
    price = ["--price", _price(found.values)] if "price" in found.values else []
    return ["wish", "save", *_thing(found.values), *price]


def _rule(found: ReadSentence) -> list[str] | None:
    """Build a saved search that buys automatically. Returns None for any other kind of rule."""
    values = found.values
    if values["then"] != "buy" or "thing" not in values:
        return None
    line = ["wish", "save", *_thing(values), "--buy"]
    much = next((key for key in ("at_most", "amount") if key in values), "")
    if much:
        line += ["--amount", amount_typed(values[much], values.get("unit"))]
    if "every" in values:
        line += ["--every", str(values["every"])]
    if "price" in values:
        most = values["price"] - (not _BELOW.isdisjoint(map(str.casefold, found.unused)))
        money = _price({"price": most, "currency": values.get("currency", "EUR")})
        each = " each" if values.get("per") == 1 else ""
        line += ["--price", money + each]
    return line


_BELOW: Final = words("under below less cheaper unter weniger billiger onder minder moins menos")
"""Words such as "under" that make a price limit exclusive."""


def _said(command: str) -> Callable[[ReadSentence], list[str]]:
    """Return a builder for a messaging command, which takes a target and the message text."""

    def make(found: ReadSentence) -> list[str]:
        about = _about(found) if command == "ask" else [str(found.values.get("who", ""))]
        named = " ".join(one for one in about if one) or " ".join(_thing(found.values))
        return [command, named, str(found.values.get("text", ""))]

    return make


def _close(found: ReadSentence) -> list[str]:
    """Build the command for an item that is gone: `close`, or `edit` if there is an amount.

    Selling "a chair" out of several leaves the others on offer.
    """
    much = _how_much(found)[1:]
    if much:
        return ["edit", *_thing(found.values), *much[0].removesuffix(" pieces").split(), "gone"]
    return ["close", "--ask", *_thing(found.values)]


def _find(found: ReadSentence) -> list[str]:
    if "who" in found.values and "thing" not in found.values:
        return ["book", f"--of={found.values['who']}"]
    return ["book", *_about(found)]


def _step(*command: str, behind: tuple[str, ...] = ()) -> Callable[[ReadSentence], list[str]]:
    return lambda found: [*command, *_about(found), *behind]


_IN: Final = re.compile(r"(?i)^(?:in|for|im|over|during|en) ")
_LINES: Final[dict[str, Callable[[ReadSentence], list[str] | None]]] = {
    **dict.fromkeys(_OFFERS, _offer),
    "swap": _swap,
    "seats": _seats,
    "buy": _buy,
    "remind": _remind,
    "bid": _bid,
    "quote": _quote,
    "ask": _said("ask"),
    "answer": _said("answer"),
    "say": _said("say"),
    "edit": _edit,
    "pause": _pause,
    "resume": lambda found: ["resume", *(_thing(found.values) or ["--all"])],
    "repeat": _repeat,
    "close": _close,
    "accept": _accept,
    "decline": _step("cancel", "--asked"),
    "later": _later,
    "cancel": _step("cancel"),
    "nobody_came": _step("cancel", behind=("nobody", "came")),
    "handover": lambda found: [
        "handover",
        *_about(found),
        *(_how_much(found) if "amount" in found.values else ()),
    ],
    "receive": _step("receive"),
    "return": _step("return"),
    "paid": _with_price("pay"),
    "got_paid": _got_paid,
    "refund": _with_price("refund"),
    "rate": lambda found: [
        "rate",
        " ".join(_about(found)).strip(),
        *(str(found.values.get(key, "")) for key in ("stars", "text")),
    ],
    "find": _find,
    "wish": _wish,
    "rule": _rule,
    "block": _step("block"),
    "totals": lambda found: ["totals", *_IN.sub("", found.words.get("from", "")).split()],
    "owed": lambda found: ["owed"] if found else None,
    "status": lambda found: (
        ["matches", *_thing(found.values)] if "thing" in found.values else ["news"]
    ),
}
