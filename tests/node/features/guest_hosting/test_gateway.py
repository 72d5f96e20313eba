"""How the gateway and a guest's node handle data from an earlier release."""

from __future__ import annotations

from pathlib import Path

import pytest
from msgspec.structs import replace
from starlette.datastructures import Headers
from tests.node.features.guest_hosting.conftest import Operator

from passby.node.clock import machine_clock
from passby.node.features.guest_hosting.gateway import GuestGateway
from passby.node.features.guest_hosting.guest_store import Guests, guest_config
from passby.node.features.guest_hosting.reverse_proxy import CHOSEN
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.browser_sessions import BrowserSession, BrowserSessions
from passby.node.home.config import Config
from passby.node.lab.demo.local_cluster import wait_for
from passby.node.web.security import PageNames, cookie_of
from passby.protocol.keys import Certificate, SigningKey


def _add_guest(guests: Guests, name: str) -> str:
    """Add a guest as an earlier release did, and return the session cookie."""
    guests.invite(name, machine_clock())
    (guest,) = (guest for guest in guests.invited(machine_clock()) if guest.name == name)
    device = guest.device()
    certificate = Certificate.issue(SigningKey(bytes(32)), device, 1)
    config = guest_config(Config(name=name, cell="881969c9b7fffff"), "")
    home = guests.move_in(guest, certificate, config, machine_clock())
    token = BrowserSessions(home.passes_path, machine_clock).give()
    stored = PrivateFile(home.passes_path, tuple[BrowserSession, ...], ())
    stored.write(tuple(replace(session, is_legacy=True) for session in stored.read()))
    return f"{cookie_of(device)}={token}"


def test_only_session_cookies_from_an_earlier_release_are_upgraded_to_the_host_prefix(
    tmp_path: Path,
) -> None:
    guests = Guests(tmp_path)
    eva, other = _add_guest(guests, "Eva"), _add_guest(guests, "Max")
    name, _, token = eva.partition("=")
    gateway = GuestGateway(guests, "", PageNames(), is_open=False)

    def upgraded(cookie: str) -> dict[str, str]:
        return gateway._cookies_to_upgrade({"path": "/"}, Headers({"cookie": cookie}))

    chosen = f"{eva}; {CHOSEN}={name}"
    assert upgraded(f"{chosen}; __Host-passby-00000000=operator") == {name: token, CHOSEN: name}
    assert upgraded(f"{chosen}; __Host-{other}") == {name: token}
    new_token = BrowserSessions(guests.home("Eva").passes_path, machine_clock).give()
    assert upgraded(f"{name}={new_token}; {CHOSEN}={name}") == {}


@pytest.mark.long
@pytest.mark.slow
def test_the_recovery_phrase_reminder_is_shown_to_new_guests_but_not_to_legacy_guests(
    ada: Operator,
) -> None:
    warning = "data-later-visit"
    new = ada.take("Nina")
    assert warning in new.get("/").page
    old = new._replace(cookie=_add_guest(ada.guests, "Olga"))
    ada.guests.wake()
    wait_for("Olga's pages", lambda: old.get("/").status == 200)
    page = old.get("/").page
    assert (warning in page, "data-unwritten hidden" in page) == (False, True)
