"""The home folder: the one place where a node keeps what is its own.

    HOME/                0700
      config.toml        what the person chose; its presence makes the folder a home
      worked.toml        the settings that worked last, for when config.toml cannot be read
      keys/              0700
        ledger.key       0600, the seed of the device's chain, hex
        transport.key    0600, the seed of the device's name on the network, hex
        box.key          0600, the seed of the key to which others seal words, hex
        former-boxes     0600, those of devices before this one, if a backup brought them
        witness.key      0600, the seed of the key that cosigns checkpoints, hex
      certificate        salt[16] and the certificate of the person's root for the ledger key
      person             0600, that root's public key, hex, while the certificate is awaited
      trip               exists if the chain must not show whose it is
      passby.db          the chains
      before/            0700, databases from before an upgrade, see `storage/upgrade.py`
      upgrade/, since    0700, 0600, there while one is under way, or was taken back
      words.db           the words of open lots
      books.npz          the open lots, saved between two runs
      policy.txt         whose cosignatures the trades of this node need; nobody's without it
      head.guard         how far the own chain has come; left out of backups, see `head_guard`
      stock.json         0600, what rows of files became: until `passby.db` has taken it over
      wishes.json        0600, saved wishes, which no neighbour learns
      names.json         0600, what the person has said of names, which no neighbour learns
      garage.json        0600, own vehicles and devices, which no neighbour learns
      facts.json         0600, what Open Food Facts has said of bar codes; left out of backups
      places.json        0600, own names for places, such as "school"
      rides.json         0600, own ways of the next hours, which no neighbour learns
      followed.json      0600, whom the person follows
      blocked.json       0600, whom the person has blocked
      standing.json      0600, scores and bans of peers; left out of backups
      known.json         0600, peers that were reached, and the two that are dialled first
      neighbours.json    0600, neighbours of before, with what they signed of where they are
      queue.json         0600, proposals that wait for an own lot to be free again
      fulfilled.json     0600, for which own requests trades were made
      ratings.json       0600, ratings that wait for the end of their trade; left out of backups
      things.db          0600, own things and what happened to them, which no neighbour learns
      series.db          0600, what sensors said and where they were, which no neighbour learns
      sources.json       0600, where they are heard, with passwords
      drafts.json        0600, what the person's rules have proposed
      ...                files of a feature, which says in its folder what they are
      offers.json        0600, which own offers are paused or were changed
      repeats.json       0600, which own offers come again by themselves
      reminders.json     0600, what the person wants to be told, and when
      codes.json         0600, the secrets of the hand-over codes of all devices of the person
      news.json          0600, what the person was told, and looked at
      lowest.json        0600, the lowest prices of own offers, which nobody is told
      taken.json         0600, what saved wishes have bought by themselves
      rules.toml         what the person agrees to in advance; nothing without it
      talk.json          0600, messages to and from others, delivered or not
      mail/              0700, messages held for others' devices while they are away
      served.json        0600, for whom
      street.json        0600, since when the node serves its street
      taken-down.json    0600, others' offers that it does not show
      passes.json        0600, digests of the passes by which browsers see the pages
      .passby-open-*.html 0600, leads the browser to a link that gives one, until that is used
      backups/           0700, sealed backups kept for others' devices
      kept.json          0600, who keeps this device's backup, and since when
      unwritten          0600, the 24 words, for as long as the person puts off writing them down
      copied.json        0600, when the person last took a backup away, Unix milliseconds
      witness.guard      how much was cosigned; left out of backups, see `witness_key`
      passby.sock        0600, the socket on which the daemon answers
      unanswered         0600, the last command whose answer never came, to do it only once
      daemon.lock        locked by the daemon while it runs; its process id
      runs.json          how the last runs of the daemon ended
      log                the log of a detached daemon

But for `unwritten`, the person's root key is not here: it exists only as words on paper. If others
can read the folder or a key, the home is refused, and not just closed to them: they may have read
it already.
"""

