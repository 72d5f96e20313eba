"""A phrase that resembles a per-person limit or a deadline sets the field that the user means."""

import pytest
from tests.node.nlu.test_listing_kind import resolved

from passby.node.parsing._upper_bounds import with_plain_period


@pytest.mark.parametrize(
    ("text", "plain"),
    [
        ("lend wheelbarrow for up to 2 weeks", "lend wheelbarrow for 2 weeks"),
        ("lend drill for at most three days", "lend drill for three days"),
        ("verleihe Leiter für höchstens 3 Tage", "verleihe Leiter für 3 Tage"),
    ],
)
def test_a_maximum_duration_in_a_listing_is_parsed_as_the_loan_period(text, plain):
    (listing,), (expected,) = resolved(text).listings, resolved(plain).listings
    assert listing.sentence == expected.sentence


def test_the_phrase_a_tenner_each_is_parsed_as_a_price_and_not_as_a_per_person_limit():
    (listing,) = resolved("sell 4 kitchen chairs, a tenner each").listings
    assert (listing.sentence.price.minor, listing.sentence.per_person) == (1000, None)


@pytest.mark.parametrize(
    "text", ['cool box "keeps ice for up to 3 days"', "lantern, runs for up to 8 hours"]
)
def test_a_maximum_in_quotes_or_in_a_remark_is_not_rewritten_as_a_loan_period(text):
    assert with_plain_period(text) == text
