"""API routes that parse a typed sentence into a listing or a command, without publishing anything.

The web UI displays the result next to the input, so the user sees what other people will read.
Values in separate form fields override the sentence, and an invalid field does not prevent the
others from being parsed.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from functools import cache, partial
from typing import TYPE_CHECKING, Annotated, Literal, TypeVar

import msgspec
import trio
from msgspec import Meta

from passby.node.api.common_types import Problem
from passby.node.api.context import RunningApiComponent, RunningNode
from passby.node.api.listing_types import LotJson
from passby.node.api.lots import LotsApi
from passby.node.api.own_listing_index import OwnListingIndex
from passby.node.api.parsing_types import (
    Ambiguity,
    Interpretation,
    ParsedEdit,
    ParsedListing,
    Reading,
)
from passby.node.api.pricing import PricingApi, SuggestPriceBody
from passby.node.feature import route
from passby.node.home.config import Config
from passby.node.home.named_places import OwnPlaces
from passby.node.nlu import _listing_kind
from passby.node.nlu.action_ranking import THINGS_MAX, Situation
from passby.node.nlu.clause_analysis import Clause
from passby.node.nlu.dialogue_context import Subject
from passby.node.nlu.known_names import KnownNames
from passby.node.parsing import _order_size
from passby.node.parsing.ambiguity import AmbiguousInput, LocaleConventions, habits_of
from passby.node.parsing.amounts import AmbiguousMeasure, Measure, TypedAmount, parse_amount
from passby.node.parsing.datetime_grammar import Now
from passby.node.parsing.json_value import Json
from passby.node.parsing.limits import SENTENCE_MAX
from passby.node.parsing.listing_cues import take_verb
from passby.node.parsing.listing_types import ListingChanges, ListingDraft, WindowJson
from passby.node.parsing.lot_fields import terms_json
from passby.node.parsing.offer_edits import NothingLeft, read_change
from passby.node.parsing.offer_sentence import Sentence
from passby.node.parsing.prices import parse_terms
from passby.node.parsing.sentence_to_lot import (
    changed_fields,
    loan_notes,
    lot_facts,
    lot_of_sentence,
    price_of_sentence,
    with_hour,
)
from passby.node.parsing.shelf_life import (
    parse_best_before,
    read_original_price,
    total_original_minor,
)
from passby.node.parsing.times import local_zone, parse_until, parse_window
from passby.node.parsing.typed_text import check_length
from passby.node.parsing.unit_prices import cut_to_length, is_convertible
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    # The sentence parsers take 3 MiB, so they are imported on first use.
    from passby.node.nlu.listing import Listing
    from passby.node.nlu.parser import KnownHere

T = TypeVar("T")
Typed = Annotated[str, Meta(max_length=400)]
"""The text of a form field. Most field parsers enforce a shorter limit with their own error."""


class UnderstandBody(msgspec.Struct, forbid_unknown_fields=True):
    """A description of a listing as the user typed it.

    Attributes:
        words: The description, such as "3 jars of jam, 2 euro each".
        side: Whether the listing is an offer or a request.
        lend: Whether the listing is a loan. By default, this is inferred from `words`.
        measure: The system for units such as quarts. The default is the node's setting.
        amount, price, until, window, place: The amount, price, expiry date, collection period and
            location as free text, from separate form fields. Each overrides `words`.
        best_before, original_price: For an offer, the best-before date and what the goods cost new,
            as free text. Each overrides `words`.
        is_divisible: Whether a weight or volume in `words` is always the quantity. By default, it
            may be a size instead, as in "air fryer, 4 litre".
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
    best_before: Typed = ""
    original_price: Typed = ""
    is_divisible: bool = False


