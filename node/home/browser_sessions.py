"""Session tokens for the web UI, and the single-use sign-in links that issue them.

A browser stores its session token (a "pass") in a cookie. The data directory stores only a hash of
the token, so a copy of the directory gives no access. Sign-in links exist only in memory, and do
not survive a restart.

Any client that fetches a link gets a token, but the link is consumed only when a page is first
opened with that token. A chat app that fetches the link for a preview therefore does not invalidate
it.
"""

from __future__ import annotations

import hashlib
import hmac
import secrets
import time
from collections.abc import Callable
from contextlib import suppress
from hashlib import blake2b
from html import escape
from pathlib import Path
from typing import Final, Literal, NamedTuple

import msgspec

from passby.node.home.atomic_files import PrivateFile, replace_private
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.i18n import gettext as _

Scope = Literal["whole", "door", "look", "away"]
"""Permissions of a browser session.

`whole` is full access, `door` allows browsing, handover codes and messages, and `look` allows only
browsing. `away` allows everything but keys, backups, devices and settings. It is the only scope
that is valid through a tunnel, and it is valid nowhere else.
"""

PASSES_MAX: Final = 64
"""Maximum number of browser sessions, enough for one household.

The session that was created or renewed longest ago is evicted first.
"""
LINKS_MAX: Final = 64
"""Maximum number of unused sign-in links. The oldest is evicted first."""
LINK_VALID_MS: Final = 10 * 60 * 1000
"""Lifetime of a sign-in link in milliseconds, long enough for the user to fetch their phone."""
PASS_VALID_MS: Final = 365 * 24 * 3600 * 1000
"""Lifetime of a session in milliseconds. A browser unused for a year counts as abandoned."""
PASS_NOTED_MS: Final = 30 * 24 * 3600 * 1000
"""Minimum interval in milliseconds between renewals of the expiry time of a session in use."""


_LOOPBACK_PREFIXES: Final = ("127.", "localhost:", "[::1]:")
"""Prefixes of loopback addresses, which only this machine can connect to."""


class BrowserSession(msgspec.Struct, frozen=True):
    """A browser that is signed in to the web UI.

    Attributes:
        id: a few random hex digits.
        digest: the hash of the session token, in hex.
        name: the user's label for a phone, or "" for this computer.
        scope: the browser's permissions.
        given_ms: when the browser last signed in, in Unix milliseconds.
        until_ms: when the session expires. Older versions left this at 0, which means a year after
            `given_ms`.
        user: the UID of the local user who runs the browser, or None if unknown. It is unknown for
            a phone, and for a session from an older version until its next use.
        is_legacy: whether a version without `__Host-` cookies issued the session.
    """

    id: str
    digest: str
    name: str
    scope: Scope
    given_ms: int
    until_ms: int = 0
    user: int | None = None
    is_legacy: bool = True

    @property
    def ends_ms(self) -> int:
        """The session's expiry time, in Unix milliseconds."""
        return self.until_ms or self.given_ms + PASS_VALID_MS

    @property
    def is_owner(self) -> bool:
        """Whether the session may list, trade and see the user's private data, such as routes."""
        return self.scope in {"whole", "away"}

    def is_of(self, user: int | None) -> bool:
        """Return whether the local user with UID `user` may use this session. None means remote.

        Browsers send a cookie to every port of a host, where another user's program may be
        listening. Binding the session to a UID makes a cookie captured in that way useless.
        """
        return self.user in {None, user}


class _Link(NamedTuple):
    """An unused sign-in link. `given` is the ID of the session that it issued most recently."""

    until_ms: int
    scope: Scope
    name: str
    given: str = ""


