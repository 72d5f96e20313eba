"""Turns the operator's hosting choices into settings. Shared by the CLI and the API."""

from __future__ import annotations

import re
import sys
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from passby.node.features.guest_hosting.public_ports import ALL_INTERFACES, LocalPorts
from passby.node.home.config import LETS_ENCRYPT, Config, parse, read_settings, with_value
from passby.node.home.data_directory import Home
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _

LETS_ENCRYPT_TERMS: Final = "https://letsencrypt.org/repository/"
_DEFAULT_PORT: Final = 4490
_PRIVATE_SUFFIXES: Final = (".local", ".lan", ".internal", ".home.arpa", ".localhost", ".fritz.box")
"""Suffixes of names that work only inside a LAN, which no public authority certifies."""


class HostingChoices(NamedTuple):
    """Changes to the hosting settings. None keeps a value, and "" restores its default.

    `HostingFeature.turn_on` describes the fields.
    """

    domain: str | None = None
    agree_tos: bool = False
    email: str | None = None
    acme_directory: str | None = None
    acme_ca_file: str | None = None
    link: str | None = None
    port: int | None = None
    open: bool | None = None
    board: bool | None = None


def local_ports(config: Config) -> LocalPorts:
    """Return the ports that hosting uses, or would use if it were turned on."""
    return LocalPorts.of(f":{_DEFAULT_PORT}" if config.guests == "off" else config.guests)


def turn_hosting_on(home: Home, choices: HostingChoices) -> None:
    """Write the settings that turn hosting on. Nothing is written if any choice is invalid.

    Raises:
        UsageError: a choice is invalid, or the operator has not agreed to the authority's terms.
        RefusedError: this is not Linux.
    """
    home.write_config(_settings_with(home, choices))


def _settings_with(home: Home, choices: HostingChoices) -> str:
    if sys.platform != "linux":
        raise RefusedError(_("Guest hosting requires Linux."))
    if choices.domain and choices.link:
        raise UsageError(_("Enter either a domain name or a reverse proxy address, not both."))
    text = read_settings(home.config_path)
    for key, value in _changed_settings(choices).items():
        text = _with_choice(text, key, value)
    config = parse(text, strict=False)
    if config.guests_domain and not config.guests_link:
        _check_authority(config, has_agreed=choices.agree_tos)
        text = with_value(text, "acme_agreed", config.acme_directory)
    serves_https = not config.guests_link and (config.guests_domain or config.certificate)
    host = ALL_INTERFACES if serves_https else "127.0.0.1"
    port = choices.port or local_ports(config).https
    return with_value(text, "guests", f"{host}:{port}")


def _preview(home: Home, choices: HostingChoices) -> Config:
    """Return the settings that `turn_hosting_on` would write, or raise the same errors."""
    return parse(_settings_with(home, choices), strict=False)


def _changed_settings(choices: HostingChoices) -> dict[str, str]:
    typed = {
        "guests_domain": "" if choices.link else choices.domain and _domain_in(choices.domain),
        "guests_link": "" if choices.domain else choices.link and choices.link.strip().rstrip("/"),
        "acme_email": choices.email,
        "acme_directory": LETS_ENCRYPT if choices.acme_directory == "" else choices.acme_directory,
        "acme_ca_file": choices.acme_ca_file,
        "guests_open": choices.open,
        "guests_board": choices.board,
    }
    return {key: str(value).strip() for key, value in typed.items() if value is not None}


def _domain_in(text: str) -> str:
    """Return the ASCII form of a domain name, which may have been pasted as a URL."""
    domain = re.sub(r"^https?://|\.?/?$", "", text.strip().lower())
    with suppress(UnicodeError):
        return domain.encode("idna").decode()
    return domain


def _with_choice(text: str, key: str, value: str) -> str:
    """Like `with_value`, but with error messages that don't name the setting."""
    try:
        return with_value(text, key, value)
    except UsageError:
        messages = {
            "guests_domain": _("Enter a domain name such as market.example.org."),
            "acme_email": _("Enter a valid email address."),
            "acme_directory": _("The ACME directory must be an address that starts with https://."),
        }
        if key in messages:
            raise UsageError(messages[key]) from None
        raise


def _check_authority(config: Config, *, has_agreed: bool) -> None:
    is_default = config.acme_directory == LETS_ENCRYPT
    if is_default and (config.guests_domain or "").endswith(_PRIVATE_SUFFIXES):
        raise UsageError(
            _("This name only works inside your own network."),
            _("Use a public domain name. A free dynamic DNS name will do."),
        )
    if config.acme_ca_file and not Path(config.acme_ca_file).expanduser().is_file():
        raise UsageError(_("The file {path} doesn't exist.", path=config.acme_ca_file))
    if not has_agreed and config.acme_agreed != config.acme_directory:
        raise UsageError(
            _("Please agree to the certificate authority's terms."),
            _(
                "Read the terms of {authority}, then add --agree-tos.",
                authority=f"Let's Encrypt ({LETS_ENCRYPT_TERMS})"
                if is_default
                else config.acme_directory,
            ),
        )
