"""IBAN check digits, and the EPC QR codes that banking apps scan."""

from __future__ import annotations

import pytest
from segno.helpers import make_epc_qr

from passby.node.parsing.bank_transfer import epc_code, epc_picture, parse_iban
from passby.protocol.errors import UsageError


def test_an_iban_may_have_spaces_and_any_letter_case() -> None:
    assert parse_iban("nl91 abna 0417 1643 00") == "NL91ABNA0417164300"
    assert parse_iban("DE89 3704 0044 0532 0130 00") == "DE89370400440532013000"


@pytest.mark.parametrize("typed", ["NL91ABNA0417164301", "NL91", "", "Ä" * 20, "NL91-ABNA-0417"])
def test_an_iban_with_a_typo_is_rejected(typed: str) -> None:
    with pytest.raises(UsageError):
        parse_iban(typed)


def test_an_epc_code_has_payee_iban_amount_and_reference_on_their_own_lines() -> None:
    code = epc_code("Ann\nEvil", "NL91ABNA0417164300", 205, "passby 5c77\nX")
    assert code is not None
    assert code.split("\n") == [
        "BCD", "002", "1", "SCT", "", "Ann Evil", "NL91ABNA0417164300", "EUR2.05", "", "",
        "passby 5c77 X",
    ]  # fmt: skip
    assert epc_code("Ann", "NL91ABNA0417164300", 0, "") is None


@pytest.mark.parametrize("name", ["Ann", "Zoë Müller", "Ян", "é" * 70, "雪" * 70])
def test_the_qr_code_has_the_error_correction_and_character_set_that_banks_need(name: str) -> None:
    code = epc_code(name, "NL91ABNA0417164300", 205, "passby 5c77")
    assert code is not None
    payee = code.split("\n")[5]
    assert payee
    assert name.startswith(payee)
    picture = epc_picture(code)
    # Compare with segno's own EPC generator, which writes an amount of 2.50 as 2.5.
    theirs = make_epc_qr(payee, "NL91ABNA0417164300", "2.05", text="passby 5c77", encoding="utf-8")
    assert picture.error == "M"
    assert picture.matrix == theirs.matrix


def test_the_longest_payment_qr_code_fits_in_qr_version_13() -> None:
    code = epc_code("雪" * 70, "MT84MALT011000012345MTLCAST001S", 99_999_999_999, "雪" * 140)
    assert code is not None
    assert code.endswith("雪")
    assert int(epc_picture(code).version) <= 13
