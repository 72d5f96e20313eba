"""The HTTPS address at which a node hosts guests, and whether it can be handed out yet."""

from __future__ import annotations

import hashlib
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from passby.node.home.tls_certificate import guests_origin

if TYPE_CHECKING:
    from passby.node.home.config import Config


class Validity(NamedTuple):
    """The period in which a certificate is valid."""

    starts: datetime
    ends: datetime

    @property
    def renews(self) -> datetime:
        """When to renew: after two thirds of the lifetime, which also suits short lifetimes."""
        return self.starts + (self.ends - self.starts) * 2 / 3


def managed_domain(config: Config) -> str | None:
    """Return the domain whose certificate passby must obtain, or None.

    A reverse proxy (`guests_link`) has its own certificate, and takes precedence.
    """
    return config.guests_domain if config.guests != "off" and not config.guests_link else None


def certificate_path(home: Path, config: Config) -> Path:
    """Return the PEM file with the private key and the certificate chain of `guests_domain`."""
    return _authority_folder(home, config) / f"{config.guests_domain}.pem"


def account_key_path(home: Path, config: Config) -> Path:
    """Return the PEM file with the key of the account at the configured certificate authority."""
    return _authority_folder(home, config) / "account.key"


def _authority_folder(home: Path, config: Config) -> Path:
    # One folder per authority, so that a staging certificate is never mistaken for a real one.
    name = hashlib.sha256(config.acme_directory.encode()).hexdigest()[:16]
    return home / "guests" / ".https" / name


def validity_of(path: Path) -> Validity | None:
    """Return the validity of the first certificate in a PEM file, or None if it is unreadable."""
    from cryptography import x509

    try:
        leaf = x509.load_pem_x509_certificates(path.read_bytes())[0]
    except (OSError, ValueError):
        return None
    return Validity(leaf.not_valid_before_utc, leaf.not_valid_after_utc)


def usable_guests_origin(home: Path, config: Config) -> str | None:
    """Return the HTTPS origin to put in links for guests.

    Returns None if hosting is off, has no HTTPS address, or its domain has no valid certificate.
    """
    if config.guests == "off":
        return None
    if managed_domain(config):
        validity = validity_of(certificate_path(home, config))
        if validity is None or validity.ends <= datetime.now(UTC):
            return None
    return guests_origin(config)
