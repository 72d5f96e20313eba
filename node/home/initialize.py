"""Making a home: its folder, the keys of a new device, and the certificate of the person's root."""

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
    """Make a home with new keys; return it and the person's 24 backup words.

    The person's root key is those words and nothing else: unless `later` is said, they are not
    stored anywhere.

    Args:
        path: a folder that does not exist, is empty, or holds an `init` that was cut short.
        config: what goes into config.toml.
        now_ms: the date of the certificate, Unix milliseconds.
        entropy: the 32 bytes behind the words; drawn when absent.
        trip: the chain must not show whose it is.
        later: the home keeps the words until the person has written them down.

    Raises:
        RefusedError: there is a home already, or a folder with other things in it.
        ConfigError: the folder belongs to another user.
    """
    words = root_words(entropy or secrets.token_bytes(SEED_BYTES))
    root, kept = root_from_words(words), words if later else ""
    return create_home_for(path, config, root, now_ms=now_ms, trip=trip, unwritten=kept), words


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
    """Make a home with new keys for a person who has a root already.

    Args:
        path: as for `create_home`.
        config: what goes into config.toml.
        root: the root key; or only its public key, if the certificate will be brought later.
        now_ms: the date of the certificate, Unix milliseconds.
        trip: the chain must not show whose it is.
        unwritten: words that the home is to keep, see `node/home/initialize.py`.
        seed: of the device's key, if the root has certified it already; drawn when absent.
    """
    home = Home(path.expanduser().absolute())
    path = home.path
    seed = seed or secrets.token_bytes(SEED_BYTES)
    try:
        _claim(path)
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
        # This comes last. A crash before it is safe: without config.toml there is no home, nothing
        # was signed with these keys, and the next `init` begins anew.
        home.write_config(render(config))
    except OSError as error:
        hint = "Choose another folder with --home, or make room for it."
        raise unwritable(path, error, hint) from error
    return home


def accept_certificate(home: Home, certificate: Certificate) -> None:
    """Store the certificate that the device of a home waits for.

    Raises:
        RefusedError: the device has one, or this one is for another device or from another person.
    """
    awaited = home.awaited_root
    if awaited is None:
        raise RefusedError(
            "This device has its certificate already.", "`passby device list` shows it."
        )
    device = home.ledger_key().public
    if certificate.device != device or certificate.root != awaited:
        raise RefusedError(
            "This certificate is for another device, or from another person.",
            _("Make it on your other device: passby device add {device}", device=device.hex()),
        )
    try:
        _write_certificate(home, certificate)
    except OSError as error:
        raise unwritable(home.path, error) from error


def refuse_taken(path: Path) -> None:
    """Raise RefusedError if there is a home already."""
    if is_there(path / "config.toml"):
        raise RefusedError(
            _("There is a passby home in {path} already.", path=path),
            "Use it as it is, or choose another folder with --home.",
        )


def _write_certificate(home: Home, certificate: Certificate) -> None:
    # The salt of a trip device must be found again when the device is lost.
    salt = trip_salt(certificate) if home.is_trip else secrets.token_bytes(SALT_BYTES)
    write_private(home.path / "certificate", salt + certificate.raw)


def _claim(path: Path) -> None:
    """Make `path` a private, empty folder, or raise."""
    refuse_taken(path)
    if not path.exists():
        path.mkdir(mode=0o700, parents=True)
        return
    if not path.is_dir():
        raise RefusedError(_("{path} is a file.", path=path), "Choose a folder with --home.")
    ours = {"keys", "certificate", "person", "trip", "unwritten", "head.guard", ".config.toml.new"}
    others = sorted(entry.name for entry in path.iterdir() if entry.name not in ours)
    if others:
        raise RefusedError(
            _(
                "{path} holds other things ({others}) and is no passby home.",
                path=path,
                others=others[0],
            ),
            "Choose an empty or a new folder with --home.",
        )
    if path.stat().st_uid == os.geteuid():
        path.chmod(0o700)
    check_private(path)


# The certificate of a trip device: only the person with the 24 words can find out whose it is.
#
# The first entry of a trip device's chain has a hash of its certificate, which nobody is shown.
# If the device is lost, its certificate and salt are lost with it. So both are made such that they
# can be computed again from the 24 words and the chain, which neighbours hold:
#
#     certificate   issued for midnight (UTC) of its day: Ed25519 signs the same thing the same way
#     salt          the first 16 bytes of SHA-256("passby trip" ‖ certificate)
#
# Without the words nobody can make the certificate, so the hash reveals nothing.

TRIP_DAYS_MAX: Final = 3660
"""Days before a trip device's first entry on which it may have been certified. To find the
certificate again its root tries each day: ten years take a quarter of a second of signing."""

_DAY_MS: Final = 24 * 3600 * 1000


def trip_certificate(root: SigningKey, device: bytes, now_ms: int) -> Certificate:
    """Sign a certificate for a trip device, which `opening_of` finds again."""
    return Certificate.issue(root, device, now_ms - now_ms % _DAY_MS)


def trip_salt(certificate: Certificate) -> bytes:
    """Return the salt of a trip device's commitment."""
    return hashlib.sha256(b"passby trip" + certificate.raw).digest()[:SALT_BYTES]


