"""The `start` and `open` commands, for users who work only in the web UI."""

from __future__ import annotations

import fcntl
import os
import shutil
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Thread
from typing import Final

import click

from passby.node.api import admin_endpoints
from passby.node.cli.discovery_consent import (
    ask_public_discovery,
    discovery_server_option,
    public_discovery_option,
)
from passby.node.cli.framework import Session, clean, command
from passby.node.cli.root_group import unexpected
from passby.node.home.atomic_files import is_there
from passby.node.home.data_directory import Home, default_path
from passby.node.home.shell_quoting import shell_word
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import current_language
from passby.protocol.i18n import gettext as _

_PORTS_TRIED: Final = 10
"""Number of consecutive ports to try for a new node, as several nodes may share a machine."""


@command(
    "start",
    "passby start",
    "passby start Marta Haarlem",
)
@click.argument("name", required=False)
@click.argument("place", nargs=-1)
@click.option(
    "--page", metavar="HOST:PORT", help="The address on which a new node serves the web app."
)
@click.option(
    "--listen",
    multiple=True,
    metavar="MULTIADDR",
    help="The address on which a new node listens for peers.",
)
@click.option(
    "--mdns/--no-mdns",
    default=None,
    help="Whether a new node looks for peers on your local network.",
)
@public_discovery_option
@discovery_server_option
@click.option("--join", multiple=True, hidden=True)
@click.option("--detach", is_flag=True, hidden=True)
def start_command(
    session: Session,
    *,
    name: str | None,
    place: tuple[str, ...],
    page: str | None,
    listen: tuple[str, ...],
    mdns: bool | None,
    public_discovery: bool | None,
    discovery_servers: tuple[str, ...],
    join: tuple[str, ...],
    detach: bool,
) -> None:
    """Start your node and open the web app.

    The first time, answer a few setup questions in your browser, or pass your name and location
    as arguments.
    """
    del detach  # accepted for compatibility, as `start` used to be an alias of `up`
    settings: dict[str, object] = {
        "listen": list(listen),
        "page": page,
        "mdns": mdns,
        "public_discovery": public_discovery,
        "discovery_servers": list(discovery_servers),
    }
    try:
        _start(session, name, " ".join(place), settings)
    except Exception as error:
        tell_desktop_of(error if isinstance(error, LocalError) else unexpected(error))
        raise
    for address in join:
        admin_endpoints.join(session, address=address)


def _start(session: Session, name: str | None, place: str, options: dict[str, object]) -> None:
    from passby.node.cli.daemon import start_in_background
    from passby.node.home.config import check_discovery_servers

    if is_there(session.path / "config.toml"):
        _refuse_discovery_change(session, options)
        _start_or_wait(session)
        _open(session)
        return
    settings = {key: value for key, value in options.items() if value not in (None, [])}
    check_discovery_servers(settings.get("discovery_servers"))
    settings.setdefault("listen", _free_addresses())
    if name is not None:
        _create_home(session, name, place, settings)
        start_in_background(session)
        _open(session)
        return
    start_lock = OneStart(session.path)
    with start_lock.begin() as is_first:
        if not is_first:
            if link := start_lock.link():
                _link_opener(session)(link)
            return
        home, listener, invite = _ask(session, settings, start_lock)
        session.note(_("Your data directory is {folder}. Starting the node ...", folder=home.path))
        start_in_background(session, listener)
        listener.close()
    if invite:
        try:
            admin_endpoints.join(session, address=invite)
        except LocalError as error:  # the user can retry from the web UI's first page
            session.note(error.message)
    _tell(session, None)


def _refuse_discovery_change(session: Session, options: dict[str, object]) -> None:
    """Reject a discovery flag that contradicts the existing setting, instead of ignoring it."""
    from passby.node.home.config import typed_value

    for key in ("discovery_servers", "public_discovery"):
        value = options[key]
        requested = tuple(value) if isinstance(value, list) else value
        if requested not in (None, ()) and requested != getattr(session.home.config(), key):
            typed = typed_value(requested).replace(" ", "")  # one shell word
            raise UsageError(
                _("This option applies only when passby is set up for the first time."),
                session.line(f"config set {key} {shell_word(typed)}"),
            )


def _ask(
    session: Session, settings: dict[str, object], start_lock: OneStart
) -> tuple[Home, socket.socket, str]:
    """Run the setup wizard in the browser and return the result of `ask_in_browser`."""
    import trio

    from passby.node.home.config import PAGE
    from passby.node.web.setup_wizard import ask_in_browser

    address = str(settings.get("page", PAGE))
    show_link = _link_opener(session)
    return trio.run(ask_in_browser, session.path, address, settings, show_link, start_lock.keep)


