"""Records the last failure to send mail in the operator's data directory, for `passby doctor`."""

from __future__ import annotations

from contextlib import suppress
from typing import Literal, assert_never

import msgspec

from passby.node.home.atomic_files import PrivateFile
from passby.node.home.data_directory import Home
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _

Step = Literal["settings", "connect", "tls", "login", "sender", "recipient", "message", "receipt"]


class Failure(msgspec.Struct, frozen=True):
    """A failed attempt to send an email.

    Attributes:
        step: what failed. After "receipt", the message may have been delivered.
        reason: SMTP status codes or a system error. Never the server's text, which often quotes
            the recipient.
        is_resolved: whether a later email was sent.
    """

    step: Step
    reason: str
    at_ms: int
    is_resolved: bool = False

    @property
    def is_unknown_mailbox(self) -> bool:
        """Whether the recipient does not exist (RFC 3463). 5.1.7 and 5.1.8 concern the sender."""
        return self.step == "recipient" and any(f" 5.1.{n}" in self.reason for n in "012346")


class SendError(LocalError):
    """An email was not sent. The message is for the operator, and is safe to log.

    Attributes:
        reply: the server's own text, if any, which must not be logged or stored.
    """

    def __init__(self, failure: Failure, reply: str = "") -> None:
        super().__init__(*describe(failure))
        self.failure = failure
        self.reply = reply


def describe(failure: Failure) -> tuple[str, str]:
    """Return a translated message and a hint."""
    match failure.step:
        case "settings":
            problem = _("The email settings are incomplete or invalid")
            hint = _("Set `smtp_server` and `smtp_from` with `passby config set`.")
        case "connect":
            problem = _("The connection to the mail server failed")
            hint = _("Check `smtp_server`, and that your hosting provider doesn't block its port.")
        case "tls":
            problem = _("Could not set up a verified TLS connection to the mail server")
            hint = _(
                "Use smtps:// for port 465 and smtp:// for port 587. If the server has a private"
                " certificate authority, check `smtp_ca_file`."
            )
        case "login":
            problem = _("Could not log in to the mail server")
            hint = _(
                "Check the user name in `smtp_server`, and run `passby config set smtp_password -`."
            )
        case "sender":
            problem = _("The mail server refused the sender")
            hint = _("Check `smtp_from` and `smtp_password`.")
        case "recipient":
            problem = _("The mail server refused a recipient")
            hint = _("The address may be mistyped, or the server may need `smtp_password`.")
        case "message" | "receipt":
            problem = _("The mail server did not accept a message")
            hint = _("Check your mail provider's sending limits.")
        case _:
            assert_never(failure.step)
    return f"{problem} ({failure.reason}).", hint


def last(operator: Home) -> Failure | None:
    """Return the latest failure of any process, or None if none can be read."""
    with suppress(LocalError):
        return _file(operator).read()
    return None


def record(operator: Home, failure: Failure) -> None:
    """Store a failure, unless the disk fails too."""
    with suppress(LocalError):
        _file(operator).write(failure)


def record_success(operator: Home) -> None:
    """Mark the latest failure as resolved."""
    if (failure := last(operator)) is not None and not failure.is_resolved:
        record(operator, msgspec.structs.replace(failure, is_resolved=True))


def _file(operator: Home) -> PrivateFile[Failure | None]:
    return PrivateFile(operator.path / "smtp-failure.json", Failure, None)
