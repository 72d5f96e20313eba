"""Offers, searches and items from photos, on real nodes with a colour model."""

from __future__ import annotations

import html
import re
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import zxingcpp
from tests.node.features.photo_recognition.colour_model import photo, weights
from tests.node.pictures.test_barcode_reader_rotation import photo as photo_of_code
from tests.node.web.browsers import Browser, page_text, publish_listing, wait_for_listing
from tests.node.web.conftest import browser_pair
from tests.node.web.http_client import PageResponse, http_request

from passby.geo.lexicon.classify import called
from passby.node.features.photo_recognition.embedding_matching import ThingVectors
from passby.node.features.photo_recognition.model_manager import FILE, PhotoModel
from passby.node.lab.bench import photo_recognition as bench
from passby.node.lab.demo.local_cluster import wait_for
from passby.protocol.errors import LocalError, RefusedError

__all__ = ["browser_pair"]
STARTED_BY = ("tests.node.features.photo_recognition.recording_cli",)
RED, GREEN, BLUE = (250, 0, 0), (0, 250, 0), (0, 0, 250)


def put_model(home: Path) -> None:
    (home / FILE).parent.mkdir(exist_ok=True)
    np.savez(home / FILE, **{name: one.astype("f") for name, one in weights().items()})


@pytest.fixture(scope="module")
def anna(browser_pair: tuple[Browser, Browser]) -> Browser:
    """Return the browser of a user who has the photo recognition model installed."""
    put_model(browser_pair[0].home.home.path)
    return browser_pair[0]


@pytest.fixture(scope="module")
def bo(browser_pair: tuple[Browser, Browser]) -> Browser:
    """Return the browser of a user who offers three frying pans and has no recognition model."""
    for minor in (300, 400, 900):
        price = {"minor": minor, "per_amount": 1, "currency": "EUR"}
        wait_for_listing(
            browser_pair[0], publish_listing(browser_pair[1], name="Old frying pan", price=price)
        )
    return browser_pair[1]


def upload_photo(browser: Browser, jpeg: bytes) -> str:
    return str(browser.home.client.call("POST", "/v1/pictures", body=jpeg)["picture"])


def names(browser: Browser, jpeg: bytes) -> list[dict[str, Any]]:
    return list(browser.home.get(f"/v1/pictures/{upload_photo(browser, jpeg)}/names")["names"])


def fields(answer: PageResponse) -> dict[str, str]:
    found = re.findall(r'<input [^>]*?name="([^"]+)"[^>]*? value="([^"]*)"', answer.page)
    return {name: html.unescape(value) for name, value in found}


def add_item(browser: Browser, name: str, *pictures: str, **product: str) -> None:
    thing = {"product": {"name": name, "unit": "H87", **product}, "notes": {"pictures": pictures}}
    browser.home.post("/v1/things", {"things": [thing]})


def offered(browser: Browser, **form: str) -> dict[str, Any]:
    lot = browser.post("/offer", **form).location.removeprefix("/thing/").partition("?")[0]
    return dict(browser.home.get(f"/v1/lots/{lot}"))


@pytest.mark.e2e
def test_photo_recognition_suggests_a_name_a_category_and_the_local_price(
    anna: Browser, bo: Browser
) -> None:
    price = {"minor": 400, "currency": "EUR"}
    first, *others = names(anna, photo(RED))
    assert first == {"name": "Frying pan", "category": "kitchen", "price": price, "is_sure": True}
    assert [one["is_sure"] for one in others] == [False, False]
    sent = {"pictures": upload_photo(anna, photo(RED))}
    german = http_request(
        anna._origin, "/photo/names", sent, Cookie=anna._cookie, Accept_Language="de"
    )
    assert re.search(r'value="(Pfanne|Bratpfanne)" data-price="4\s€" data-sure', german.page)


@pytest.mark.e2e
def test_an_unrecognised_photo_gives_no_suggestion(anna: Browser) -> None:
    assert page_text(anna.post_file("/photo/names", "photo", photo(BLUE))) == ""


@pytest.mark.e2e
def test_a_file_that_is_not_a_photo_is_reported(anna: Browser) -> None:
    assert "cannot be read" in page_text(anna.post_file("/photo/names", "photo", b"a note"))


