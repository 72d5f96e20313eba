"""Sign-in codes, sent through a real SMTP server."""

import pytest
from tests.mail_server import code_in, mail_server
from tests.node.features.guest_hosting.conftest import Operator
from tests.node.features.guest_hosting.test_gateway import _add_guest

from passby.node.features._email.state import Account, account_file
from passby.node.features.guest_hosting._sign_in.email_codes import (
    GUESSES_MAX,
    PER_ADDRESS_PER_HOUR,
    PER_CLIENT_PER_HOUR,
    VALID_S,
    EmailCodes,
)

pytestmark = pytest.mark.slow
EVA = "eva@example.org"


@pytest.fixture
def host(tmp_path):
    operator = Operator(tmp_path / "ada")
    _add_guest(operator.guests, "Eva")
    account_file(operator.guests.home("Eva")).write(Account(EVA))
    operator.codes = EmailCodes(operator.guests)
    with mail_server(tmp_path) as operator.mail, operator.codes._senders:
        operator.mail.configure(operator.home)
        yield operator


def request_code(host):
    ticket = host.codes.request(EVA, "192.0.2.1", "market.test", 0)
    message = host.mail.next_message()
    assert "Never pass this code on" in message.get_content()
    return ticket, code_in(message)


def test_a_code_works_once_and_only_in_the_browser_that_asked_for_it(host):
    (ticket, code), (other_ticket, _) = request_code(host), request_code(host)
    assert host.codes.check(other_ticket, code, 1) is None
    assert host.codes.check(ticket, code, VALID_S) is None
    assert host.codes.check(ticket, f"{code[:4]} {code[4:]}", 1).name == "Eva"
    host.codes.finish(ticket)
    assert host.codes.check(ticket, code, 1) is None


def test_wrong_guesses_or_removing_the_address_invalidate_a_code(host):
    guessed, removed = request_code(host), request_code(host)
    for _ in range(GUESSES_MAX):
        assert host.codes.check(guessed[0], "1", 1) is None
    assert host.codes.check(*guessed, 1) is None
    account_file(host.guests.home("Eva")).write(Account())
    assert host.codes.check(*removed, 1) is None


@pytest.mark.parametrize(("email", "sent"), [(EVA, PER_ADDRESS_PER_HOUR), ("no@example.org", 0)])
def test_the_limits_are_the_same_with_and_without_an_account(host, email, sent):
    def granted(clients):
        return sum(bool(host.codes.request(email, client, "", 0)) for client in clients)

    assert granted(["192.0.2.1"] * 20) == PER_CLIENT_PER_HOUR
    assert granted(map(str, range(20))) == PER_ADDRESS_PER_HOUR - PER_CLIENT_PER_HOUR
    host.codes._senders.shutdown()
    assert host.mail.inbox.qsize() == sent
