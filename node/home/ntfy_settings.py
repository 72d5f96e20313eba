"""Validation of the `ntfy` setting, the URL of a topic on an ntfy server.

The rules are those of ntfy's `server/server.go` and `server/config.go`.
"""

from __future__ import annotations

import re
from base64 import b64decode, urlsafe_b64decode
from typing import Final
from urllib.parse import parse_qsl, unquote, urlsplit

from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_TOPIC: Final = re.compile(r"[-_A-Za-z0-9]{1,64}")
_RESERVED_TOPICS: Final = frozenset(
    {"account", "app", "docs", "file", "login", "metrics", "settings", "signup", "static", "v1"}
)
"""Names that an ntfy server uses for its own pages."""


def check_topic(url: str) -> None:
    """Raise `UsageError` if ntfy does not accept the topic name at the end of `url`."""
    topic = url.rpartition("/")[2]
    if not _TOPIC.fullmatch(topic):
        raise UsageError(
            _("An ntfy topic must be 1 to 64 characters long and use only A-Z, a-z, 0-9, - and _."),
            _("Choose another topic name."),
        )
    if topic in _RESERVED_TOPICS:
        raise UsageError(
            _('The name "{topic}" is reserved by ntfy.', topic=topic),
            _("Choose another topic name."),
        )


def split_credentials(url: str) -> tuple[str, str | None]:
    """Separate a topic URL from the credentials in its `USER:PASSWORD@` or `?auth=` part.

    Returns the plain URL and a value for the `ntfy_auth` setting, or None if there are no
    credentials. A malformed URL is returned unchanged.
    """
    try:
        parts = urlsplit(url)
        login, __, host = parts.netloc.rpartition("@")
        login = unquote(login)
        for name, value in parse_qsl(parts.query, strict_parsing=True):
            if name not in {"auth", "authorization"}:
                return url, None
            scheme, __, login = urlsafe_b64decode(f"{value}==").decode().strip().partition(" ")
            if scheme.lower() == "basic":
                login = b64decode(login).decode()
    except ValueError:
        return url, None
    # With an empty user name, the password is an access token.
    login = login.removeprefix(":")
    return (f"{parts.scheme}://{host}{parts.path}", login) if login else (url, None)


def server_of(url: str) -> str:
    """Return a topic URL without the topic."""
    return url.rpartition("/")[0]
