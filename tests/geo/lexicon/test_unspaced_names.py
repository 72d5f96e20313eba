"""Product names inside titles that have no spaces, in matching, search and name resolution."""

from __future__ import annotations

from itertools import product

import pytest

from passby.geo.book_lots import Side
from passby.geo.lexicon.classify import SURE, shipped_names
from passby.geo.product_kinds import is_of, is_spelt_alike, listing_kind
from passby.ledger.fulltext_sqlite import LotText, TextIndex
from passby.node.api.fuzzy_name_matching import Candidate, named_by, telling_words

PRODUCTS = [
    ("椅子", "木製の椅子と丸いテーブルのセット"),
    ("テーブル", "木製の椅子と丸いテーブルのセット"),
    ("自転車", "赤い子供用自転車"),
    ("自転車", "自転車26インチ 美品"),
    ("自転車", "【美品】ブリヂストンの自転車、お譲りします"),
    ("ｶﾒﾗ", "Canonデジタルカメラ"),
    ("テレビ", "Sony TV 液晶テレビ"),
    ("椅子", "Stokke, 子供の椅子"),
    ("机", "子供の学習机"),
    ("木製 椅子", "木製の椅子"),
    ("自行车", "九成新山地自行车便宜卖"),
    ("沙发", "宜家三人沙发\uff0c自提"),
    ("จักรยาน", "ขายจักรยานเด็กสีแดง"),
    ("เก้าอี้", "โต๊ะและเก้าอี้ไม้สัก"),
    ("의자", "원목의자 팝니다"),
]
ACCESSORIES = [
    ("自転車", "自転車のかご"),
    ("自転車", "自転車カバー"),
    ("自転車", "自転車用ライト"),
    ("パン", "鉄のフライパン"),
    ("自行车", "全新自行车锁"),
    ("จักรยาน", "ยางจักรยาน"),
]
UNRELATED = [
    ("自転車", "自動車と回転椅子"),
    ("京都", "都内の東京土産"),
    ("ガス", "酒カス"),
    ("ข้าว", "เสื้อสีขาว"),
]


def _matches(name: str, title: str) -> bool:
    offered = listing_kind(Side.OFFER, title, "other", shipped_names())
    return is_of(offered, "other", listing_kind(Side.REQUEST, name, "other", shipped_names()))


def _is_found(name: str, title: str) -> bool:
    index = TextIndex(None)
    index.put([LotText(b"1", 0, 1, title, "", "other", "")])
    hits = index.find(0, name, 1)
    index.close()
    return bool(hits.numbers)


def _resolution(name: str, title: str) -> str:
    best = named_by(telling_words(name), [Candidate("1", "offer", title)])
    return "none" if not best.found else "guess" if best.is_guess else "sure"


@pytest.mark.parametrize(("name", "title"), PRODUCTS)
def test_a_product_name_inside_a_title_without_spaces_is_found_and_matched(
    name: str, title: str
) -> None:
    assert _is_found(name, title)
    assert _matches(name, title)
    assert _resolution(name, title) == "sure"
    assert shipped_names().same(name, title) < SURE  # too uncertain to buy automatically


@pytest.mark.parametrize(("name", "title"), ACCESSORIES)
def test_an_accessory_appears_in_text_search_but_does_not_match_a_request_for_the_product(
    name: str, title: str
) -> None:
    assert _is_found(name, title)
    assert not _matches(name, title)
    assert _resolution(name, title) == "guess"


@pytest.mark.parametrize(("name", "title"), UNRELATED)
def test_a_title_with_similar_but_reordered_or_differently_marked_characters_does_not_match(
    name: str, title: str
) -> None:
    assert not _is_found(name, title)
    assert not _matches(name, title)
    assert _resolution(name, title) == "none"


@pytest.mark.parametrize(("name", "title"), [("iphone", "中古iPhoneケース"), ("sofa", "❤️Sofa")])
def test_a_latin_word_is_found_without_spaces_around_it(name: str, title: str) -> None:
    assert _is_found(name, title)
    assert _resolution(name, title) != "none"


def test_the_spelling_comparison_distinguishes_titles_that_mix_brands_and_japanese_text() -> None:
    titles = ["Canonデジタルカメラ", "Sony TV 液晶テレビ", "テーブル", "theremin"]
    kinds = [listing_kind(Side.OFFER, title, "other", shipped_names()) for title in titles]
    for one, other in product(kinds, repeat=2):
        assert is_spelt_alike(one, other) == (one == other)