from __future__ import annotations

import fcntl
import os
import sys
import time
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final, Self

from passby.node.home.atomic_files import (
    FROM_BACKUP,
    check_no_link,
    check_private,
    is_there,
    replace_private,
    unwritable,
    write_private,
)
from passby.node.home.corrupt_files import make_way
from passby.protocol.errors import ConfigError, DamagedError, LocalError, RemoteError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from passby.node.home.config import Config
    from passby.protocol.keys import SigningKey

SEED_BYTES: Final = 32
SALT_BYTES: Final = 16
SOCKET_PATH_MAX: Final = 100
"""A unix socket's address ends at 104 bytes on some systems, 108 on others."""
LOCK_TRIES: Final = 10
LOCK_PAUSE_S: Final = 0.02
"""Checking the lock takes it for an instant; a daemon that starts just then tries again."""


def default_path() -> Path:
    """Return where the home is by default: PASSBY_HOME, or the user's data folder."""
    return told_by_environment() or _usual_path()


def told_by_environment() -> Path | None:
    """Return the home that PASSBY_HOME names, None if that is the usual one."""
    told = os.environ.get("PASSBY_HOME")
    path = Path(told).expanduser().absolute() if told else None
    return None if path == _usual_path() else path


def _usual_path() -> Path:
    # The same path as platformdirs gives, whose import takes a tenth of a short command's time.
    data = Path(os.environ.get("XDG_DATA_HOME", ""))
    if not data.is_absolute():
        usual = "~/Library/Application Support" if sys.platform == "darwin" else "~/.local/share"
        data = Path(usual).expanduser()
    return data / "passby"


class _InHome:
    """Where something of a home is.

    Args:
        name: what it is called there.
        is_folder: it is a folder.
        is_asked: what it says counts, so the node never goes on as if it were not there.
    """

    def __init__(self, name: str, *, is_folder: bool = False, is_asked: bool = False) -> None:
        self._name = name
        self.is_folder = is_folder
        self.is_asked = is_asked

    def __get__(self, home: Home, _: type[Home]) -> Path:
        return home.path / self._name


