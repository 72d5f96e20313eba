"""Builds the command line for one candidate action on one subject, such as a trade.

The values come from a parsed clause. Most builders reject their action, by returning None, if the
clause names a price, amount or day that conflicts with it. For example, a clause with a new price
is not a plain acceptance.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from itertools import pairwise
from typing import TYPE_CHECKING, Final, NamedTuple

from passby.node.nlu import reply_words as known
from passby.node.nlu import slot_values
from passby.node.nlu.dialogue_context import STEPS_OF_LOTS
from passby.node.nlu.dispatch import line_for_then
from passby.node.nlu.parse_result import Question
from passby.node.nlu.parser import PUBLISHED, read
from passby.node.nlu.phrase_matcher import plain, words_along
from passby.node.nlu.time_slots import when
from passby.node.nlu.to_argv import amount_typed, has_day, line_of
from passby.node.parsing.calendar_words import MONTHS, WEEKDAYS
from passby.node.parsing.epoch_ms import from_ms
from passby.node.parsing.prices import show_money
from passby.node.parsing.table_loader import lines_of, tables, words
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.nlu.clause import Clause
    from passby.node.nlu.dialogue_context import Subject
    from passby.node.nlu.parser import KnownHere
    from passby.node.parsing.datetime_grammar import Now

_HAGGLED_MAX: Final = 3
"""Factor by which a bare number may differ from a subject's price and count as a price."""
_ORDERS: Final = words("refuse reject decline cancel withdraw lehne storniere")
_CANNOT: Final = words("can't cannot nicht niet")
_HOUR_MS: Final = 3_600_000
_UNITS: Final = {"H87": "piece", "GRM": "g", "MLT": "ml"}
"""Maps the API's unit codes for goods to the unit names that the parser uses."""


class StepLine(NamedTuple):
    """The command line for a candidate action, with a label to show to the user.

    Attributes:
        line: the arguments after `passby`. Empty if the clause should be parsed without context
            instead.
        about: a short description of the action, shown when the user has to choose.
        is_theirs: the price or day in the clause matches the one that the subject already has.
        is_sure: the command may run without asking the user to choose. If false, the clause may be
            just a message.
    """

    line: list[str]
    about: str
    is_theirs: bool = False
    is_sure: bool = True

    @property
    def is_words(self) -> bool:
        """Whether the command only sends a message (`say` or `ask`)."""
        return self.line[:1] in (["say"], ["ask"])


