"""Handover codes, and the secrets and hashes that are derived from them."""

from __future__ import annotations

import hashlib

import pytest

from passby.protocol.errors import UsageError
from passby.protocol.handover_secret import SECRET_BYTES, code_from, secret_hash, stretch

PROPOSE, GIVER, HOLDER = b"p" * 32, b"g" * 32, b"h" * 32


def test_the_handover_hash_depends_on_the_proposal_both_parties_and_the_secret() -> None:
    secret = bytes(16)
    expected = hashlib.sha256(b"\x04" + PROPOSE + GIVER + HOLDER + secret).digest()
    assert secret_hash(PROPOSE, GIVER, HOLDER, secret) == expected
    others = [
        secret_hash(HOLDER, GIVER, HOLDER, secret),
        secret_hash(PROPOSE, HOLDER, HOLDER, secret),
        secret_hash(PROPOSE, GIVER, GIVER, secret),
        secret_hash(PROPOSE, GIVER, HOLDER, b"1" * 16),
    ]
    assert len({expected, *others}) == 5


def test_a_code_is_four_words_that_encode_44_bits() -> None:
    assert code_from(bytes(8)) == "abandon abandon abandon abandon"
    assert code_from(b"\xff" * 8) == "zoo zoo zoo zoo"
    assert code_from((2**33 + 1).to_bytes(8, "big")) == "ability abandon abandon ability"


@pytest.mark.slow
def test_the_handover_secret_depends_on_the_parties_but_not_on_case_or_spacing() -> None:
    secret = stretch("able baby cabin dad", PROPOSE, GIVER, HOLDER)
    assert len(secret) == SECRET_BYTES
    assert stretch(" Able-BABY cabin  dad ", PROPOSE, GIVER, HOLDER) == secret
    assert stretch("able baby cabin dad", PROPOSE, HOLDER, GIVER) != secret


@pytest.mark.parametrize("code", ["", "able baby cabin", "able baby cabin dad able"])
def test_a_code_without_exactly_four_words_is_a_usage_error(code: str) -> None:
    with pytest.raises(UsageError, match="4 words"):
        stretch(code, PROPOSE, GIVER, HOLDER)


def test_the_error_names_a_word_that_is_not_in_the_word_list() -> None:
    with pytest.raises(UsageError, match="xyzzy"):
        stretch("able baby xyzzy dad", PROPOSE, GIVER, HOLDER)
