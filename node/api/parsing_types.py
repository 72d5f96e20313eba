"""The JSON types of the routes that interpret typed text."""

from typing import Literal, NotRequired, Required, TypedDict

from passby.node.api.common_types import Problem
from passby.node.market.expiry_price_text import SuggestedPrice
from passby.node.parsing.listing_types import ListingChanges, ListingDraft, SideName


class Interpretation(TypedDict):
    """One meaning of an ambiguous text.

    Attributes:
        says: A description of this meaning.
        words, measure: The values with which to repeat the request to choose it. `measure` is null
            unless the ambiguity is between US and imperial units.
    """

    says: str
    words: str
    measure: Literal["us", "imperial"] | None


class Ambiguity(TypedDict, total=False):
    """The fields that a response has if the text is ambiguous.

    Attributes:
        question: The question to ask the user, if the text is ambiguous.
        readings: The possible meanings, if the text is ambiguous.
    """

    question: str
    readings: list[Interpretation]


class ParsedListing(Ambiguity):
    """A listing that was parsed from a description.

    Attributes:
        lot: The listing, or null if the text is ambiguous.
        every_s: The repeat interval, if the text describes a recurring offer.
        notes: Remarks for the user on how the text was interpreted.
        understood: Short phrases for the user that summarise what was understood.
        known: True if the listing's name is a product that the node knows, such as "ladder".
        category: The category under which the listing would be published.
        suggestion: Present for an offer with a best-before date and no price. Show it to the user
            before you copy its `price` into `lot`.
        faults: The separate form fields that could not be parsed, by field name.
        place, destination: The location, and the destination of a ride, as the text names them.
    """

    lot: ListingDraft | None
    every_s: int | None
    notes: list[str]
    understood: list[str]
    known: bool | None
    category: str | None
    suggestion: NotRequired[SuggestedPrice]
    faults: NotRequired[dict[str, Problem]]
    place: NotRequired[str]
    destination: NotRequired[str]


class ParsedEdit(Ambiguity):
    """The changes to an offer that were parsed from a description.

    Attributes:
        changes: The fields to change. Send them to `POST /v1/lots/{id}/edit`.
        every_s: The repeat interval, if the text makes the offer recurring. Send it to
            `POST /v1/lots/{id}/repeat`.
        gone: True if the text says that none of the goods are left.
        understood: Short phrases for the user that summarise what was understood.
    """

    changes: ListingChanges
    every_s: int | None
    gone: bool
    understood: list[str]


class SentenceListing(TypedDict, total=False):
    """A listing that a sentence publishes.

    Attributes:
        lot: The listing, if the sentence publishes one. The CLI publishes exactly this.
        every_s: The repeat interval of that listing.
        notes: Remarks for the user on how the listing was interpreted.
        understood: Short phrases for the user that summarise the listing.
    """

    lot: ListingDraft
    every_s: int | None
    notes: list[str]
    understood: list[str]


class StepChoice(TypedDict):
    """One interpretation of a clause.

    Attributes:
        line: The arguments of the `passby` command. Empty if the clause is not about any of your
            open listings or trades: parse it again as a separate sentence.
        about: A description of the command, for asking the user to choose.
    """

    line: list[str]
    about: str


class SentenceStep(TypedDict):
    """One action in a sentence.

    Attributes:
        words: The clause that describes the action.
        sure: True if the node is confident of its interpretation.
        choices: The possible interpretations, best first.
    """

    words: str
    sure: bool
    choices: list[StepChoice]


_KeywordSlots = TypedDict("_KeywordSlots", {"for": str, "from": str}, total=False)


