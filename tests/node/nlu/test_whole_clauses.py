"""Parsed listing titles and descriptions consist of whole clauses of the user's text."""

from __future__ import annotations

import pytest
from tests.node.nlu.test_listing import listing

from passby.node.nlu import _whole_clauses


@pytest.mark.parametrize(
    ("text", "title", "description"),
    [
        ("iPhone 12 mini, cracked back, £95", "iPhone 12 mini", "cracked back"),
        ("No longer need my treadmill, £35", "treadmill", "No longer need my treadmill"),
        ("Two tickets for Friday's concert, £20 each", "tickets for Friday's concert", ""),
        ("Fish tank £10 pick up from Walthamstow", "Fish tank", "pick up from Walthamstow"),
        ("Slow cooker, £15, collection from LS6", "Slow cooker", "collection from LS6"),
        ("Adidas Gazelles £14 + postage", "Adidas Gazelles", "+ postage"),
        ("Hotpoint oven built in, £90", "Hotpoint oven built in", ""),
        ("sell Need for Speed Heat £4", "Need for Speed Heat", ""),
        ("Coffee machine, red. Descaled last week. £20", "Coffee machine",
         "red. Descaled last week"),
        ("Boots UK 6. Heels worn. £20", "Boots UK 6", "Heels worn"),
        ("Coat size M. Hardly worn. £20", "Coat size M", "Hardly worn"),
        ("Moving sale - oak desk, £60", "oak desk", "Moving sale"),
        ("Combi drill no charger £55", "Combi drill", "no charger"),
        ("Chanel no 5 perfume £40", "Chanel no 5 perfume", ""),
        ("Buch 2. Auflage, 5 Euro", "Buch 2. Auflage", ""),
        ('novel, "Dune, part 2", unread, £5', "novel, Dune, part 2", "unread"),
        ("Stihl FS 40 strimmer, £45", "Stihl FS 40 strimmer", ""),
    ],
)  # fmt: skip
def test_the_title_and_description_have_no_partial_clauses(
    text: str, title: str, description: str
) -> None:
    sentence = listing(text).sentence
    assert (sentence.name, sentence.description) == (title, description)


@pytest.mark.parametrize(
    ("text", "words", "rest", "remark"),
    [
        ("sofa, not on sundays please, £9", "sundays", "sofa, £9", "not on sundays please"),
        ("sofa (ready by Friday), £9", "Friday", "sofa, £9", "ready by Friday"),
        ("cake for Friday party, £9", "for Friday", 'cake "for Friday" party, £9', ""),
        ("sofa, 2 left £9", "2 left", 'sofa, "2 left" £9', ""),
    ],
)
def test_an_unparsed_value_moves_to_the_description_with_its_whole_clause(
    text: str, words: str, rest: str, remark: str
) -> None:
    assert _whole_clauses.as_text(text, words) == (rest, remark)
