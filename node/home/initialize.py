"""Creates a data directory, with the keys and the certificate of a new device.

The module also stores a recovery phrase that is not written down yet, and handles the certificates
and key rotation of trip devices.
"""

from __future__ import annotations

import hashlib
import os
import secrets
import shutil
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Final

from passby.ledger.reader_sqlite import SqliteReader
from passby.node.home.atomic_files import (
    check_private,
    is_there,
    sync_folder,
    unwritable,
    write_private,
)
from passby.node.home.config import Config, render
from passby.node.home.corrupt_files import is_run_here, read_or_begin
from passby.node.home.data_directory import SEED_BYTES, Home
from passby.node.home.item_transfer import copied_things, write_things
from passby.node.home.rollback_guard import NAME as GUARD_NAME
from passby.node.home.rollback_guard import begin
from passby.protocol.entry import SALT_BYTES, Entry
from passby.protocol.entry_types import TRADE_TYPES, EntryType, trade_of
from passby.protocol.errors import ConfigError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.keys import Certificate, SigningKey, root_from_words, root_words
from passby.protocol.limits import CREDIT_MAX
from passby.protocol.root_statements import Opening
from passby.protocol.trade import OPEN_STATES, fold


def create_home(
    path: Path,
    config: Config,
    *,
    now_ms: int,
    entropy: bytes | None = None,
    trip: bool = False,
    later: bool = False,
) -> tuple[Home, str]:
    """Create a new identity and its data directory. Returns the `Home` and the recovery phrase.

    The recovery phrase is the only form of the user's root key, and is not stored unless `later` is
    true.

    Args:
        path: a directory that does not exist, is empty, or holds an interrupted `init`.
        config: the settings to write to config.toml.
        now_ms: the time of the certificate, in Unix milliseconds.
        entropy: the 32 bytes from which the recovery phrase is derived. Random by default.
        trip: create a trip device, whose chain does not reveal its owner.
        later: store the recovery phrase until the user has written it down.

    Raises:
        RefusedError: `path` is already a data directory, or contains other files.
        ConfigError: `path` belongs to another user.
    """
    words = root_words(entropy or secrets.token_bytes(SEED_BYTES))
    root, stored_phrase = root_from_words(words), words if later else ""
    return create_home_for(
        path, config, root, now_ms=now_ms, trip=trip, unwritten=stored_phrase
    ), words


def create_home_for(
    path: Path,
    config: Config,
    root: SigningKey | bytes,
    *,
    now_ms: int,
    trip: bool = False,
    unwritten: str = "",
    seed: bytes | None = None,
) -> Home:
    """Create a data directory with new device keys for a user who already has a root key.

    Args:
        path: a directory that does not exist, is empty, or holds an interrupted `init`.
        config: the settings to write to config.toml.
        root: the root key, or only its public key if the certificate will be added later with
            `accept_certificate`.
        now_ms: the time of the certificate, in Unix milliseconds.
        trip: create a trip device, whose chain does not reveal its owner.
        unwritten: a recovery phrase to store until it is written down (see `UnwrittenWords`).
        seed: the seed of a device key that the root key has already certified. Random by default.
    """
    home = Home(path.expanduser().absolute())
    path = home.path
    seed = seed or secrets.token_bytes(SEED_BYTES)
    try:
        _prepare_directory(path)
        for name in ("certificate", "person", "trip", home.unwritten_path.name):
            (path / name).unlink(missing_ok=True)
        if trip:
            write_private(path / "trip", b"")
        if unwritten:
            write_private(home.unwritten_path, unwritten.encode() + b"\n")
        (path / "keys").mkdir(mode=0o700, exist_ok=True)
        write_private(path / "keys" / "ledger.key", seed.hex().encode() + b"\n")
        for name in ("transport.key", "box.key"):
            write_private(path / "keys" / name, secrets.token_hex(SEED_BYTES).encode() + b"\n")
        if isinstance(root, SigningKey):
            issue = trip_certificate if trip else Certificate.issue
            _write_certificate(home, issue(root, SigningKey(seed).public, now_ms))
        else:
            write_private(path / "person", root.hex().encode() + b"\n")
        begin(path / GUARD_NAME)
        # Write config.toml last. A crash before this point is safe: the directory does not count as
        # initialised, nothing was signed with these keys, and the next `init` starts again.
        home.write_config(render(config))
    except OSError as error:
        hint = "Choose another folder with --home, or make room for it."
        raise unwritable(path, error, hint) from error
    return home