class BrowserSessions:
    """Issues, validates and revokes the session tokens of a node's web UI.

    Args:
        path: the private file that stores the sessions. None keeps them in memory only.
        clock: returns the time in Unix milliseconds.
    """

    def __init__(self, path: Path | None, clock: Callable[[], int]) -> None:
        empty: tuple[BrowserSession, ...] = ()
        self._file: PrivateFile[tuple[BrowserSession, ...]] = PrivateFile(
            path, tuple[BrowserSession, ...], empty
        )
        self._clock = clock
        self._links: dict[str, _Link] = {}
        self._revoke_callbacks: list[Callable[[str], None]] = []
        self.address: str | None = None
        """The web UI's listening address, such as "127.0.0.1:4480", or None if it is not served."""
        self.home_address: Callable[[], str | None] = lambda: None
        """Returns the web UI's LAN address for phones, such as "192.0.2.5:4481", or None."""
        self.page_link: str | None = None
        """The web UI's public base URL if an HTTPS reverse proxy forwards to it, else None."""
        self.is_secure_at_home = False
        """Whether the web UI is served over HTTPS on the LAN."""
        self.away_origin: Callable[[], str | None] = lambda: None
        """Returns the web UI's base URL on a community node's tunnel, or None if it has none."""
        self.on_away_revoked: list[Callable[[], None]] = []
        """Callbacks of `revoke_away`, which revoke other credentials for the tunnel's address."""

    def link(self, scope: Scope = "whole", name: str = "", *, by_host: bool = False) -> str:
        """Create a sign-in link that works once and expires after `LINK_VALID_MS`.

        A link with a `name` or a limited scope is for a phone, and uses the LAN address. Full
        access is granted only on this machine or over HTTPS, because a token sent over plain HTTP
        on the LAN could be intercepted. With `by_host`, this is a guest's node, whose host forwards
        the requests of phones and enforces that rule. A link with the scope "away" uses the tunnel.

        Raises:
            RefusedError: the web UI is not served at the required address, or not securely enough.
        """
        if scope == "away":
            if (origin := self.away_origin()) is None:
                raise RefusedError(_("“Use away from home” isn't set up yet."))
            return self._new_link(origin, scope, name)
        is_phone = (scope != "whole" or bool(name)) and not by_host
        if not is_phone and self.address is None:
            raise RefusedError(
                _("The web app is turned off on this node."),
                _("To turn it on: passby config set web_listen 127.0.0.1:4480"),
            )
        if is_phone and self.home_address() is None:
            raise RefusedError(
                _("Phones can't reach this node’s web app yet."),
                _(
                    "To allow access from your network:"
                    " passby config set web_lan_listen 0.0.0.0:4481"
                ),
            )
        if is_phone and scope == "whole" and not self.is_secure_at_home:
            raise RefusedError(
                _(
                    "Without HTTPS, others on your network could intercept the phone's"
                    " session token."
                ),
                _("Turn on HTTPS for the web app: `passby config set certificate FILE`"),
            )
        if not is_phone and not str(self.address).startswith(_LOOPBACK_PREFIXES):
            raise RefusedError(
                _(
                    "This node's web app is exposed to the network, where others could"
                    " intercept your session token."
                ),
                _("Restrict it to this computer: passby config set web_listen 127.0.0.1:4480"),
            )
        origin = f"{self.home_origin()}" if is_phone else f"http://{self.address}"
        return self._new_link(origin, scope, name)

    def _new_link(self, origin: str, scope: Scope, name: str) -> str:
        key = secrets.token_urlsafe(24)
        self._links[key] = _Link(self._clock() + LINK_VALID_MS, scope, name)
        while len(self._links) > LINKS_MAX:
            del self._links[next(iter(self._links))]
        return f"{origin}/enter/{key}"

    def home_origin(self) -> str | None:
        """Return the web UI's base URL on the LAN, or None if it is not served there."""
        address = self.home_address()
        scheme = "https" if self.is_secure_at_home else "http"
        return None if address is None else f"{scheme}://{address}"

    def origin_outside(self) -> str | None:
        """Return the base URL for public pages: the tunnel, `page_link`, the LAN URL or None."""
        return self.away_origin() or self.page_link or self.home_origin()

    def phone_origin(self) -> str | None:
        """Return the base URL for links in notifications, or None if no phone could open them.

        A session is valid only at the origin where it signed in, so the tunnel and the plain LAN
        address count only while a phone is signed in there.
        """
        scopes = {session.scope for session in self.all()}
        if "away" in scopes and (origin := self.away_origin()):
            return origin
        is_usable = self.is_secure_at_home or "door" in scopes
        return self.page_link or (self.home_origin() if is_usable else None)

    def enter(
        self,
        key: str,
        *,
        is_here: bool = True,
        held: str = "",
        user: int | None = None,
        is_away: bool = False,
    ) -> str | None:
        """Redeem a sign-in link. Returns the session token, or None if the link is not valid.

        Args:
            key: the last path segment of the link.
            is_here: whether the browser is on this machine or uses HTTPS. Required for full access.
            held: the browser's current token, which is reused if its scope covers the link's.
            user: the UID of the local user who runs the browser, or None if unknown.
            is_away: whether the request came through the tunnel.

        Raises:
            LocalError: the session file cannot be written.
        """
        link = self._links.get(key)
        if link is None or link.until_ms < self._clock() or (link.scope == "whole" and not is_here):
            return None
        if is_away != (link.scope == "away"):
            return None
        existing = self.holder(held, is_here=is_here, user=user, is_away=is_away)
        if existing is not None and existing.scope in {"whole", link.scope}:
            self._renew(msgspec.structs.replace(existing, given_ms=self._clock()), user)
            self._links.pop(key, None)
            return held
        # The session expires with the link unless a page is opened with it first.
        session = BrowserSession(
            _new_id(), "", link.name, link.scope, self._clock(), link.until_ms, user
        )
        token = self._issue(session, instead_of=link.given)
        self._links[key] = link._replace(given=session.id)
        return token

    def give(self, scope: Scope = "whole", name: str = "", user: int | None = None) -> str:
        """Create a session without a sign-in link, and return its token.

        Raises:
            LocalError: the session file cannot be written.
        """
        now_ms = self._clock()
        return self._issue(
            BrowserSession(_new_id(), "", name, scope, now_ms, now_ms + PASS_VALID_MS, user)
        )

    def _issue(self, session: BrowserSession, instead_of: str = "") -> str:
        token = secrets.token_urlsafe(32)
        issued = msgspec.structs.replace(session, digest=_digest(token), is_legacy=False)
        self._store(issued, instead_of)
        return token

    def _store(self, session: BrowserSession, instead_of: str = "") -> None:
        others = tuple(other for other in self.all() if other.id not in {session.id, instead_of})
        self._file.write((*others, session)[-PASSES_MAX:])

    def holder(
        self, value: str, *, is_here: bool = True, user: int | None = None, is_away: bool = False
    ) -> BrowserSession | None:
        """Return the session for a token, or None if the token is unknown, expired or not allowed.

        Args:
            value: the session token from the cookie.
            is_here: whether the browser is on this machine or uses HTTPS. If not, a session with
                full access is rejected.
            user: the UID of the local user who presents the token, or None if unknown. A session
                that is bound to another user is rejected.
            is_away: whether the request came through the tunnel.
        """
        digest = _digest(value)
        candidates = (
            session
            for session in self.all()
            if session.is_of(user)
            and (is_here or session.scope != "whole")
            and is_away == (session.scope == "away")
        )
        return next(
            (session for session in candidates if hmac.compare_digest(session.digest, digest)), None
        )

    def open_page(self, held: BrowserSession, user: int | None = None) -> BrowserSession:
        """Record that a session has opened a page, and return the session, renewed if necessary.

        The first page consumes the sign-in link that issued the session.

        Args:
            held: the session.
            user: the UID of the local user who runs the browser, or None if unknown.
        """
        is_fresh = held.ends_ms - self._clock() > PASS_VALID_MS - PASS_NOTED_MS
        is_user_recorded = held.user is not None or user is None
        return held if is_fresh and is_user_recorded else self._renew(held, user)

    def _renew(self, session: BrowserSession, user: int | None) -> BrowserSession:
        """Renew a session for a year, consume its link, and bind it to `user` if it is unbound."""
        until_ms = self._clock() + PASS_VALID_MS
        bound_user = user if session.user is None else session.user
        renewed = msgspec.structs.replace(session, until_ms=until_ms, user=bound_user)
        self._links = {key: link for key, link in self._links.items() if link.given != session.id}
        with suppress(LocalError):  # a full disk must not lock the user out
            self._store(renewed)
        return renewed

    def all(self) -> tuple[BrowserSession, ...]:
        """Return all unexpired sessions, the most recently created or renewed last."""
        now_ms = self._clock()
        return tuple(session for session in self._file.read() if now_ms < session.ends_ms)

    def find(self, pass_id: str) -> BrowserSession:
        match = next((session for session in self.all() if session.id == pass_id), None)
        if match is None:
            raise RefusedError(_("No signed-in browser has this ID."))
        return match

    def _rename(self, session_id: str, name: str) -> None:
        """Change the label under which a session is listed."""
        self._store(msgspec.structs.replace(self.find(session_id), name=name))

    def on_take_back(self, tell: Callable[[str], None]) -> None:
        """Register the callback `tell`, which receives a session's ID just before it is revoked."""
        self._revoke_callbacks.append(tell)

    def revoke_away(self) -> None:
        """Revoke every session and unused sign-in link that is valid through the tunnel."""
        self._links = {key: link for key, link in self._links.items() if link.scope != "away"}
        for session in self.all():
            if session.scope == "away":
                self.revoke(session.id)
        for callback in self.on_away_revoked:
            callback()

    def revoke(self, pass_id: str) -> None:
        """Revoke a session, which signs its browser out."""
        for callback in self._revoke_callbacks:
            callback(pass_id)
        self._file.write(tuple(session for session in self.all() if session.id != pass_id))

    # Deprecated alias.
    take_back = revoke