class Home:
    """A home folder that exists, belongs to this user and can be read by nobody else.

    `create.create_home` makes one, `Home.open` opens it; both raise ConfigError if others can read
    it.
    """

    config_path = _InHome("config.toml", is_asked=True)
    worked_path = _InHome("worked.toml")
    database_path = _InHome("passby.db", is_asked=True)
    upgrade_path = _InHome("upgrade", is_folder=True)
    before_path = _InHome("before", is_folder=True)
    since_path = _InHome("since")
    words_path = _InHome("words.db")
    books_path = _InHome("books.npz")
    policy_path = _InHome("policy.txt", is_asked=True)
    head_guard_path = _InHome("head.guard")
    witness_key_path = _InHome("keys/witness.key")
    witness_guard_path = _InHome("witness.guard")
    stock_path = _InHome("stock.json")
    wishes_path = _InHome("wishes.json")
    names_path = _InHome("names.json")
    garage_path = _InHome("garage.json")
    facts_path = _InHome("facts.json")
    places_path = _InHome("places.json")
    rides_path = _InHome("rides.json")
    followed_path = _InHome("followed.json")
    blocked_path = _InHome("blocked.json")
    standing_path = _InHome("standing.json")
    known_path = _InHome("known.json")
    neighbours_path = _InHome("neighbours.json")
    queue_path = _InHome("queue.json")
    fulfilled_path = _InHome("fulfilled.json")
    ratings_path = _InHome("ratings.json")
    offers_path = _InHome("offers.json")
    taken_down_path = _InHome("taken-down.json")
    things_path = _InHome("things.db")
    makers_path = _InHome("makers.db")
    series_path = _InHome("series.db")
    sources_path = _InHome("sources.json")
    drafts_path = _InHome("drafts.json")
    learned_path = _InHome("learned", is_folder=True)
    searched_path = _InHome("searched.json")
    pooled_path = _InHome("pooled.json")
    repeats_path = _InHome("repeats.json")
    reminders_path = _InHome("reminders.json")
    codes_path = _InHome("codes.json")
    lowest_path = _InHome("lowest.json")
    taken_path = _InHome("taken.json")
    rules_path = _InHome("rules.toml", is_asked=True)
    talk_path = _InHome("talk.json")
    news_path = _InHome("news.json")
    mail_path = _InHome("mail", is_folder=True)
    served_path = _InHome("served.json")
    street_path = _InHome("street.json")
    passes_path = _InHome("passes.json")
    phones_path = _InHome("phones.json")
    shared_path = _InHome("shared.json")
    copied_path = _InHome("copied.json")
    unwritten_path = _InHome("unwritten")
    backups_path = _InHome("backups", is_folder=True)
    pictures_path = _InHome("pictures", is_folder=True)
    kept_path = _InHome("kept.json")
    log_path = _InHome("log")
    runs_path = _InHome("runs.json")
    lock_path = _InHome("daemon.lock")
    unanswered_path = _InHome("unanswered")

    def __init__(self, path: Path) -> None:
        self.path = path
        self.key_paths = (path / "keys" / "ledger.key", path / "keys" / "transport.key")

    def __repr__(self) -> str:
        return f"Home({str(self.path)!r})"

    @classmethod
    def open(cls, path: Path) -> Self:
        """Return the home in `path`, after checking who can read it.

        Raises:
            ConfigError: there is no home, it belongs to another user, or others can read it.
        """
        path = path.expanduser().absolute()
        home = cls(path)
        if not (is_there(home.config_path) or is_there(home.worked_path)):
            raise ConfigError(
                _("There is no passby home in {path}.", path=path),
                _("Make one: passby init --home {path}", path=path),
            )
        for secret in (path, path / "keys", *home.key_paths):
            check_private(secret)
        return home

    @property
    def socket_path(self) -> Path:
        """Where the daemon answers: in the home, or in /tmp if that path is too long for a socket.

        The path in /tmp depends on the home and the user alone, not on the environment, so that a
        daemon started by the system and a command in a terminal agree on it.
        """
        here = self.path / "passby.sock"
        if len(os.fsencode(here)) <= SOCKET_PATH_MAX:
            return here
        import hashlib

        mark = hashlib.sha256(os.fsencode(self.path.resolve())).hexdigest()[:16]
        return Path(f"/tmp/passby-{os.geteuid()}-{mark}/passby.sock")  # noqa: S108 - 0700, checked

    def prepare_socket(self) -> Path:
        """Return `socket_path`, with its folder made and an old socket removed.

        Only the daemon that holds the lock may call this.

        Raises:
            ConfigError: the folder in /tmp belongs to another user.
        """
        path = self.socket_path
        if path.parent != self.path:
            with suppress(FileExistsError):
                path.parent.mkdir(mode=0o700)
            check_no_link(path.parent)
        check_private(path.parent)
        if path.is_dir() and not path.is_symlink():
            make_way(path)
        path.unlink(missing_ok=True)
        return path

    def reachable_socket(self) -> Path:
        """Return `socket_path` for a command that connects to it, and may send it secrets.

        Raises:
            ConfigError: the folder in /tmp belongs to another user.
        """
        path = self.socket_path
        if path.parent != self.path and is_there(path.parent):
            check_no_link(path.parent)
            check_private(path.parent)
        return path

    # --- what it holds ---------------------------------------------------------------
    @property
    def ledger_seed(self) -> bytes:
        """The 32 bytes from which the key of the device's chain is made."""
        return _read_seed(self.key_paths[0])

    @property
    def transport_seed(self) -> bytes:
        """The 32 bytes from which the device's key on the network is made."""
        return _read_seed(self.key_paths[1])

    @property
    def box_seed(self) -> bytes:
        """The 32 bytes from which the box key is made; drawn if there are none yet."""
        path = self.path / "keys" / "box.key"
        return _read_private_seed(path) if os.path.lexists(path) else _new_seed(path)

    @property
    def former_box_seeds(self) -> tuple[bytes, ...]:
        """The same of the person's former devices, if a backup brought them."""
        path = self.path / "keys" / "former-boxes"
        if not is_there(path):
            return ()
        check_private(path)
        try:
            seeds = tuple(bytes.fromhex(line) for line in _read(path).decode("ascii").split())
        except ValueError:
            seeds = (b"",)
        if any(len(seed) != SEED_BYTES for seed in seeds):
            raise DamagedError(_("{path} does not hold keys.", path=path), FROM_BACKUP)
        return seeds

    def keep_former_box_seeds(self, seeds: Sequence[bytes]) -> None:
        """Store the box keys of former devices, to read what was sealed for them."""
        if seeds:
            _write_seeds(self.path / "keys" / "former-boxes", seeds)

    @property
    def witness_seed(self) -> bytes | None:
        """The 32 bytes from which the witness key is made; None if there are none yet."""
        path = self.witness_key_path
        return _read_private_seed(path) if is_there(path) else None

    def renew_witness_seed(self) -> bytes:
        """Replace the witness key by a new one, and return its seed."""
        return _new_seed(self.witness_key_path)

    def ledger_key(self) -> SigningKey:
        from passby.protocol.keys import SigningKey

        return SigningKey(self.ledger_seed)

    @property
    def certificate(self) -> bytes:
        """The root's certificate for this device, as on the wire; not verified here."""
        return self._certificate_file()[SALT_BYTES:]

    @property
    def certificate_salt(self) -> bytes:
        """The 16 bytes that keep the genesis commitment from being guessed."""
        return self._certificate_file()[:SALT_BYTES]

    @property
    def awaited_root(self) -> bytes | None:
        """The root whose certificate this device still waits for, None if it has one."""
        if is_there(self.path / "certificate") or not is_there(self.path / "person"):
            return None
        return _read_seed(self.path / "person")

    @property
    def is_trip(self) -> bool:
        """Whether the chain must not show whose it is."""
        return is_there(self.path / "trip")

    def _certificate_file(self) -> bytes:
        from passby.protocol.keys import Certificate

        if self.awaited_root is not None:
            device = self.ledger_key().public.hex()
            raise ConfigError(
                "This device still needs a certificate from your other device.",
                _(
                    "On the other device: passby device add {device}; "
                    "and here: passby device accept CERTIFICATE",
                    device=device,
                ),
            )
        raw = _read(self.path / "certificate")
        if len(raw) <= SALT_BYTES:
            raise DamagedError(
                _("{path} is cut short.", path=self.path / "certificate"), FROM_BACKUP
            )
        try:
            Certificate.parse(raw[SALT_BYTES:])
        except RemoteError as error:
            raise DamagedError(
                _("{path} is damaged.", path=self.path / "certificate"), FROM_BACKUP
            ) from error
        return raw

    def config(self) -> Config:
        """Return the settings, read now: those that worked last, if config.toml has a mistake.

        Raises:
            ConfigError: what is wrong in it, and where; there are none that worked.
        """
        from passby.node.home.config import load, pass_over

        try:
            return self.chosen()
        except ConfigError as error:
            with suppress(ConfigError):
                worked = load(self.worked_path)
                pass_over(error.message, _("The settings that worked last count."))
                return worked
            raise

    def chosen(self) -> Config:
        """Return what config.toml says, read now."""
        from passby.node.home.config import parse, read_settings

        text = read_settings(self.config_path)
        if not text.endswith("\n") and self.worked_path.is_file():
            # What is left of a file can be in order, and leave out where the node may listen.
            before = self.worked_path.read_text("utf-8", "replace")
            if before != text and before.startswith(text):
                raise ConfigError(
                    _("{path} is cut short.", path=self.config_path),
                    _("The whole file is {path}: copy it back.", path=self.worked_path),
                )
        return parse(text, str(self.config_path), strict=False)

    def write_config(self, text: str) -> None:
        """Put `text` in place of config.toml, whole or not at all."""
        replace_private(self.config_path, text.encode())

    def keep_worked(self) -> None:
        """Remember the settings by which the node runs."""
        with suppress(ConfigError):
            self.chosen()
            try:
                text = self.config_path.read_bytes()
                if not self.worked_path.exists() or self.worked_path.read_bytes() != text:
                    replace_private(self.worked_path, text)
            except OSError as error:
                raise unwritable(self.worked_path, error) from error

    def make_way(self) -> None:
        """Set aside what is no file, or no folder, where the node keeps one of its own."""
        for part in vars(Home).values():
            if isinstance(part, _InHome) and not part.is_asked:
                make_way(part.__get__(self, Home), is_folder=part.is_folder)

    # --- one daemon ------------------------------------------------------------------
    @contextmanager
    def lock(self) -> Iterator[None]:
        """Lock the home for one daemon; the lock ends with the process, however that ends.

        Raises:
            LocalError: another daemon holds it, named by its process id.
        """
        make_way(self.lock_path)
        handle = os.open(self.lock_path, os.O_RDWR | os.O_CREAT, 0o600)
        try:
            for remaining in reversed(range(LOCK_TRIES)):
                try:
                    fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    break
                except BlockingIOError:
                    if not remaining:
                        raise _second_daemon(self.path, _pid_in(handle)) from None
                    time.sleep(LOCK_PAUSE_S)
            os.ftruncate(handle, 0)
            with suppress(OSError):  # the disk is full; it is locked all the same
                os.pwrite(handle, f"{os.getpid()}\n".encode(), 0)
            yield
            os.ftruncate(handle, 0)
        finally:
            os.close(handle)

    def daemon_pid(self) -> int | None:
        """Return the process id of the daemon that holds this home, 0 if unknown, else None."""
        try:
            handle = os.open(self.lock_path, os.O_RDONLY)
        except OSError:  # without such a file, nobody holds it
            return None
        try:
            fcntl.flock(handle, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return _pid_in(handle)
        finally:
            os.close(handle)
        return None


def _second_daemon(path: Path, pid: int) -> LocalError:
    return LocalError(
        _("A node already runs on {path}", path=path)
        + (_(", process {pid}.", pid=pid) if pid else "."),
        "See it with `passby status`, or stop it with `passby down`.",
    )


def _pid_in(handle: int) -> int:
    text = os.pread(handle, 20, 0).strip()
    return int(text) if text.isdigit() else 0


def _read(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except OSError as error:
        raise DamagedError(
            _("{path} cannot be read: {why}.", path=path, why=error.strerror),
            FROM_BACKUP,
        ) from error


def _read_seed(path: Path) -> bytes:
    text = _read(path).strip()
    try:
        seed = bytes.fromhex(text.decode("ascii"))
    except ValueError:
        seed = b""
    if len(seed) != SEED_BYTES:
        raise DamagedError(_("{path} does not hold a key.", path=path), FROM_BACKUP)
    return seed


def _read_private_seed(path: Path) -> bytes:
    check_private(path)
    return _read_seed(path)


def _new_seed(path: Path) -> bytes:
    import secrets

    seed = secrets.token_bytes(SEED_BYTES)
    _write_seeds(path, [seed])
    return seed


def _write_seeds(path: Path, seeds: Sequence[bytes]) -> None:
    try:
        write_private(path, b"".join(seed.hex().encode() + b"\n" for seed in seeds))
    except OSError as error:
        raise unwritable(path, error) from error