def opening_of(root: SigningKey, genesis: Entry, known: Iterable[Certificate]) -> Opening | None:
    """Return the certificate and salt of a trip device, None if it does not belong to this root.

    Args:
        root: the person's.
        genesis: the device's first entry.
        known: certificates to try first; then one for each day before the entry is tried.
    """
    for certificate in known:
        if (opening := Opening(trip_salt(certificate), certificate)).opens(genesis):
            return opening
    # Begin a day later: the device's clock may have been behind that of the certifying machine.
    newest_ms = genesis.body.at_ms + _DAY_MS
    for days in range(TRIP_DAYS_MAX):
        if (at_ms := newest_ms - days * _DAY_MS) < 0:
            break
        certificate = trip_certificate(root, genesis.author, at_ms)
        if (opening := Opening(trip_salt(certificate), certificate)).opens(genesis):
            return opening
    return None


# The 24 words of somebody who writes them down later, kept in the home until then.
#
# They are the person's root key: whoever reads this file can act as the person, for good. So it
# exists only where its owner has asked for that, no backup holds it, and it goes as soon as two of
# the words show that they are on paper.

WORDS: Final = 24


class UnwrittenWords:
    """The words in `path`, if the home has them."""

    def __init__(self, path: Path) -> None:
        self._path = path
        if is_run_here(path):
            read_or_begin(path, self._words)

    @property
    def are_kept(self) -> bool:
        """Whether the home still has them."""
        return self._path.exists()

    def read(self) -> tuple[str, ...]:
        if not self.are_kept:
            raise RefusedError(
                _("Your 24 words are not here any more."), _("They are on your paper alone.")
            )
        check_private(self._path)
        return self._words()

    def _words(self) -> tuple[str, ...]:
        if not self.are_kept:
            return ()
        words = tuple(self._path.read_text(encoding="ascii", errors="replace").split())
        try:
            root_from_words(" ".join(words))
        except UsageError as error:
            raise ConfigError(_("{path} does not hold your words.", path=self._path)) from error
        return words

    def asked(self) -> tuple[int, int]:
        """Return by which two of them, counted from 1, it is seen that they were written down."""
        first, apart = hashlib.sha256(" ".join(self.read()).encode()).digest()[:2]
        numbers = first % WORDS, (first + 1 + apart % (WORDS - 1)) % WORDS
        return min(numbers) + 1, max(numbers) + 1

    def confirm(self, typed: Sequence[str]) -> None:
        """Forget the words: `typed` are the two that were asked for, as the paper has them."""
        words = self.read()
        if [one.strip().lower() for one in typed] != [words[at - 1] for at in self.asked()]:
            raise UsageError(
                _("Your paper says something else."), _("Look at the words again, and compare.")
            )
        try:
            self._path.unlink()
            sync_folder(self._path.parent)
        except OSError as error:
            raise unwritable(self._path, error) from error


# A new start for a trip device: new keys and an empty ledger; the old home is moved aside.
#
# Files that no neighbour can see are copied: settings, wishes, own things, names and places, rules,
# and who is blocked. Chains, messages, known peers and followed authors are not: a node that asks
# for the same authors, or meets the same peers again, would be recognised.
#
# The new home is complete beside the old one before either is renamed. If a crash comes between the
# two renames, the next `renew` finishes the job.

_COPIED: Final = (
    "wishes.json", "names.json", "garage.json", "places.json", "rules.toml", "policy.txt",
    "blocked.json",
)  # fmt: skip


def renew(home: Home, now_ms: int, root: SigningKey | None = None) -> Path:
    """Give a trip device a new home with new keys; return where the old home is now.

    The caller must not hold its lock, and should have looked at `bindings`.

    Args:
        home: of a trip device.
        now_ms: the date of the certificate, Unix milliseconds.
        root: the person's, so that its words can seal the device if it is lost; None for a root
            that nobody keeps.

    Raises:
        RefusedError: not the home of a trip device.
        LocalError: a daemon runs on it, or the folder beside it cannot be written.
    """
    if not home.is_trip:
        raise RefusedError(
            "This is not a trip device: its chain shows whose it is, whatever keys it has.",
            "Make a home for the trip: passby init --trip, in another folder (--home).",
        )
    path, fresh = home.path, _fresh(home.path)
    former = path.with_name(f"{path.name}.was-{home.ledger_key().public.hex()[:8]}")
    with home.lock():
        try:
            if fresh.exists():  # left by a renewal that was cut short, and never used
                shutil.rmtree(fresh)
            config = home.config()
            create_home_for(
                fresh, config, root or SigningKey(secrets.token_bytes(32)), now_ms=now_ms, trip=True
            )
            for name in _COPIED:
                if (path / name).exists():
                    write_private(fresh / name, (path / name).read_bytes())
            # A thing that is shown with its history would be recognised.
            if things := copied_things(home.things_path, is_untold=True):
                write_things(Home(fresh).things_path, things)
            path.rename(former)
            fresh.rename(path)
            sync_folder(path.parent)
        except OSError as error:
            raise unwritable(path.parent, error, "Use a home in a folder of your own.") from error
    return former


def finish(path: Path) -> None:
    """Put the new home in its place if a crash came between the two renames."""
    if not path.exists() and (_fresh(path) / "config.toml").exists():
        _fresh(path).rename(path)


def _fresh(path: Path) -> Path:
    return path.with_name(f"{path.name}.next")


def bindings(home: Home, now_ms: int) -> tuple[int, int]:
    """Return the number of open trades of this device, and of its open offers and requests."""
    if not home.database_path.exists():
        return 0, 0
    reader = SqliteReader.open(home.database_path)
    try:
        me = home.ledger_key().public
        named = set(_own_trades(reader, me))
        trades = sum(_is_open(reader, trade, now_ms) for trade in named)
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
