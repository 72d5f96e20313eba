"""One user's photos, map locations and remaining stock, as another user sees them."""

from __future__ import annotations

import io
import json
import re
import threading
import time
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any
from urllib.error import HTTPError

import pytest
from PIL import Image

from passby.geo.cells import cell_at, cell_text
from passby.node.cli import run
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.protocol.errors import LocalError

pytestmark = pytest.mark.e2e

CAMERA, GPS, WHEN = b"Spycam 3000", "N", b"2026:12:21 10:00:00"
LADDER: dict[str, Any] = {
    "side": "offer",
    "name": "Wooden ladder",
    "unit": "H87",
    "amount": 1,
    "price": {"minor": 0, "per_amount": 1, "currency": "EUR"},
}


def taken_photo(width: int = 2000, height: int = 1500) -> bytes:
    """Return a JPEG with location, time and camera metadata, as a phone would take it."""
    photo = Image.linear_gradient("L").resize((width, height)).convert("RGB")
    notes = photo.getexif()
    notes[271], notes[306] = CAMERA.decode(), WHEN.decode()
    notes.get_ifd(0x8825).update({1: GPS, 2: (52.0, 22.0, 30.0), 3: "E", 4: (4.0, 53.0, 2.0)})
    made = io.BytesIO()
    photo.save(made, "JPEG", exif=notes, comment=b"at home")
    assert CAMERA in made.getvalue()
    return made.getvalue()


def has_no_metadata(jpeg: bytes) -> bool:
    """Return whether a photo has no metadata."""
    with Image.open(io.BytesIO(jpeg)) as shown:
        shown.load()
        is_plain = not shown.getexif() and set(shown.info) <= {"jfif", "jfif_version"}
    return is_plain and not any(told in jpeg for told in (CAMERA, WHEN, b"Exif", b"at home"))


@pytest.fixture(scope="module")
def both(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[LocalNode, LocalNode]]:
    folder, now_ms = tmp_path_factory.mktemp("p"), time.time_ns() // 1_000_000
    with ExitStack() as ends:
        made = [
            LocalNode(folder / name, name, cell_text(cell_at(52.375, 4.884)), port, now_ms)
            for name, port in zip(("Anna", "Bo"), free_ports(2), strict=True)
        ]
        for each in made:
            each.start()
            ends.callback(each.stop)
        for each in made:
            each.wait_until_up()
        anna, bo = made
        bo.post("/v1/join", {"address": anna.get("/v1/invite")["link"]})
        yield anna, bo


class Browser:
    """Opens a node's pages without JavaScript."""

    def __init__(self, home: LocalNode) -> None:
        link = home.post("/v1/page")["link"]
        self.origin = link.split("/enter/")[0]
        self._opener = urllib.request.build_opener(urllib.request.HTTPCookieProcessor())
        self._opener.open(link).close()

    def send(self, path: str, **fields: str | bytes) -> str:
        """Submit a form, with photos as file uploads, and return the redirect target."""
        parts = []
        for name, value in fields.items():
            file = '; filename="photo.jpg"' if isinstance(value, bytes) else ""
            head = f'--end\r\nContent-Disposition: form-data; name="{name}"{file}\r\n\r\n'
            parts += [head.encode(), value if isinstance(value, bytes) else value.encode(), b"\r\n"]
        request = urllib.request.Request(  # noqa: S310  # a node of this test
            self.origin + path,
            b"".join([*parts, b"--end--\r\n"]),
            {"Content-Type": "multipart/form-data; boundary=end", "Origin": self.origin},
        )
        with self._opener.open(request) as answer:
            found: str = answer.url
        return found

    def get(self, path: str) -> bytes:
        with self._opener.open(self.origin + path) as answer:
            found: bytes = answer.read()
        return found


def offered(anna: LocalNode, way: str, photo: bytes, folder: Path) -> None:
    """Offer a ladder with a photo through the API, the form or the CLI."""
    if way == "program":
        picture = anna.client.call("POST", "/v1/pictures", body=photo)["picture"]
        (listed,) = anna.post("/v1/lots", {"lots": [LADDER | {"pictures": [picture]}]})["results"]
        assert "error" not in listed
    elif way == "form":
        assert "/thing/" in Browser(anna).send("/offer", what="wooden ladder", photo=photo)
    elif way == "table":
        (folder / "photo.jpg").write_bytes(photo)
        table = folder / "stock.csv"
        table.write_text("name,price,photo\nLadder,free,photo.jpg\n")
        assert run(["import", str(table), "--home", str(anna.home.path)]) == 0
    else:
        file = folder / "photo.jpg"
        file.write_bytes(photo)
        assert run(["give", "ladder", "--photo", str(file), "--home", str(anna.home.path)]) == 0


