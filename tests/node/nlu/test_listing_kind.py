"""Deciding whether a text describes a sale, gift, loan or request, and asking if it is unclear."""

from __future__ import annotations

from collections import Counter
from pathlib import Path

import pytest
from tests.node.nlu.test_parser import NOW

from passby.node.nlu.dispatch import meant
from passby.node.nlu.parser import KnownHere
from passby.node.nlu.resolved_action import ResolvedAction

ADS = [
    line.split("|", 3)
    for line in Path(__file__).with_name("classified_ads.txt").read_text("utf-8").splitlines()
    if not line.startswith("#")
]


def resolved(text: str) -> ResolvedAction:
    return meant(text.split(), (), NOW, KnownHere())


@pytest.mark.parametrize(
    ("text", "kind"),
    [
        ("sell iPhone, cracked back, 95 euro", "sell"),
        ("sell guitar lessons, 20 euro an hour", "sell"),
        ("sell drill for 3 days, 20 euro", "sell"),
        ("sell floor sander, not for hire, 20 euro", "sell"),
        ("offer Mietrecht Buch, 3 euro", "sell"),
        ("sell wanted poster, 5 euro", "sell"),
        ("give tent, free this weekend", "give"),
        ("lend sofa for sale, 20 euro", "lend"),
        ("request bike for sale", "request"),
        ("offer drill to lend", "lend"),
        ("offer drill, 5 euro a day", "lend"),
        ("offer plasterer, 150 euro a day", "sell"),
    ],
)
def test_a_keyword_in_the_text_does_not_override_the_listing_command(text: str, kind: str) -> None:
    assert resolved(text).reading.do == kind


@pytest.mark.parametrize(
    ("text", "kind"),
    [
        ("wool coat size M camel, worn twice, 10€", "sell"),
        ("Guitar lessons, all levels welcome. £20 per hour, I can come to you", "sell"),
        ("Exercise bike. Free. Screen doesn't work", "give"),
        ("Under counter freezer 3 drawers 55cm wide £65 can deliver", "sell"),
        ("Armchair. Cost £400 new but the cat has clawed it so it's free. Go by Thursday", "give"),
    ],
)
def test_a_classified_ad_is_not_mistaken_for_another_command(text: str, kind: str) -> None:
    assert [listing.reading.do for listing in resolved(text).listings] == [kind]


def test_the_phrase_paraben_free_prompts_a_question_instead_of_making_a_sale_a_gift() -> None:
    assert resolved("sell shampoo, paraben free").question.words == ("paraben free",)


@pytest.mark.parametrize(
    ("text", "kinds"),
    [
        ("Need gone by Saturday! Pine wardrobe £15", {"request", "sell"}),
        ("Wanted a change so selling my rug, £28", {"request", "sell"}),
        ("Offering £20 for a used baby gate", {"request", "sell"}),
        ("OFFER: Microwave", {"give", "sell"}),
        ("offer wheelbarrow, back by sunday", {"sell", "lend"}),
        ("Dog boarding, £25 per night", {"sell", "lend"}),
        ("sell van for rent 50 euro", {"sell", "lend"}),
        ("sell drill, happy to lend, 20 euro", {"sell", "lend"}),
        ("sell kayak, 20 euro a day", {"sell", "lend"}),
        ("sell kayak 20 a day", {"sell", "lend"}),
        ("offer tent 20 euro per weekend", {"sell", "lend"}),
        ("sell tent 20 euro per weekend", {"sell", "lend"}),
        ("sell zorb ball, 20 euro a day", {"sell", "lend"}),
        ("offer zorb ball, 20 euro a day", {"sell", "lend"}),
        ("give tent, 5 euro per day", {"give", "lend"}),
        ("give ladder to borrow", {"give", "lend"}),
        ("Double buggy - Kings Heath - message me", {"sell", "give", "request"}),
        ("anybody interested in a bookshelf?", {"give", "request"}),
        ("who can use an old fridge", {"give", "request"}),
    ],
)
def test_each_answer_to_the_listing_kind_question_parses_as_that_kind(
    text: str, kinds: set[str]
) -> None:
    action = resolved(text)
    assert not action.listings
    assert {resolved(words).reading.do for _, words in action.question.readings} == kinds


@pytest.mark.parametrize(
    "title", ["Lend-a-hand grabber", "Lend me your ears book", "Giving Tree book"]
)
def test_sell_keeps_a_leading_word_like_lend_in_the_listing_title(title: str) -> None:
    reading = resolved(f"sell {title}, 5 euro").reading
    assert (reading.do, reading.values["thing"]) == ("sell", title)


def test_the_last_number_of_a_height_like_6ft_2_needs_clarification_and_is_not_a_price() -> None:
    action = resolved("Wanted please, crutches for my husband who is 6ft 2")
    assert (action.listings, action.question.words) == ((), ("2",))


def outcome(kind: str, price: str, amounts: str, text: str) -> str:
    action = resolved(text)
    reading = action.reading
    if reading is None or not action.is_sure:
        return "asked"
    found = "request" if reading.do in ("find", "wish") else reading.do
    if not action.listings and found not in ("request", "swap"):
        return "other command"
    amount, per = reading.values.get("amount", 1), reading.values.get("per")
    scope = "each" if per == 1 else "all"
    is_right = (
        found == kind
        and reading.values.get("price", 0) == (0 if price == "-" else round(float(price) * 100))
        and not {"*", str(amount), f"{amount}{scope}"}.isdisjoint(amounts.split("/"))
    )
    return "right" if is_right else "misread"


@pytest.mark.long
@pytest.mark.slow
def test_no_ad_is_published_with_the_wrong_kind_price_or_quantity() -> None:
    outcomes = {ad[3]: outcome(*ad) for ad in ADS}
    assert [text for text, result in outcomes.items() if result == "misread"] == []
    assert Counter(outcomes.values())["right"] >= 0.75 * len(ADS)
