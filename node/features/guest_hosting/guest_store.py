"""On-disk state of hosted guests: sign-up links, data directories, settings and removals.

    HOME/guests/            mode 0700, inside the operator's data directory
      NAME/                 a guest's data directory, laid out like that of any node
        came-by.json        the operator's invite, if the guest signed up with one
      .invited/NAME.json    mode 0600, a sign-up link that has not been used yet
      .https/               the ACME account key and the certificate for `guests_domain`
      .coming/NAME/         a data directory that is being created
      .uploads/             temporary files of the guests' nodes
      .pipes/               named pipes that notify the running processes of changes
      .waiting/NAME         marks a guest whose browser is waiting for the node to start
      .leaving/NAME         marks a guest whose node must not be started again
      .left/NAME-MOMENT/    a removed guest's data directory, until the operator deletes it

The fork server reads this directory to decide which nodes to run. The directory always describes
the desired state, so any of the processes can crash without losing it.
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

from passby.node.features.guest_hosting import _capacity
from passby.node.features.guest_hosting.limits import (
    GUEST_OFFERS_MAX,
    INVITED_FOR_MS,
    NAME_MAX,
)
from passby.node.home import _state_files, _state_recovery
from passby.node.home.atomic_files import PrivateFile, is_there, unwritable
from passby.node.home.backup import Backup
from passby.node.home.config import LETS_ENCRYPT, TILE_ATTRIBUTION, TILE_SERVER, Config, render
from passby.node.home.data_directory import SEED_BYTES, Home
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.protocol.keys import Certificate

FOLDER: Final = "guests"
_SIGNUP_INVITE_FILE: Final = "came-by.json"


class InvitedGuest(msgspec.Struct, frozen=True):
    """A pending sign-up link, with which one person can become a guest.

    Attributes:
        name: the operator's name for the guest, which also names the guest's directory.
        digest: the hash of the secret key in the link, in hex.
        seed: the seed of the guest's future device key, in hex.
        until_ms: when the link expires, in Unix milliseconds.
        invite: the operator's invite link, if the person is signing up with one, or "". In that
            case `name` is a placeholder until the person enters a name.
    """

    name: str
    digest: str
    seed: str
    until_ms: int
    invite: str = ""

    def device(self) -> bytes:
        """Return the guest's public device key, which the guest's root key has to certify."""
        from passby.protocol.keys import SigningKey

        return SigningKey(bytes.fromhex(self.seed)).public


class Guests:
    """The directory of guests and sign-up links inside one operator's data directory.

    Args:
        operator: the operator's data directory.
    """

    def __init__(self, operator: Path) -> None:
        self.operator = operator
        self.path = operator / FOLDER
        self._invited_dir = self.path / ".invited"
        self._leaving_dir = self.path / ".leaving"
        self._pipes_dir = self.path / ".pipes" / "guests"

    # --- Listing guests ---
    def names(self) -> list[str]:
        """Return the sorted names of all guests, including those that are being removed."""
        return sorted(name for name in _names_in(self.path) if is_there(self._config_path(name)))

    def to_run(self) -> list[str]:
        leaving = set(_names_in(self._leaving_dir))
        return [name for name in self.names() if name not in leaving]

    def has_been_here(self, name: str) -> bool:
        archived = _names_in(self.path / ".left")
        return name in {directory.rpartition("-")[0] for directory in archived}

    def home(self, name: str) -> Home:
        """Return the named guest's data directory, without checking that it exists."""
        return Home(self.path / name)

    def _config_path(self, name: str) -> Path:
        return self.path / name / "config.toml"

    # --- Sign-up links ---
    def invite(self, name: str, now_ms: int, for_ms: int = INVITED_FOR_MS, invite: str = "") -> str:
        """Create a single-use sign-up link for `name` and return its secret key.

        The link expires `for_ms` milliseconds after `now_ms`, and replaces any earlier link for the
        same name. See `InvitedGuest` for `invite`.

        Raises:
            UsageError: the name is not valid.
            RefusedError: a guest with this name exists, or the machine is full.
            LocalError: the link cannot be written to disk.
        """
        name = _validate_name(name)
        if is_there(self._config_path(name)):
            raise RefusedError(_("There is already a guest named {name}.", name=name))
        reserved = (link.name for link in self.invited(now_ms) if not link.invite)
        other_names = {*self.names(), *reserved} - {name}
        if len(other_names) >= (most := _capacity.guests_max(self)):
            raise RefusedError(
                _("One computer can host at most {most} guests.", most=most),
                _("Ask another neighbour to host additional guests."),
            )
        key = secrets.token_urlsafe(24)
        seed = secrets.token_hex(SEED_BYTES)
        self._make_folders()
        new_invitation = InvitedGuest(name, _digest(key), seed, now_ms + for_ms, invite)
        self._invitation_file(name).write(new_invitation)
        return key

    def invited(self, now_ms: int) -> list[InvitedGuest]:
        """Return the sign-up links that are unused and have not expired."""
        invitations = (
            self._read_invitation(file_name.removesuffix(".json"))
            for file_name in _names_in(self._invited_dir)
        )
        return [
            invitation
            for invitation in invitations
            if invitation is not None and invitation.until_ms > now_ms
        ]

    def invited_by(self, key: str, now_ms: int) -> InvitedGuest | None:
        """Return the sign-up link with this secret key, or None if used, expired or unknown."""
        digest = _digest(key)
        invitations = self.invited(now_ms)
        return next(
            (
                invitation
                for invitation in invitations
                if hmac.compare_digest(invitation.digest, digest)
            ),
            None,
        )

    def _invitation_file(self, name: str) -> PrivateFile[InvitedGuest | None]:
        return PrivateFile(self._invited_dir / f"{name}.json", InvitedGuest, None)

    def _read_invitation(self, name: str) -> InvitedGuest | None:
        try:
            return self._invitation_file(name).read()
        except LocalError:  # treat a damaged file as no link
            return None

    # --- Adding and removing guests ---
    def move_in(
        self,
        guest: InvitedGuest,
        certificate: Certificate,
        config: Config,
        now_ms: int,
        fill: Callable[[Home], object] | None = None,
    ) -> Home:
        """Create and return the data directory of an invited guest, using up the sign-up link.

        Args:
            guest: the sign-up link being used.
            certificate: the certificate for the device key, signed by the guest's root key.
            config: the settings of the new node.
            now_ms: the current time in Unix milliseconds.
            fill: a callback that restores the guest's existing data into the new directory.

        Raises:
            RefusedError: the certificate is for another device, or the guest already exists.
            LocalError: the directory cannot be written.
        """
        from passby.node.home.initialize import accept_certificate, create_home_for

        name = self.free_name(config.name, now_ms, guest.name) if guest.invite else guest.name
        staging_path = self.path / ".coming" / name
        try:
            self._make_folders()
            shutil.rmtree(staging_path, ignore_errors=True)
            if is_there(self._config_path(name)):
                raise RefusedError(_("There is already a guest named {name}.", name=name))
            seed = bytes.fromhex(guest.seed)
            new_home = create_home_for(
                staging_path, config, certificate.root, now_ms=now_ms, seed=seed
            )
            accept_certificate(new_home, certificate)
            if fill is not None:
                fill(new_home)
            if guest.invite:
                PrivateFile(staging_path / _SIGNUP_INVITE_FILE, str, "").write(guest.invite)
            # An earlier guest with this name leaves a stale marker if the machine crashed during
            # `put_away`.
            (self._leaving_dir / name).unlink(missing_ok=True)
            # A crash before the rename leaves the link valid. After the rename, the data directory
            # is complete.
            staging_path.rename(self.path / name)
            (self._invited_dir / f"{guest.name}.json").unlink(missing_ok=True)
        except OSError as error:
            raise unwritable(staging_path, error) from error
        finally:
            self._notify()
        return self.home(name)

    def came_by(self, name: str) -> str:
        """Return the operator's invite link with which a guest signed up, or "" if none."""
        try:
            return PrivateFile(self.path / name / _SIGNUP_INVITE_FILE, str, "").read()
        except LocalError:
            return ""

    def free_name(self, typed: str, now_ms: int, otherwise: str = "") -> str:
        """Return a name based on `typed` that no guest or sign-up link uses, such as "Marta 2".

        If `typed` is not a valid guest name, return `otherwise`.

        Raises:
            UsageError: `typed` is not valid and `otherwise` is empty.
        """
        try:
            name = _validate_name(normalise_name(typed)[: NAME_MAX - 3])
        except UsageError:
            if otherwise:
                return otherwise
            raise
        taken = {*self.names(), *(invitation.name for invitation in self.invited(now_ms))}
        candidates = (name if number == 1 else f"{name} {number}" for number in count(1))
        return next(candidate for candidate in candidates if candidate not in taken)

    def uninvite(self, name: str) -> bool:
        """Revoke the unused sign-up link for `name`, and return whether there was one."""
        path = self._invited_dir / f"{_validate_name(name)}.json"
        existed = path.exists()
        path.unlink(missing_ok=True)
        return existed

    def leave(self, name: str) -> None:
        """Mark a guest for removal, so that the fork server stops their node for good.

        Raises:
            RefusedError: there is no guest with this name.
            LocalError: the marker file cannot be written.
        """
        if name not in self.names():
            raise RefusedError(
                _("There is no guest named {name}.", name=name),
                "To list your guests: `passby community host list`",
            )
        self._make_folders()
        try:
            (self._leaving_dir / name).touch(mode=0o600)
        except OSError as error:
            raise unwritable(self._leaving_dir, error) from error

    def put_away(self, name: str, now_ms: int) -> Path:
        """Archive a removed guest's data directory in the `.left` folder and return its new path.

        The guest's node must have stopped.

        Raises:
            LocalError: the directory cannot be moved.
        """
        archive_path = self.path / ".left" / f"{name}-{now_ms}"
        try:
            (self.path / name).rename(archive_path)
            (self._leaving_dir / name).unlink(missing_ok=True)
        except OSError as error:
            raise unwritable(archive_path, error) from error
        finally:
            self._notify()
        return archive_path

    def _notify(self) -> None:
        from passby.node._wakeups import pipes as _pipes  # most commands start without trio

        _pipes.notify_pipes(self._pipes_dir)

    # --- The fork server's lock ---
    @contextmanager
    def hold(self) -> Iterator[None]:
        """Hold the lock that allows only one fork server, and record our PID in the lock file.

        Blocks until a previous fork server has exited.
        """
        self._make_folders()
        lock_fd = os.open(self._lock_path, os.O_RDWR | os.O_CREAT, 0o600)
        try:
            fcntl.flock(lock_fd, fcntl.LOCK_EX)
            os.ftruncate(lock_fd, 0)
            with suppress(OSError):  # the disk is full
                os.pwrite(lock_fd, f"{os.getpid()}\n".encode(), 0)
            yield
            os.ftruncate(lock_fd, 0)
        finally:
            os.close(lock_fd)

    @property
    def _lock_path(self) -> Path:
        return self.path / ".launcher"

    def launcher(self) -> int | None:
        """Return the PID of the fork server that runs the guests' nodes, or None if none runs."""
        with suppress(OSError, ValueError), self._lock_path.open("rb") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
            except BlockingIOError:
                return int(file.read(20))
        return None

    def wake(self) -> None:
        """Signal the fork server to check for added and removed guests immediately."""
        if (pid := self.launcher()) is not None:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGHUP)
        self._notify()

    def _make_folders(self) -> None:
        try:
            for folder in ("", ".invited", ".coming", ".leaving", ".left"):
                (self.path / folder).mkdir(mode=0o700, exist_ok=True)
        except OSError as error:
            raise unwritable(self.path, error) from error


