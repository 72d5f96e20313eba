"""Guests on the disk: who is invited, who lives here with which settings, and who has left.

    HOME/guests/            0700, in the home of the operator
      NAME/                 the home of a guest, as every node has one
        came-by.json        the operator's invite, if the guest has come by one
      .invited/NAME.json    0600, who has a link and no home yet
      .coming/NAME/         a home that is being made
      .leaving/NAME         whose node must not be started again
      .left/NAME-MOMENT/    the home of a guest who has left, until the operator deletes it

The launcher looks here for whom to run. So whatever dies in between, the folder says what is to be.
"""

from __future__ import annotations

import fcntl
import hashlib
import hmac
import os
import secrets
import shutil
import signal
import unicodedata
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from itertools import count
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import msgspec

from passby.node.features.guest_hosting.limits import (
    GUEST_OFFERS_MAX,
    GUESTS_MAX,
    INVITED_FOR_MS,
    NAME_MAX,
)
from passby.node.home.atomic_files import PrivateFile, is_there, unwritable
from passby.node.home.backup import Backup
from passby.node.home.config import Config, render
from passby.node.home.data_directory import SEED_BYTES, Home
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.protocol.keys import Certificate

FOLDER: Final = "guests"
_CAME_BY: Final = "came-by.json"


class InvitedGuest(msgspec.Struct, frozen=True):
    """Somebody who may become a guest.

    Attributes:
        name: what the operator calls them; the name of their folder.
        digest: of the key in their link, hex.
        seed: of the key of the device that they will have here, hex.
        until_ms: when the link ends, Unix milliseconds.
        invite: the operator's invite by which they come, without a name yet; else "".
    """

    name: str
    digest: str
    seed: str
    until_ms: int
    invite: str = ""

    def device(self) -> bytes:
        """Return the public key of the device, which the guest's root has to certify."""
        from passby.protocol.keys import SigningKey

        return SigningKey(bytes.fromhex(self.seed)).public


