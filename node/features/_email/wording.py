"""The subject and text of each email, in the current language.

No email quotes what users have typed, because that can contain a pickup address or a scam.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from passby.node.notifications.notice_store import _SUMMARY_TEXTS, Notice
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural


class Mail(NamedTuple):
    """The content of an email."""

    subject: str
    text: str
    unsubscribe_url: str = ""


def confirmation(code: str, minutes: int) -> Mail:
    """Return the email that proves control of an address."""
    paragraphs = (
        _("Enter this code in passby to confirm your email address:"),
        code,
        _("The code expires in {minutes} minutes. Never share it with anyone.", minutes=minutes),
        _("If you didn't request it, you can ignore this email."),
    )
    return Mail(_("Confirm your email address"), "\n\n".join(paragraphs))


def address_removed() -> Mail:
    """Return the warning to an account's previous address."""
    text = _(
        "This email address is no longer linked to your passby account. If you didn't change it,"
        " check your signed-in devices in Settings, or contact your host."
    )
    return Mail(_("Your email address was removed from passby"), text)


def delivery_test() -> Mail:
    """Return the email with which the operator checks the settings."""
    return Mail(_("Test email from passby"), _("Your email settings work."))


def digest(notices: Sequence[Notice], origin: str | None, unsubscribe_url: str) -> Mail:
    """Return a count of `notices` by kind. Only those about the account itself appear in full."""
    counts = Counter[str](notice.kind for notice in notices)
    summaries = {
        kind: gettext_plural(counts[kind], *texts)
        for kind, texts in _SUMMARY_TEXTS.items()
        if counts[kind]
    }
    lines = [notice.text for notice in notices if notice.kind == "account"]
    lines += [summary for kind, summary in summaries.items() if kind != "account"]
    path = f"/news/{notices[0].id}" if len(notices) == 1 else "/notifications"
    paragraphs = (
        "\n".join(lines),
        _("See the details: {url}", url=origin + path)
        if origin
        else _("Open passby to see the details."),
        _("Unsubscribe from these emails: {url}", url=unsubscribe_url)
        if unsubscribe_url
        else _("You can turn these emails off in Settings."),
    )
    subject = " ".join(list(summaries.values())[:2]).removesuffix(".")
    return Mail(subject, "\n\n".join(paragraphs), unsubscribe_url)
