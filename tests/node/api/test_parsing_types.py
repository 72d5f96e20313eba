"""The API's `Reading` type has every field that the sentence parser returns."""

from __future__ import annotations

from datetime import UTC
from pathlib import Path

import msgspec
import pytest

from passby.node.api.parsing_types import Reading
from passby.node.nlu.dispatch import meant
from passby.node.nlu.parser import KnownHere
from passby.node.nlu.resolved_action import as_json
from passby.node.parsing.datetime_grammar import Now

pytestmark = pytest.mark.slow

NOW = Now(1_798_000_000_000, UTC)
SENTENCES = Path(__file__).parents[1] / "nlu" / "said.txt"


@pytest.mark.long
def test_converting_a_parse_result_to_the_api_response_type_loses_no_field() -> None:
    lines = SENTENCES.read_text("utf-8").splitlines()
    sentences = [line.partition(" => ")[0] for line in lines if " => " in line]
    assert sentences
    for sentence in sentences:
        action = meant(sentence.split(), (), NOW, KnownHere())
        fields = as_json(action, lambda listing: listing.as_json(lambda _: "881969", "EUR"))
        assert msgspec.convert(fields, Reading) == fields, sentence
