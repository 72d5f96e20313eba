"""Who may see this node's pages: a pass in a browser's cookie, and links that give one, once.

A link's key is known to this run only. Of a pass the home keeps a digest, so that a copy of the
home opens no page.

Whatever fetches a link is given a pass, and the first page that is opened with one uses the link
up. So a chat that fetches it for a preview, and goes no further, takes it from nobody.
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

Scope = Literal["whole", "door", "look"]
"""All that the owner may do; codes at the door and messages; only to look."""

PASSES_MAX: Final = 64
"""Browsers and phones of one household; the oldest goes first."""
LINKS_MAX: Final = 64
"""Links that nobody has opened yet; the oldest goes first."""
LINK_VALID_MS: Final = 10 * 60 * 1000
"""Long enough to walk to the phone."""
PASS_VALID_MS: Final = 365 * 24 * 3600 * 1000
"""A browser that has not come for a year is nobody's any more."""
PASS_NOTED_MS: Final = 30 * 24 * 3600 * 1000
"""How often a pass is written anew whose browser still comes."""


_HERE: Final = ("127.", "localhost:", "[::1]:")
"""How the addresses begin that only this machine can call."""


class BrowserSession(msgspec.Struct, frozen=True):
    """A browser that may see the pages.

    Attributes:
        id: a few random hexadecimal digits.
        digest: of the cookie's value, hex.
        name: what the owner calls the phone; "" for this computer.
        scope: what it may do.
        given_ms: when, Unix milliseconds.
        until_ms: when it ends; 0 of an earlier passby, which means a year after that.
        user: the user of this machine whose browser it is, by number; None if that is not known, as
            of a phone, or of an earlier passby until the browser comes again.
    """

    id: str
    digest: str
    name: str
    scope: Scope
    given_ms: int
    until_ms: int = 0
    user: int | None = None

    @property
    def ends_ms(self) -> int:
        """When it ends, Unix milliseconds."""
        return self.until_ms or self.given_ms + PASS_VALID_MS

    def is_of(self, user: int | None) -> bool:
        """Tell whether a user of this machine may use it; None is somebody elsewhere.

        A browser shows its cookies to every port of a machine, where another user's program may
        listen. There they are worth nothing.
        """
        return self.user in {None, user}


class _Link(NamedTuple):
    """What a link gives, until when, and the pass that it has given to whatever fetched it last."""

    until_ms: int
    scope: Scope
    name: str
    given: str = ""