def _new_id() -> str:
    return secrets.token_hex(4)


def _digest(value: str) -> str:
    return hashlib.blake2b(value.encode("utf-8", "replace"), digest_size=32).hexdigest()


# A private HTML file that redirects the user's browser to a sign-in link.
#
# Every user of a machine can read the arguments of running programs, so passing the link as an
# argument would let another user sign in. The browser is started with this file instead.

_STALE_AFTER_S: Final = 3600
"""Age in seconds at which an unused redirect file is deleted. No link is valid for longer."""
_REDIRECT_HTML: Final = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta http-equiv="refresh" content="0; url={link}">
<title>passby</title>
<p><a href="{link}">passby</a></p>
</html>
"""


def write_opening_page(home: Path, link: str) -> Path:
    """Write a private HTML file that redirects to a sign-in link, and return its path.

    Also deletes stale redirect files. Call `remove_opening_page` once the link has been used.

    Args:
        home: the data directory, which need not exist yet.
        link: the URL for the browser to open.

    Raises:
        OSError: the file cannot be written.
    """
    path = _path(home, link.rpartition("/")[2])
    for old_page in path.parent.glob(path.name.replace(path.stem.rpartition("-")[2], "*")):
        if old_page.stat().st_mtime < time.time() - _STALE_AFTER_S:
            old_page.unlink()
    replace_private(path, _REDIRECT_HTML.format(link=escape(link)).encode())
    return path


def remove_opening_page(home: Path, key: str) -> None:
    """Delete the redirect file of the sign-in link that ends in `key`. Ignores errors."""
    with suppress(OSError, RuntimeError):
        _path(home, key).unlink()


def _path(home: Path, key: str) -> Path:
    # Each link has its own file, so that both work if the user launches the app twice.
    name = f"passby-open-{blake2b(key.encode(), digest_size=4).hexdigest()}.html"
    # A browser installed as a snap cannot read hidden directories, and has its own /tmp:
    # https://snapcraft.io/docs/home-interface.
    if Path("/snap").is_dir():
        return Path.home() / name
    # If the data directory is not initialised yet, it must not be created here.
    is_initialised = (home / "config.toml").exists()
    return (home if is_initialised else home.parent) / f".{name}"
