"""Sends email through the operator's SMTP server, always over verified TLS."""

from __future__ import annotations

import re
import smtplib
import ssl
from base64 import b64encode
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from email import policy
from email.message import EmailMessage
from email.utils import formatdate, make_msgid
from typing import Final
from urllib.parse import unquote, urlsplit

from passby.node.clock import machine_clock
from passby.node.features._email import failures
from passby.node.features._email.address import normalise
from passby.node.features._email.failures import Failure, SendError, Step
from passby.node.home.config import Config
from passby.node.home.data_directory import Home
from passby.node.network._tls_client import default_context
from passby.protocol.errors import LocalError, UsageError

_REPLY_WITHIN_S: Final = 15
"""Timeout for each reply of the server. It is short because a user may be waiting for a code."""
_DEFAULT_PORTS: Final = {"smtps": 465, "smtp": 587}
_ENHANCED_STATUS: Final = re.compile(r"[45]\.[0-9]{1,3}\.[0-9]{1,3}\b")
_POLICY: Final = policy.SMTP.clone(refold_source="none")
"""Leaves raw headers alone. Folding would turn a long URL into encoded words."""


def is_configured(operator: Home) -> bool:
    """Return whether the operator's current settings name a mail server and a sender."""
    try:
        config = operator.config()
    except LocalError:
        return False
    return bool(config.smtp_server and config.smtp_from)


def send(operator: Home, to: str, subject: str, text: str, unsubscribe_url: str = "") -> None:
    """Send one plain-text email with the operator's current settings. Blocks; works in any process.

    This applies no rate limit, and does not retry. No error message contains the recipient.

    Raises:
        SendError: sending failed. The operator's `passby doctor` reports this too.
        LocalError: `to` is not an address, or the settings are unreadable.
    """
    config, recipient = operator.config(), normalise(to)
    try:
        try:
            sender = normalise(config.smtp_from or "")
        except UsageError:
            raise _error("settings", "smtp_from") from None
        message = _compose(sender, recipient, subject, text, unsubscribe_url)
        with _connected(config, sender) as server:
            _submit(server, sender, recipient, message)
    except SendError as error:
        failures.record(operator, error.failure)
        raise
    failures.record_success(operator)


def _compose(sender: str, recipient: str, subject: str, text: str, unsubscribe_url: str) -> bytes:
    message = EmailMessage(_POLICY)
    message["From"] = f"passby <{sender}>"
    message["To"] = recipient
    # The library would decode an encoded word, even one that contains a line break.
    message["Subject"] = " ".join(subject.replace("=?", "= ?").split())
    message["Date"] = formatdate(usegmt=True)
    message.set_raw("Message-ID", make_msgid(domain=sender.partition("@")[2]))
    message["Auto-Submitted"] = "auto-generated"
    if unsubscribe_url:
        message.set_raw("List-Unsubscribe", f"<{unsubscribe_url}>")
    if unsubscribe_url.startswith("https:"):  # RFC 8058, section 3.1
        message["List-Unsubscribe-Post"] = "List-Unsubscribe=One-Click"
    message.set_content(text, cte="quoted-printable")
    return message.as_bytes()


@contextmanager
def _connected(config: Config, sender: str) -> Iterator[smtplib.SMTP]:
    """Yield an encrypted connection, which is logged in if there is a password."""
    url, own_name = urlsplit(config.smtp_server or ""), sender.partition("@")[2]
    try:
        host, port = url.hostname or "", url.port or _DEFAULT_PORTS[url.scheme]
    except (ValueError, KeyError):
        raise _error("settings", "smtp_server") from None
    with _step("tls"):
        ca_file = config.smtp_ca_file
        context = ssl.create_default_context(cafile=ca_file) if ca_file else default_context()
    with _step("connect"):
        server = (
            smtplib.SMTP_SSL(host, port, own_name, timeout=_REPLY_WITHIN_S, context=context)
            if url.scheme == "smtps"
            else smtplib.SMTP(host, port, own_name, timeout=_REPLY_WITHIN_S)
        )
    with closing(server):
        if url.scheme == "smtp":
            with _step("tls"):
                server.starttls(context=context)  # raises if the server does not offer it
        with _step("connect"):
            server.ehlo_or_helo_if_needed()
        if config.smtp_password:
            with _step("login"):
                _log_in(server, unquote(url.username or sender), config.smtp_password)
        yield server
        with suppress(OSError):  # the message has been accepted
            server.quit()


def _log_in(server: smtplib.SMTP, user: str, password: str) -> None:
    if (user + password).isascii():
        server.login(user, password)
    else:  # smtplib supports only ASCII, although PLAIN is defined for UTF-8 (RFC 4616)
        credentials = b64encode(f"\0{user}\0{password}".encode()).decode()
        _check(*server.docmd("AUTH", f"PLAIN {credentials}"))


def _submit(server: smtplib.SMTP, sender: str, recipient: str, message: bytes) -> None:
    with _step("sender"):
        _check(*server.mail(sender))
    with _step("recipient"):
        _check(*server.rcpt(recipient))
    with _step("message"):
        _check(*server.data(message))


def _check(code: int, reply: bytes) -> None:
    if code // 100 != 2:
        raise smtplib.SMTPResponseException(code, reply)


@contextmanager
def _step(step: Step) -> Iterator[None]:
    """Convert errors to `SendError`, without a cause that a traceback could reveal."""
    try:
        yield
    except smtplib.SMTPResponseException as error:
        raw = error.smtp_error
        reply = raw.decode(errors="replace") if isinstance(raw, bytes) else raw
        status = _ENHANCED_STATUS.match(reply)
        reason = f"SMTP {error.smtp_code}" + (f" {status[0]}" if status else "")
        # The reply to a login could quote the credentials.
        raise _error(step, reason, "" if step == "login" else reply) from None
    except ssl.SSLCertVerificationError as error:
        raise _error("tls", error.verify_message) from None
    except ssl.SSLError as error:
        raise _error("tls", error.reason or "TLS") from None
    except smtplib.SMTPServerDisconnected as error:
        raise _error("receipt" if step == "message" else "connect", str(error)) from None
    except OSError as error:  # includes smtplib's other errors, whose texts are its own
        raise _error(step, error.strerror or str(error)) from None
    except ValueError:
        raise _error(step, "malformed reply") from None


def _error(step: Step, reason: str, reply: str = "") -> SendError:
    return SendError(Failure(step, reason.rstrip("."), machine_clock()), reply)
