"""API routes that parse a typed sentence into a listing or a command, without publishing anything.

The web UI displays the result next to the input, so the user sees what other people will read.
Values in separate form fields override the sentence, and an invalid field does not prevent the
others from being parsed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Annotated, Any, Final, Literal, TypeVar

import msgspec
import trio
from msgspec import Meta

from passby.geo.limits import ANY_PRICE_MINOR
from passby.node.api.context import RunningApiComponent, RunningNode
from passby.node.api.lots import LotsApi
from passby.node.feature import route
from passby.node.home.config import Config
from passby.node.home.named_places import OwnPlaces
from passby.node.nlu.action_ranking import Situation
from passby.node.nlu.canonical_sentence import CARRIED, offer_text
from passby.node.nlu.context_free_choice import beside
from passby.node.nlu.dialogue_context import Subject
from passby.node.nlu.dispatch import as_json, meant
from passby.node.nlu.multi_action import steps_in
from passby.node.nlu.parse_result import Question
from passby.node.nlu.parser import KnownHere, read
from passby.node.parsing.am_pm import with_clear_hour
from passby.node.parsing.ambiguity import Habits, TwoReadings, habits_of
from passby.node.parsing.amounts import AmbiguousMeasure, Measure, TypedAmount, parse_amount
from passby.node.parsing.datetime_grammar import Now
from passby.node.parsing.json_value import Json
from passby.node.parsing.limits import SENTENCE_MAX
from passby.node.parsing.lot_fields import terms_json
from passby.node.parsing.offer_edits import NothingLeft, read_change
from passby.node.parsing.offer_sentence import Sentence, read_sentence
from passby.node.parsing.prices import parse_terms
from passby.node.parsing.sentence_to_lot import (
    LENT_FOR_S,
    changed_fields,
    loan_notes,
    lot_facts,
    name_for_all,
    said_besides,
    with_hour,
)
from passby.node.parsing.times import local_zone, parse_until, parse_window
from passby.protocol.errors import UsageError

T = TypeVar("T")
Typed = Annotated[str, Meta(max_length=400)]
"""The text of a form field. Most field parsers enforce a shorter limit with their own error."""


class UnderstandBody(msgspec.Struct, forbid_unknown_fields=True):
    """Request body of `POST /v1/understand`: a description of a listing as the user typed it.

    Attributes:
        words: the sentence.
        side: whether the listing is an offer or a request.
        lend: whether the listing is a loan, or None to infer that from the sentence.
        measure: US or imperial, for units such as quarts. Defaults to the node's setting.
        amount, price, until, window, place: the text of separate form fields. Each overrides the
        sentence.
    """

    words: str
    side: Literal["offer", "request"] = "offer"
    lend: bool | None = None
    measure: Measure | None = None
    amount: Typed = ""
    price: Typed = ""
    until: Typed = ""
    window: Typed = ""
    place: Typed = ""


class ParsePreviewApi(RunningApiComponent):
    """Routes that parse free text into a new listing or into changes to an offer."""

    def __init__(self, running: RunningNode, places: OwnPlaces, lots: LotsApi) -> None:
        super().__init__(running)
        self._places = places
        self._lots = lots

    @route("POST /v1/understand")
    async def lot(self, body: UnderstandBody) -> Json:
        """Parse a description into a listing, or return both interpretations if it is ambiguous."""
        # Looking up a place abroad can take a second, which must not block the event loop.
        answer = await trio.to_thread.run_sync(self._lot, body)
        if (lot := answer["lot"]) is None:
            return {**answer, "known": None, "category": None}
        name = lot["name"]
        category = lot.get("category") or self._lots.category(name)
        return {**answer, "known": self._lots.knows(name), "category": category}

    @route("POST /v1/lots/{id}/understand")
    async def news(self, id: str, words: str) -> Json:
        """Parse an edit such as "now 40 euro, a week longer" into changes to an offer's fields.

        Returns both interpretations if the text is ambiguous. The offer itself is not changed.
        """
        return await trio.to_thread.run_sync(self._news, self._lots.lot(id), words)

    def _lot(self, body: UnderstandBody) -> Json:
        reader = _HomeReader(self._running.config(), self._node.clock(), body.measure)
        words = with_hour(" ".join(body.words.split()))
        try:
            said = reader.sentence(reader.clear(with_clear_hour(words), body.side), lend=body.lend)
        except (TwoReadings, AmbiguousMeasure) as error:
            unread: Json = {"lot": None, "every_s": None, "notes": [], "understood": []}
            return unread | _asked(error, words)
        faults: dict[str, Json] = {}

        def filled_in(field: str, how: Callable[[str], T], otherwise: T) -> T:
            """Parse a form field.

            Returns `otherwise` if it is empty or invalid, and records any error.
            """
            try:
                return how(typed) if (typed := getattr(body, field).strip()) else otherwise
            except UsageError as error:
                faults[field] = {"message": error.message, "hint": error.hint}
                return otherwise

        amount = filled_in("amount", reader.amount, said.amount)
        lot: dict[str, Any] = {
            "side": body.side,
            "name": name_for_all(said, amount),
            "unit": amount.unit.value,
            "amount": amount.value,
            "price": filled_in(
                "price",
                lambda text: reader.terms(text, amount),
                self._terms(said, amount, reader.currency, body),
            ),
            **self._besides(said, body, faults),
        }
        if body.side == "offer" and (body.lend or said.is_lent):
            lot["lent_s"] = lot["lent_s"] or LENT_FOR_S
        lot["until_ms"] = filled_in("until", reader.until, lot["until_ms"])
        lot["window"] = filled_in("window", reader.window, lot.get("window"))
        lot["cell"] = filled_in("place", self._cell, lot.get("cell"))
        return {
            "lot": {key: value for key, value in lot.items() if value is not None},
            "every_s": said.every_s if body.side == "offer" else None,
            "notes": [*said.notes, *loan_notes(body.side, said)],
            "understood": list(said.understood),
            **({"faults": faults} if faults else {}),
        }

    def _besides(self, said: Sentence, body: UnderstandBody, faults: dict[str, Json]) -> Json:
        """Return the listing fields for the times, places and limits in a sentence.

        An unknown place is recorded in `faults` instead of raising an error.
        """
        has_place = bool(body.place.strip())
        try:
            return said_besides(body.side, said, self._cell, has_place=has_place)
        except UsageError as error:
            if said.place is None or has_place:
                raise
            faults["place"] = {"message": error.message, "hint": error.hint}
            return said_besides(body.side, said, self._cell, has_place=True)

    def _terms(
        self, said: Sentence, amount: TypedAmount, currency: str, body: UnderstandBody
    ) -> Json | None:
        """Return the price in a sentence as JSON, or the default price if the sentence has none.

        The default is no limit for a request, free for a loan, and None for any other offer.
        """
        if said.price is not None:
            per = said.price.per
            if isinstance(per, TypedAmount) and per.unit is not amount.unit:
                return terms_json(said.price._replace(per="all").price(amount))
            return terms_json(said.price.price(amount))
        if body.side == "request":
            return {"minor": ANY_PRICE_MINOR, "per_amount": amount.value, "currency": currency}
        if said.is_lent or body.lend:
            return {"minor": 0, "per_amount": amount.value, "currency": currency}
        return None

    def _news(self, lot: Json, words: str) -> Json:
        reader = _HomeReader(self._running.config(), self._node.clock(), None)
        try:
            said = read_change(
                words,
                lot_facts(lot),
                reader.now_ms,
                reader.zone,
                reader.currency,
                reader.measure,
                reader.habits,
            )
        except NothingLeft:
            return {"changes": {}, "every_s": None, "gone": True, "understood": []}
        except (TwoReadings, AmbiguousMeasure) as error:
            unread: Json = {"changes": {}, "every_s": None, "gone": False, "understood": []}
            return unread | _asked(error, words)
        return {
            "changes": changed_fields(said, self._cell),
            "every_s": said.every_s,
            "gone": False,
            "understood": list(said.understood),
        }

    def _cell(self, text: str) -> str:
        return self._places.find(text).cell


class _HomeReader:
    """Parses user input with the node's currency, language conventions, time zone and current time."""

    def __init__(self, config: Config, now_ms: int, measure: Measure | None) -> None:
        self.currency = config.currency
        self.now_ms = now_ms
        self.zone = local_zone()
        self.habits: Habits = habits_of(config.language, config.currency)
        self.measure: Measure | None = measure or _measure(config)

    def clear(self, words: str, side: str) -> str:
        """Rewrite a free-form sentence as an unambiguous listing description.

        Returns `words` unchanged if the sentence is unclear, does not fit `side`, or would lose
        information.
        """
        if '"' in words:
            return words  # keep quoted names as typed
        known = KnownHere(self.currency, self.habits)
        found = read(words, Now(self.now_ms, self.zone, self.habits.month_first), known)
        if (
            isinstance(found, Question)
            or found.because
            or found.is_ad
            or found.values.keys() - CARRIED
        ):
            return words
        return offer_text(found) if found.do in _SAID_OF[side] else words

    def sentence(self, words: str, *, lend: bool | None) -> Sentence:
        return read_sentence(
            words, self.now_ms, self.zone, self.currency, self.measure, self.habits, lend=lend
        )

    def amount(self, text: str) -> TypedAmount:
        return parse_amount(text, self.measure)

    def terms(self, text: str, amount: TypedAmount) -> Json:
        price = parse_terms(text, amount, self.now_ms, self.zone, self.currency, self.measure)
        return terms_json(price)

    def until(self, text: str) -> int:
        return parse_until(text, self.now_ms, self.zone, month_first=self.habits.month_first)

    def window(self, text: str) -> Json:
        found = parse_window(text, self.now_ms, self.zone, month_first=self.habits.month_first)
        return {"from_ms": found.from_ms, "until_ms": found.until_ms}