class BrowserSessions:
    """The passes of one home.

    Args:
        path: the private file that keeps them; None keeps them in memory.
        clock: the time, Unix milliseconds.
    """

    def __init__(self, path: Path | None, clock: Callable[[], int]) -> None:
        empty: tuple[BrowserSession, ...] = ()
        self._file: PrivateFile[tuple[BrowserSession, ...]] = PrivateFile(
            path, tuple[BrowserSession, ...], empty
        )
        self._clock = clock
        self._links: dict[str, _Link] = {}
        self._on_take_back: list[Callable[[str], None]] = []
        self.address: str | None = None
        """Where the pages are served, as "127.0.0.1:4480"; None while they are not."""
        self.home_address: Callable[[], str | None] = lambda: None
        """Returns where phones find them, as "192.0.2.5:4481"; None if nowhere."""
        self.page_link: str | None = None
        """How the pages' addresses begin elsewhere, if a server with a certificate leads here."""
        self.is_secure_at_home = False
        """Whether phones call there by HTTPS."""

    def link(self, scope: Scope = "whole", name: str = "", *, by_host: bool = False) -> str:
        """Return a link to the pages that works once, within LINK_VALID_MS.

        A whole pass works on this machine, or by HTTPS for a phone, which has a name: on any other
        way over the home network it could be read. To a guest's node the host leads phones,
        `by_host`, and keeps to that.

        Raises:
            RefusedError: this node serves no pages there.
        """
        is_phone = (scope != "whole" or bool(name)) and not by_host
        if not is_phone and self.address is None:
            raise RefusedError(
                _("This node shows no pages."),
                _("Have it do so: passby config set page 127.0.0.1:4480"),
            )
        if is_phone and self.home_address() is None:
            raise RefusedError(
                _("Phones cannot reach this node’s pages yet."),
                _("Have it show them: passby config set page_home 0.0.0.0:4481"),
            )
        if is_phone and scope == "whole" and not self.is_secure_at_home:
            raise RefusedError(
                _("On its way to a phone, others in your network could take this pass."),
                _("Have your pages use HTTPS: `passby config set certificate FILE`"),
            )
        if not is_phone and not str(self.address).startswith(_HERE):
            raise RefusedError(
                _("This node’s pages are open to a network, where others could take your pass."),
                _("Show them here alone: passby config set page 127.0.0.1:4480"),
            )
        key = secrets.token_urlsafe(24)
        self._links[key] = _Link(self._clock() + LINK_VALID_MS, scope, name)
        while len(self._links) > LINKS_MAX:
            del self._links[next(iter(self._links))]
        return f"{self.home_origin() if is_phone else f'http://{self.address}'}/enter/{key}"

    def home_origin(self) -> str | None:
        """Return how the pages' addresses begin for phones; None if they cannot be opened there."""
        address = self.home_address()
        scheme = "https" if self.is_secure_at_home else "http"
        return None if address is None else f"{scheme}://{address}"

    def origin_outside(self) -> str | None:
        """Return how the address of a page for everybody begins; None if nobody could open it."""
        return self.page_link or self.home_origin()

    def enter(
        self, key: str, *, is_here: bool = True, held: str = "", user: int | None = None
    ) -> str | None:
        """Return the cookie's value that a link gives; None if it is used up or was never given.

        Args:
            key: as the link ends.
            is_here: whether the browser runs on this machine, or calls by HTTPS; else it gets no
                whole pass.
            held: the cookie's value that the browser has. It stays, if it is good for as much.
            user: whose browser it is, as `BrowserSession` has it.

        Raises:
            LocalError: the disk.
        """
        link = self._links.get(key)
        if link is None or link.until_ms < self._clock() or (link.scope == "whole" and not is_here):
            return None
        before = self.holder(held, is_here=is_here, user=user)
        if before is not None and before.scope in {"whole", link.scope}:
            self._use(before, user)
            self._links.pop(key, None)
            return held
        # Until a page is opened with it, the pass ends with the link.
        given = BrowserSession(_id(), "", link.name, link.scope, self._clock(), link.until_ms, user)
        value = self._give(given, instead_of=link.given)
        self._links[key] = link._replace(given=given.id)
        return value

    def give(self, scope: Scope = "whole", name: str = "", user: int | None = None) -> str:
        """Return the cookie's value of a new pass.

        Raises:
            LocalError: the disk.
        """
        now_ms = self._clock()
        return self._give(
            BrowserSession(_id(), "", name, scope, now_ms, now_ms + PASS_VALID_MS, user)
        )

    def _give(self, given: BrowserSession, instead_of: str = "") -> str:
        value = secrets.token_urlsafe(32)
        self._keep(msgspec.structs.replace(given, digest=_digest(value)), instead_of)
        return value

    def _keep(self, given: BrowserSession, instead_of: str = "") -> None:
        others = tuple(each for each in self.all() if each.id not in {given.id, instead_of})
        self._file.write((*others, given)[-PASSES_MAX:])

    def holder(
        self, value: str, *, is_here: bool = True, user: int | None = None
    ) -> BrowserSession | None:
        """Return the pass of a cookie's value; None if there is none, or it has ended.

        Args:
            value: of the cookie.
            is_here: whether the browser runs on this machine, or calls by HTTPS; else a whole pass
                does not count.
            user: who shows it, as `BrowserSession` has it; nobody else's pass counts.
        """
        digest = _digest(value)
        held = (
            each for each in self.all() if each.is_of(user) and (is_here or each.scope != "whole")
        )
        return next((each for each in held if hmac.compare_digest(each.digest, digest)), None)

    def open_page(self, held: BrowserSession, user: int | None = None) -> BrowserSession:
        """Return the pass with which a browser opens a page: another one if that had to be noted.

        With the first page, the link is used up.

        Args:
            held: the pass.
            user: whose browser it is, as `BrowserSession` has it.
        """
        is_noted = held.ends_ms - self._clock() > PASS_VALID_MS - PASS_NOTED_MS
        is_known = held.user is not None or user is None
        return held if is_noted and is_known else self._use(held, user)

    def _use(self, held: BrowserSession, user: int | None) -> BrowserSession:
        """Have a pass count for a year from now on, and for this user alone."""
        until_ms = self._clock() + PASS_VALID_MS
        whose = user if held.user is None else held.user
        used = msgspec.structs.replace(held, until_ms=until_ms, user=whose)
        self._links = {key: link for key, link in self._links.items() if link.given != held.id}
        with suppress(LocalError):  # a full disk keeps nobody out
            self._keep(used)
        return used

    def all(self) -> tuple[BrowserSession, ...]:
        """Return every pass that has not ended, the newest last."""
        now_ms = self._clock()
        return tuple(each for each in self._file.read() if now_ms < each.ends_ms)

    def find(self, pass_id: str) -> BrowserSession:
        held = next((each for each in self.all() if each.id == pass_id), None)
        if held is None:
            raise RefusedError(_("No browser has this pass."))
        return held

    def on_take_back(self, tell: Callable[[str], None]) -> None:
        """Call `tell` with the id of each pass before it is taken back."""
        self._on_take_back.append(tell)

    def take_back(self, pass_id: str) -> None:
        """Have a browser see nothing any more."""
        for tell in self._on_take_back:
            tell(pass_id)
        self._file.write(tuple(each for each in self.all() if each.id != pass_id))


