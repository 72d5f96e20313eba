"""A listing has the values that its description states, or the user is asked."""

from __future__ import annotations

import json
from collections import Counter
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.node.nlu.test_parser import EXAMPLES, NOW

from passby.node.nlu.dispatch import meant
from passby.node.nlu.listing import Listing, read_listing
from passby.node.nlu.parser import KnownHere
from passby.node.parsing.ambiguity import AmbiguousInput, habits_of
from passby.node.parsing.leftovers import LeftoverError
from passby.node.parsing.listing_cues import take_verb
from passby.protocol.errors import UsageError

ADS = json.loads(Path(__file__).with_name("ads.json").read_text("utf-8"))
"""Model-labelled classified ads, with the fields that `passby dev read` reports."""


def listing(text: str, currency: str = "EUR") -> Listing:
    rest, command = take_verb(text)
    known = KnownHere(
        currency,
        habits_of("en-IN" if currency == "INR" else "en", currency),
        people=("Jonas",),
        measure="us",
    )
    return read_listing(rest, command or "offer", NOW, known)


@pytest.mark.parametrize(
    ("text", "summary", "description"),
    [
        ("sell my old bike, hardly used, 40 euro", "old bike | 1 pc | 40.00 EUR", "hardly used"),
        ("sell Dr Martens size 42 65 ono", "Dr Martens size 42 | 1 pc | 65.00 EUR", "ono"),
        ("sell Pixel 7a, asking 140", "Pixel 7a | 1 pc | 140.00 EUR", ""),
        ("sell iPhone 13 midnight, 290 euro", "iPhone 13 midnight | 1 pc | 290.00 EUR", ""),
        ("sell Sunday Times magazines 1 euro", "Sunday Times magazines | 1 pc | 1.00 EUR", ""),
        ("sell snowboard 158 CHF 180", "snowboard 158 | 1 pc | 180.00 CHF", ""),
        ("sell TV, 4K, 250 euro", "TV | 1 pc | 250.00 EUR", "4K"),
        ("sell sofa for 1.5k", "sofa | 1 pc | 1500.00 EUR", ""),
        ("sell a stool for a fiver", "stool | 1 pc | 5.00 EUR", ""),
        ("sell cot, was 120 new, now 35", "cot | 1 pc | 35.00 EUR", "was 120 new"),
        ("sell lamp, was 80 euro", "lamp | 1 pc", "was 80 euro"),
        ("give jam best before 15 March", "jam | 1 pc | free | best before 2027-03-15", ""),
        ("sell buns 1,20 das Stück, 24 da", "buns | 24 pc | 1.20 EUR each, 28.80 EUR in total", ""),
        ("sell 2 kg 500 g of flour for 3 euro", "flour | 2.5 kg | 3.00 EUR in total", ""),
        ("sell cot 9€, from 4 January", "cot | 1 pc | 9.00 EUR | Mon 2027-01-04 - 2027-01-18", ""),
        ("sell sofa 50 euro not before friday", "sofa | 1 pc | 50.00 EUR", "not before friday"),
        ("sell firewood 6 euro a bag, 20 bags, weekends only",
         "firewood | 20 bags | 6.00 EUR each, 120.00 EUR in total", "weekends only"),
        ("request 250 g butter in the next hour", "butter | 250 g", "in the next hour"),
        ("offer chair. Cost £400 new so it's free", "chair | 1 pc | free",
         "Cost £400 new so it's free"),
        ("sell car, £1,250", "car | 1 pc | 1250.00 GBP", ""),
        ("sell honey, £6 per 340g jar", "honey | 1 jar | 6.00 GBP", "£6 per 340g jar"),
        ("sell iPad 7th gen, £90", "iPad 7th gen | 1 pc | 90.00 GBP", ""),
        ("sell hutch, 4ft, my son is 9 now, £8", "hutch | 1 pc | 8.00 GBP", "4ft. my son is 9 now"),
        ("donne canapé 2 places", "canapé 2 places | 1 pc | free", ""),
        ("presto escalera gratis", "escalera | 1 pc | free | lent", ""),
        ("lend drill free, 30 deposit", "drill | 1 pc | free | lent | Deposit: 30.00 EUR", ""),
        ("request DOT 4 brake fluid", "DOT 4 brake fluid | 1 pc", ""),
        ("request WTB desk 30-50 euro", "desk | 1 pc | 50.00 EUR", ""),
        ("sell bike for one hundred and twenty euro", "bike | 1 pc | 120.00 EUR", ""),
        ("sell car for 1 200 euro", "car | 1 pc | 1200.00 EUR", ""),
        ("sell 3 pairs of socks 2 euro a pair",
         "pairs of socks | 3 pc | 2.00 EUR each, 6.00 EUR in total", ""),
        ("sell 6 socks 2 euro a pair", "socks | 6 pc | 2.00 EUR per 2 pc, 6.00 EUR in total", ""),
        ("sell hands free kit 10 euro", "hands free kit | 1 pc | 10.00 EUR", ""),
        ("sell Air Max 50 euro", "Air Max | 1 pc | 50.00 EUR", ""),
        ("sell Ticket to Ride 20 euro", "Ticket to Ride | 1 pc | 20.00 EUR", ""),
        ("sell train ticket 15 March 40 euro",
         "train ticket | 1 pc | 40.00 EUR | Mon 2027-03-15", ""),
        ("request a bike not more than 100 euro", "bike | 1 pc | 100.00 EUR", ""),
        ("give away sofa worth 200 euro", "sofa | 1 pc | free", "worth 200 euro"),
        ("sell 20 gallon fish tank for 40 euro", "20 gallon fish tank | 1 pc | 40.00 EUR", ""),
        ("sell camper van 5000 euro", "camper van | 1 pc | 5000.00 EUR", ""),
        ("sell table with 4 chairs 50 euro", "table with 4 chairs | 1 pc | 50.00 EUR", ""),
        ("give 4 pallets behind the shop", "pallets behind the shop | 4 pallets | free", ""),
        ('give "blue lamp"', "blue lamp | 1 pc | free", ""),
        ('give "7″ Up for 2 euro"', "7″ Up for 2 euro | 1 pc | free", ""),
        ("give 3 drawer cabinet", "3 drawer cabinet | 1 pc | free", ""),
        ("give 3 Liter Milch", "Milch | 3 l | free", ""),
        ("give 5 liter melk", "melk | 5 l | free", ""),
        ("give 20 Liter Eimer", "20 Liter Eimer | 1 pc | free", ""),
        ("give 2 litre milk jug", "2 litre milk jug | 1 pc | free", ""),
        ('sell "5 euro Friday" for 2 euro', "5 euro Friday | 1 pc | 2.00 EUR", ""),
    ],
)  # fmt: skip
def test_a_description_is_split_into_title_quantity_price_and_remarks(
    text: str, summary: str, description: str
) -> None:
    sentence = listing(text).sentence
    assert (" | ".join(sentence.understood), sentence.description) == (summary, description)


