"""Describes a browser from a fixed vocabulary, so that a stranger cannot choose the text."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from passby.protocol.i18n import gettext as _

# The first match wins, because a user agent also names the products that it imitates.
_BROWSERS: Final = {
    "Edg": "Edge",
    "OPR/": "Opera",
    "SamsungBrowser/": "Samsung Internet",
    "Firefox/": "Firefox",
    "FxiOS/": "Firefox",
    "CriOS/": "Chrome",
    "Chrome/": "Chrome",
    "Safari/": "Safari",
}
_SYSTEMS: Final = {
    "iPhone": "iPhone",
    "iPad": "iPad",
    "Android": "Android",
    "Windows": "Windows",
    "Macintosh": "Mac",
    "CrOS": "Chromebook",
    "Linux": "Linux",
}


def describe(headers: Mapping[str, str]) -> str:
    """Return a name such as "Safari, iPhone" for the sender of a request."""
    user_agent = headers.get("user-agent", "")
    names = (
        next((name for token, name in table.items() if token in user_agent), "")
        for table in (_BROWSERS, _SYSTEMS)
    )
    return ", ".join(filter(None, names)) or _("Unknown browser")