@pytest.mark.e2e
def test_a_photo_of_a_known_barcode_suggests_the_product_name_without_parsing_it_for_a_price(
    anna: Browser,
) -> None:
    add_item(anna, '7" Up for 2 euro', gtin="4012345111118")
    code = photo_of_code("4012345111118", zxingcpp.BarcodeFormat.EAN13, 0)
    page = anna.post_file("/photo/names", "photo", code).page
    (what,) = re.findall(r'value="([^"]*)" data-price="" data-sure', page)
    assert 'data-gtin="4012345111118"' in page
    assert "check digit" in page_text(anna.post("/offer", what="Tea", gtin="4012345111119"))
    lot = offered(anna, what=html.unescape(what), gtin="4012345111118")
    said = lot["name"], lot["price"]["minor"], lot["gtin"]
    assert said == ("7\N{DOUBLE PRIME} Up for 2 euro", 0, "4012345111118")


@pytest.mark.e2e
def test_the_category_is_inferred_from_the_title_unless_the_user_selects_one(anna: Browser) -> None:
    assert '<option value="">Tools (suggested)<' in anna.get("/offer", what="Hammer").page
    assert 'value="toys" selected' in anna.get("/offer", what="Hammer", category="toys").page
    assert offered(anna, what="Hammer", category="")["category"] == "tools"
    assert offered(anna, what="Hammer", category="toys")["category"] == "toys"


@pytest.mark.e2e
def test_any_entered_price_overrides_the_suggested_one(anna: Browser) -> None:
    def minor(**typed: str) -> int:
        form = {"what": "Pot", "price": "€4", "usual": "€4", **typed}
        return int(offered(anna, **form)["price"]["minor"])

    assert (minor(), minor(what="Pot, 9 euro"), minor(price="€5")) == (400, 900, 500)
    assert (minor(what="Pot, free"), minor(way="lend")) == (0, 0)


@pytest.mark.e2e
def test_a_photo_finds_offers_and_own_items_without_being_sent_to_anyone(
    anna: Browser, bo: Browser
) -> None:
    folder = anna.home.home.path
    add_item(anna, "Skillet")
    add_item(anna, "Grandma’s", upload_photo(anna, photo((240, 0, 0))))
    add_item(anna, "Tent", "tent.jpg")
    before, dialled = (folder.with_suffix(one).read_bytes() for one in (".sent", ".dialled"))
    found = anna.post_file("/photo", "photo", photo((230, 0, 0))).location
    picture, page = found.partition("=")[2], anna.read(found)
    assert "In My items Grandma’s Skillet Near you" in page
    assert "Old frying pan" in page
    anna.read(f"{found}&several=1")
    assert "no longer available" in anna.read("/photo", picture="ab" * 44)
    wait_for_listing(bo, publish_listing(anna, name="Something else"))
    sent = folder.with_suffix(".sent").read_bytes().removeprefix(before)
    assert b"Something else" in sent
    named = bytes.fromhex(picture)
    pixels = [one.read_bytes()[-40:] for one in folder.glob(f"pictures/{picture[:64]}.*")]
    assert len(pixels) == 2
    secrets = [named[:16], named[32:], picture[:16].encode(), b"\xab" * 16, b"rying", b"kitchen"]
    assert [one for one in (*secrets, *pixels) if one in sent] == []
    assert folder.with_suffix(".dialled").read_bytes() == dialled
    wait_for_listing(bo, offered(anna, what="Frying pan", pictures=picture)["id"])
    assert named in folder.with_suffix(".sent").read_bytes()


@pytest.mark.long
@pytest.mark.e2e
def test_own_photos_are_indexed_once_and_the_page_shows_progress(anna: Browser) -> None:
    for number in range(5):
        add_item(anna, f"Heirloom {number}", upload_photo(anna, photo((number * 5, 240, 0))))
    picture, folder = upload_photo(anna, photo(GREEN)), PhotoModel(anna.home.home.path).seen
    assert "Still searching" in anna.read("/photo", picture=picture)
    page = anna.read("/photo", picture=picture)
    assert (page.count("Heirloom"), "Still searching" in page) == (5, False)
    # Cached results are reused unless they are truncated or their item is gone.
    cut, *whole = folder.iterdir()
    written = [one.stat().st_mtime_ns for one in whole]
    cut.write_bytes(b"\0")
    (folder / ("ab" * 44)).write_bytes(whole[0].read_bytes())
    assert anna.read("/photo", picture=picture) == page
    assert set(folder.iterdir()) == {cut, *whole}
    assert [one.stat().st_mtime_ns for one in whole] == written