def accept_certificate(home: Home, certificate: Certificate) -> None:
    """Store the certificate for a device that was created with only the public root key.

    Raises:
        RefusedError: the device already has a certificate, or this one is for another device or
            from another root key.
    """
    expected_root = home.awaited_root
    if expected_root is None:
        raise RefusedError(
            "This device has its certificate already.", "`passby device list` shows it."
        )
    device = home.ledger_key().public
    if certificate.device != device or certificate.root != expected_root:
        raise RefusedError(
            "This certificate is for another device, or from another person.",
            _("Make it on your other device: passby device add {device}", device=device.hex()),
        )
    try:
        _write_certificate(home, certificate)
    except OSError as error:
        raise unwritable(home.path, error) from error


def refuse_taken(path: Path) -> None:
    """Raise `RefusedError` if `path` is already an initialised data directory."""
    if is_there(path / "config.toml"):
        raise RefusedError(
            _("There is a passby home in {path} already.", path=path),
            "Use it as it is, or choose another folder with --home.",
        )


def _write_certificate(home: Home, certificate: Certificate) -> None:
    # A trip device's salt is deterministic, so that it can be recomputed if the device is lost.
    salt = trip_salt(certificate) if home.is_trip else secrets.token_bytes(SALT_BYTES)
    write_private(home.path / "certificate", salt + certificate.raw)


def _prepare_directory(path: Path) -> None:
    """Create or take over `path` as a private directory. Refuses one with unrelated files."""
    refuse_taken(path)
    if not path.exists():
        path.mkdir(mode=0o700, parents=True)
        return
    if not path.is_dir():
        raise RefusedError(_("{path} is a file.", path=path), "Choose a folder with --home.")
    own_names = {
        "keys",
        "certificate",
        "person",
        "trip",
        "unwritten",
        "head.guard",
        ".config.toml.new",
    }
    unrelated = sorted(entry.name for entry in path.iterdir() if entry.name not in own_names)
    if unrelated:
        raise RefusedError(
            _(
                "{path} holds other things ({others}) and is no passby home.",
                path=path,
                others=unrelated[0],
            ),
            "Choose an empty or a new folder with --home.",
        )
    if path.stat().st_uid == os.geteuid():
        path.chmod(0o700)
    check_private(path)


# The certificate of a trip device. Only the holder of the recovery phrase can link it to its owner.
#
# The genesis entry of a trip device contains a salted hash of its certificate, and the certificate
# is not published. If the device is lost, the certificate and salt are lost too. Both are therefore
# deterministic, so that they can be recomputed from the recovery phrase and the chain, which peers
# store:
#
#     certificate   issued for midnight (UTC) of its day; Ed25519 signatures are deterministic
#     salt          the first 16 bytes of SHA-256("passby trip" ‖ certificate)
#
# Nobody can produce the certificate without the recovery phrase, so the hash reveals nothing.

TRIP_DAYS_MAX: Final = 3660
"""Number of days before a trip device's genesis entry that are searched for its certificate.

Recovering the certificate means signing one for each day. Ten years take a quarter of a second.
"""

_DAY_MS: Final = 24 * 3600 * 1000


def trip_certificate(root: SigningKey, device: bytes, now_ms: int) -> Certificate:
    """Issue a trip device's certificate, dated midnight UTC so `opening_of` can recreate it."""
    return Certificate.issue(root, device, now_ms - now_ms % _DAY_MS)