def _id() -> str:
    return secrets.token_hex(4)


def _digest(value: str) -> str:
    return hashlib.blake2b(value.encode("utf-8", "replace"), digest_size=32).hexdigest()


# The private page that leads the person's browser to a link.
#
# Whoever is on the machine can read with what arguments its programs were started: a link among
# them would let another user in. So the browser is started with this file, and finds the link in
# there.

_LEFT_S: Final = 3600
"""No link is good for longer. A page that is older was opened by no browser."""
_PAGE: Final = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta http-equiv="refresh" content="0; url={link}">
<title>passby</title>
<p><a href="{link}">passby</a></p>
</html>
"""


def write_opening_page(home: Path, link: str) -> Path:
    """Write the page; return where it stands until the link is opened.

    Args:
        home: the folder, which need not exist yet.
        link: as the browser is to open it.

    Raises:
        OSError: the disk.
    """
    path = _path(home, link.rpartition("/")[2])
    for left in path.parent.glob(path.name.replace(path.stem.rpartition("-")[2], "*")):
        if left.stat().st_mtime < time.time() - _LEFT_S:
            left.unlink()
    replace_private(path, _PAGE.format(link=escape(link)).encode())
    return path


def remove_opening_page(home: Path, key: str) -> None:
    """Remove the page of a link, which ends with this key."""
    with suppress(OSError, RuntimeError):
        _path(home, key).unlink()


def _path(home: Path, key: str) -> Path:
    # Each link has a page of its own: who clicks twice opens both.
    name = f"passby-open-{blake2b(key.encode(), digest_size=4).hexdigest()}.html"
    # A browser that is a snap opens nothing in hidden folders, and has a /tmp of its own:
    # https://snapcraft.io/docs/home-interface.
    if Path("/snap").is_dir():
        return Path.home() / name
    # Where there is no home yet, its folder has to stay away.
    is_made = (home / "config.toml").exists()
    return (home if is_made else home.parent) / f".{name}"
