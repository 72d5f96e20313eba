"""The invitation page: its content, its downloads, and who can sign up through it."""

from __future__ import annotations

import re
from collections.abc import Iterator
from hashlib import sha256
from pathlib import Path
from typing import Final

import pytest
from tests.node.features.guest_hosting.conftest import Operator
from tests.node.features.guest_hosting.guest_browser import move_in
from tests.node.web.browsers import Browser, page_text, publish_listing
from tests.node.web.http_client import PageResponse, http_request

from passby.node.features.invitations.installer_packages import Packages
from passby.node.features.invitations.pages import DOWNLOADS_PER_HOUR
from passby.node.home.config import with_value
from passby.node.lab.demo.local_cluster import wait_for
from passby.node.trust.invite_link import Invite
from passby.node.version import own_version
from passby.protocol.errors import RefusedError

NAME: Final = "passby_0.1.0_debian12_amd64.deb"
ORIGIN: Final = "https://elm.example"
LED: Final = {"Host": "elm.example", "Origin": ORIGIN}
"""The headers that a TLS reverse proxy sends to the guest gateway."""


@pytest.fixture(scope="module")
def ada(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Operator]:
    found = Operator(tmp_path_factory.mktemp("i") / "ada")
    text = with_value(found.home.config_path.read_text(), "guests_link", ORIGIN)
    found.home.write_config(with_value(text, "guests_open", "true"))
    found.start()
    try:
        found.wait_until_up()
        wait_for("the door", lambda: found.is_answered(gateway_origin(found)))
        yield found
    finally:
        found.stop()


def gateway_origin(ada: Operator) -> str:
    return f"http://{ada.home.config().guests}"


def open_link(ada: Operator, link: str, form: dict[str, str] | None = None) -> PageResponse:
    return http_request(gateway_origin(ada), link.removeprefix(ORIGIN), form, **LED)


@pytest.mark.e2e
def test_the_invitation_page_shows_offers_and_serves_the_installer_named_in_the_invite(
    ada: Operator,
) -> None:
    owner, data = Browser(ada), b"!<arch> all of passby"
    publish_listing(owner, name="Ladder <b>")
    (ada.home.path / "packages").mkdir()
    for name in (NAME, "notes.txt"):
        (ada.home.path / "packages" / name).write_bytes(data)
    made = ada.get("/v1/invitation")
    assert Invite.link_in(made["message"]) == made["link"]
    assert f"{NAME}: {sha256(data).hexdigest()}" in made["message"]
    page = open_link(ada, made["page"])
    assert "Ladder &lt;b&gt;" in page.page
    ways = ("Ladder", "Sign up for free", "Double-click", "Install from the command line")
    assert sorted(ways, key=page_text(page).index) == list(ways)
    assert open_link(ada, f"{made['page']}/{NAME}").page == data.decode()
    assert owner.get(f"/invite/package/{NAME}").page == data.decode()
    assert open_link(ada, f"{made['page']}/notes.txt").status == 404
    more = [open_link(ada, f"{made['page']}/{NAME}").status for _ in range(DOWNLOADS_PER_HOUR)]
    assert more[-2:] == [200, 429]
    assert open_link(ada, f"{ada.get('/v1/invitation')['page']}/{NAME}").status == 200
    owner.post("/invite/package")
    assert open_link(ada, f"{made['page']}/{NAME}").status == 404


@pytest.mark.e2e
def test_an_unknown_link_reveals_nothing_and_allows_no_signup(ada: Operator) -> None:
    page = ada.get("/v1/invitation")["page"]
    wrong = page[:-1] + ("A" if page[-1] != "A" else "B")
    assert open_link(ada, wrong).status == 404
    assert "Ada" not in page_text(open_link(ada, wrong))
    assert open_link(ada, f"{wrong}/begin", {}).status == 403


@pytest.mark.e2e
def test_an_invitation_admits_one_guest_regardless_of_their_name(ada: Operator) -> None:
    page = ada.get("/v1/invitation")["page"]
    first, second = (open_link(ada, f"{page}/begin", {"thing": "x"}).location for _ in range(2))
    assert open_link(ada, first).status == 404
    cleo = move_in(gateway_origin(ada) + second, "Cleo / Tom", **LED)
    assert open_link(ada, f"{page}/begin", {}).status == 403
    wait_for("the invite to be used", lambda: open_link(ada, page).status == 404)
    (name,) = ada.guests.names()
    assert re.fullmatch("Invited [0-9a-f]+", name)

    # A guest cannot submit a recovery phrase or a full backup.
    assert (
        http_request(gateway_origin(ada), "/node/restore", {}, Cookie=cleo.cookie, **LED).status
        == 403
    )
    assert (
        "Page not found"
        in http_request(gateway_origin(ada), "/node/lost/ab", Cookie=cleo.cookie, **LED).page
    )

    # A guest's invitations lead to the host's public signup page, not to the guest's node.
    shown = http_request(gateway_origin(ada), "/invite", Cookie=cleo.cookie, **LED).page
    (hers,) = re.findall(r">(https://elm.example/hello/[^#]+)#passby://join/", shown)
    assert "Cleo / Tom has invited you" in page_text(open_link(ada, hers))
    assert "passby://" not in open_link(ada, hers).page
    assert (
        open_link(ada, f"{hers}/begin", {"thing": "ab" * 32}).location == f"/come?thing={'ab' * 32}"
    )


@pytest.mark.e2e
def test_the_signup_address_of_a_community_node_in_an_invitation_must_use_https(
    ada: Operator,
) -> None:
    owner = Browser(ada)
    assert owner.post("/invite/street", street="http://oak.example").status == 422
    for typed in (" Oak.example ", "https://oak.example/come"):
        owner.post("/invite/street", street=typed)
        assert ada.get("/v1/invitation")["street"] == "https://oak.example/come"
    owner.post("/invite/street", street="")
    assert ada.get("/v1/invitation")["street"] is None


async def test_packages_for_other_systems_in_the_downloads_folder_can_be_offered_to_invitees(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    (tmp_path / "Downloads").mkdir()
    systems = ("macos_x86_64.pyz", "ubuntu24.04_arm64.deb")
    for system in systems:
        (tmp_path / "Downloads" / f"passby_{own_version()}_{system}").write_text(system)
    packages = Packages(tmp_path / "packages")
    for path in packages.at_hand():
        if path.is_relative_to(tmp_path):
            packages.take(path)
    shown = [one.system for one in await packages.handed_out()]
    assert shown == ["macos, x86_64", "ubuntu24.04, arm64"]


@pytest.mark.slow
def test_a_package_with_a_wrong_checksum_is_not_served(tmp_path: Path) -> None:
    packages, found = Packages(tmp_path / "packages"), tmp_path / NAME
    found.write_bytes(b"half of it")
    (tmp_path / "SHA256SUMS").write_text(f"{sha256(b'all of it').hexdigest()}  {NAME}\n")
    with pytest.raises(RefusedError, match="checksum"):
        packages.take(found)
    assert list(packages.folder.iterdir()) == []
    found.write_bytes(b"all of it")
    packages.take(found)
    assert (packages.folder / NAME).read_bytes() == b"all of it"