def trip_salt(certificate: Certificate) -> bytes:
    """Derive the salt of a trip device's genesis commitment from its certificate."""
    return hashlib.sha256(b"passby trip" + certificate.raw).digest()[:SALT_BYTES]


def opening_of(root: SigningKey, genesis: Entry, known: Iterable[Certificate]) -> Opening | None:
    """Recover a trip device's certificate and salt, or return None if `root` does not own it.

    Args:
        root: the user's root key.
        genesis: the first entry of the device's chain.
        known: certificates to try first, before trying one for each day up to the genesis entry.
    """
    for certificate in known:
        if (opening := Opening(trip_salt(certificate), certificate)).opens(genesis):
            return opening
    # Start one day later, in case the device's clock was behind that of the certifying machine.
    newest_ms = genesis.body.at_ms + _DAY_MS
    for days in range(TRIP_DAYS_MAX):
        if (at_ms := newest_ms - days * _DAY_MS) < 0:
            break
        certificate = trip_certificate(root, genesis.author, at_ms)
        if (opening := Opening(trip_salt(certificate), certificate)).opens(genesis):
            return opening
    return None


# The recovery phrase is the user's root key, so anyone who reads a file that contains it can
# impersonate the user permanently. The file therefore exists only at the user's request and is
# never included in a backup. It is deleted as soon as the user proves, by entering two of the
# words, that the phrase is written down.

WORDS: Final = 24


class UnwrittenWords:
    """A recovery phrase that is stored in the file `path` until the user has written it down."""

    def __init__(self, path: Path) -> None:
        self._path = path
        if is_run_here(path):
            read_or_begin(path, self._read_words)

    @property
    def are_kept(self) -> bool:
        """Whether the recovery phrase is still stored in the data directory."""
        return self._path.exists()

    def read(self) -> tuple[str, ...]:
        if not self.are_kept:
            raise RefusedError(
                _("Your 24 words are not here any more."), _("They are on your paper alone.")
            )
        check_private(self._path)
        return self._read_words()

    def _read_words(self) -> tuple[str, ...]:
        if not self.are_kept:
            return ()
        words = tuple(self._path.read_text(encoding="ascii", errors="replace").split())
        try:
            root_from_words(" ".join(words))
        except UsageError as error:
            raise ConfigError(_("{path} does not hold your words.", path=self._path)) from error
        return words

    def asked(self) -> tuple[int, int]:
        """Return the 1-based positions of the two words that confirm the user's written copy."""
        first, gap = hashlib.sha256(" ".join(self.read()).encode()).digest()[:2]
        positions = first % WORDS, (first + 1 + gap % (WORDS - 1)) % WORDS
        return min(positions) + 1, max(positions) + 1

    def confirm(self, typed: Sequence[str]) -> None:
        """Delete the stored recovery phrase if `typed` are the two words selected by `asked`.

        Raises:
            UsageError: the words do not match.
        """
        words = self.read()
        if [word.strip().lower() for word in typed] != [
            words[position - 1] for position in self.asked()
        ]:
            raise UsageError(
                _("Your paper says something else."), _("Look at the words again, and compare.")
            )
        try:
            self._path.unlink()
            sync_folder(self._path.parent)
        except OSError as error:
            raise unwritable(self._path, error) from error


# Renewing a trip device gives it new keys and an empty ledger, and moves the old data directory
# aside.
#
# Data that peers cannot observe is copied: settings, saved searches, inventory, product names,
# places, rules and the block list. Chains, messages, known peers and followed authors are not,
# because a node that requests the same authors or connects to the same peers would be recognised.
#
# The new directory is completed next to the old one before either is renamed. After a crash between
# the two renames, `finish` completes the renewal.

