"""Creates a host with guests: `python -P _guest_setup.py HOME CELL PORT GATEWAY GUESTS`.

Prints each guest's name and session cookie as JSON. The guest benchmark runs this script with the
interpreter of each release that it measures, so it may import only names that all of them have.
"""

from __future__ import annotations

import json
import secrets
import sys
from pathlib import Path

from passby.node.clock import machine_clock
from passby.node.features.guest_hosting.guest_store import Guests, InvitedGuest, guest_config
from passby.node.home.browser_sessions import BrowserSessions
from passby.node.home.config import Config
from passby.node.home.initialize import create_home
from passby.node.web.security import cookie_of
from passby.protocol.keys import Certificate, SigningKey


def _create_host(path: str, cell: str, port: str, gateway: str, count: str) -> dict[str, str]:
    config = Config(
        name="Ada",
        cell=cell,
        listen=(f"/ip4/127.0.0.1/tcp/{port}",),
        mdns=False,
        ports="leave",
        notify="off",
        page="127.0.0.1:0",
        guests=gateway,
    )
    create_home(Path(path), config, now_ms=machine_clock())
    guests = Guests(Path(path))
    names = [f"Guest {number:03}" for number in range(1, int(count) + 1)]
    with guests.hold():  # creates the directories
        return {name: _add_guest(guests, name, cell) for name in names}


def _add_guest(guests: Guests, name: str, cell: str) -> str:
    now_ms = machine_clock()
    # No sign-up link is created, so that the benchmark can go beyond the machine's limit.
    guest = InvitedGuest(name, "", secrets.token_hex(32), now_ms)
    certificate = Certificate.issue(SigningKey(secrets.token_bytes(32)), guest.device(), now_ms)
    config = guest_config(Config(name=name, cell=cell), "")
    home = guests.move_in(guest, certificate, config, now_ms)
    return f"{cookie_of(guest.device())}={BrowserSessions(home.passes_path, machine_clock).give()}"


if __name__ == "__main__":
    json.dump(_create_host(*sys.argv[1:]), sys.stdout)