def normalise_name(name: str) -> str:
    """Return a guest's name in canonical form: Unicode NFC, with whitespace collapsed."""
    return " ".join(unicodedata.normalize("NFC", name).split())


def _validate_name(name: str) -> str:
    """Normalise a guest's name and validate it for use as a directory name.

    Raises:
        UsageError: the name is empty, is too long, starts with a dot, or has characters other than
            letters, digits, spaces and a few punctuation marks.
    """
    name = normalise_name(name)
    has_valid_characters = all(character.isalnum() or character in " -_.'’" for character in name)
    if not name or len(name) > NAME_MAX or not has_valid_characters or name.startswith("."):
        raise UsageError(
            _("{name!r} is not a valid guest name.", name=name),
            _("Use up to {most} letters and digits, such as “Marta” or “Flat 3”.", most=NAME_MAX),
        )
    return name


def _names_in(folder: Path) -> list[str]:
    try:
        return [entry.name for entry in os.scandir(folder) if not entry.name.startswith(".")]
    except FileNotFoundError:
        return []


def _digest(key: str) -> str:
    return hashlib.blake2b(key.encode("utf-8", "replace"), digest_size=32).hexdigest()


# Guest settings: a guest chooses personal settings such as name, location and language, and the
# host enforces all others.
#
# A guest's node connects only to the operator's node, over loopback. It has no other access to this
# machine or its network: it watches no folder, starts no program and maps no router port. It
# notifies the guest's phone only through the push services of known browsers, and downloads map
# tiles only from the host's tile server.