_SAID_OF: Final = {
    "offer": frozenset({"sell", "give", "lend"}),
    "request": frozenset({"request", "borrow", "ride"}),
}
"""The parser's intents that describe an offer, and those that describe a request."""


def _measure(config: Config) -> Measure | None:
    return "us" if config.measure == "us" else "imperial" if config.measure else None


def _asked(error: TwoReadings | AmbiguousMeasure, words: str) -> Json:
    """Return a clarifying question for ambiguous input, with the values that select each meaning."""
    readings: list[Json]
    if isinstance(error, AmbiguousMeasure):
        readings = [
            {"says": f"{size} ml", "words": words, "measure": measure}
            for measure, size in error.sizes.items()
        ]
    else:
        readings = [
            {"says": one, "words": error.answered(words, one), "measure": None}
            for one in error.readings
        ]
    return {"question": error.message, "readings": readings}


_PUBLISHING: Final = frozenset({"offer", "give", "lend", "request"})
"""CLI commands that publish a listing described by a sentence."""


class ReadingApi(RunningApiComponent):
    """The route that parses a sentence into a command, for the CLI, the web UI and other programs.

    The route changes nothing. The caller runs the returned command `line` or publishes the returned
    `lot`.

    Args:
        names: returns the names of known people and the names of the user's listings.
        understood: parses the description of an offer or request into a listing.
        has_borrowed: returns whether the user has a borrowed item, which must not be sold by
            mistake.
        subjects: returns the listings, trades and conversations that a sentence can refer to.
    """

    def __init__(
        self,
        running: RunningNode,
        names: Callable[[], tuple[Iterable[str], Iterable[str]]],
        understood: ParsePreviewApi,
        has_borrowed: Callable[[], bool],
        subjects: Callable[[], list[Subject]] = list,
    ) -> None:
        super().__init__(running)
        self._names = names
        self._understood = understood
        self._has_borrowed = has_borrowed
        self._subjects = subjects

    @route("POST /v1/read")
    async def read(
        self,
        words: Annotated[str, Meta(min_length=1, max_length=4 * SENTENCE_MAX)],
        commands: Annotated[tuple[str, ...], Meta(max_length=400)] = (),
        *,
        steps: bool = False,
    ) -> Json:
        """Parse a sentence into an intent and a command line, or return a clarifying question.

        Args:
            words: the sentence as the user typed it.
            commands: the caller's command names. At the start of `words`, these count as commands
                and not as part of the sentence.
            steps: also interpret the sentence against open listings and trades, and return the
                resulting actions.
        """
        config, (people, things) = self._running.config(), self._names()
        habits = habits_of(config.language, config.currency)
        known = KnownHere(config.currency, habits, frozenset(people), frozenset(things))
        now = Now(self._node.clock(), local_zone(), habits.month_first)
        found = await trio.to_thread.run_sync(meant, words.split(), frozenset(commands), now, known)
        answer = as_json(found)
        if steps:
            around = Situation(self._subjects(), self._node.market.meanings.same, now, known)
            parts = await trio.to_thread.run_sync(steps_in, " ".join(words.split()), around)
            answer["steps"] = [part.as_json() for part in beside(found, parts, commands)]
            answer["besides"] = [one for part in parts for one in part.said.besides]
        if found.reading is None or not found.line or found.line[0] not in _PUBLISHING:
            return answer
        command = found.line[0]
        if "--text" in found.line:
            return answer  # a preview from the sentence alone would omit this text
        text = offer_text(found.reading)
        side: Literal["offer", "request"] = "request" if command == "request" else "offer"
        lot = await self._understood.lot(
            UnderstandBody(text, side, lend=True if command == "lend" else None)
        )
        made = {key: lot[key] for key in ("lot", "every_s", "notes", "understood")}
        return answer | made | {"has_borrowed": self._has_borrowed()}
