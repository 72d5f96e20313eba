"""Edits to rules.toml from the CLI or web UI keep the file valid and its other lines intact."""

from __future__ import annotations

from pathlib import Path

import pytest

from passby.node.features.sensors.rule_parser import add_when, remove_when, rule_words
from passby.node.market.inventory_rules import READY
from passby.node.trade.automation_rules import read_rules
from passby.protocol.errors import ConfigError, RefusedError, UsageError

WRITTEN = """# My rules.

[[when]]
thing = "oil"   # for the saw
below = "200 ml"
then = "ask"

# Only friends.
[[accept]]
to = "followed"
"""


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "rules.toml"


def test_adding_and_removing_a_rule_preserves_the_rest_of_the_file(path: Path) -> None:
    path.write_text(WRITTEN)
    for _ in range(2):
        low = add_when(path, "low", "EUR")
    milk = add_when(path, "when milk expires in 2 days, give it away", "EUR")
    assert len(read_rules(path).when) == 3
    assert remove_when(path, low.id) == low
    assert remove_when(path, milk.id) == milk
    assert path.read_text() == WRITTEN
    remove_when(path, read_rules(path).when[0].id)
    assert path.read_text() == '# My rules.\n\n# Only friends.\n[[accept]]\nto = "followed"\n'
    with pytest.raises(RefusedError):
        remove_when(path, low.id)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_the_file_is_read_with_crlf_and_in_any_supported_encoding(
    path: Path, encoding: str
) -> None:
    path.write_bytes(WRITTEN.replace("\n", "\r\n").encode(encoding))
    assert [rule.thing for rule in read_rules(path).when] == ["oil"]
    low = add_when(path, "low", "EUR")
    assert remove_when(path, low.id) == low
    assert path.read_text() == WRITTEN


@pytest.mark.parametrize(
    "text", ['when = [{below = "20 %", then = "ask"}]\n', '[[when]]\nbelow = "many"\n']
)
def test_a_file_that_cannot_be_edited_safely_is_left_unchanged(path: Path, text: str) -> None:
    path.write_text(text)
    with pytest.raises(ConfigError):
        add_when(path, "food", "EUR")
    with pytest.raises(ConfigError):
        remove_when(path, READY["low"].id)
    assert path.read_text() == text


def test_adding_a_sentence_that_cannot_be_parsed_as_a_rule_fails(path: Path) -> None:
    with pytest.raises(UsageError):
        add_when(path, "do something nice", "EUR")
    assert not path.exists()


def test_a_rule_is_described_in_a_sentence(path: Path) -> None:
    said = "when the oil is under a litre, ask for more for at most 10 euro"
    alone = f"{said}, without asking, up to 20 euro a month"
    assert rule_words(add_when(path, said, "EUR")) == (
        "When oil is under a litre, ask for more for at most 10 euro."
    )
    assert rule_words(add_when(path, alone, "EUR")).endswith(
        "passby does this automatically, spending up to 20 euro a month."
    )
    assert len({rule_words(rule) for rule in READY.values()}) == len(READY)