_CHOSEN: Final = (
    *("name", "cell", "place", "pay_to", "language", "currency", "measure", "notify_quiet"),
    "country",
    "time_zone",
    *(
        "radius_m",
        "crowd",
        "wide",
        "trip_hours",
        "retention_days",
        "witness",
        "log_level",
        "hints",
        "fits_alerts",
        "map_tiles",
        "pool",
        "page_language",
        "theme",
    ),
)
_FIXED_SETTINGS: Final[dict[str, Any]] = {
    "listen": ("/ip4/127.0.0.1/tcp/0",),
    "public_addresses": (),
    "trusted_proxies": (),
    "mdns": False,
    "ports": "leave",
    "relay": (),
    "relay_for": "nobody",
    "dht": False,
    "public_discovery": False,
    "discovery_servers": (),
    "seek": False,
    "tell": False,
    "stock_folder": None,
    "notify": "off",
    "notify_command": None,
    "food_facts": False,
    # Unused: the street map reads these from the host's settings.
    "tile_server": TILE_SERVER,
    "tile_attribution": TILE_ATTRIBUTION,
    "tile_contact": None,
    "page": "127.0.0.1:0",
    "page_home": "off",
    "certificate": None,
    "certificate_key": None,
    "push_services": (),
    "ntfy": None,
    "ntfy_auth": None,
    "ntfy_details": True,
    # Unused: a guest's email is sent with the host's settings, which are never copied.
    "smtp_server": None,
    "smtp_from": None,
    "smtp_password": None,
    "smtp_ca_file": None,
    "metrics": "off",
    "guests": "off",
    "guests_link": None,
    "guests_open": False,
    "guests_board": False,
    "guests_domain": None,
    "acme_directory": LETS_ENCRYPT,
    "acme_ca_file": None,
    "acme_email": None,
    "acme_agreed": None,
    "offers_max": GUEST_OFFERS_MAX,
}