@command("open", "passby node open")
def open_command(session: Session) -> None:
    """Open the web app in your browser."""
    _open(session)


def _start_or_wait(session: Session) -> None:
    """Start the node unless it is running or already starting, then wait until it responds.

    A double click can launch `passby start` twice.
    """
    from passby.node.cli.daemon import LOOK_EVERY_S, UP_WITHIN_S, start_in_background

    with OneStart(session.path).begin() as is_first:
        if is_first and session.home.daemon_pid() is None:
            try:
                start_in_background(session)
            except LocalError:  # a concurrent `passby up` may have started it
                if session.home.daemon_pid() is None:
                    raise
    deadline = time.monotonic() + UP_WITHIN_S
    while True:
        try:
            admin_endpoints.get_liveness(session)
        except LocalError:
            if time.monotonic() > deadline:
                raise
            time.sleep(LOOK_EVERY_S)
        else:
            return


def _create_home(session: Session, name: str, place: str, settings: dict[str, object]) -> None:
    """Create a data directory without the browser wizard, and print its recovery phrase."""
    from passby.node.cli import formatting
    from passby.node.cli.init import home_cell_at, show_words
    from passby.node.home.config import first_config
    from passby.node.home.country_defaults import with_country_defaults
    from passby.node.home.initialize import create_home

    if not place:
        place = session.ask(
            "Your location (town, district or postcode)",
            session.line(f"start {shell_word(name)} Haarlem"),
        )
    cell = home_cell_at(session, place)
    fields = {"name": name, "cell": cell, "language": current_language(), **settings}
    config = first_config(with_country_defaults(fields))
    if "public_discovery" not in settings:
        config = ask_public_discovery(session, config)
    home, phrase = create_home(session.path, config, now_ms=formatting.now_ms())
    show_words(session, home, phrase, _("Starting the node ..."))


def _open(session: Session) -> None:
    link = admin_endpoints.create_sign_in_link(session)["link"]
    _tell(session, None if _is_logged() else link)
    show_page(link, session.path)


def _tell(session: Session, link: str | None) -> None:
    status = admin_endpoints.get_status(session)
    session.out(
        {"name": status["name"], "link": link},
        lambda: [
            _("{name} is running.", name=clean(status["name"]))
            if link is None
            else _("{name} is running: {link}", name=clean(status["name"]), link=link),
            _(
                "Reopen the web app: {again}   Stop your node: {stop}",
                again=session.line("node open"),
                stop=session.line("down"),
            ),
        ],
    )


def _link_opener(session: Session) -> Callable[[str], None]:
    """Return a callback that opens the setup wizard's link in the browser.

    The callback also prints the link, unless stdout goes to the systemd journal.
    """

    def show(link: str) -> None:
        if not _is_logged():
            command = session.line("start NAME PLACE")
            session.out(
                {"link": link},
                lambda: [
                    _("Set up passby in your browser: {link}", link=link),
                    _("To set up without a browser, run: {command}", command=command),
                ],
            )
            sys.stdout.flush()
        show_page(link, session.path)

    return show


def _is_logged() -> bool:
    """Return whether stdout goes to the systemd journal, as when launched from a desktop menu.

    Other users can read the journal, so sign-in links must not be printed there. See
    https://systemd.io/JOURNAL_NATIVE_PROTOCOL.
    """
    with suppress(OSError, ValueError):  # stdout may be closed
        stdout_stat = os.fstat(sys.stdout.fileno())
        return os.environ.get("JOURNAL_STREAM") == f"{stdout_stat.st_dev}:{stdout_stat.st_ino}"
    return False


def _free_addresses() -> list[str]:
    """Return listen multiaddrs for the first free TCP port, starting at the default port.

    Raises:
        LocalError: all `_PORTS_TRIED` ports are in use.
    """
    from passby.node.home.config import PORT, everywhere

    for port in range(PORT, PORT + _PORTS_TRIED):
        with suppress(OSError), socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            probe.bind(("", port))
            return list(everywhere(port))
    raise LocalError(
        _("No free port was found, starting from {port}.", port=PORT),
        _("Choose another port: {option}", option="--listen /ip4/0.0.0.0/tcp/N"),
    )


# Opening the browser and reporting errors when passby is launched without a terminal.


_OPENS_WITHIN_S: Final = 10.0
"""Seconds to wait for `xdg-open` to fail before assuming that a browser has opened.

Without a browser it fails within a second or two. If it launches one, it keeps running until the
browser's last window closes.
"""


