"""The stored CLDR data equals Babel's."""

import pytest
from scripts.make_cldr_table import table

from passby.node.parsing import _cldr


@pytest.mark.parametrize(
    ("language", "country"),
    [("en", None), ("en", "IN"), ("en", "FR"), ("de", "CH"), ("fr", "CA"), ("xx", "XX")],
)
def test_a_cldr_lookup_gives_the_same_result_as_babel(language: str, country: str | None) -> None:
    assert _cldr.locale_data(language, country) == _cldr.from_babel(language, country)


@pytest.mark.slow
def test_the_stored_cldr_table_is_up_to_date() -> None:
    assert _cldr.TABLE.read_text("utf-8") == table(), "run scripts/make_cldr_table.py"
