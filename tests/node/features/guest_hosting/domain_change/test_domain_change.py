"""A new address for guests: the warning, the former names and the community link."""

import json
from functools import partial

import pytest
import trio
from msgspec.structs import replace
from tests.node.features.community_node.town import simulated_test
from tests.node.web.browsers import CELL
from tests.shell import run_passby

from passby.node.features._email.address import account_file
from passby.node.features.guest_hosting._domain_change.former_site import FormerSites
from passby.node.features.guest_hosting._domain_change.history import Address, AddressHistory
from passby.node.features.guest_hosting._domain_change.impact import address_change
from passby.node.features.guest_hosting._failover.files import CommunityFiles, GuestRecord
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.config import Config
from passby.node.home.initialize import create_home

pytestmark = pytest.mark.slow

OLD, NEW = "https://old.example", "https://new.example"
settings = partial(Config, name="Ada", cell=CELL, guests="127.0.0.1:4490")


@pytest.fixture
def home(tmp_path):
    """A host that last ran an earlier release at `OLD`, with a guest of each kind."""
    home = create_home(tmp_path / "ada", settings(guests_link=OLD), now_ms=1)[0]
    home.keep_worked()
    (home.path / "guests").mkdir()
    phrase, email, moved, __ = (
        create_home(home.path / "guests" / name, Config(name=name, cell=CELL), now_ms=1)[0]
        for name in ("Phrase", "Email", "Moved", "Nothing")
    )
    PrivateFile(phrase.phrase_confirmed_path, bool, empty=False).write(value=True)
    account = account_file(email)
    account.write(replace(account.read(), address="guest@example.org"))
    CommunityFiles(home.path).write_guest(moved.ledger_key().public, GuestRecord(is_revoked=True))
    return home


def test_guests_are_locked_out_without_a_saved_phrase_or_an_email_that_can_be_sent(home):
    def locked_out(link):
        change = address_change(home.path, settings(guests_link=link))
        return change and change["locked_out"]

    assert locked_out(NEW) == ["Email", "Nothing"]
    home.change_setting("smtp_server", "smtps://localhost:1")
    home.change_setting("smtp_from", "ada@example.org")
    assert locked_out(NEW) == ["Nothing"]
    assert locked_out(None) == ["Email", "Nothing", "Phrase"]
    assert locked_out(f"{OLD}:8443") == []
    assert locked_out(OLD) is None


@pytest.mark.parametrize("command", ["host on --link", "config set guests_link"])
def test_a_script_is_warned_and_still_changes_the_address(home, command):
    result = run_passby(*command.split(), NEW, "--home", str(home.path))
    assert (result.returncode, home.config().guests_link) == (0, NEW)
    assert "2 guests won't be able to sign in at new.example." in result.stderr
    assert "Affected guests: Email, Nothing" in result.stderr


def test_json_output_includes_the_warning(home):
    result = run_passby("host", "on", "--link", NEW, "--json", "--home", str(home.path))
    assert json.loads(result.stdout)["address_change"]["locked_out"] == ["Email", "Nothing"]
    assert not result.stderr


def test_a_mistyped_domain_is_forgotten_and_a_former_name_can_be_used_again(home):
    history = AddressHistory(home.path)
    history.record(Address("https://typo.example", is_managed=True))
    assert address_change(home.path, settings(guests_link=OLD)) is None
    assert address_change(home.path, settings(guests_link=NEW))["old_url"] == OLD
    history.record(Address(NEW))
    assert history.former(settings(guests_link=NEW)) == [Address(OLD)]
    history.record(Address(OLD))
    assert history.former(settings(guests_link=OLD)) == [Address(NEW)]
    (home.path / "guests" / ".addresses.json").write_bytes(b"\xff")
    assert history.configured() == [Address(OLD)]


async def test_only_unsubscribe_links_reach_the_gateway_from_a_former_name(home):
    passed_on = []

    async def gateway(scope, _receive, _send):
        passed_on.append((dict(scope["headers"])[b"host"], scope["path"]))

    async def request(host, method, path):
        sent = []

        async def send(message):
            sent.append(message)

        scope = {"type": "http", "method": method, "path": path, "headers": [(b"host", host)]}
        await sites(scope | {"query_string": b""}, trio.sleep_forever, send)
        return sent and (sent[0]["status"], sent[1]["body"].decode())

    sites = FormerSites(gateway, home.path, settings(guests_link=NEW))
    for method, path, target in (("POST", "/offer", "/"), ("GET", '/a"b', "/a%22b")):
        status, page = await request(b"Old.example", method, path)
        assert status == 410
        assert f'href="{NEW}{target}"' in page
    await request(b"new.example", "GET", "/near")
    link = f"/unsubscribe/{'0' * 8}/{'0' * 32}"
    await request(b"old.example", "POST", link)
    assert passed_on == [(b"new.example", "/near"), (b"new.example", link)]


@simulated_test
async def test_the_api_warns_before_a_change_and_the_community_link_follows_it(town):
    elm = await town.host("Elm")
    await town.guest("Ina", elm)
    addresses = ["elm.example:4411", "https://elm.example", "old.elm.example:4411"]
    await elm.api.post("/v1/street/link", {"addresses": addresses})

    preview = await elm.api.post("/v1/hosting", {"link": NEW, "dry_run": True})
    assert preview["address_change"]["locked_out"] == ["Ina"]
    assert (await elm.api.get("/v1/hosting"))["address_change"] is None

    await elm.api.post("/v1/settings", {"key": "guests_link", "value": NEW})
    assert (await elm.api.get("/v1/hosting"))["address_change"] == preview["address_change"]
    assert "1 guest won't be able to sign in" in elm.service.notices.latest()[0].text

    await elm.crash()
    await elm.start()
    status = await elm.api.get("/v1/hosting")
    assert status["address_change"] is None
    assert status["former_addresses"] == [{"url": "https://elm.example", "certificate_valid": None}]
    names = [text.split("/")[2] for text in (await elm.api.get("/v1/street/link"))["addresses"]]
    assert names == ["new.example", "new.example", "old.elm.example", "elm.example"]