def has_browser() -> bool:
    """Return whether a browser can probably be opened: there is a desktop, or `BROWSER` is set."""
    return sys.platform == "darwin" or any(
        os.environ.get(name) for name in ("DISPLAY", "WAYLAND_DISPLAY", "BROWSER")
    )


def show_page(link: str, home: Path | None = None) -> None:
    """Open a link in the browser from a background thread, if `has_browser` is true.

    This returns immediately, because the caller may be the one serving the page. If no browser
    opens and stdout is not a terminal, a desktop notification says so.

    Args:
        link: a secret sign-in link, which must never appear in a process's arguments. See
            `node/home/browser_sessions.py`.
        home: the data directory of the node, or None for the default.
    """
    if has_browser():
        # Translate the error here, because the thread does not inherit the current language.
        error = LocalError(
            _("Could not open a browser, which passby needs for its web app."),
            _("Install a browser such as Firefox, then start passby again."),
        )
        Thread(target=_open_page, args=[link, home or default_path(), error]).start()


def _open_page(link: str, home: Path, error: LocalError) -> None:
    from passby.node.home.browser_sessions import write_opening_page

    try:
        address = write_opening_page(home, link).absolute().as_uri()
    except OSError:  # e.g. disk full: a browser with a session token needs no sign-in link
        address = link.partition("enter/")[0]
    if not _open_in_browser(address):
        tell_desktop_of(error)


def _open_in_browser(address: str) -> bool:
    """Open a URL in the default browser and return whether that appeared to succeed."""
    opener = None if os.environ.get("BROWSER") else shutil.which("xdg-open")
    if sys.platform == "darwin" or opener is None:
        import webbrowser

        return webbrowser.open(address)
    devnull = subprocess.DEVNULL
    process = subprocess.Popen(  # noqa: S603 - runs xdg-open with our own URL
        [opener, address], stdin=devnull, stdout=devnull, stderr=devnull, start_new_session=True
    )
    if sys.stdout.isatty():  # the link was printed, so return to the shell promptly
        return True
    try:
        return process.wait(_OPENS_WITHIN_S) == 0
    except subprocess.TimeoutExpired:
        return True


def tell_desktop_of(error: LocalError) -> None:
    """Show an error as a desktop notification, if there is a desktop and stdout is no terminal."""
    if sys.stdout.isatty():
        return
    import trio

    from passby.node.notifications.notifier import has_desktop, tell_desktop

    if has_desktop():
        trio.run(tell_desktop, {"text": f"{_(error.message)} {_(error.hint)}"})


# Only one `passby start` runs at a time. A second one waits for the first, or opens its wizard.
#
# Users click again if nothing happens for a few seconds, and some close the wizard to return later.
# Two wizards would each show a recovery phrase, and the user might write down the wrong one.

_LINK_MAX: Final = 200
"""Bytes reserved in the lock file for the setup wizard's link, which is about 70 characters."""


class OneStart:
    """A lock file that lets only one process at a time set up or start a node.

    The file is private to the user and lies next to the data directory. It also passes the setup
    wizard's link from the lock holder to other processes.

    Args:
        home: the data directory, which need not exist yet.
    """

    def __init__(self, home: Path) -> None:
        self._path = home.with_name(f".{home.name}.start")
        self._handle: int | None = None

    @contextmanager
    def begin(self) -> Iterator[bool]:
        """Try to take the lock without blocking, and yield False if another process holds it.

        Also yields True, without a lock, if the file cannot be opened or belongs to another user.
        Any underlying problem is then reported when the data directory is used.
        """
        try:
            self._path.parent.mkdir(parents=True, exist_ok=True)
            handle = os.open(self._path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)
        except OSError:
            yield True
            return
        try:
            # A link in another user's file could send the browser anywhere.
            if os.fstat(handle).st_uid != os.geteuid():
                yield True
                return
            try:
                fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                self._handle = handle
                yield False
                return
            os.ftruncate(handle, 0)
            self._handle = handle
            try:
                yield True
            finally:
                with suppress(OSError):
                    self._path.unlink()
        finally:
            self._handle = None
            os.close(handle)

    def keep(self, link: str) -> None:
        """Store the setup wizard's link in the lock file, for later `passby start` runs to open."""
        if self._handle is not None:
            with suppress(OSError):  # if the disk is full, other runs find no link
                os.pwrite(self._handle, link.encode().ljust(_LINK_MAX), 0)

    def link(self) -> str:
        """Return the wizard link stored by the lock holder, or "" if there is none yet."""
        return "" if self._handle is None else os.pread(self._handle, _LINK_MAX, 0).decode().strip()
