"""Turning on guest hosting saves either all of the operator's choices or none of them."""

from __future__ import annotations

import errno
import json
from dataclasses import replace
from pathlib import Path

import pytest
from tests.node.web.browsers import CELL
from tests.node.web.self_signed_certificate import write_certificate
from tests.shell import run_passby

from passby.node.features.guest_hosting import https_diagnosis
from passby.node.features.guest_hosting.acme_order import Cause, OrderError, order_certificate
from passby.node.features.guest_hosting.guest_store import guest_config, moved_out
from passby.node.features.guest_hosting.hosting_settings import HostingChoices, turn_hosting_on
from passby.node.features.guest_hosting.public_ports import LocalPorts
from passby.node.home.backup import Backup
from passby.node.home.config import Config, first_config
from passby.node.home.data_directory import Home
from passby.node.home.guest_address import certificate_path, usable_guests_origin
from passby.node.home.initialize import create_home
from passby.node.trust.invite_link import Invite
from passby.protocol.errors import UsageError

AGREED = HostingChoices("market.example.org", agree_tos=True, acme_directory="https://127.0.0.1:1/")


@pytest.fixture
def home(tmp_path: Path) -> Home:
    return create_home(tmp_path / "ada", Config(name="Ada", cell=CELL), now_ms=1)[0]


@pytest.mark.parametrize(
    ("typed", "domain"),
    [(" https://Market.Example.org/ ", "market.example.org"), ("büro.de.", "xn--bro-hoa.de")],
)
def test_a_domain_is_accepted_as_people_type_it(home: Home, typed: str, domain: str) -> None:
    turn_hosting_on(home, AGREED._replace(domain=typed))
    assert (home.config().guests_domain, home.config().guests) == (domain, "0.0.0.0:4490")


@pytest.mark.parametrize(
    "choices",
    [
        *(
            AGREED._replace(domain=domain)
            for domain in ("market", "192.0.2.7", "a.org:8443", "../a.org", "*.a.org", "a b.org")
        ),
        AGREED._replace(domain="nas.fritz.box", acme_directory=""),
        AGREED._replace(agree_tos=False),
        AGREED._replace(email="ada"),
        AGREED._replace(acme_directory="http://127.0.0.1:1/"),
        AGREED._replace(acme_ca_file="/no/such/file"),
        AGREED._replace(link="https://market.example.org"),
    ],
)
def test_an_invalid_choice_changes_nothing(home: Home, choices: HostingChoices) -> None:
    before = home.config()
    with pytest.raises(UsageError):
        turn_hosting_on(home, choices._replace(open=True))
    assert home.config() == before


def test_changing_the_certificate_authority_requires_agreeing_to_its_terms_again(
    home: Home,
) -> None:
    turn_hosting_on(home, AGREED)
    turn_hosting_on(home, HostingChoices(domain="other.example.org"))
    with pytest.raises(UsageError, match="agree"):
        turn_hosting_on(home, HostingChoices(acme_directory="https://127.0.0.1:2/"))
    home.change_setting("acme_directory", "https://127.0.0.1:2/")
    with pytest.raises(OrderError) as raised:
        order_certificate(home.path, home.config(), {})
    assert raised.value.cause is Cause.TERMS


def test_choosing_a_reverse_proxy_clears_the_domain_setting_and_serves_guests_on_loopback(
    home: Home,
) -> None:
    turn_hosting_on(home, AGREED)
    turn_hosting_on(home, HostingChoices(link="https://proxy.example.org/"))
    config = home.config()
    assert (config.guests_domain, config.guests) == (None, "127.0.0.1:4490")
    assert usable_guests_origin(home.path, config) == "https://proxy.example.org"


@pytest.mark.parametrize(("days", "origin"), [(1, "https://market.example.org"), (-1, None)])
def test_the_domain_is_used_only_with_a_valid_certificate(
    home: Home, days: int, origin: str | None
) -> None:
    turn_hosting_on(home, AGREED)
    assert usable_guests_origin(home.path, home.config()) is None
    path = certificate_path(home.path, home.config())
    path.parent.mkdir(parents=True)
    write_certificate(path, path.with_suffix(".key"), "market.example.org", days)
    assert usable_guests_origin(home.path, home.config()) == origin


def test_a_guests_config_does_not_inherit_hosting_settings(home: Home) -> None:
    turn_hosting_on(home, AGREED._replace(board=True))
    config = guest_config(home.config(), "")
    assert (config.guests_domain, config.acme_agreed, config.guests_board) == (None, None, False)


def test_consent_to_map_tiles_is_reset_when_a_guest_moves_to_their_own_node(home: Home) -> None:
    config = guest_config(Config(name="Eva", cell=CELL, map_tiles=True), "")
    assert config.map_tiles
    assert not moved_out(replace(Backup.of(home, [], 2), config=config)).config.map_tiles


def test_permission_denied_on_port_80_suggests_port_forwarding_and_a_sysctl_change() -> None:
    findings = https_diagnosis.of_order(
        OrderError(Cause.CONNECTION, "timeout"),
        "market.example.org",
        ["192.0.2.7"],
        LocalPorts.of("0.0.0.0:4490"),
        {80: OSError(errno.EACCES, "Permission denied")},
    )
    unreachable, not_permitted = (finding.as_json() for finding in findings)
    assert "192.0.2.7" in unreachable["text"]
    assert "forwards port 80 to port 4489" in unreachable["text"]
    assert "ip_unprivileged_port_start" in not_permitted["command"]


def test_the_https_form_of_an_invite_works_as_an_invite_and_as_a_setting() -> None:
    invite = Invite(("/ip4/192.0.2.7/tcp/4411",), CELL, "Ada", bytes(32), bytes(16))
    url = f"https://market.example.org/hello/0badcafe/key#{invite.link()}"
    assert Invite.is_link(url)
    assert Invite.parse(url) == invite
    config = first_config({"name": "Bo", "cell": CELL, "bootstrap": [url]})
    assert config.bootstrap == (invite.link(),)


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize(
    ("flags", "is_on", "sign_up", "board"),
    [
        (("--open", "--board"), True, "open to anyone", "shown"),
        ((), False, "by invitation only", "not shown"),
    ],
)
def test_turning_hosting_on_confirms_the_sign_up_and_board_options(
    home, flags, is_on, sign_up, board
):
    host = ("--home", str(home.path), "community", "host")
    lines = [" ".join(line.split()) for line in run_passby(*host, "on", *flags).stdout.splitlines()]
    assert {f"sign-up {sign_up}", f"public board {board}"} <= set(lines)
    status = json.loads(run_passby(*host, "status", "--json").stdout)
    assert (status["open"], status["board"]) == (is_on, is_on)
