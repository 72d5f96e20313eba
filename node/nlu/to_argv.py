"""The command line that does what a reading says, with its values and nothing else.

Whoever shows a reading runs this line: each value stands in it in one clear form, so that the
command cannot read it in another way.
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
"""How amounts are typed where the unit of a reading is no sign; pieces are the rule."""
_BORROWING: Final = words("borrow leihe leihen leen lenen emprunte emprunter presto")
_ENDING: Final = words("delete remove unlist close")
"""Who says this does not only tell that something is gone."""
_TIMES: Final = ("at", "from", "until", "lasts")
_TAKING: Final = words("buy take get order nehme nimm kaufe koop neem achete compro")
_THEIRS: Final = words("""
    your the dein deine deinen euer eure euren der die das den jouw je de het ton ta tes le la tu el
""")
_A: Final = words("a an one ein eine einen eins een une un una")


class _Values(dict[str, Any]):
    """The fields of a reading; `left` are those that no line has taken up."""

    def __init__(self, values: dict[str, Any]) -> None:
        super().__init__(values)
        self.left = set(values)

    def __getitem__(self, field: str) -> Any:
        self.left.discard(field)
        return super().__getitem__(field)

    def get(self, field: str, default: Any = None) -> Any:
        """Return a field, which a line has taken up then."""
        self.left.discard(field)
        return super().get(field, default)


def line_of(found: ReadSentence, text: str = "") -> list[str] | None:
    """Return the words of the command line behind `passby`; None if no command does all of that.

    Args:
        found: what was said.
        text: the sentence. Who says "borrow a drill" takes what is there to borrow, and of a
            complaint the other person reads all.
    """
    values = _Values(found.values)
    line = _line(found._replace(values=values), values.left, text)
    is_whole = values.left <= _BESIDE.get(found.do, frozenset()) or found.do in _LOOKING
    return [word for word in line if word] if line and is_whole else None


def _line(found: ReadSentence, left: set[str], text: str) -> list[str] | None:
    """Return the line; what it has no place for stays in `left`."""
    first = text.casefold().split()[:1]
    if found.do == "dispute" and found.values.keys() & {"thing", "who"}:
        left.clear()  # all of them are in the text
        return ["dispute", " ".join(_about(found)).strip(), text]
    named = found.words.get("thing", "").casefold().split()
    is_theirs = "who" in found.values or (named and named[0] in _THEIRS)
    is_order = _BORROWING.issuperset(first) and "price" not in found.values  # a limit is asked for
    if found.do == "borrow" and (is_order or is_theirs):
        return ["buy", "--lent", *_about(found), *_how_much(found), *_told_when(found, _TIMES)]
    if found.do == "close" and _ENDING.issuperset(first) and first and "amount" not in found.values:
        return ["close", *_thing(found.values)]
    if found.do == "bid" and _TAKING.issuperset(first) and first:
        price = ["for", *_price(found.values).split()]
        return ["buy", *_about(found), *price, *_how_much(found), *_told_when(found)]
    if found.do in _OFFERS and found.values.keys() - CARRIED:
        left.clear()
        typed = text.split()  # a price that falls is read from the words themselves
        return [_OFFERS[found.do], *(typed[1:] if found.unused[:1] == (typed[0],) else typed)]
    make = _LINES.get(found.do)
    line = make(found) if make else None
    if line and found.do in _WITH_REASON and re.search(r"[,;.!] \w", text):
        line.append(f"{_WITH_REASON[found.do]}={text}")
    return line


_LOOKING: Final = words("find totals owed status")
"""Deeds that only show something: more than was asked for is no harm."""
_BESIDE: Final = {"decline": words("price currency per per_unit"), "pause": words("lasts")}
"""What changes nothing of a deed: who says no to 5 euro says no, and a pause has its end."""
_WITH_REASON: Final = {"later": "--text", "cancel": "--reason"}
"""Steps before which people say why; the other person reads all of it."""


# --- values --------------------------------------------------------------------------------


def amount_typed(value: Any, unit: str | None) -> str:
    """Return an amount as commands take it: "1500 g", "1.5 hours", "2 pieces"."""
    name = _UNITS.get(unit or "piece", unit or "")
    return f"{value} {name.removesuffix('s') if value == 1 else name}"


def _price(values: dict[str, Any], field: str = "price") -> str:
    """Return a price with what it is for: "2.00 EUR per 6 pieces"."""
    if values[field] == 0:
        return "free"
    currency = values.get("currency", "EUR")
    digits = DECIMALS.get(currency, 2)
    money = f"{values[field] / 10**digits:.{digits}f} {currency}"
    if values.get("per_unit") == "weekend":
        return money  # a length that no command knows: `per` is left
    per, unit = values.get("per"), values.get("per_unit")
    if per is None:
        return money
    return f"{money} in all" if per == "all" else f"{money} per {amount_typed(per, unit)}"


def _thing(values: dict[str, Any]) -> list[str]:
    """Return the name of a thing, without the jars in which it is counted."""
    return counted(str(values["thing"]))[1].split() if "thing" in values else []


def _about(found: ReadSentence) -> list[str]:
    """Return what says which trade or offer is meant: the thing, the other person, or both."""
    return [*_thing(found.values), str(found.values.get("who", ""))]


def _how_much(found: ReadSentence) -> list[str]:
    """Return the amount as an option; who says "a muffin" wants one."""
    values = found.values
    if "amount" in values:
        return ["--amount", amount_typed(values["amount"], values.get("unit"))]
    first = found.words.get("thing", "").casefold().split()[:1]
    return ["--amount", amount_typed(1, None)] if first and first[0] in _A else []


def _told_when(found: ReadSentence, fields: tuple[str, ...] = ("at",)) -> list[str]:
    """Return the time that the other person reads, in the words of who asks."""
    said = [key for key in fields if key in found.words and key in found.values]
    told = dict.fromkeys(found.words[key] for key in said)
    for key in fields if told else ():
        found.values.get(key)
    text = ", ".join(filter(None, (" ".join(told), *(found.because if told else ()))))
    return ["--text", text] if text else []


def _when(values: dict[str, Any]) -> str:
    """Return the time that a reading names, in the form of a clock."""
    if "from" in values and "until" in values:
        return f"{_clock(values['from'])} - {_clock(values['until'])}"
    return _clock(next((values[key] for key in ("at", "from", "until") if key in values), ""))


def _clock(moment: Any) -> str:
    return str(moment).replace("T", " ")


# --- lines ---------------------------------------------------------------------------------


def _offer(found: ReadSentence) -> list[str] | None:
    """Return the offer or the request; a deposit has no place in it but its text."""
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
"""A name and nothing else, which needs no quotes."""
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
    """Return a number, with its unit where it counts no pieces: "3", "2000 g"."""
    name = values.get(unit, "piece")
    if field not in values:
        return []
    return [str(values[field])] if name == "piece" else amount_typed(values[field], name).split()


def _seats(found: ReadSentence) -> list[str]:
    return ["ride", *offer_text(found).removeprefix("ride ").split()]


def _remind(found: ReadSentence) -> list[str]:
    """Return the reminder for oneself; without words and one moment, a phrase knows more."""
    if not found.values.keys() >= {"text", "at"}:
        return []
    return ["reminder", "add", str(found.values["text"]), f"--when={_clock(found.values['at'])}"]


def _buy(found: ReadSentence) -> list[str]:
    return ["buy", *_about(found), *_how_much(found), *_told_when(found, _TIMES)]


def _bid(found: ReadSentence) -> list[str]:
    return ["bid", *_about(found), "--price", _price(found.values), *_how_much(found)]


def _later(found: ReadSentence) -> list[str]:
    """Return the line for another time; an hour alone is one on the day that was agreed."""
    when = _when(found.values).split()
    said = found.words.get("at", "")
    is_whole = len(when) != _DAY_AND_HOUR or has_day(said) or not said
    return ["later", *_about(found), *(when if is_whole else when[1:])]


_DAY_AND_HOUR: Final = 2


def has_day(time: str) -> bool:
    """Tell whether the words of a time name a day, and not only an hour."""
    named = WEEKDAYS.keys() | MONTHS.keys() | DAYS_ON.keys() | HOLIDAYS.keys() | set(HOURS_TODAY)
    return any(
        word.low.rstrip(".") in named or {"-", "/"} & set(word.low) for word in words_of(time)
    )


def _accept(found: ReadSentence) -> list[str]:
    """Return the yes; at a price that was said it holds for that price, and for no other."""
    values = found.values
    if "price" in values and "thing" in values:
        who = ["--to", str(values["who"])] if "who" in values else []
        return ["quote", *_thing(values), "--price", _price(values), *who]
    return ["accept", *_about(found)]


def _quote(found: ReadSentence) -> list[str]:
    return ["quote", *_about(found), "--price", _price(found.values)]


def _edit(found: ReadSentence) -> list[str]:
    """Return the change in the words that `edit` takes, since it knows how the offer is now."""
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
    """Return the line for one offer, or for all; a time without an offer is for all."""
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
    """Return the wish that buys by itself; no sentence makes another rule yet."""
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
"""What makes a price one that is not to be reached."""


def _said(command: str) -> Callable[[ReadSentence], list[str]]:
    """Return what makes the line of words for another person: about what or to whom, and them."""

    def make(found: ReadSentence) -> list[str]:
        about = _about(found) if command == "ask" else [str(found.values.get("who", ""))]
        named = " ".join(one for one in about if one) or " ".join(_thing(found.values))
        return [command, named, str(found.values.get("text", ""))]

    return make


def _close(found: ReadSentence) -> list[str]:
    """Return the line for what is gone: "a chair" of several leaves the others on offer."""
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
