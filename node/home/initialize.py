"""Creates a data directory, with the keys and the certificate of a new device or trip device."""

from __future__ import annotations

import hashlib
import os
import secrets
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from passby.node.home.atomic_files import (
    check_private,
    is_there,
    unwritable,
    write_private,
)
from passby.node.home.config import Config, render
from passby.node.home.data_directory import SEED_BYTES, Home
from passby.node.home.rollback_guard import NAME as GUARD_NAME
from passby.node.home.rollback_guard import begin
from passby.protocol.entry import SALT_BYTES, Entry
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import gettext as _
from passby.protocol.keys import Certificate, SigningKey, root_from_words, root_words
from passby.protocol.root_statements import Opening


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
        unwritten: a recovery phrase to store until it is written down (see `StoredRecoveryPhrase`).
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
        hint = _("Free up some disk space, or choose another folder with --home.")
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
            "This device already has a certificate.", "Run `passby device list` to see it."
        )
    device = home.ledger_key().public
    if certificate.device != device or certificate.root != expected_root:
        raise RefusedError(
            "This certificate was issued for a different device or by a different person.",
            _(
                "Create the certificate on your other device: passby device add {device}",
                device=device.hex(),
            ),
        )
    try:
        _write_certificate(home, certificate)
    except OSError as error:
        raise unwritable(home.path, error) from error


def refuse_taken(path: Path) -> None:
    """Raise `RefusedError` if `path` is already an initialised data directory."""
    if is_there(path / "config.toml"):
        raise RefusedError(
            _("{path} is already a passby data directory.", path=path),
            "Keep using it, or choose another directory with --home.",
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
                "{path} is not a passby data directory and contains other files ({others}).",
                path=path,
                others=unrelated[0],
            ),
            "Choose a new or empty directory with --home.",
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
    """Issue the certificate of a trip device, whose chain does not reveal its owner.

    The certificate is dated midnight UTC, so that `opening_of` can recreate it.
    """
    return Certificate.issue(root, device, now_ms - now_ms % _DAY_MS)


def trip_salt(certificate: Certificate) -> bytes:
    """Derive from a device certificate the salt that hides it in the chain's first entry.

    This is for trip devices, whose chain does not reveal their owner.
    """
    return hashlib.sha256(b"passby trip" + certificate.raw).digest()[:SALT_BYTES]


def opening_of(root: SigningKey, genesis: Entry, known: Iterable[Certificate]) -> Opening | None:
    """Recover the hidden certificate and salt of a trip device (one that conceals its owner).

    The device's first entry contains only a hash of the two. Both can be derived from the root key
    and a date, so this function tries candidates until one matches. Returns None if none does.

    Args:
        root: the user's root key.
        genesis: the first entry of the device's chain.
        known: certificates to try first, before trying one for each day up to that entry's date.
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