class Guests:
    """The guests of one operator.

    Args:
        operator: the operator's home folder.
    """

    def __init__(self, operator: Path) -> None:
        self.operator = operator
        self.path = operator / FOLDER
        self._invited = self.path / ".invited"
        self._leaving = self.path / ".leaving"

    # --- who is here -----------------------------------------------------------------
    def names(self) -> list[str]:
        """Return who lives here, those who are just leaving included."""
        return sorted(one for one in _names_in(self.path) if is_there(self._config_of(one)))

    def to_run(self) -> list[str]:
        leaving = set(_names_in(self._leaving))
        return [one for one in self.names() if one not in leaving]

    def has_been_here(self, name: str) -> bool:
        left = _names_in(self.path / ".left")
        return name in {one.rpartition("-")[0] for one in left}

    def home(self, name: str) -> Home:
        """Return the home of a guest, not checked."""
        return Home(self.path / name)

    def _config_of(self, name: str) -> Path:
        return self.path / name / "config.toml"

    # --- inviting --------------------------------------------------------------------
    def invite(self, name: str, now_ms: int, for_ms: int = INVITED_FOR_MS, invite: str = "") -> str:
        """Return the key of a new link by which somebody becomes a guest, once.

        A link that the same person was given before ends. See `InvitedGuest` for `invite`.

        Raises:
            UsageError: the name does not do.
            RefusedError: somebody of that name lives here, or there are too many.
            LocalError: the disk.
        """
        name = _checked(name)
        if is_there(self._config_of(name)):
            raise RefusedError(_("{name} is a guest here already.", name=name))
        others = {*self.names(), *(one.name for one in self.invited(now_ms))} - {name}
        if len(others) >= GUESTS_MAX:
            raise RefusedError(
                _("{most} guests are the most for one machine.", most=GUESTS_MAX),
                _("Another neighbour’s machine can take more."),
            )
        key = secrets.token_urlsafe(24)
        seed = secrets.token_hex(SEED_BYTES)
        self._make_folders()
        given = InvitedGuest(name, _digest(key), seed, now_ms + for_ms, invite)
        self._invitation(name).write(given)
        return key

    def invited(self, now_ms: int) -> list[InvitedGuest]:
        """Return who has a link that is still good."""
        found = (
            self._read_invitation(path.removesuffix(".json")) for path in _names_in(self._invited)
        )
        return [one for one in found if one is not None and one.until_ms > now_ms]

    def invited_by(self, key: str, now_ms: int) -> InvitedGuest | None:
        """Return whom a link is for; None if it is used up, or was never given."""
        digest = _digest(key)
        held = self.invited(now_ms)
        return next((one for one in held if hmac.compare_digest(one.digest, digest)), None)

    def _invitation(self, name: str) -> PrivateFile[InvitedGuest | None]:
        return PrivateFile(self._invited / f"{name}.json", InvitedGuest, None)

    def _read_invitation(self, name: str) -> InvitedGuest | None:
        try:
            return self._invitation(name).read()
        except LocalError:  # a file that was damaged invites nobody
            return None

    # --- moving in, and leaving ------------------------------------------------------
    def move_in(
        self,
        guest: InvitedGuest,
        certificate: Certificate,
        config: Config,
        now_ms: int,
        fill: Callable[[Home], object] | None = None,
    ) -> Home:
        """Make the home of somebody who was invited; the link is used up.

        Args:
            guest: who moves in.
            certificate: of the guest's root, for the device's key.
            config: the settings of the home.
            now_ms: Unix milliseconds.
            fill: puts into the new home what the guest brings along.

        Raises:
            RefusedError: the certificate is for another device, or the guest has a home already.
            LocalError: the disk.
        """
        from passby.node.home.initialize import accept_certificate, create_home_for

        name = self.free_name(config.name, now_ms, guest.name) if guest.invite else guest.name
        coming = self.path / ".coming" / name
        try:
            shutil.rmtree(coming, ignore_errors=True)
            if is_there(self._config_of(name)):
                raise RefusedError(_("{name} is a guest here already.", name=name))
            seed = bytes.fromhex(guest.seed)
            made = create_home_for(coming, config, certificate.root, now_ms=now_ms, seed=seed)
            accept_certificate(made, certificate)
            if fill is not None:
                fill(made)
            if guest.invite:
                PrivateFile(coming / _CAME_BY, str, "").write(guest.invite)
            # Left by somebody of that name, if the machine went down in the middle of `put_away`.
            (self._leaving / name).unlink(missing_ok=True)
            # A crash before this is safe: the link is still good. After it the home is whole.
            coming.rename(self.path / name)
            (self._invited / f"{guest.name}.json").unlink(missing_ok=True)
        except OSError as error:
            raise unwritable(coming, error) from error
        return self.home(name)

    def came_by(self, name: str) -> str:
        """Return the operator's invite by which a guest has come; "" for any other way."""
        try:
            return PrivateFile(self.path / name / _CAME_BY, str, "").read()
        except LocalError:
            return ""

    def free_name(self, typed: str, now_ms: int, otherwise: str = "") -> str:
        """Return a name that no guest and no link has: "Marta", "Marta 2".

        Raises:
            UsageError: no folder can be called as it is typed, and there is no other name.
        """
        try:
            name = _checked(as_called(typed)[: NAME_MAX - 3])
        except UsageError:
            if otherwise:
                return otherwise
            raise
        taken = {*self.names(), *(one.name for one in self.invited(now_ms))}
        names = (name if number == 1 else f"{name} {number}" for number in count(1))
        return next(each for each in names if each not in taken)

    def uninvite(self, name: str) -> bool:
        """End a link that nobody has used; return whether there was one."""
        path = self._invited / f"{_checked(name)}.json"
        was_there = path.exists()
        path.unlink(missing_ok=True)
        return was_there

    def leave(self, name: str) -> None:
        """Have a guest's node end, and not be started again.

        Raises:
            RefusedError: nobody of that name lives here.
            LocalError: the disk.
        """
        if name not in self.names():
            raise RefusedError(
                _("{name} is no guest here.", name=name),
                "See who is: `passby host list`",
            )
        self._make_folders()
        try:
            (self._leaving / name).touch(mode=0o600)
        except OSError as error:
            raise unwritable(self._leaving, error) from error

    def put_away(self, name: str, now_ms: int) -> Path:
        """Put the home of a guest whose node has ended among those who left; return where.

        Raises:
            LocalError: the disk.
        """
        left = self.path / ".left" / f"{name}-{now_ms}"
        try:
            (self.path / name).rename(left)
            (self._leaving / name).unlink(missing_ok=True)
        except OSError as error:
            raise unwritable(left, error) from error
        return left

    # --- the processes ---------------------------------------------------------------
    @contextmanager
    def hold(self) -> Iterator[None]:
        """Be the only launcher of these guests; wait for one that is just ending."""
        self._make_folders()
        handle = os.open(self._lock, os.O_RDWR | os.O_CREAT, 0o600)
        try:
            fcntl.flock(handle, fcntl.LOCK_EX)
            os.ftruncate(handle, 0)
            with suppress(OSError):  # the disk is full
                os.pwrite(handle, f"{os.getpid()}\n".encode(), 0)
            yield
            os.ftruncate(handle, 0)
        finally:
            os.close(handle)

    @property
    def _lock(self) -> Path:
        return self.path / ".launcher"

    def launcher(self) -> int | None:
        """Return the process that runs the guests' nodes, None if there is none."""
        with suppress(OSError, ValueError), self._lock.open("rb") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
            except BlockingIOError:
                return int(file.read(20))
        return None

    def wake(self) -> None:
        """Have the launcher look at once who came and who left."""
        if (pid := self.launcher()) is not None:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGHUP)

    def _make_folders(self) -> None:
        try:
            for folder in ("", ".invited", ".coming", ".leaving", ".left"):
                (self.path / folder).mkdir(mode=0o700, exist_ok=True)
        except OSError as error:
            raise unwritable(self.path, error) from error


