"""A real SMTP server on loopback, which requires TLS and a password.

with mail_server(tmp_path) as mail:
    mail.configure(operator.home)  # also works while the node is running
    ...
    code = code_in(mail.next_message())
"""

from __future__ import annotations

import logging
import re
import ssl
from collections.abc import Iterator
from contextlib import contextmanager
from email import message_from_bytes, policy
from email.message import EmailMessage
from pathlib import Path
from queue import Queue
from typing import Any, Literal

from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult
from tests.node.web.self_signed_certificate import write_certificate

from passby.node.home.data_directory import Home
from passby.node.lab.demo.local_cluster import free_ports

SENDER = "market@example.org"
PASSWORD = "correct-smtp-horse"


class MailServer:
    """The server's inbox and behaviour.

    Attributes:
        settings: the settings with which a node sends through this server.
        login: the user name and password that it accepts.
        refusal: if set, the reply to every recipient, such as "450 4.2.0 Busy".
        hangs_up: whether it disconnects instead of acknowledging a message that it has stored.
    """

    def __init__(self, url: str, certificate: Path) -> None:
        self.settings = {
            "smtp_server": url,
            "smtp_from": SENDER,
            "smtp_password": PASSWORD,
            "smtp_ca_file": str(certificate),
        }
        self.login = SENDER, PASSWORD
        self.refusal = ""
        self.hangs_up = False
        self.inbox: Queue[EmailMessage] = Queue()

    def configure(self, home: Home) -> None:
        for key, value in self.settings.items():
            home.change_setting(key, value)

    def next_message(self) -> EmailMessage:
        """Wait for the next message. `get_content()` returns its text."""
        return self.inbox.get(timeout=60)

    def authenticate(self, server: Any, session: Any, envelope: Any, how: str, sent: Any) -> Any:
        is_valid = (sent.login.decode(), sent.password.decode()) == self.login
        return AuthResult(success=is_valid, handled=False)

    async def handle_RCPT(self, server: Any, session: Any, envelope: Any, to: str, _: Any) -> str:  # noqa: N802 - aiosmtpd's hook
        if not session.authenticated:
            return "530 5.7.0 Authentication required"
        if self.refusal:
            return f"{self.refusal}: <{to}>"
        envelope.rcpt_tos.append(to)
        return "250 OK"

    async def handle_DATA(self, server: Any, session: Any, envelope: Any) -> str:  # noqa: N802 - aiosmtpd's hook
        content = envelope.content.replace(b"\r\n", b"\n")
        message = message_from_bytes(content, policy=policy.default)
        assert envelope.rcpt_tos == [message["To"]]
        self.inbox.put(message)
        if self.hangs_up:
            server.transport.abort()
        return "250 OK"


def code_in(message: EmailMessage) -> str:
    """Return the first number with six or more digits in a message's text."""
    return re.findall(r"\b[0-9]{6,}\b", message.get_content())[0]


@contextmanager
def mail_server(
    folder: Path, tls: Literal["starttls", "implicit", "none"] = "starttls"
) -> Iterator[MailServer]:
    """Run a server in a thread. Its certificate and key are written to `folder`."""
    logging.getLogger("mail.log").setLevel(logging.ERROR)
    (port,) = free_ports(1)
    certificate, key = folder / f"smtp-{port}.pem", folder / f"smtp-{port}.key"
    write_certificate(certificate, key, "mail.example.org")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    scheme = "smtps" if tls == "implicit" else "smtp"
    server = MailServer(f"{scheme}://127.0.0.1:{port}", certificate)
    controller = Controller(
        server,
        "127.0.0.1",
        port,
        ready_timeout=60,
        server_hostname="mail.example.org",
        ssl_context=context if tls == "implicit" else None,
        tls_context=context if tls == "starttls" else None,
        authenticator=server.authenticate,
        auth_require_tls=tls == "starttls",  # aiosmtpd does not recognise implicit TLS
    )
    controller.start()
    try:
        yield server
    finally:
        controller.stop()
