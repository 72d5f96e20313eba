"""Best-before dates and original prices in the description of an offer."""

from __future__ import annotations

from datetime import UTC, datetime

import pytest

from passby.node.parsing.datetime_grammar import Now
from passby.node.parsing.offer_sentence import Sentence, read_offer
from passby.node.parsing.shelf_life import (
    parse_best_before,
    parse_future_best_before,
    total_original_minor,
)
from passby.protocol.errors import UsageError

NOW_MS = int(datetime(2026, 12, 26, 12, tzinfo=UTC).timestamp() * 1000)


def read(text: str) -> Sentence:
    return read_offer(text, NOW_MS, UTC, "EUR", "us")


@pytest.mark.parametrize(
    ("text", "name", "day", "original"),
    [
        (
            "half a quart of DOT 5.1 brake fluid for Volvo V70, expires in five weeks",
            "DOT 5.1 brake fluid for Volvo V70",
            "2027-01-30",
            None,
        ),
        ("1 l olive oil, best before 15 March, cost 24 euro new", "olive oil", "2027-03-15", 2400),
        ("1 l olive oil cost 24 euro new best before 15 March", "olive oil", "2027-03-15", 2400),
        ("500 ml oil, paid 24 euro per litre, use by 2027-02-01", "oil", "2027-02-01", 1200),
        ("6 yoghurts best before friday, was 60 cents each", "yoghurts", "2027-01-01", 360),
        ("6 yoghurts (best before friday), €3 new", "yoghurts", "2027-01-01", 300),
        ("printer ink, unopened, expires in march", "printer ink, unopened", "2027-03-31", None),
        ("flour that expires in 3 weeks", "flour", "2027-01-16", None),
        ("Milch, haltbar bis 15. März, Neupreis 3 Euro", "Milch", "2027-03-15", 300),
        ("Kaffee MHD 03/2027, neu 12,50 €", "Kaffee", "2027-03-31", 1250),
        ("Sonnencreme läuft in fünf Wochen ab", "Sonnencreme", "2027-01-30", None),
        ("Hefe, noch 2 Wochen haltbar", "Hefe", "2027-01-09", None),
    ],
)
def test_the_best_before_date_and_original_price_are_removed_from_the_title(
    text: str, name: str, day: str, original: int | None
) -> None:
    sentence = read(text)
    assert (sentence.name, sentence.price, sentence.until_ms) == (name, None, None)
    assert sentence.best_before_ms is not None
    assert str(datetime.fromtimestamp(sentence.best_before_ms / 1000, UTC).date()) == day
    said = sentence.original_price
    assert (said and total_original_minor(said, sentence.amount)) == original


@pytest.mark.parametrize(
    "text",
    [
        "milk best before friday 5 euro",
        "milk costs 5 euro, best before friday",
        "milk, 5 euro, cost 9 euro new, best before friday",
    ],
)
def test_an_asking_price_is_not_taken_for_the_original_price(text: str) -> None:
    sentence = read(text)
    assert sentence.best_before_ms is not None
    assert sentence.price is not None
    assert sentence.price.minor == 500


@pytest.mark.parametrize(
    "text", ['"Best before friday" poster', "expiry stamp", "milk when it expires in 2 days"]
)
def test_a_best_before_keyword_in_another_sense_sets_no_date(text: str) -> None:
    assert read(text).best_before_ms is None


@pytest.mark.parametrize(
    "keyword", ["best before", "expires", "use by", "good until", "haltbar bis"]
)
@pytest.mark.parametrize(
    ("date", "day"),
    [
        ("end of February", "2027-02-28"),
        ("the end of next month", "2027-01-31"),
        ("end 03/2027", "2027-03-31"),
        ("early February", "2027-02-05"),
        ("mid March", "2027-03-15"),
        ("mid-September", "2027-09-15"),
        ("Mitte März", "2027-03-15"),
        ("next month", "2027-01-31"),
        ("03/2027", "2027-03-31"),
    ],
)
def test_every_date_format_is_parsed_after_every_best_before_keyword(
    keyword: str, date: str, day: str
) -> None:
    for price in ("cost 44 euro", "cost 44 euro new", "paid €44 for it", "bought it for 44 euro"):
        sentence = read(f"2 kg puppy food, {price}, {keyword} {date}")
        assert (sentence.name, sentence.price, sentence.until_ms) == ("puppy food", None, None)
        assert sentence.original_price is not None
        assert sentence.original_price.minor == 4400
        assert sentence.best_before_ms is not None
        assert str(datetime.fromtimestamp(sentence.best_before_ms / 1000, UTC).date()) == day


@pytest.mark.parametrize("date", ["Febtember", "end of Febuary-ish", "31 February", "mid 2027"])
@pytest.mark.parametrize(
    "form", ["rice, cost 4 euro, use by {}", "rice best before {} cost 4 euro"]
)
def test_the_error_quotes_an_unreadable_best_before_date(form: str, date: str) -> None:
    with pytest.raises(UsageError, match=f"“{date}” isn't a best-before date"):
        read(form.format(date))


@pytest.mark.parametrize(
    "text",
    [
        "scissors for use by children",
        "voucher that never expires or fades",
        "tea past its best before date but fine",
    ],
)
def test_a_best_before_keyword_without_a_date_stays_in_the_title(text: str) -> None:
    assert read(text).name == text


