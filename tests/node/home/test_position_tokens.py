"""The file format of position tokens, which authorise a phone app to report its location."""

from __future__ import annotations

from pathlib import Path

import msgspec

from passby.node.home.position_tokens import PositionTokens

STORED = """[
 {
  "id": "2115f623",
  "name": "Pixel",
  "digest": "c5c757fd00d23fd967220bbfb997de39da0cb594cace003f105b20cab12e85e8",
  "created_ms": 1798200000000
 },
 {
  "id": "47b67b9f",
  "name": "Jörgs Handy",
  "digest": "2f0e9fd9e0711bf511def98729201a4d58333f634434ef95b2b527d6bae8ed17",
  "created_ms": 1798200060000
 }
]"""
"""A `position_tokens.json` in its first format. Do not update it: add another sample."""
SECRETS = ("d51d1c5e3b4c91166f621e79fce8be59", "cd68b6bbd0c2f1724707798d144fe20b")


def test_stored_position_tokens_load_with_all_fields_and_still_verify_their_secrets(
    tmp_path: Path,
) -> None:
    (tmp_path / "position_tokens.json").write_text(STORED, "utf-8")
    tokens = PositionTokens(tmp_path)
    assert msgspec.json.decode(msgspec.json.encode(tokens.all())) == msgspec.json.decode(STORED)
    assert [token.name for token in tokens.all()] == ["Pixel", "Jörgs Handy"]
    assert tuple(map(tokens.verify, SECRETS)) == tokens.all()
    assert tokens.verify(tokens.all()[0].digest) is None


def test_stored_tokens_survive_a_rewrite_of_the_file(tmp_path: Path) -> None:
    (tmp_path / "position_tokens.json").write_text(STORED, "utf-8")
    before = PositionTokens(tmp_path).all()
    added, _ = PositionTokens(tmp_path).create("Tablet", 1_798_300_000_000)
    assert PositionTokens(tmp_path).all() == (*before, added)
