"""Joining and leaving a community, with real daemons."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from tests.node.cli.neighbours import Capture, Neighbour, unconnected_pair
from tests.node.web.http_client import http_request, open_sign_in_link
from tests.node.web.test_setup_wizard import passby
from tests.polling import until
from tests.private_state import stored_json
from tests.shell import run_passby

from passby.node.api.client import Client
from passby.node.home.config import BOOTSTRAP_MAX
from passby.node.home.data_directory import Home
from passby.node.network.known_peers import PastNeighbours
from passby.protocol.community_link import CommunityLink
from passby.protocol.errors import LocalError

pytestmark = [pytest.mark.e2e, pytest.mark.long]

NAME = "Elm <b>Street"
CLOSED = ("/ip4/127.0.0.1/tcp/1",)


def _running(path: Path, name: str) -> Iterator[Neighbour]:
    node = Neighbour(path, name, "52.375,4.884")
    code, _, error = node.up()
    assert code == 0, error
    yield node
    node.down()


@pytest.fixture(scope="module")
def hub(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Neighbour]:
    yield from _running(tmp_path_factory.mktemp("hub") / "h", NAME)


@pytest.fixture(scope="module")
def link(hub: Neighbour) -> str:
    opened = Client(Home(hub.path), "").call(
        "POST", "/v1/street/link", body={"addresses": ["127.0.0.1"]}
    )
    return opened["link"]


@pytest.fixture(scope="module")
def bo(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Neighbour]:
    yield from _running(tmp_path_factory.mktemp("bo") / "b", "Bo")


def _saved(path: Path) -> tuple[str, ...]:
    return Home.open(path).config().bootstrap


def _is_relayed(node: Neighbour, capsys: Capture) -> bool:
    return any("/p2p-circuit" in address for address in node.run_json(capsys, "id")["addresses"])


def test_joining_with_an_unreachable_community_link_keeps_the_saved_working_link(
    bo: Neighbour, link: str, capsys: Capture
) -> None:
    bo.run_json(capsys, "join", link)
    outdated = replace(CommunityLink.parse(link), addresses=CLOSED).text()
    with pytest.raises(LocalError, match="can't be reached"):
        Client(Home(bo.path), "").call("POST", "/v1/join", body={"address": outdated})
    assert _saved(bo.path) == (link,)


def test_leaving_ends_the_relay_reservation_and_forgets_the_link(
    bo: Neighbour, link: str, capsys: Capture
) -> None:
    bo.run_json(capsys, "join", link)
    until(lambda: _is_relayed(bo, capsys))
    assert NAME in bo.run_failing(capsys, 2, "street", "leave", "oak")
    assert f"You left the community {NAME}." in bo.run_text(capsys, "street", "leave", "elm")
    assert (_saved(bo.path), _is_relayed(bo, capsys)) == ((), False)
    assert "haven't joined" in bo.run_failing(capsys, 4, "street", "leave")
    bo.run_json(capsys, "join", link)
    until(lambda: _is_relayed(bo, capsys))


@pytest.mark.parametrize("is_online", [True, False])
def test_a_link_that_is_pasted_into_the_web_setup_is_saved(
    link: str, tmp_path: Path, *, is_online: bool
) -> None:
    if not is_online:
        link = replace(CommunityLink.parse(link), addresses=CLOSED).text()
    home = tmp_path / "h"
    options = ("--page", "127.0.0.1:0", "--listen", "/ip4/127.0.0.1/tcp/0", "--no-mdns")
    form = {"name": "Marta", "place": "52.375,4.884", "written": "on"}
    form["invite"] = " ".join(textwrap.wrap(link, 40))
    try:
        with passby(home, "start", *options) as start:
            assert start.stdout
            origin, cookie = open_sign_in_link(
                re.findall(r"http://\S+", start.stdout.readline())[0]
            )
            done = http_request(origin, "/", form, Cookie=cookie)
            if done.status != 200:
                start.terminate()
            start.communicate()
        assert (done.status, _saved(home)) == (200, (link,))
        welcome = "You joined the community Elm &lt;b&gt;Street."
        assert (welcome in http_request(origin, "/", Cookie=done.cookie).page) is is_online

        page = http_request(origin, "/street", Cookie=done.cookie).page
        assert "Elm &lt;b&gt;Street" in page
        (peer_id,) = re.findall(r'name="peer_id" value="(\w+)"', page)
        assert (
            http_request(origin, "/street/leave", {"peer_id": peer_id}, Cookie=done.cookie).status
            == 303
        )
        assert _saved(home) == ()
        assert welcome not in http_request(origin, "/", Cookie=done.cookie).page
    finally:
        run_passby("--home", str(home), "down")


def test_a_community_that_was_left_is_not_dialled_after_a_restart(
    link: str, tmp_path: Path, capsys: Capture
) -> None:
    with unconnected_pair(tmp_path, "Cy", "Di") as (cy, di):
        # Cy does not listen, so the hub cannot dial in.
        cy.run_json(capsys, "config", "set", "listen", "none")
        cy.down()
        assert cy.up()[0] == 0
        cy.run_json(capsys, "join", link)
        cy.run_json(capsys, "join", di.run_json(capsys, "id")["addresses"][0])
        until(lambda: len(PastNeighbours(Home(cy.path).neighbours_path).away(())) == 2)
        cy.run_json(capsys, "street", "leave")
        cy.run_json(capsys, "config", "set", "bootstrap", "none")
        cy.down()
        assert cy.up()[0] == 0
        # All known peers are dialled together, so once Di is connected the dialling has happened.
        until(lambda: "Di" in _peer_names(cy, capsys))
        assert len(cy.run_json(capsys, "peers")["peers"]) == 1
        cy.run_json(capsys, "join", link)
        until(lambda: NAME in _peer_names(cy, capsys))
        assert stored_json(cy.path / "left-communities.json") == []


def _peer_names(node: Neighbour, capsys: Capture) -> list[str]:
    return [peer["name"] for peer in node.run_json(capsys, "peers")["peers"]]


def test_joining_warns_that_the_link_is_not_saved_if_the_bootstrap_list_is_full(
    bo: Neighbour, link: str, capsys: Capture
) -> None:
    peer_id = CommunityLink.parse(link).peer_id
    full = [f"/ip4/127.0.0.1/tcp/{port + 1}/p2p/{peer_id}" for port in range(BOOTSTRAP_MAX)]
    bo.run_json(capsys, "config", "set", "bootstrap", ",".join(full))
    try:
        with pytest.raises(
            LocalError, match=r"only until your node restarts.*bootstrap setting is full"
        ):
            Client(Home(bo.path), "").call("POST", "/v1/join", body={"address": link})
        bo.down()
        assert (
            "too many addresses"
            in run_passby("--home", str(bo.path), "up", "--detach", "--join", link).stderr
        )
    finally:
        bo.run_json(capsys, "config", "set", "bootstrap", "none")