@pytest.mark.parametrize(
    ("currency", "price", "minor"),
    [
        ("JPY", "for ¥1,500", 1500),
        ("JPY", "8000円", 8000),
        ("INR", "for Rs 1,50,000", 15_000_000),
        ("INR", "Rs. 45,000", 4_500_000),
        ("INR", "1.5 lakh", 15_000_000),
        ("ZAR", "R500", 50_000),
        ("SEK", "for 500 kr", 50_000),
        ("GBP", "5 quid", 500),
        ("USD", "50 bucks", 5000),
    ],
)
def test_a_price_is_read_in_local_notation(currency: str, price: str, minor: int) -> None:
    sentence = listing(f"sell scooter {price}", currency).sentence
    assert (sentence.name, *sentence.price[:2]) == ("scooter", minor, currency)


@pytest.mark.parametrize(
    ("text", "words", "flag"),
    [
        ("sell lamp for 5 euro or 6 dollars", "6 dollars", "--price"),
        ("sell bread 3 euro, 2 for 5", "2 for 5", "--price"),
        ("sell bike for abc euro", "abc euro", "--price"),
        ("sell buns 1 euro, ab 17 Uhr halber Preis", "halber Preis", "--price"),
        ("sell fridge 50 euro 2", "2", "--amount"),
        ("sell sofa 1,200 euro 0", "0", "--amount"),
        ("sell bread 3 euro, free after 8pm", "free after 8pm", "--price"),
        ("verkaufe Brot 3 Euro, ab 20 Uhr gratis", "ab 20 Uhr gratis", "--price"),
        ("sell eggs every last friday 3 euro", "every last", "--every"),
        ("sell eggs twice a week 3 euro", "twice a week", "--every"),
        ("request a bike at least 100 euro", "at least", "--price"),
        ("give bike for abc euro", "abc euro", "--text"),
        ("don't sell my bike for 50 euro", "don't sell", "--title"),
        ("sell or lend my tent, 20 euro", "or", "--title"),
        ("sell bread biweekly, 3 euro", "biweekly", "--every"),
        ("sell chair £40, but the cat likes it so it's free", "but the cat likes it so it's free",
         "--price"),
        ("request to borrow a tent for Christmas Day, back on the 27th", "for Christmas Day",
         "--window"),
        ("sell capsules, 7 sleeves, €3", "7 sleeves", "--amount"),
        ("give 7 ring binders, bit tatty", "7 ring", "--amount"),
        ("sell red bricks approx 400, 60p each", "400", "--amount"),
        ("give pallets behind the shed, 12 of them, help yourself", "12 of", "--amount"),
        ("sell velvet cushions x 6, 18 euro", "6", "--amount"),
        ("Walnuts from our tree, 1.20 per 100g, have 3 kg", "3 kg", "--amount"),
        ("sell quail, £4 a bird", "a bird", "--price"),
        ("sell mirror free 20 euro", "free", "--price"),
    ],
)  # fmt: skip
def test_the_error_for_an_unparsed_value_names_the_option_to_use(
    text: str, words: str, flag: str
) -> None:
    with pytest.raises(LeftoverError) as error:
        listing(text)
    assert (error.value.words, error.value.flag) == (words, flag)
    assert words in error.value.message
    assert flag in error.value.hint