class ParsePreviewApi(RunningApiComponent):
    """Routes that parse free text into a new listing or into changes to an offer."""

    def __init__(
        self,
        running: RunningNode,
        places: OwnPlaces,
        lots: LotsApi,
        *,
        pricing: PricingApi | None = None,
    ) -> None:
        super().__init__(running)
        self._pricing = pricing or PricingApi(running)
        self._places = places
        self._lots = lots

    @route("POST /v1/understand")
    async def lot(self, body: UnderstandBody) -> ParsedListing:
        """Parse a description into a listing that you can send to `POST /v1/lots`.

        Nothing is published. If the text is ambiguous, the response has both interpretations.
        """
        # Looking up a place abroad can take a second, which must not block the event loop.
        response, unpriced = await trio.to_thread.run_sync(self._parse_listing, body)
        if unpriced is not None:
            response["suggestion"] = await self._pricing.suggested(unpriced)
        if (lot := response["lot"]) is None:
            return response
        name = lot["name"]
        category = lot.get("category") or self._lots.category(name)
        return {**response, "known": self._lots.knows(name), "category": category}

    @route("POST /v1/lots/{id}/understand")
    async def news(self, id: str, words: str) -> ParsedEdit:
        """Parse an edit such as "now 40 euro, a week longer" into changes to an offer's fields.

        The offer is not changed. If the text is ambiguous, the response has both interpretations.

        Args:
            id: The listing's id, or a unique prefix of it.
            words: The description of the change.
        """
        return await trio.to_thread.run_sync(self._parse_edit, self._lots.lot(id), words)

    def _parse_listing(self, body: UnderstandBody) -> tuple[ParsedListing, SuggestPriceBody | None]:
        """Return the response, and the goods to price if the offer needs a suggestion."""
        check_length(body.words)
        parser = _InputParser(self._running.config(), self._node.clock(), body.measure)
        words = " ".join(body.words.split())
        try:
            sentence = parser.listing(words, body)
        except (
            AmbiguousInput,
            AmbiguousMeasure,
            _listing_kind.UnclearKindError,
        ) as error:
            empty_result: ParsedListing = {
                "lot": None,
                "every_s": None,
                "notes": [],
                "understood": [],
                "known": None,
                "category": None,
            }
            return {**empty_result, **_ambiguity_json(error, with_hour(words))}, None
        field_errors: dict[str, Problem] = {}

        def parse_field(field: str, parse: Callable[[str], T], default: T) -> T:
            """Parse a form field.

            Returns `default` if the field is empty or invalid, and records any error.
            """
            try:
                return parse(text) if (text := getattr(body, field).strip()) else default
            except UsageError as error:
                field_errors[field] = {"message": error.message, "hint": error.hint}
                return default

        amount = parse_field("amount", parser.amount, sentence.amount)
        lot = self._fields(sentence, amount, body, field_errors)
        lot["price"] = parse_field(
            "price",
            lambda text: parser.terms(text, amount),
            _price_json(body.side, sentence, amount, parser.currency),
        )
        lot["until_ms"] = parse_field("until", parser.until, lot.get("until_ms"))
        lot["window"] = parse_field("window", parser.window, lot.get("window"))
        lot["cell"] = parse_field("place", self._find_cell, lot.get("cell"))
        unpriced = None
        if body.side == "offer":
            best_before_ms = parse_field("best_before", parser.best_before, sentence.best_before_ms)
            lot["best_before_ms"] = best_before_ms
            if best_before_ms and lot["price"] is None and not body.price.strip():
                whole = sentence.original_amount(amount)
                original = parse_field(
                    "original_price", lambda text: parser.original_price(text, whole), None
                )
                if original is None and (said := sentence.original_price):
                    original = total_original_minor(said, whole), said.currency
                minor, currency = original or (None, None)
                unpriced = SuggestPriceBody(
                    lot["name"],
                    best_before_ms,
                    amount.unit,
                    amount.value,
                    minor,
                    currency,
                    whole.value,
                )
        fields = cut_to_length({key: value for key, value in lot.items() if value is not None})
        fields = _order_size.with_minimum(fields)
        response: ParsedListing = {
            "lot": msgspec.convert(fields, ListingDraft),
            "every_s": sentence.every_s if body.side == "offer" else None,
            "notes": [*sentence.notes, *loan_notes(body.side, sentence)],
            "understood": list(sentence.understood),
            "known": None,
            "category": None,
        }
        if field_errors:
            response["faults"] = field_errors
        is_ride = "carry_to" in fields
        if place := (is_ride and sentence.start) or sentence.place:
            response["place"] = place
        if is_ride and sentence.to:
            response["destination"] = sentence.to
        return response, unpriced

    def _fields(
        self,
        sentence: Sentence,
        amount: TypedAmount,
        body: UnderstandBody,
        field_errors: dict[str, Problem],
    ) -> Json:
        """Return the listing without its price, and record an unknown place in `field_errors`."""
        build = partial(lot_of_sentence, body.side, sentence, self._find_cell, amount=amount)
        has_place = bool(body.place.strip())
        try:
            return build(has_place=has_place)
        except UsageError as error:
            if sentence.place is None or has_place:
                raise
            field_errors["place"] = {"message": error.message, "hint": error.hint}
            return build(has_place=True)

    def listing_json(self, listing: Listing) -> Json:
        """Return a parsed listing as `Listing.as_json` does, with the user's named places."""
        return listing.as_json(self._find_cell, self._running.config().currency)

    def _parse_edit(self, lot: LotJson, words: str) -> ParsedEdit:
        parser = _InputParser(self._running.config(), self._node.clock(), None)
        try:
            change = read_change(
                words,
                lot_facts(lot),
                parser.now_ms,
                parser.zone,
                parser.currency,
                parser.measure,
                parser.habits,
            )
        except NothingLeft:
            return {"changes": {}, "every_s": None, "gone": True, "understood": []}
        except (AmbiguousInput, AmbiguousMeasure) as error:
            return {
                "changes": {},
                "every_s": None,
                "gone": False,
                "understood": [],
                **_ambiguity_json(error, words),
            }
        changes = _order_size.with_edited_minimum(lot, changed_fields(change, self._find_cell))
        return {
            "changes": msgspec.convert(changes, ListingChanges),
            "every_s": change.every_s,
            "gone": False,
            "understood": list(change.understood),
        }

    def _find_cell(self, text: str) -> str:
        return self._places.find(text).cell


