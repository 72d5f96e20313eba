"""The `listing favourite` commands."""

import pytest
from tests.node.web.browsers import Browser, publish_listing

pytestmark = pytest.mark.e2e


def test_a_favourite_is_added_by_name_listed_exported_and_removed(browser_pair, tmp_path):
    anna, bo = browser_pair
    lot = publish_listing(
        anna, name="Red bike", price={"minor": 4000, "per_amount": 1, "currency": "EUR"}
    )
    bo.home.wait_for_offer(lot)

    def run(browser, *words):
        result = browser.home.run_command("listing", "favourite", *words)
        return (result.stdout + result.stderr).decode().strip()

    assert run(bo, "add", "bike") == "Added “Red bike” to your favourites."
    assert run(bo, "list") == f"{lot[:8]}  Red bike  40.00 EUR"
    assert bo.home.run_command("listing", "export", "everything", str(tmp_path)).returncode == 0
    table = (tmp_path / "tables" / "favourites.csv").read_text("utf-8-sig")
    assert f'"Red bike","€40","available","Anna","{lot}"' in table
    assert "Only other people’s offers" in run(anna, "add", lot)
    assert "Remove from favourites" in bo.read(f"/thing/{lot}")
    for scope in ("look", "door"):
        limited = Browser(bo.home, scope)
        assert "favourites" not in limited.read(f"/thing/{lot}")
        assert "Red bike" not in limited.read("/favourites")
    assert run(bo, "remove", lot[:8]) == "Removed “Red bike” from your favourites."
    assert "isn’t one of your favourites" in run(bo, "remove", lot[:8])
    run(bo, "add", "bike")
    assert "isn’t one of your favourites" in run(bo, "remove", "blue", "sofa")
    assert run(bo, "remove", "red", "bike") == "Removed “Red bike” from your favourites."
    assert run(bo, "list") == "No favourites yet."
