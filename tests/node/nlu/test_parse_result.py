"""The JSON form of a parsed sentence."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from passby.node.cli import run


@pytest.mark.parametrize("sentence", ["sell three chairs, 4 euro each", "bid 4 euro for the sofa"])
def test_a_parsed_price_and_its_currency_point_to_the_same_source_text(
    sentence: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["--home", str(tmp_path), "read", "--json", *sentence.split()]) == 0
    words = json.loads(capsys.readouterr().out)["words"]
    assert words["price"] == words["currency"] == "4 euro"