@pytest.mark.parametrize(
    "text",
    [
        "sell lamp for ¥1,500",
        "sell scooter for Rs 1,50,000",
        "lend raclette grill to Jonas for 3 euro",
        "give bo 20 euro",
        "sell car 1 200 euro",
        "sell car 2 500 euro",
        "sell 12 eggs 2 euro a box",
        "sell lamp 5 euro, pick up next friday",
    ],
)
def test_an_ambiguous_or_contradictory_listing_is_rejected(text: str) -> None:
    with pytest.raises(UsageError):
        listing(text)


@pytest.mark.parametrize(
    ("text", "minors"),
    [("sell coats 10-20 euro", [1000, 2000]), ("sell 4 chairs 20 euro", [2000] * 2)],
)
def test_each_suggested_interpretation_of_an_ambiguous_listing_parses_as_a_listing(
    text: str, minors: list[int]
) -> None:
    with pytest.raises(AmbiguousInput) as error:
        listing(text)
    answers = [listing(error.value.answered(text, one)).sentence for one in error.value.readings]
    assert [answer.price.minor for answer in answers] == minors
    assert answers[0].terms() != answers[1].terms()


@pytest.mark.parametrize(
    ("text", "days"),
    [
        ("sell eggs every second friday 3 euro", 14),
        ("sell bread every other saturday 3 euro", 14),
        ("sell eggs every other day 3 euro", 2),
        ("verkaufe Eier alle zwei Wochen 3 Euro", 14),
        ("sell bread 2 euro, pickup every evening", 1),
        ("sell bike 50 euro, pickup evenings", 0),
    ],
)
def test_an_offer_repeats_only_at_the_stated_interval(text: str, days: int) -> None:
    sentence = listing(text).sentence
    assert (sentence.name, sentence.every_s or 0) == (text.split()[1], days * 86_400)


def outcome(case: dict) -> str:
    """Parse a labelled ad. Return "right", "misread", or "asked" if nothing would be published."""
    action = meant(case["words"].split(), (), NOW, KnownHere())
    if not action.listings or not action.is_sure:
        return "asked"
    if case.get("ask"):
        return "misread"
    reading = action.reading
    found = {"do": reading.do, "currency": "EUR", "amount": 1, "price": None, **reading.values}

    def fits(field: str, wanted: object) -> bool:
        return found[field] in (wanted if isinstance(wanted, list) else [wanted])

    has_title = all(word.casefold() in found["thing"].casefold() for word in case["title_has"])
    return (
        "right"
        if has_title
        and any(
            all(
                fits(field, meaning[field])
                for field in meaning.keys() & {"do", "price", "currency"}
            )
            and (
                "amount" not in meaning
                or found.get("unit") in ("lb", "oz")
                or fits("amount", meaning["amount"])
            )
            for meaning in case.get("or") or [case["is"]]
        )
        else "misread"
    )


@pytest.mark.long
@pytest.mark.slow
def test_classified_ads_are_parsed_correctly_or_raise_a_question() -> None:
    outcomes = {case["words"]: outcome(case) for case in ADS}
    assert [words for words, result in outcomes.items() if result == "misread"] == []
    assert Counter(outcomes.values())["right"] >= 0.85 * len(ADS)


WORDS = sorted(
    {word for said, _ in EXAMPLES for word in said.split()} | {'"', "-", "(", "¥", "1,50,000"}
)


@pytest.mark.slow
@given(
    st.lists(st.sampled_from(WORDS), min_size=1, max_size=10),
    st.sampled_from(["sell", "give", "lend", "request"]),
)
def test_any_words_give_a_listing_or_a_usage_error(words: list[str], verb: str) -> None:
    try:
        found = listing(" ".join([verb, *words]))
    except UsageError:
        return
    assert found.sentence.name.strip()
