"""The syntax of email addresses."""

import pytest

from passby.node.features._email.address import normalise
from passby.protocol.errors import UsageError


def test_an_address_is_normalised_to_lower_case_ascii():
    assert normalise(" Marta.O'Neil+x@Example.org\n") == "marta.o'neil+x@example.org"
    assert normalise("a@Bücher.example") == normalise("a@xn--bcher-kva.example")


@pytest.mark.parametrize(
    "typed",
    [
        *("", "marta", "a@localhost", "a@127.0.0.1", "a@example..org", "a..b@example.org"),
        *("a@example.org, b@example.org", "a@example.org\r\nCc: b", "A <a@example.org>"),
        *("=?utf-8?q?a?=@example.org", "a%example.net@example.org", "a@straße.example"),
        "a" * 65 + "@example.org",
    ],
)
def test_anything_but_one_plain_address_is_refused(typed):
    with pytest.raises(UsageError):
        normalise(typed)
