"""A public board shows a listing only while its own author agrees."""

from __future__ import annotations

import io
import json
from contextlib import ExitStack, closing, suppress
from http.client import HTTPConnection
from pathlib import Path

import pytest
from PIL import Image
from tests.node.web.browsers import CELL
from tests.node.web.every_state import listing_body, publish_listings
from tests.private_state import stored_bytes

from passby.node.clock import machine_clock
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.protocol.errors import LocalError

pytestmark = pytest.mark.e2e


def test_the_public_board_shows_only_opted_in_offers_and_reflects_edits_pauses_and_takedowns(
    tmp_path: Path,
) -> None:
    hub_port, bo_port, guests_port = free_ports(3)
    hub = LocalNode(tmp_path / "hub", "Ada", CELL, hub_port, machine_clock())
    bo = LocalNode(tmp_path / "bo", "Bo", CELL, bo_port, machine_clock())
    hub.home.change_setting("guests", f"127.0.0.1:{guests_port}")
    hub.home.change_setting("guests_link", "https://market.example.org")
    hub.home.change_setting("guests_board", "true")

    def expect_board(*names: str) -> None:
        wait_for(
            f"a board with {names}",
            lambda: {offer["name"] for offer in hub.get("/v1/board")["offers"]} == set(names),
        )

    def visit(path: str) -> tuple[int, bytes]:
        """Request a page as the reverse proxy would, without a session."""
        connection = HTTPConnection("127.0.0.1", guests_port)
        with closing(connection), suppress(ConnectionError):
            connection.request("GET", path, headers={"Host": "market.example.org"})
            response = connection.getresponse()
            return response.status, response.read()
        return 0, b""

    with ExitStack() as nodes:
        hub.start()
        nodes.callback(hub.stop)
        hub.wait_until_up()
        (private,) = publish_listings(hub, listing_body("Private piano"))
        # Bo's node claims consent to show another author's offer on the board.
        (bo.home.path / "board-consent.json").write_text(json.dumps([private]))
        bo.start()
        nodes.callback(bo.stop)
        bo.wait_until_up()
        bo.post("/v1/join", {"address": hub.get("/v1/invitation")["url"]})
        boards = wait_for("the board's address", lambda: bo.get("/v1/board/own")["boards"])
        assert boards == ["https://market.example.org/board"]
        assert private in stored_bytes(hub.home.path / "board.json").decode()
        assert hub.get("/v1/board")["offers"] == []
        bo.wait_for_offer(private)
        with pytest.raises(LocalError, match="listed on this device"):
            bo.post(f"/v1/lots/{private}/board")

        early = listing_body("Friends first", trusted_until_ms=machine_clock() + 3_600_000)
        photo = io.BytesIO()
        Image.new("RGB", (64, 48), "teal").save(photo, "JPEG")
        picture = bo.client.call("POST", "/v1/pictures", body=photo.getvalue())["picture"]
        pictured = listing_body("Ladder", pictures=[picture], text="<b>Wooden</b>")
        ladder, drill, friends, kettle = publish_listings(
            bo, pictured, listing_body("Drill"), early, listing_body("Kettle")
        )
        for offer_id in (friends, drill):
            bo.post(f"/v1/lots/{offer_id}/board")
        assert bo.run_command("community", "board", "add", "ladder").returncode == 0
        expect_board("Ladder", "Drill")
        assert b"Ladder" in bo.run_command("community", "board", "list").stdout
        wait_for("the gateway", lambda: visit("/board")[0] == 200)
        assert f'src="/board/{ladder}/small.jpg"'.encode() in visit("/board")[1]
        assert visit(f"/board/{ladder}/small.jpg")[1].startswith(b"\xff\xd8")
        assert b"&lt;b&gt;Wooden" in visit(f"/board/{ladder}")[1]
        assert {visit(f"/board/{hidden}")[0] for hidden in (private, friends, kettle)} == {404}

        bo.post(f"/v1/lots/{ladder}/edit", {"changes": {"name": "Long ladder"}})
        expect_board("Long ladder", "Drill")
        bo.post(f"/v1/lots/{drill}/pause")
        expect_board("Long ladder")
        bo.post(f"/v1/lots/{drill}/resume")
        expect_board("Long ladder", "Drill")
        hub.post("/v1/taken-down", {"lot": drill, "why": "Broken cable"})
        expect_board("Long ladder")
        bo.post(f"/v1/lots/{ladder}/board", {"on": False})
        expect_board()
        assert visit(f"/board/{ladder}/small.jpg")[0] == 404

        # The operator's own offers follow the same rules.
        hub.post(f"/v1/lots/{private}/board")
        assert visit(f"/board/{private}")[0] == 200
        hub.post(f"/v1/lots/{private}/pause")
        assert visit(f"/board/{private}")[0] == 404
        assert hub.get("/v1/board")["offers"] == []
