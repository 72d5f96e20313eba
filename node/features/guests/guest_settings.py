"""The settings of a guest's home: a guest chooses name, place and language, the host the rest.

A guest's node speaks with the operator's node alone, over loopback, and does nothing else on this
machine or in its network: it reads no folder, starts no program, and asks no router for a port. It
tells the guest's phone by the push services of known browsers.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any, Final

from passby.node.features.guests.limits import GUEST_OFFERS_MAX
from passby.node.home.backup import Backup
from passby.node.home.config import Config, render
from passby.node.home.folder import Home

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