@pytest.mark.long
@pytest.mark.parametrize("way", ["program", "form", "command", "table"])
def test_a_photo_is_seen_on_the_neighbours_page(
    both: tuple[LocalNode, LocalNode], tmp_path: Path, way: str
) -> None:
    anna, bo = both
    offered(anna, way, taken_photo(2000 + len(way)), tmp_path)
    (lot,) = wait_for("the ladder", lambda: bo.get("/v1/book")["lots"])
    (picture,) = lot["pictures"]
    page = Browser(bo)
    small, large = f"/pictures/{picture}.jpg?small", f"/pictures/{picture}.jpg"
    assert small in page.get("/near").decode()
    for path, side in ((small, 320), (large, 1280)):
        jpeg = page.get(path)
        assert has_no_metadata(jpeg)
        assert max(Image.open(io.BytesIO(jpeg)).size) == side
    anna.post(f"/v1/lots/{lot['id']}/close")
    wait_for("its end", lambda: not bo.get("/v1/book")["lots"])
    assert len(list(anna.home.pictures_path.iterdir())) == 2
    anna.post(f"/v1/ledger/entries/{lot['id']}/erase")
    assert not list(anna.home.pictures_path.iterdir())


def test_an_unreadable_photo_does_not_lose_the_typed_text(
    both: tuple[LocalNode, LocalNode],
) -> None:
    with pytest.raises(HTTPError) as refused:
        Browser(both[0]).send("/offer", what="wooden ladder", text="Four metres", photo=b"no photo")
    with refused.value:
        page = refused.value.read().decode()
    assert refused.value.code == 422
    assert "This photo cannot be read." in page
    assert 'value="wooden ladder"' in page
    assert "Four metres</textarea>" in page


def test_a_peers_event_stream_reports_the_remaining_stock_after_each_listing_change(
    both: tuple[LocalNode, LocalNode],
) -> None:
    anna, bo = both
    heard: list[dict[str, Any]] = []

    def listen() -> None:
        lines = (line for line in bo.client.lines("/v1/events") if line.startswith("data:"))
        with suppress(LocalError):  # the node stops before this thread does
            heard.extend(json.loads(line.removeprefix("data:")) for line in lines)

    threading.Thread(target=listen, daemon=True).start()
    (eggs,) = anna.post("/v1/lots", {"lots": [LADDER | {"name": "Eggs", "amount": 6}]})["results"]

    def remaining_amounts() -> list[int]:
        return [one["remaining"] for one in heard if one["kind"] == "lot" and one["lot"] == lot]

    lot = eggs["id"]
    wait_for("the eggs", lambda: any(one.get("lot") == lot for one in heard))
    for step, body in (
        ("edit", {"changes": {"amount": 4}}),
        ("pause", {}),
        ("resume", {}),
        ("close", {}),
    ):
        before = remaining_amounts()
        anna.post(f"/v1/lots/{lot}/{step}", body)
        wait_for(step, lambda before=before: len(remaining_amounts()) > len(before))  # type: ignore[misc]
    assert remaining_amounts() == [4, 0, 4, 0]


def test_a_map_area_links_to_its_listings(both: tuple[LocalNode, LocalNode]) -> None:
    anna, bo = both
    school = cell_text(cell_at(52.383, 4.884))
    ball = LADDER | {"name": "Football", "cell": school}
    bo.post("/v1/places", {"name": "school", "place": "52.383,4.884"})
    anna.post("/v1/lots", {"lots": [ball, ball | {"name": "Kite"}, LADDER | {"name": "Eggs"}]})
    wait_for("all", lambda: len(bo.get("/v1/book")["lots"]) == 3)
    page = Browser(bo)
    search = page.get("/near").decode()
    (link,) = re.findall(r'href="([^"]+)"[^>]* aria-label="2 items near school"', search)
    listed = page.get(link).decode()
    assert "Football" in listed
    assert "Eggs" not in listed
