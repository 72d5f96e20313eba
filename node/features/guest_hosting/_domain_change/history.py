"""The guests' current and former addresses, newest first, in `guests/.addresses.json`.

The operator's node writes the file when it starts, so it also notices an edit of config.toml. The
gateway and the CLI read it.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

import msgspec

from passby.node.home.atomic_files import replace_private, unwritable
from passby.node.home.config import Config, load
from passby.node.home.data_directory import Home
from passby.node.home.guest_address import managed_domain
from passby.node.home.tls_certificate import guests_origin
from passby.protocol.errors import LocalError

_FORMER_MAX: Final = 8
"""Number of former addresses that are served. Each may need its own certificate."""


class Address(msgspec.Struct, frozen=True):
    """An HTTPS origin for guests, and whether passby obtained its certificate."""

    origin: str
    is_managed: bool = False

    @classmethod
    def of(cls, config: Config) -> Address | None:
        origin = guests_origin(config)
        is_managed = bool(config.guests_domain and not config.guests_link)
        return cls(origin, is_managed) if origin else None

    @property
    def host(self) -> str:
        """The value of the `Host` header, with any port."""
        return self.origin.removeprefix("https://")

    @property
    def name(self) -> str:
        return urlsplit(self.origin).hostname or ""


def serves_former_addresses(config: Config) -> bool:
    """With the operator's own certificate, all of its names serve the app and no others work."""
    return bool(config.guests_domain or config.guests_link)


class AddressHistory:
    """The addresses of the operator whose data directory is `operator`."""

    def __init__(self, operator: Path) -> None:
        self._home, self._path = Home(operator), operator / "guests" / ".addresses.json"

    def configured(self) -> list[Address]:
        """Return the addresses with which the node has started."""
        if stored := self._stored():
            return stored
        # The node last ran an earlier release, or the file is damaged.
        with suppress(LocalError):
            if address := Address.of(load(self._home.worked_path)):
                return [address]
        return []

    def _stored(self) -> list[Address]:
        try:
            return msgspec.json.decode(self._path.read_bytes(), type=list[Address])
        except (OSError, msgspec.DecodeError, UnicodeDecodeError):
            return []

    def served(self) -> list[Address]:
        """Like `configured`, but without domains that never got a certificate, such as typos."""
        certified = {path.stem for path in self._path.parent.glob(".https/*/*.pem")}
        return [each for each in self.configured() if not each.is_managed or each.name in certified]

    def former(self, config: Config) -> list[Address]:
        """Return the addresses that point guests to the one in `config`."""
        if config.guests == "off" or not serves_former_addresses(config):
            return []
        return [each for each in self.served() if each.origin != guests_origin(config)]

    def former_domains(self, config: Config) -> dict[str, Config]:
        """Return the former names that need a certificate, each with the settings to order it."""
        return {
            address.name: msgspec.structs.replace(config, guests_domain=address.name)
            for address in self.former(config)
            if managed_domain(config) and address.host == address.name
        }

    def record(self, current: Address) -> None:
        """Make an address the current one. Raises `LocalError` if the file cannot be written."""
        served = self.served()
        # A proxy's name has been served, even if passby never gets its own certificate for it.
        current = Address(current.origin) if Address(current.origin) in served else current
        former = [address for address in served if address.origin != current.origin]
        addresses = [current, *former[:_FORMER_MAX]]
        if addresses != self._stored():
            try:
                self._path.parent.mkdir(mode=0o700, exist_ok=True)
                replace_private(self._path, msgspec.json.encode(addresses))
            except OSError as error:
                raise unwritable(self._path, error) from error
