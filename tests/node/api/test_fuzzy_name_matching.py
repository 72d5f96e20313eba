"""Resolving a few words to a listing or trade, and the question asked if they are ambiguous."""

from __future__ import annotations

import pytest

from passby.node.api.fuzzy_name_matching import Candidate, known, named_by, question, telling_words

SOFA = Candidate("ab12cd34", "offer", "Sofa", "Anna", "40.00 EUR")
COVER = Candidate("1234abcd", "offer", "Sofa cover", "Anna", "5.00 EUR")
BOS = Candidate("99aa88bb", "offer", "Old sofa", "Bo", "free")
DRILL = Candidate("77cc66dd", "offer", "Drill", "Bo", "free", more="tools Bosch")
ALL = (SOFA, COVER, BOS, DRILL)


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("the drill", [DRILL]),
        ("drills", [DRILL]),
        ("Bo's sofa", [BOS]),
        ("bos sofa", [BOS]),
        ("sofa", [SOFA]),
        ("cover", [COVER]),
        ("anna", [SOFA, COVER]),
        ("99aa88", [BOS]),
        ("it", list(ALL)),
        ("", list(ALL)),
        ("ladder", []),
    ],
)
def test_typed_words_select_the_listings_and_trades_whose_names_they_match(
    typed: str, meant: list[Candidate]
) -> None:
    found = named_by(telling_words(typed), ALL)
    assert found.found == meant
    assert not found.is_guess or not meant


def test_an_item_name_matches_both_its_listing_and_a_multi_item_trade_that_includes_it() -> None:
    both = Candidate("55ee44ff", "trade", "Sofa + honey", "Cyd", "free")
    assert named_by(["sofa"], [SOFA, both, COVER]).found == [SOFA, both]


@pytest.mark.parametrize("typed", ["drlil", "sfoa cover", "bosch"])
def test_a_misspelled_or_indirect_name_match_is_flagged_as_a_guess(typed: str) -> None:
    found = named_by(telling_words(typed), ALL)
    assert len(found.found) == 1
    assert found.is_guess


def test_the_disambiguation_prompt_shows_how_the_candidates_differ() -> None:
    other = SOFA._replace(id="0", who="Bo")
    assert question([SOFA, other], "sofa") == "Which sofa? The one from Anna, or the one from Bo?"
    dear = SOFA._replace(detail="90.00 EUR")
    assert question([SOFA, dear], "it") == "Which Sofa? “Sofa” (40.00 EUR), or “Sofa” (90.00 EUR)?"
    asked = DRILL._replace(gives=True)
    assert question([SOFA, asked], "") == "Which one? “Sofa” from Anna, or “Drill” for Bo?"
    assert question([DRILL], "dril") == "Did you mean “Drill” from Bo?"
    many = [DRILL._replace(name=f"Thing {number}") for number in range(9)]
    assert question(many, "").endswith("or 5 more?")
    assert known([SOFA]) == "You can choose from “Sofa” from Anna."


def test_a_multiline_name_is_shown_on_one_line() -> None:
    assert "\n" not in question([SOFA._replace(name="So\nfa"), DRILL], "")