@pytest.mark.e2e
def test_several_offers_from_one_photo_are_published_atomically_and_only_once(
    anna: Browser, bo: Browser
) -> None:
    def up() -> list[tuple[str, int]]:
        lots = anna.home.get("/v1/book", own=1)["lots"]
        mine = [one for one in lots if one.get("pictures") == [picture]]
        return sorted((one["name"], one["price"]["minor"]) for one in mine)

    picture = upload_photo(anna, photo(RED, GREEN))
    form = fields(anna.get("/photo", picture=picture, several="1"))
    assert "Select at least one item" in page_text(anna.post("/photo/offers", **form))
    form |= {
        key.replace("what", "take"): "on"
        for key, what in form.items()
        if what.startswith(("Frying", "Lemons"))
    }
    assert anna.post("/photo/offers", **form | {"what-2": "3 euro"}).status == 422
    assert "or the quantity?" in page_text(
        anna.post("/photo/offers", **form | {"what-2": "Hammer 3"})
    )
    assert up() == []
    for _ in range(2):
        assert anna.post("/photo/offers", **form).location == "/things"
    assert up() == [("Frying pan", 400), ("Lemons", 0)]


@pytest.mark.e2e
def test_the_model_download_needs_consent_and_a_failure_is_reported(bo: Browser) -> None:
    asked = bo.post_file("/photo/names", "photo", photo(RED))
    assert "Yes, download it (372 MB)" in page_text(asked)
    assert not (bo.home.home.path / FILE).parent.exists()
    with pytest.raises(LocalError, match="model isn't installed"):
        names(bo, photo(RED))
    assert bo.post("/photo/model", wanted="yes").location == "/photo"
    wait_for("the failure", lambda: "downloaded while HF_HUB_OFFLINE" in bo.read("/photo"))
    assert bo.post_file("/offer", "photo", photo(RED), what="Pot").status == 303


@pytest.mark.e2e
def test_a_damaged_model_is_deleted_automatically_and_an_intact_model_on_request(
    bo: Browser,
) -> None:
    file = bo.home.home.path / FILE
    put_model(bo.home.home.path)
    data = bytearray(file.read_bytes())
    data[len(data) // 2] ^= 1
    file.write_bytes(data)
    said = page_text(bo.post_file("/photo/names", "photo", photo(RED)))
    assert "damaged and has been deleted" in said
    assert "Yes, download it" in said
    file.write_bytes(data)
    add_item(bo, "Lemonade", gtin="4012345111118")
    code = upload_photo(bo, photo_of_code("4012345111118", zxingcpp.BarcodeFormat.EAN13, 0))
    assert re.search("Lemonade .* damaged and has been deleted", bo.read("/photo", picture=code))
    put_model(bo.home.home.path)
    bo.post("/photo/model")
    assert list(file.parent.iterdir()) == []


@pytest.mark.e2e
def test_a_guest_uses_the_hosts_model_and_cannot_delete_it(anna: Browser) -> None:
    model = PhotoModel(anna.home.home.path / "guests/cem")
    with pytest.raises(RefusedError, match="Only your host"):
        model.want(wanted=False)
    assert (model.state()["state"], model.state()["is_own"]) == ("here", False)


def test_every_recognisable_product_type_has_a_name() -> None:
    assert [thing for thing in ThingVectors().things if thing and not called(thing, "en")] == []


@pytest.mark.slow
def test_the_benchmark_counts_correct_and_confidently_wrong_results(tmp_path: Path) -> None:
    put_model(tmp_path)
    for name, colour in (("red", RED), ("green", GREEN), ("blue", BLUE)):
        (tmp_path / f"{name}.jpg").write_bytes(photo(colour))
    rows = "file,things\nred.jpg,kitchen/frying-pan\ngreen.jpg,tools/axe\nblue.jpg,\n"
    (tmp_path / "photos.csv").write_text(rows)
    figures = bench.run(lambda _: None, data=tmp_path, home=tmp_path)
    expected = {"photos": 3, "first": 0.5, "among_three": 0.5, "sure_and_wrong": 1 / 3}
    assert {key: figures[key] for key in expected} == expected
    assert figures["silent_of_nothing"] == 1
