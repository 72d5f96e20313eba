"""Sending through a real SMTP server."""

from __future__ import annotations

import traceback

import pytest
from tests.mail_server import PASSWORD, mail_server

from passby.node.features._email import failures, smtp
from passby.node.features._email.failures import SendError
from passby.node.home.config import shown_value
from passby.protocol.errors import UsageError

pytestmark = pytest.mark.slow
TO = "marta@example.net"


def failed_step(home) -> str:
    with pytest.raises(SendError) as raised:
        smtp.send(home, TO, "Hello", "Text")
    assert failures.last(home) == raised.value.failure
    logged = "".join(traceback.format_exception(raised.value))
    assert TO not in logged
    assert PASSWORD not in logged
    return raised.value.failure.step


@pytest.mark.parametrize("tls", ["starttls", "implicit"])
def test_mail_is_sent_only_if_the_certificate_is_trusted_and_names_the_host(home, tmp_path, tls):
    with mail_server(tmp_path, tls) as mail:
        mail.configure(home)
        smtp.send(home, TO, "Grüße", "Schön\n.\nEnde")
        message = mail.next_message()
        assert (message["Subject"], message.get_content()) == ("Grüße", "Schön\n.\nEnde\n")
        home.change_setting("smtp_ca_file", "none")
        assert failed_step(home) == "tls"
        mail.settings["smtp_server"] = home.config().smtp_server.replace("127.0.0.1", "localhost")
        mail.configure(home)
        assert failed_step(home) == "tls"


def test_nothing_is_sent_to_a_server_without_tls(home, tmp_path):
    with mail_server(tmp_path, "none") as mail:
        mail.configure(home)
        assert failed_step(home) == "tls"
    assert failed_step(home) == "connect"


def test_a_failure_is_recorded_without_the_recipient_and_resolved_by_a_success(home, mail):
    mail.refusal = "550 5.1.1 No such user"
    assert failed_step(home) == "recipient"
    assert failures.last(home).reason == "SMTP 550 5.1.1"
    mail.refusal = ""
    smtp.send(home, TO, "Hello", "Text")
    assert failures.last(home).is_resolved


def test_the_login_may_have_its_own_user_name_and_a_non_ascii_password(home, mail):
    mail.login = "ada@example.com", "Paßwort§"
    assert failed_step(home) == "login"
    home.change_setting("smtp_password", "Paßwort§")
    home.change_setting(
        "smtp_server", home.config().smtp_server.replace("//", "//ada@example.com@")
    )
    smtp.send(home, TO, "Hello", "Text")
    assert mail.next_message()["To"] == TO


def test_a_subject_adds_no_header_and_a_long_unsubscribe_url_stays_literal(home, mail):
    url = "https://market.example.org/unsubscribe/" + "a" * 90
    smtp.send(home, TO, "Hi\r\nCc: a@example.org =?utf-8?q?=0ACc:_b@example.org?=", "Text", url)
    headers = dict(mail.next_message().raw_items())
    assert "Cc" not in headers
    assert headers["List-Unsubscribe"] == f"<{url}>"
    assert headers["List-Unsubscribe-Post"] == "List-Unsubscribe=One-Click"


def test_the_password_is_not_displayed_or_kept_for_another_host(home):
    assert shown_value(home.config(), "smtp_password") == "********"
    with pytest.raises(UsageError) as raised:
        home.change_setting("smtp_server", "smtps://ada:hunter2@localhost")
    assert "hunter2" not in raised.value.message
    home.change_setting("smtp_server", "smtps://localhost:99999")
    assert home.config().smtp_password is None
    assert failed_step(home) == "settings"
