"""`listing import` sends a long file's product names first, for the node to classify early."""

import csv
from contextlib import closing

import pytest
from tests.node.cli.neighbours import Neighbour

from passby.ledger.open_lots import said_in
from passby.ledger.store_sqlite import SqliteReader
from passby.node.cli.framework import Session
from passby.node.features.imports import import_client
from passby.node.home.data_directory import Home

pytestmark = pytest.mark.e2e

ROUTE = "/v1/imports/names"
CATEGORIES = {
    "Ladder": "tools",
    "Honey": "food",
    "Sofa": "furniture",
    "Zorblax": "other",
    "Drill": "tools",
}


@pytest.fixture(scope="module")
def anna(tmp_path_factory):
    neighbour = Neighbour(tmp_path_factory.mktemp("a") / "anna", "Anna", "52.375,4.884")
    assert neighbour.up()[0] == 0
    yield neighbour
    neighbour.down()


@pytest.mark.parametrize(
    ("batch", "route", "announced"),
    [
        (2, ROUTE, [["Ladder", "Honey"], ["Sofa", "Zorblax"], ["Drill"]]),
        (6, ROUTE, []),
        # A node of an earlier version does not have the route.
        (2, "/v1/missing", [["Ladder", "Honey"]]),
    ],
)
def test_sending_product_names_in_advance_does_not_change_the_imported_listings(
    anna, capsys, tmp_path, monkeypatch, *, batch, route, announced
):
    sent, post = [], Session.post

    def recording(session, path, body=None):
        if path == ROUTE:
            sent.append(body["names"])
            path = route
        return post(session, path, body)

    monkeypatch.setattr(Session, "post", recording)
    monkeypatch.setattr(import_client, "BATCH", batch)
    table = tmp_path / "shop.csv"
    with table.open("w", newline="") as file:
        csv.writer(file).writerows([("name", "price"), *((name, "2EUR") for name in CATEGORIES)])
    assert anna.run_json(capsys, "import", str(table), "--yes")["new"] == len(CATEGORIES)
    with closing(SqliteReader.open(Home.open(anna.path).database_path)) as reader:
        offers = [said_in(reader.record(place.id)) for place in reader.opened(0)]
    anna.run_json(capsys, "import", "--undo")
    assert sent == announced
    assert {offer.name: offer.category for offer in offers} == CATEGORIES