_GUEST_MARKER_SETTINGS: Final = ("listen", "page", "ports", "seek", "offers_max")
"""Settings that together identify a guest's configuration when all have the enforced values.

No self-hosted user has a reason to choose that combination.
"""


def guest_config(config: Config, neighbour: str, link: str | None = None) -> Config:
    """Return a configuration that combines a guest's own choices with the host's enforced settings.

    Args:
        config: the source of the settings that a guest may choose.
        neighbour: the multiaddr at which the guest's node reaches the operator's node.
        link: the public HTTPS origin of the guests' web UI, or None if there is none.
    """
    guest_settings = {key: getattr(config, key) for key in _CHOSEN}
    return Config(
        **guest_settings,
        **_FIXED_SETTINGS,
        bootstrap=(neighbour,) if neighbour else (),
        page_link=link,
    )


def moved_out(backup: Backup) -> Backup:
    """Adapt a guest's backup for restoring on the user's own machine.

    The settings that the host enforced are reset to their defaults, because the node could not
    reach any peer with them. A backup that is not from a guest is returned unchanged.
    """
    config = backup.config
    if any(getattr(config, key) != _FIXED_SETTINGS[key] for key in _GUEST_MARKER_SETTINGS):
        return backup
    # The guest agreed to the host's tile server, which never saw the guest's own IP address.
    guest_settings = {key: getattr(config, key) for key in _CHOSEN if key != "map_tiles"}
    # Drop loopback peers. The guest's only peer was the operator's node on the same machine.
    peers = tuple(address for address in backup.peers if not address.startswith("/ip4/127."))
    return replace(backup, config=Config(**guest_settings), peers=peers)


def enforce_settings(home: Home, neighbour: str, link: str | None = None) -> None:
    """Enforce the host's settings in a guest's data directory, and delete its sensor sources.

    This overrides any settings that a restored backup brought from another machine. See
    `guest_config` for `neighbour` and `link`.

    Raises:
        LocalError: the configuration file cannot be read or written.
    """
    current = home.config()
    enforced = guest_config(current, neighbour, link)
    if enforced != current:
        home.write_config(render(enforced))
    # Sensor sources name files and addresses on the host, which a guest must not access.
    _state_recovery.recover(home.path)
    _state_files.clear(home.sources_path)