class _StepSaid(NamedTuple):
    """The inputs of a command builder: subject, clause, current time and local context."""

    one: Subject
    said: Clause
    now: Now
    home: KnownHere

    def told(self, line: list[str], what: str, **more: bool) -> StepLine:
        along = _("with your words") if words_along(line) else ""
        about = ", ".join(filter(None, (what, self.one.name, self.one.who, along)))
        return StepLine(line, about, **more)

    @property
    def other_price(self) -> int | None:
        """The last price in the clause that differs from the subject's price, or None.

        The value is in minor units. Explicit prices take precedence over bare numbers, which count
        only if they are within a factor of `_HAGGLED_MAX` of the subject's price.
        """
        theirs = self.one.minor or 0
        near = range(theirs // _HAGGLED_MAX, theirs * _HAGGLED_MAX + 1)
        named = [*(minor for minor in self.said.numbers if minor in near), *self.said.prices]
        return next((minor for minor in reversed(named) if minor != theirs), None)

    @property
    def is_their_price(self) -> bool:
        return self.one.minor in (*self.said.prices, *self.said.numbers)

    @property
    def other_amount(self) -> tuple[int, str] | None:
        theirs = (self.one.amount, _UNITS.get(self.one.unit, "piece"))
        return next((much for much in self.said.amounts if much != theirs), None)

    @property
    def with_time(self) -> list[str]:
        """A `--text` option that forwards the clause if it names a time, or else no option."""
        return [f"--text={self.said.text}"] if self.said.time else []

    @property
    def with_reason(self) -> list[str]:
        """A `--reason` option that forwards the clause to the other party.

        Empty if the clause is only an instruction to passby, that is, it starts with a verb such as
        "decline" and has no comma.
        """
        said = self.said
        return [] if said.bare[0] in _ORDERS and "," not in said.text else [f"--reason={said.text}"]

    def money(self, minor: int | None) -> str:
        return show_money(minor or 0, self.one.currency)


def line_for(step: str, one: Subject, said: Clause, now: Now, home: KnownHere) -> StepLine | None:
    """Return the command for action `step` on subject `one`, as expressed by clause `said`.

    Returns None if the clause cannot mean this action. An action other than a message or a
    read-only query is also rejected if the clause names a currency that differs from the subject's.
    """
    asked = _StepSaid(one, said, now, home)
    make = _LINES.get(step)
    told = make(asked) if make else _of_lot(step, asked)
    if told is None or told.is_words or step in _LOOKING:
        return told
    if one.currency and said.currencies - {one.currency}:
        return None
    return told._replace(is_sure=False) if _is_hedged(step, asked) else told


_LOOKING: Final = words("state code matches")
_FORBIDDING: Final = re.compile(
    r"(?:please |bitte )?(?:do not|don't|dont|never|nicht|niet) (?!need|want|mind)"
)
_FOR_GOOD: Final = words("nobody_came refund rate dispute decline refuse")
"""Irreversible actions. If phrased as a question, they need the user's confirmation."""


def _is_hedged(step: str, asked: _StepSaid) -> bool:
    """Return whether the clause qualifies the action in a way that a command cannot express.

    Examples are a prohibition ("don't accept"), a question about an irreversible action, and a
    condition ("if ...") on a binding action.
    """
    one, said = asked.one, asked.said
    if _FORBIDDING.match(" ".join(said.bare)) or (step in _FOR_GOOD and said.is_question):
        return True
    if one.kind in STEPS_OF_LOTS:
        return False
    # "free" may mean "no charge" or "available"
    is_free = step in ("accept", "take") and one.minor and said.has(known.FREE)
    # If the clause names several items, its price or day may belong to another item.
    is_shared = said.things[1:] and (said.prices or said.time) and step in _BINDING
    return bool(is_free or is_shared or (step in _BINDING | _FOR_GOOD and said.has(known.IF)))


_BINDING: Final = words("accept take counter agree cancel got_paid")


def line_alone(deed: str, said: Clause, now: Now, home: KnownHere) -> StepLine:
    """Return the candidate command for an intent that refers to no existing subject.

    The command line is empty, which means "parse the clause without context", with one exception.
    If the intent `deed` publishes a listing and the parser alone would ask a question, the clause
    is parsed again with that intent forced.
    """
    if deed not in PUBLISHED:
        return StepLine([], _("something else"))
    is_wanted = deed in ("request", "borrow", "ride")
    about = _("ask all neighbours for it") if is_wanted else _("offer it to all neighbours")
    is_clear = not isinstance(read(said.text, now, home), Question)
    return StepLine([] if is_clear else _published(deed, said, now, home), about)


def _published(deed: str, said: Clause, now: Now, home: KnownHere) -> list[str]:
    """Return the command that publishes the clause as a listing, or [] if parsing fails.

    Names of people are removed first, because a listing is open to everyone.
    """
    text = said.text
    for name in said.labels.get("who", ()):
        text = re.sub(rf"(?i)(?:\b(?:to|for|an|für) )?{re.escape(name)}", "", text, count=1)
    found = read(" ".join(text.split()), now, home, do=deed)
    line = [] if isinstance(found, Question) else line_of(found, said.text) or []
    return [line[0], " ".join(line[1:])] if line and "--text" not in line else line


def _of_lot(step: str, asked: _StepSaid) -> StepLine | None:
    """Build the command for an action on an offer or a request.

    The result has an empty command line if the clause cannot be turned into this action, for
    example because the parser cannot account for a word.
    """
    one, said = asked.one, asked.said
    found = read(said.text, asked.now, asked.home, do=step)
    line = None
    if step == "matches":
        line = ["matches", one.id]
    elif step == "edit" and (added := _ADDED.search(said.text)) and not said.prices:
        line = ["edit", one.id, "--text", added[1]]
    elif not isinstance(found, Question):
        values = {key: value for key, value in found.values.items() if key != "who"}
        line = line_of(found._replace(values=values | {"thing": one.id}), said.text)
    elif step in ("buy", "bid") and not said.things[1:] and not said.amounts[1:]:
        line = _taken(step, asked)
    elif step in ("close", "pause", "resume") and not (said.time or said.amounts or said.prices):
        return asked.told([step, one.id], _(_OF_LOTS[step]), is_sure=False)
    if then := line_for_then(line or [], said.text.split(), asked.now):
        return asked.told(then, " ".join([_(_OF_LOTS[then[0]]), *then[2:]]), is_sure=False)
    if not line:  # parsed without context, the clause may mean another action
        return StepLine([], _("something else"))
    is_guessed = said.prices[1:] or (step == "buy" and said.numbers)
    return asked.told(
        line,
        " ".join([_(_OF_LOTS[step]), *said.labels.get("price", ())[-1:]]),
        is_sure=not (isinstance(found, Question) and is_guessed),
    )


_ADDED: Final = re.compile(
    r"(?i)^(?:add|mention|note|put|ergänze|schreib)\b.*?(?: that|,? dass|:) (\S.*)"
)
"""Captures text to add to an offer's description, as in "mention that ..."."""
_OF_LOTS: Final = lines_of(tables(__file__)["lots"])


def _taken(step: str, asked: _StepSaid) -> list[str] | None:
    """Build a `buy` or `bid` command for a clause that the parser could not fully parse.

    The whole clause is sent to the seller as text. Returns None if the amount or price is unusable:
    a bid needs exactly one total price in the default currency, and a purchase must not name a
    price.
    """
    said = asked.said
    much = [f"--amount={amount_typed(*one)}" for one in said.amounts]
    named = {*said.prices[-1:], *(said.numbers if step == "bid" else ())}
    is_unread = len(much) < len(said.labels.get("amount", ()))
    if len(named) != (step == "bid") or said.labels.get("per") or is_unread:
        return None
    if said.currencies - {asked.home.currency}:
        return None
    price = [f"--price={show_money(one, asked.home.currency)}" for one in named]
    return [step, asked.one.id, *price, *much, f"--text={said.text}"]


def _say(asked: _StepSaid) -> StepLine:
    one = asked.one
    line = ["ask", one.id] if one.kind in ("offer", "request") else ["say", one.thread or one.id]
    is_theirs = _names_their_day(asked, asked.said.time)
    said, text = asked.said, asked.said.text
    told = said.labels.get("text", ())
    if told and said.people and said.deeds["say"] > _TOLD and text.endswith(told[-1]):
        text = text[text.find(told[0]) :]  # drop the opening of "let Bo know I am on my way"
    return asked.told([*line, text], _("only a message"), is_theirs=is_theirs)


_TOLD: Final = 0.7
"""Probability of the `say` intent above which a message's opening is stripped.

The opening is the part that addresses passby, such as "let Bo know".
"""


def _supply(asked: _StepSaid) -> StepLine | None:
    """Build the command that answers a neighbour's request by publishing an offer.

    Falls back to a message if the clause does not parse as an offer. Returns None if the clause
    does not name the author of the request.
    """
    said = asked.said
    if asked.one.who not in said.people:
        return None
    deed = max(("lend", "give", "sell", "seats"), key=said.deeds.__getitem__)
    line = _published(deed, said, asked.now, asked.home)
    return StepLine(line, _("offer it to all neighbours"), is_sure=False) if line else _say(asked)


def _accept(asked: _StepSaid) -> StepLine | None:
    one, said = asked.one, asked.said
    if said.is_question or (said.time and said.has(known.NOT_THEN)):
        return None
    is_withheld = any(one in _CANNOT and then in known.HAVING for one, then in pairwise(said.bare))
    if is_withheld and not said.has(("i can't", "i cannot", "we can't", "we cannot")):
        return None  # "Cem cannot have it"
    if (much := asked.other_amount) and asked.other_price is None:
        if not one.amount or much[0] > one.amount or much[1] != _UNITS.get(one.unit):
            return None
        minor = (one.minor or 0) * much[0] // one.amount
        told = _("{amount} for {price}", amount=amount_typed(*much), price=asked.money(minor))
        return asked.told(_price_line(asked, minor), told, is_sure=False)
    if (price := asked.other_price) is not None:
        return _counter(asked) if price else None
    if (said.prices or said.numbers) and not asked.is_their_price and not said.things:
        return None  # the price in the clause belongs to another subject
    return asked.told(
        ["accept", one.id, *asked.with_time],
        _("yes for {price}", price=asked.money(one.minor)) if one.minor else _("yes"),
        is_theirs=asked.is_their_price,
    )


def _decline(asked: _StepSaid) -> StepLine | None:
    said = asked.said
    if asked.other_amount or (said.time and said.has(known.NOT_THEN)):
        return None  # the clause rejects a day or an amount, not the proposal
    if asked.other_price is not None and not asked.said.has(known.SORRY):
        return None
    return asked.told(["cancel", asked.one.id, *asked.with_reason], _("no"))


def _cancel(asked: _StepSaid) -> StepLine | None:
    said = asked.said
    if said.is_question or (said.time and not said.has(known.CALLING_OFF)):
        return None
    return asked.told(["cancel", asked.one.id, "--heard", *asked.with_reason], _("call off"))


def _wanted_day(asked: _StepSaid) -> str | None:
    """Return the time that the clause proposes, in a form that the `later` command accepts.

    Returns None if the clause has no usable time, or only rejects a time.
    """
    said, one = asked.said, asked.one
    times = [*said.labels.get("time", ()), *said.labels.get("old", ())]
    if not said.time or (said.is_denied and len(times) < _TWO and "," not in said.text):
        return None
    found = when(said.time, asked.now) or when(_AFTER_WORK.sub("", said.time), asked.now)
    if found is None or found.doubt:
        return said.time if found else None  # ambiguous: `later` resolves it from the agreed time
    if hour := _BARE_HOUR.fullmatch(said.time):
        return hour[1]  # `later` infers a.m. or p.m. from the agreed time
    if "lasts" in found.fields and not found.fields.keys() & set(_MOMENTS):
        if one.back_ms is None:
            return None
        return from_ms(one.back_ms + found.fields["lasts"] * _HOUR_MS, asked.now.tz).isoformat()[
            :16
        ]
    keys = ("at", "until", "from") if one.back_ms else _MOMENTS
    moment = str(next((found.fields[key] for key in keys if key in found.fields), ""))
    if _is_part_of_day(said.time, found.fields):
        return moment.partition("T")[0]
    return (moment if has_day(said.time) else moment.partition("T")[2] or moment) or None


def _is_part_of_day(time: str, fields: Mapping[str, object]) -> bool:
    """Return whether a time such as "Sunday morning" names a part of a day but no hour.

    The hours that the parser fills in for such a time must not be sent to the other party.
    """
    begins, ends = (str(fields.get(key, "")).partition("T") for key in ("from", "until"))
    return bool(begins[2]) and begins[0] == ends[0] and not re.search(r"\d", time)


_BARE_HOUR: Final = re.compile(r"(?i)(?:at|um|om) (\d|1[0-2])")
_MOMENTS: Final = ("at", "from", "until")
_AFTER_WORK: Final = re.compile(r" (?:after|before|nach|vor) (?:de[rm] )?[^\W\d]+$")
"""Matches a trailing phrase such as "after work", which cannot be converted to a time.

The other party still sees the phrase in the forwarded text.
"""
_TWO: Final = 2


def _is_their_day(asked: _StepSaid, wanted: str) -> bool:
    day_ms = asked.one.day_ms
    theirs = "" if day_ms is None else from_ms(day_ms, asked.now.tz).isoformat()[:16]
    return bool(theirs) and (theirs.startswith(wanted[:16]) or theirs.endswith(f"T{wanted}"))


def _names_their_day(asked: _StepSaid, time: str) -> bool:
    found = when(time, asked.now) if time and asked.one.day_ms else None
    return found is not None and _is_their_day(asked, str(found.fields.get("at")))


def _agree(asked: _StepSaid) -> StepLine | None:
    said, wanted = asked.said, _wanted_day(asked)
    if said.is_denied or said.prices or said.numbers or asked.other_amount:
        return None
    if said.time and not (wanted and _is_their_day(asked, wanted)):
        return None
    day = from_ms(asked.one.day_ms or 0, asked.now.tz).isoformat(" ")[:16]
    return asked.told(["later", asked.one.id], _("yes to {day}", day=day), is_theirs=bool(wanted))


def _later(asked: _StepSaid) -> StepLine | None:
    wanted = _wanted_day(asked)
    if wanted is None or _is_their_day(asked, wanted) or asked.other_amount:
        return None
    # `day` may be unparsed text, such as "Tuesday at 6"
    day = re.sub(r"(?<=\d)T(?=\d)", " ", wanted)
    is_theirs = any(_names_their_day(asked, one) for one in asked.said.labels.get("old", ()))
    is_bare = not asked.said.labels.get("why") and "," not in asked.said.text
    found = when(asked.said.time, asked.now)
    is_bare = is_bare and not (found and _is_part_of_day(asked.said.time, found.fields))
    about = _("ask for another day: {day}", day=day)
    # The `later` command words its own request, so a bare question need not be forwarded.
    told = [] if is_bare and asked.said.is_question else asked.with_time
    return asked.told(["later", asked.one.id, day, *told], about, is_theirs=is_theirs)


def _take(asked: _StepSaid) -> StepLine | None:
    """Build the command that accepts the other party's bid or quote, or return None."""
    one, said = asked.one, asked.said
    if asked.other_price is not None or asked.other_amount or said.is_question or said.is_denied:
        return None
    if said.has(known.TOO_LITTLE):
        return None
    line = _price_line(asked, one.minor) if one.kind == "bid" else ["propose", "--quote", one.id]
    told = _("yes for {price}", price=asked.money(one.minor))
    return asked.told([*line, *asked.with_time], told, is_theirs=asked.is_their_price)


def _price_line(asked: _StepSaid, minor: int | None) -> list[str]:
    one, price = asked.one, f"--price={asked.money(minor)}"
    much = asked.other_amount or (one.amount, _UNITS.get(one.unit, ""))
    amount = [f"--amount={amount_typed(*much)}"] if much[1] and much != (1, "piece") else []
    if one.kind == "quote":
        return ["bid", one.lot, price, *amount]
    return ["quote", one.lot, price, f"--to={one.key[:12]}", *amount]


def _counter(asked: _StepSaid) -> StepLine | None:
    one, minor = asked.one, asked.other_price
    if minor is None and "take" not in one.steps and asked.is_their_price:
        # accepts a bid that was refused earlier
        minor = None if asked.said.is_denied else one.minor
    if not minor or asked.said.labels.get("per"):
        return None
    if (
        not asked.said.things
        and minor != one.minor
        and (minor < (one.minor or 0)) is (one.kind == "bid")
    ):
        return None  # worse for the user than the current price, so it is for another subject
    line = [*_price_line(asked, minor), *asked.with_time]
    said = asked.said  # "never mind the 9 euro" names a price without offering it
    is_off = sum(said.deeds[deed] for deed in ("decline", "cancel", "close")) > _OFF
    is_sure = not is_off or said.has(known.NO | known.TOO_LITTLE | known.SORRY)
    return asked.told(line, asked.money(minor), is_theirs=asked.is_their_price, is_sure=is_sure)


_OFF: Final = 0.4


def _refuse(asked: _StepSaid) -> StepLine | None:
    one, said = asked.one, asked.said
    if asked.other_price is not None or said.time:
        return None
    if one.kind == "quote":
        return _say(asked)  # a quote needs no refusal, because it expires unless accepted
    line = ["cancel", one.id, *asked.with_reason]
    told = _("no to {price}", price=asked.money(one.minor))
    return asked.told(line, told, is_theirs=asked.is_their_price)


def _handed(step: str, about: Callable[[], str]) -> Callable[[_StepSaid], StepLine | None]:
    """Return a command builder for the `handover`, `receive` or `return` action.

    For `handover` and `receive`, an amount that differs from the trade's is passed as `--amount`
    and needs the user's confirmation.
    """

    def make(asked: _StepSaid) -> StepLine | None:
        if asked.said.is_question or (asked.said.is_denied and not asked.other_amount):
            return None
        if _is_ahead(asked):
            return None  # "Cem brings it back tomorrow"
        if (much := asked.other_amount) is None or step == "return":
            return asked.told([step, asked.one.id], about())
        line = [step, asked.one.id, "--amount", amount_typed(*much)]
        return asked.told(line, f"{about()}: {line[-1]}", is_sure=False)

    return make


def _is_ahead(asked: _StepSaid) -> bool:
    """Return whether the first part of the clause names a day after today.

    Weekdays, month names and bare hours do not count, because they may refer to the past.
    """
    time = asked.said.time
    if time not in re.split(r"[,;] | (?:and|und) ", asked.said.text)[0]:
        return False  # "gave Bo the lamp, he pays next week"
    if not time or any(plain(word) in WEEKDAYS or plain(word) in MONTHS for word in time.split()):
        return False
    found, today = when(time, asked.now), asked.now.today().isoformat()
    moments = (str(found.fields.get(key, "")) for key in _MOMENTS) if found else ()
    return any(one[: len(today)] > today for one in moments) and not _HOUR_ONLY.fullmatch(time)


_HOUR_ONLY: Final = re.compile(r"(?i)(?:\w+ )?(?:the )?[\d:.]+ ?(?:[ap]m|uhr|uur|st|nd|rd|th)?")
"""Matches a bare hour or day of the month, which the time parser puts in the future."""


def _got_paid(asked: _StepSaid) -> StepLine | None:
    said = asked.said
    if said.is_question or said.is_denied or said.has(known.TO_COME):
        return None
    price = asked.other_price
    paid = [] if price is None else ["--paid", asked.money(price)]
    told = _("{price} has come", price=asked.money(price or asked.one.minor))
    line = ["receive", "--money", asked.one.id, *paid]
    return asked.told(
        line, told, is_theirs=asked.is_their_price, is_sure=not paid or bool(said.currencies)
    )


def _paid(asked: _StepSaid) -> StepLine | None:
    one, said = asked.one, asked.said
    if said.is_denied:
        return None
    is_part = asked.other_price is not None and not said.is_question
    if not is_part and (
        said.is_question
        or said.has(known.TO_COME)
        or said.bare[0] == "pay"
        or (said.bare[0] == "paid" and not said.bare[2:] and said.people)
    ):
        return asked.told(["pay", one.id], _("how to pay"))
    told = _("I have paid {price}.", price=asked.money(asked.other_price or one.minor))
    says_more = said.labels.get("why") or said.has(known.TO_COME)
    text = told if said.people and not says_more else said.text
    if asked.other_price is not None:  # `receive --money` would record payment in full
        return asked.told(["say", one.id, text], _("only a message"))
    line = ["receive", "--money", one.id, f"--text={text}"]
    return asked.told(line, _("you have paid"), is_theirs=asked.is_their_price)


def _state(asked: _StepSaid) -> StepLine | None:
    line = ["trade", "show", asked.one.id] if asked.one.kind == "trade" else ["quotes"]
    return asked.told(line, _("how it stands")) if asked.said.things else None


def _refund(asked: _StepSaid) -> StepLine:
    said = asked.said
    price = asked.money(said.prices[0]).split() if said.prices else []
    described = (one for one in said.things if " " in one and one not in asked.one.name)
    why = " ".join(said.labels.get("why") or described)  # "for the missing egg"
    line = ["refund", asked.one.id, *price, *([f"--reason={why}"] if why else [])]
    return asked.told(line, _("{price} back", price=" ".join(price)).strip())


def _rate(asked: _StepSaid) -> StepLine | None:
    said = asked.said
    found = slot_values.stars(" ".join(said.labels.get("stars", ()))) or next(
        (
            slot_values.stars(said.bare[at - 1])
            for at, word in enumerate(said.bare)
            if at and word in known.STARS
        ),
        None,
    )
    if found is None:
        return None
    stars = found.fields["stars"]
    told = (*said.labels.get("text", ()), *said.labels.get("why", ()))
    if not told:  # use the unlabelled parts between commas: "thanks Bo, lovely, 5 stars"
        named = [one for label, some in said.labels.items() if label for one in some]
        apart = (one.strip(" .!") for one in said.text.split(",")) if "," in said.text else ()
        told = tuple(one for one in apart if one and not any(name in one for name in named))
    text = ", ".join(one for one in told if plain(one) not in known.THANKS)
    return asked.told(["rate", asked.one.id, str(stars), *filter(None, [text])], "★" * stars)


_LINES: Final[dict[str, Callable[[_StepSaid], StepLine | None]]] = {
    "say": _say,
    "ask": _say,
    "supply": _supply,
    "accept": _accept,
    "decline": _decline,
    "cancel": _cancel,
    "agree": _agree,
    "later": _later,
    "take": _take,
    "counter": _counter,
    "refuse": _refuse,
    "nobody_came": lambda asked: asked.told(
        ["cancel", asked.one.id, "nobody", "came"], _("nobody came")
    ),
    "handover": _handed("handover", lambda: _("handed over")),
    "receive": _handed("receive", lambda: _("it has come")),
    "return": _handed("return", lambda: _("it is back")),
    "code": lambda asked: asked.told(
        ["trade", "show", asked.one.id], _("your four words for the door")
    ),
    "state": _state,
    "got_paid": _got_paid,
    "paid": _paid,
    "refund": _refund,
    "dispute": lambda asked: asked.told(["dispute", asked.one.id, asked.said.text], _("complain")),
    "rate": _rate,
}