_FILES_COPIED_ON_RENEWAL: Final = (
    "wishes.json", "names.json", "garage.json", "places.json", "rules.toml", "policy.txt",
    "blocked.json",
)  # fmt: skip


def renew(home: Home, now_ms: int, root: SigningKey | None = None) -> Path:
    """Give a trip device a new data directory and keys. Returns the old directory's new path.

    The caller must not hold the directory's lock, and should first check `bindings` for open trades
    and listings.

    Args:
        home: the data directory of a trip device.
        now_ms: the time of the certificate, in Unix milliseconds.
        root: the user's root key, so that the recovery phrase can revoke the device if it is lost.
            None uses a throwaway root key.

    Raises:
        RefusedError: `home` is not a trip device.
        LocalError: a daemon is running on `home`, or its parent directory cannot be written.
    """
    if not home.is_trip:
        raise RefusedError(
            "This is not a trip device: its chain shows whose it is, whatever keys it has.",
            "Make a home for the trip: passby init --trip, in another folder (--home).",
        )
    path, staging = home.path, _staging_path(home.path)
    old_path = path.with_name(f"{path.name}.was-{home.ledger_key().public.hex()[:8]}")
    with home.lock():
        try:
            if staging.exists():  # an unused leftover of an interrupted renewal
                shutil.rmtree(staging)
            config = home.config()
            create_home_for(
                staging,
                config,
                root or SigningKey(secrets.token_bytes(32)),
                now_ms=now_ms,
                trip=True,
            )
            for name in _FILES_COPIED_ON_RENEWAL:
                if (path / name).exists():
                    write_private(staging / name, (path / name).read_bytes())
            # Skip items whose history is known to peers, because they would identify the user.
            if items := copied_things(home.things_path, is_untold=True):
                write_things(Home(staging).things_path, items)
            path.rename(old_path)
            staging.rename(path)
            sync_folder(path.parent)
        except OSError as error:
            raise unwritable(path.parent, error, "Use a home in a folder of your own.") from error
    return old_path


def finish(path: Path) -> None:
    """Complete a `renew` that crashed between its two renames. Otherwise, do nothing."""
    if not path.exists() and (_staging_path(path) / "config.toml").exists():
        _staging_path(path).rename(path)


def _staging_path(path: Path) -> Path:
    return path.with_name(f"{path.name}.next")


def bindings(home: Home, now_ms: int) -> tuple[int, int]:
    """Return this device's number of open trades and its number of open listings."""
    if not home.database_path.exists():
        return 0, 0
    reader = SqliteReader.open(home.database_path)
    try:
        me = home.ledger_key().public
        trade_ids = set(_own_trades(reader, me))
        trades = sum(_is_open(reader, trade, now_ms) for trade in trade_ids)
        lots = sum(
            lot.record.entry.author == me and lot.stock.remaining > 0
            for lot in reader.open_lots(now_ms)
        )
        requests = sum(
            record.entry.author == me and not reader.noted(EntryType.WITHDRAW, record.entry.id, me)
            for record in reader.open_requests(now_ms)
        )
        return trades, lots + requests
    finally:
        reader.close()


def _own_trades(reader: SqliteReader, me: bytes) -> Iterable[bytes]:
    head = reader.head(me)
    seq = 1
    while head is not None and seq <= head.seq:
        records = reader.run(me, seq, head.seq, CREDIT_MAX)
        if not records:
            return
        for record in records:
            if record.entry.body.type in TRADE_TYPES:
                yield trade_of(record.entry)
        seq += len(records)


def _is_open(reader: SqliteReader, propose_id: bytes, now_ms: int) -> bool:
    entries = {record.entry.id: record.entry for record in reader.trade(propose_id)}
    propose = entries.get(propose_id)
    if propose is None:
        return False
    for lot in propose.body.refs:
        offer = reader.record(lot)
        if offer is not None:
            entries[lot] = offer.entry
    return fold(propose, entries.values(), now_ms).state in OPEN_STATES