class Reading(SentenceListing, _KeywordSlots, total=False):
    """The meaning of a sentence. If it is unclear, `question` replaces the intent and its values.

    Attributes:
        question: The question to ask the user.
        about: The words that `question` is about.
        left_over: True if those words were not understood, false if they have two meanings.
        hint: How to answer the question, for example the option to use.
        readings: If the kind of listing is uncertain, the possible kinds.
        do: The intent. For offering: `sell`, `give`, `lend`, `swap`, `seats`. For searching:
            `request`, `borrow`, `ride`, `find`, `wish`. For buying: `buy`, `bid`, `ask`, `quote`.
            For a listing: `edit`, `pause`, `resume`, `repeat`, `close`, `answer`. For a trade:
            `accept`, `decline`, `later`, `cancel`, `say`, `remind`, `nobody_came`, `handover`,
            `receive`, `return`, `dispute`, `rate`, `paid`, `got_paid`, `refund`. Others: `rule`,
            `block`, `totals`, `owed`, `status`.
        words: The source text of each parsed field, by field name.
        unused: Filler words that were ignored, such as "please".
        thing, who: The goods and the person that the sentence refers to.
        name: The new name, if the sentence renames a listing.
        text: Free text in the sentence, such as a message to send.
        place: The destination of a car journey.
        for, for_amount, for_unit: For a swap, the goods wanted in exchange.
        stars: The number of stars of a rating.
        then: For an automation rule, the action that it performs.
        amount, unit: The quantity. `unit` is `g`, `ml`, `m`, `hour` or `day`, or absent for pieces.
        amount_by: A change in a listing's amount, as in "three more".
        at_most: A limit on the amount per buyer, or per interval if `every` is present.
        price, currency: The price in cents. For a search, the most that the user will pay.
        per, per_unit: The quantity that `price` pays for. `per` is `all` or absent for everything.
        price_by, percent: A price change, in cents or in per cent.
        deposit: The deposit that the sentence asks for.
        at, from, until: A point in time, a start and an end, as local times such as
            `2026-12-25T18:30`. A date alone includes that whole day.
        best_before: The best-before date of an offer.
        lasts: A duration in hours.
        every: A repeat interval in days.
        is_ad: True if the sentence has no verb, like a classified advertisement.
        line: The arguments of the `passby` command that does what the sentence asks for.
        sure: False if the user should confirm `line` first, for example as it cannot be undone.
        step: A second command that the sentence may mean, if `sure` is false.
        more: If the sentence lists several offers, those after the first.
        has_borrowed: Present with `lot`: true if you are the borrower in an open loan.
        steps: If you asked for `steps`, the separate actions in the sentence. If the list is empty,
            use the other fields, which ignore your open listings and trades.
        besides: If you asked for `steps`, the phrases that only explain, such as "because I am
            moving", and are in no command.
    """

    question: str
    about: list[str]
    left_over: bool
    hint: str
    readings: list[Interpretation]
    do: str
    words: dict[str, str]
    unused: list[str]
    thing: str
    who: str
    name: str
    text: str
    place: str
    for_amount: int | float
    for_unit: str
    stars: int
    then: str
    amount: int | float
    unit: str
    amount_by: int | float
    at_most: int | float
    price: int | float
    currency: str
    per: int | float | str
    per_unit: str
    price_by: int | float
    percent: int | float
    deposit: int | float
    at: str
    until: str
    best_before: str
    lasts: int | float
    every: int | float
    is_ad: bool
    line: list[str]
    sure: bool
    step: list[str]
    more: list[SentenceListing]
    has_borrowed: bool
    steps: list[SentenceStep]
    besides: list[str]


class NameMatch(TypedDict):
    """A listing, trade, person or other object that a typed name may refer to.

    Attributes:
        id, kind, name: The object's id, type and name.
        who: The name of the other person in the listing or trade, or an empty string.
        detail: A short description, such as the amount and price.
        gives: True if you give the goods to the other person.
    """

    id: str
    kind: str
    name: str
    who: str
    detail: str
    gives: bool


class NameMatches(TypedDict):
    """The objects that a typed name may refer to.

    Attributes:
        found: The candidates. There is at least one.
        question: The question to ask the user, or null if there is one certain match.
        now: True if the intended action is possible for the candidates right now.
        rest: The words after the name. Present only if you gave `name_max`.
    """

    found: list[NameMatch]
    question: str | None
    now: bool
    rest: NotRequired[str]


class Choices(TypedDict):
    """Candidates from which the user has to choose: `NameMatches`, or a client's own list."""

    found: list[NameMatch]
    question: str | None


class UnderstandFields(TypedDict, total=False):
    """The body of `POST /v1/understand` as a client builds it. See `UnderstandBody`."""

    words: Required[str]
    side: SideName
    lend: bool | None
    measure: str | None
    amount: str
    price: str
    until: str
    window: str
    place: str
    best_before: str
    original_price: str
    is_divisible: bool


class SuggestPriceFields(TypedDict, total=False):
    """The body of `POST /v1/suggest-price` as a client builds it. See `SuggestPriceBody`."""

    name: Required[str]
    best_before_ms: Required[int]
    unit: str
    amount: int
    original_minor: int | None
    currency: str | None
    original_amount: int | None