def _price_json(side: str, sentence: Sentence, amount: TypedAmount, currency: str) -> Json | None:
    """Return the sentence's price. It is for all, if the form has an amount in another unit."""
    price = sentence.price
    if price and isinstance(price.per, TypedAmount) and not is_convertible(price.per, amount.unit):
        sentence = sentence._replace(price=price._replace(per="all"))
    return price_of_sentence(side, sentence, amount, currency)


class _InputParser:
    """Parses user input with the node's currency, language conventions, time zone and clock."""

    def __init__(self, config: Config, now_ms: int, measure: Measure | None) -> None:
        self.currency = config.currency
        self.now_ms = now_ms
        self.zone = local_zone()
        self.habits: LocaleConventions = habits_of(config.language, config.currency)
        self.measure: Measure | None = measure or _configured_measure(config)

    def listing(self, words: str, body: UnderstandBody) -> Sentence:
        from passby.node.nlu.listing import read_listing
        from passby.node.nlu.parser import KnownHere

        known = KnownHere(self.currency, self.habits, measure=self.measure)
        text, verb = take_verb(words)
        command = verb if verb and (verb == "request") is (body.side == "request") else body.side
        is_dated = bool(body.best_before.strip())
        if body.lend is not None and command != "request":  # the form's choice overrules a verb
            command = "give" if command == "give" and not body.lend else "offer"
        is_sale = command == "offer" and _listing_kind.is_sale_verb(words)
        return read_listing(
            text,
            command,
            self._now(),
            known,
            lend=body.lend,
            is_dated=is_dated,
            is_sale=is_sale,
            is_divisible=body.is_divisible,
        ).sentence

    def best_before(self, text: str) -> int:
        if (at_ms := parse_best_before(text, self._now())) <= self.now_ms:
            raise UsageError(_("The best-before date has passed."))
        return at_ms

    def original_price(self, text: str, amount: TypedAmount) -> tuple[int, str] | None:
        return read_original_price(text, amount, self.currency, self.measure)

    def _now(self) -> Now:
        return Now(self.now_ms, self.zone, self.habits.month_first)

    def amount(self, text: str) -> TypedAmount:
        return parse_amount(text, self.measure)

    def terms(self, text: str, amount: TypedAmount) -> Json:
        price = parse_terms(text, amount, self.now_ms, self.zone, self.currency, self.measure)
        return terms_json(price)

    def until(self, text: str) -> int:
        return parse_until(text, self.now_ms, self.zone, month_first=self.habits.month_first)

    def window(self, text: str) -> WindowJson:
        window = parse_window(text, self.now_ms, self.zone, month_first=self.habits.month_first)
        return {"from_ms": window.from_ms, "until_ms": window.until_ms}


def _configured_measure(config: Config) -> Measure | None:
    return "us" if config.measure == "us" else "imperial" if config.measure else None


def _ambiguity_json(
    error: AmbiguousInput | AmbiguousMeasure | _listing_kind.UnclearKindError,
    words: str,
) -> Ambiguity:
    """Return a clarifying question for ambiguous input, with values that select each meaning."""
    readings: list[Interpretation]
    if isinstance(error, AmbiguousMeasure):
        readings = [
            {"says": f"{size} ml", "words": words, "measure": measure}
            for measure, size in error.sizes.items()
        ]
    elif isinstance(error, _listing_kind.UnclearKindError):
        readings = [{"says": says, "words": text, "measure": None} for says, text in error.readings]
    else:
        readings = [
            {"says": reading, "words": error.answered(words, reading), "measure": None}
            for reading in error.readings
        ]
    return {"question": error.message, "readings": readings}