def as_called(name: str) -> str:
    """Return a name in the one form that stands for it, however it was typed."""
    return " ".join(unicodedata.normalize("NFC", name).split())


def _checked(name: str) -> str:
    """Return a name as a folder can have it.

    Raises:
        UsageError: it is empty, too long, or has other signs than letters, digits and a few more.
    """
    name = as_called(name)
    fits = all(letter.isalnum() or letter in " -_.'’" for letter in name)
    if not name or len(name) > NAME_MAX or not fits or name.startswith("."):
        raise UsageError(
            _("{name!r} cannot be a guest’s name.", name=name),
            _("Take up to {most} letters and digits, as in “Marta” or “Flat 3”.", most=NAME_MAX),
        )
    return name


def _names_in(folder: Path) -> list[str]:
    try:
        return [one.name for one in os.scandir(folder) if not one.name.startswith(".")]
    except FileNotFoundError:
        return []


def _digest(key: str) -> str:
    return hashlib.blake2b(key.encode("utf-8", "replace"), digest_size=32).hexdigest()


# The settings of a guest's home: a guest chooses name, place and language, the host the rest.
#
# A guest's node speaks with the operator's node alone, over loopback, and does nothing else on this
# machine or in its network: it reads no folder, starts no program, and asks no router for a port.
# It tells the guest's phone by the push services of known browsers.

_CHOSEN: Final = (
    *("name", "cell", "place", "pay_to", "language", "currency", "measure", "notify_quiet"),
    *(
        "radius_m",
        "crowd",
        "wide",
        "trip_hours",
        "retention_days",
        "witness",
        "log_level",
        "hints",
        "pool",
        "page_language",
        "theme",
    ),
)
_HELD: Final[dict[str, Any]] = {
    "listen": ("/ip4/127.0.0.1/tcp/0",),
    "mdns": False,
    "ports": "leave",
    "relay": (),
    "relay_for": "nobody",
    "dht": False,
    "seek": False,
    "tell": False,
    "stock_folder": None,
    "notify": "off",
    "notify_command": None,
    "food_facts": False,
    "page": "127.0.0.1:0",
    "page_home": "off",
    "certificate": None,
    "certificate_key": None,
    "push_services": (),
    "ntfy": None,
    "metrics": "off",
    "guests": "off",
    "guests_link": None,
    "guests_open": False,
    "offers_max": GUEST_OFFERS_MAX,
}


_TELLING: Final = ("listen", "page", "ports", "seek", "offers_max")
"""By these together a home on a host is recognised: nobody else has reason to choose them so."""


def guest_config(config: Config, neighbour: str, link: str | None = None) -> Config:
    """Return settings with all that the host decides.

    Args:
        config: as the guest has chosen.
        neighbour: the address of the operator's node on this machine.
        link: how the addresses of guests' pages begin; None if there is no way by HTTPS.
    """
    chosen = {key: getattr(config, key) for key in _CHOSEN}
    return Config(**chosen, **_HELD, bootstrap=(neighbour,) if neighbour else (), page_link=link)


def moved_out(backup: Backup) -> Backup:
    """Return a backup as a machine of one's own needs it.

    One that comes from a host forgets what the host has decided: its node would hear nobody there.
    """
    config = backup.config
    if any(getattr(config, key) != _HELD[key] for key in _TELLING):
        return backup
    chosen = {key: getattr(config, key) for key in _CHOSEN}
    # The operator's node was on the same machine, and nobody else was known.
    peers = tuple(one for one in backup.peers if not one.startswith("/ip4/127."))
    return replace(backup, config=Config(**chosen), peers=peers)


def hold_settings(home: Home, neighbour: str, link: str | None = None) -> None:
    """Put back what the host decides, whatever a backup from elsewhere has brought.

    Raises:
        LocalError: the file cannot be read or written.
    """
    chosen = home.config()
    held = guest_config(chosen, neighbour, link)
    if held != chosen:
        home.write_config(render(held))
    # Sources of sensors are files and addresses of the machine on which a node runs.
    home.sources_path.unlink(missing_ok=True)