@pytest.mark.parametrize(
    ("text", "name", "share", "whole"),
    [
        ("half a 10 kg bag of puppy food", "puppy food", 5000, 10_000),
        ("half a 5 l can of oil for 9 euro", "oil", 2500, 5000),
        ("a third of a 25 kg sack of flour", "flour", 8333, 25_000),
        ("a quarter of a 1 litre bottle of syrup", "syrup", 250, 1000),
        ("three quarters of a 500g jar of honey", "honey", 375, 500),
        ("1/2 of a 2.5 l tin of paint", "paint", 1250, 2500),
        ("dog food, half a 12 kg bag", "dog food", 6000, 12_000),
        ("eine halbe 1-Liter-Flasche Ahornsirup", "Ahornsirup", 500, 1000),
        ("half a quart of brake fluid", "brake fluid", 473, 473),
        ("Opened tin of oil, about a third left of 2.5 l", "Opened tin of oil", 833, 2500),
        ("paint, two thirds remaining of a 3 l tin, 5 euro", "paint", 2000, 3000),
        ("paint, 1/4 left of 2 l", "paint", 500, 2000),
        ("a quarter left of a 2 kg bag of rice", "rice", 500, 2000),
        ("paint, 2.5 l tin, about half left", "paint", 1250, 2500),
        ("2 l tin of paint, three quarters full", "paint", 1500, 2000),
        ("paint 2 l, half-full", "paint", 1000, 2000),
        ("half a bottle of Ponal wood glue, 550 g bottle", "Ponal wood glue", 275, 550),
        ("Lack, noch etwa ein Drittel von 1,5 l übrig", "Lack", 500, 1500),
        ("Opened bag of cat food, 2 kg left out of 4 kg", "Opened bag of cat food", 2000, 4000),
        ("about 3 litres left of a 5 litre can of 5W-30 oil", "5W-30 oil", 3000, 5000),
        ("3 litres of oil left of a 5 litre can", "oil", 3000, 5000),
        ("4 kg bag of cat food, about 500 g left", "cat food", 500, 4000),
        ("rice, 2 of 5 kg left", "rice", 2000, 5000),
        ("capsules, 30 left out of 50", "capsules", 30, 50),
        ("Öl, noch 3 l von 5 l übrig", "Öl", 3000, 5000),
        ("Lack, 750 ml Dose, halb voll", "Lack", 375, 750),
    ],
)
def test_a_partly_full_container_is_parsed_into_its_remaining_and_original_amounts(
    text: str, name: str, share: int, whole: int
) -> None:
    sentence = read(text)
    assert (sentence.name, sentence.amount.value) == (name, share)
    assert sentence.original_amount(sentence.amount).value == whole


@pytest.mark.parametrize(
    "text",
    [
        "half a bag of flour, 500 g",
        "paint, 2 l tins, half full",
        "paint, 2 l tin, 5 l tin, half full",
        "cable, 20 m, half left",
        "20 l bucket, half full",
    ],
)
def test_an_ambiguous_size_is_not_parsed_as_a_container_size(text: str) -> None:
    assert read(text).container is None


@pytest.mark.parametrize(
    ("text", "name", "minor"),
    [
        (
            "Wipers for Škoda Octavia 2013-2020, new, 8 euro",
            "Wipers for Škoda Octavia 2013-2020, new",
            800,
        ),
        ("Lampe, neu, 8 Euro", "Lampe, neu", 800),
        ("lamp, new; €8", "lamp, new", 800),
        ("lamp, new 80 euro, 30 euro", "lamp, new 80 euro", 3000),
        ("lamp, new, 80 euro, for 30 euro", "lamp, new, 80 euro", 3000),
    ],
)
def test_the_word_new_in_an_earlier_clause_does_not_hide_the_asking_price(
    text: str, name: str, minor: int
) -> None:
    sentence = read(text)
    assert (sentence.name, sentence.price and sentence.price.minor) == (name, minor)


def test_a_date_in_the_past_is_rejected() -> None:
    with pytest.raises(UsageError, match="has passed"):
        read("milk, best before 2020-01-01")


@pytest.mark.parametrize("text", ["oil, 6 l left of 5 l", "oil, 2 kg left of 5 l"])
def test_a_remaining_amount_that_contradicts_the_original_size_is_refused(text: str) -> None:
    with pytest.raises(UsageError, match=r"original size \(5 l\)"):
        read(text)


@pytest.mark.parametrize(
    ("text", "day"),
    [
        ("24 December", "2026-12-24"),
        ("24.12.", "2026-12-24"),
        ("12月24日", "2026-12-24"),
        ("November", "2026-11-30"),
        ("mid December", "2026-12-15"),
        ("26 December", "2026-12-26"),
        ("2 January", "2027-01-02"),
        ("15 September", "2027-09-15"),
        ("24 December 2027", "2027-12-24"),
        ("12 months", "2027-12-26"),
    ],
)
def test_a_date_that_has_just_passed_is_not_moved_to_next_year(text: str, day: str) -> None:
    now = Now(NOW_MS, UTC)
    at_ms = parse_best_before(text, now)
    assert f"{datetime.fromtimestamp(at_ms // 1000, UTC):%Y-%m-%d}" == day
    if day < "2026-12-26":
        with pytest.raises(UsageError, match="in the past"):
            parse_future_best_before(text, now)
        with pytest.raises(UsageError):
            read(f"oat milk, best before {text}")


def test_a_best_before_date_of_30_december_entered_in_early_january_is_in_the_past() -> None:
    january_3_ms = NOW_MS + 8 * 86_400_000
    assert parse_best_before("30 December", Now(january_3_ms, UTC)) < january_3_ms