class SentenceApi(RunningApiComponent):
    """The route that parses a sentence into a command, for the CLI, the web UI and other programs.

    The route changes nothing. The caller runs the returned command `line` or publishes the returned
    `lot`.

    Args:
        names: returns the names of known people and the names of the user's listings.
        understood: parses the description of an offer or request into a listing.
        has_borrowed: returns whether the user has a borrowed item, which must not be sold by
            mistake.
        subjects: returns the listings, trades and conversations that a sentence can refer to.
        own_index: the user's listings. If given, `names` and `subjects` should leave them out.
        search: returns the listings that a name may refer to and that `subjects` lacks. It is used
            only with `own_index`.
    """

    def __init__(
        self,
        running: RunningNode,
        names: Callable[[], tuple[Iterable[str], Iterable[str]]],
        understood: ParsePreviewApi,
        has_borrowed: Callable[[], bool],
        subjects: Callable[[], list[Subject] | Awaitable[list[Subject]]] = list,
        *,
        own_index: OwnListingIndex | None = None,
        search: Callable[[str], Awaitable[list[Subject]]] | None = None,
    ) -> None:
        super().__init__(running)
        self._names = names
        self._preview_api = understood
        self._has_borrowed = has_borrowed
        self._subjects = subjects
        self._own_index = own_index
        self._search = search

    @route("POST /v1/read")
    async def read(
        self,
        words: Annotated[str, Meta(min_length=1, max_length=4 * SENTENCE_MAX, pattern=r"\S")],
        commands: Annotated[tuple[str, ...], Meta(max_length=400)] = (),
        *,
        steps: bool = False,
    ) -> Reading:
        """Parse a sentence into an intent and a command line, or return a clarifying question.

        Args:
            words: the sentence as the user typed it.
            commands: the caller's command names. At the start of `words`, these count as commands
                and not as part of the sentence.
            steps: also work out which trades, bids, quotes, threads and listings (anyone's) the
                sentence refers to, and return the resulting actions.
        """
        from passby.node.nlu.clause_splitting import steps_in
        from passby.node.nlu.dispatch import meant
        from passby.node.nlu.interpretation_choice import beside
        from passby.node.nlu.parser import KnownHere
        from passby.node.nlu.resolved_action import as_json

        config, (people, lot_names) = self._running.config(), self._names()
        habits = habits_of(config.language, config.currency)
        measure = _configured_measure(config)
        if self._own_index is not None:
            await self._own_index.refresh()
        things = KnownNames(lot_names) if self._own_index is None else self._own_index.names
        context = KnownHere(config.currency, habits, frozenset(people), things, measure)
        now = Now(self._node.clock(), local_zone(), habits.month_first)
        parsed = await trio.to_thread.run_sync(
            meant, words.split(), frozenset(commands), now, context
        )
        response = await trio.to_thread.run_sync(as_json, parsed, self._preview_api.listing_json)
        if steps:
            situation = await self._situation(now, context)
            parts = await trio.to_thread.run_sync(steps_in, " ".join(words.split()), situation)
            response["steps"] = [part.as_json() for part in beside(parsed, parts, commands)]
            response["besides"] = [phrase for part in parts for phrase in part.said.besides]
        if "lot" in response:
            response["has_borrowed"] = self._has_borrowed()
        # The parser names its slots at run time, so validate them here.
        return msgspec.convert(response, Reading)

    async def _situation(self, now: Now, context: KnownHere) -> Situation:
        """Return the context of a sentence, for use in a worker thread."""
        found = self._subjects()
        subjects = found if isinstance(found, list) else await found
        situation = Situation(subjects, self._node.market.meanings.same, now, context)
        if self._own_index is None:
            return situation
        await self._own_index.refresh_meanings()
        for_clause = self._own_index.for_clause

        @cache
        def search(name: str) -> list[Subject]:
            return [] if self._search is None else trio.from_thread.run(self._search, name)

        def listings(clause: Clause) -> list[Subject]:
            others = (lot for name in clause.things[:THINGS_MAX] for lot in search(name))
            return [*trio.from_thread.run_sync(for_clause, clause), *dict.fromkeys(others)]

        return situation._replace(own_listings=listings)
