"""Imports ask for confirmation before publishing, and passby's own exports round-trip."""

from __future__ import annotations

import csv
import io
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import msgspec
import pytest
from PIL import Image
from tests.node.cli.neighbours import Capture, Neighbour

from passby.node.cli import run
from passby.node.cli.file_arguments import taken_photos
from passby.node.cli.framework import Session
from passby.node.features.imports.api import STOCK_ROWS_MAX
from passby.node.features.imports.import_client import BATCH
from passby.node.features.imports.readers.cell_grid import GridRow
from passby.node.features.imports.readers.row_to_listing import RowReader
from passby.node.features.sensors.registry import SensorSettings
from passby.protocol.keys import SigningKey

pytestmark = pytest.mark.e2e

BANK = "Datum;Naam;Rekening;Af Bij;Bedrag (EUR)\n20261201;Employer;NL00BANK0123456789;Bij;2500,00\n"
OFFERS = (
    ("Drill", "--lend", "2 days", "--price", "3EUR", "--at", "52.0912,5.1214", "--cell-res", "6"),
    ("Eggs", "--amount", "12", "--swap", "1 l of food/milk", "--per-person", "4", "--per-day", "2"),
    ("007", "--price", "4EUR", "--trusted-until", "3 days", "--text", 'Two\nlines; "quoted", too'),
    ("Oil", "--amount", "1500ml", "--price", "4.50EUR", "--per", "l", "--step", "250ml"),
)
APART = {"id", "entry", "author", "author_name", "at_ms", "until_ms", "listed", "pictures"}


def home(factory: pytest.TempPathFactory, name: str) -> Iterator[Neighbour]:
    one = Neighbour(factory.mktemp("h") / "h", name, "52.375,4.884")
    code, _, said = one.up()
    assert code == 0, said
    try:
        yield one
    finally:
        one.down()


@pytest.fixture(scope="module")
def anna(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Neighbour]:
    yield from home(tmp_path_factory, "Anna")


@pytest.fixture(scope="module")
def fresh(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Neighbour]:
    yield from home(tmp_path_factory, "Anna")


def own(one: Neighbour, capsys: Capture) -> dict[str, dict[str, Any]]:
    lots = [
        lot
        for side in ("offer", "request")
        for lot in Session(one.path, as_json=True).get(
            "/v1/book", side=side, own=1, radius_m=100_000
        )["lots"]
    ]
    capsys.readouterr()
    found = {lot["name"]: lot for lot in lots}
    assert len(found) == len(lots)
    return found


def run_with_answer(one: Neighbour, capsys: Capture, answer: str, *words: str) -> str:
    """Run a CLI command with `answer` typed at its prompts, and return stdout and stderr."""
    capsys.readouterr()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Session, "can_ask", True)
        patch.setattr("sys.stdin", io.StringIO(answer))
        run([*words, "--home", str(one.path)])
    return "".join(capsys.readouterr())


def test_import_asks_for_confirmation_for_a_new_file_but_not_for_a_known_file(
    fresh: Neighbour, capsys: Capture, tmp_path: Path
) -> None:
    file = tmp_path / "export.csv"
    file.write_text("name,amount,price,lend,text\nKite,3,7 EUR,,Green\nSaw,1,2 EUR,1 day,\n")
    for words in (("import", str(file)), ("watch", str(tmp_path))):
        shown = run_with_answer(fresh, capsys, "\n", *words)
        assert "Kite, 3 pc, 7.00 EUR each\n    Green\n  Saw, to borrow for" in shown
    assert not own(fresh, capsys)
    assert fresh.run_json(capsys, "watch")["folder"] is None
    assert "2 added" in run_with_answer(fresh, capsys, "y\n", "import", str(file))
    file.write_text(file.read_text().replace("Kite,3", "Kite,2"))
    assert "Publish these listings?" not in run_with_answer(fresh, capsys, "", "import", str(file))
    assert own(fresh, capsys)["Kite"]["remaining"] == 2

    file.write_text(BANK)  # the file name does not make it trusted
    assert "bank statement" in fresh.run_failing(capsys, 4, "import", str(file))
    assert "bank statement" in fresh.run_failing(capsys, 4, "import", str(file), "--again")
    assert "bank statement" in fresh.run_json(capsys, "import", str(file), "--dry-run")["doubt"]
    assert "bank statement" in run_with_answer(fresh, capsys, "n\n", "import", str(file))
    assert "Employer" not in own(fresh, capsys)
    assert fresh.run_json(capsys, "import", str(file), "--yes")["new"] == 1
    assert fresh.run_json(capsys, "import", str(file))["same"] == 1
    for _ in range(3):
        run_with_answer(fresh, capsys, "", "import", "--undo", "--yes")
    assert not own(fresh, capsys)


def saved_in_germany(table: str) -> str:
    """Return a table as saved by a spreadsheet that reads "." as a thousands separator."""
    rows = list(csv.reader(io.StringIO(table)))
    north, east = rows[0].index("lat"), rows[0].index("lon")
    for row in rows[1:]:
        row[north] = f"{int(row[north].replace('.', '')):,}".replace(",", ".")
        row[east] = row[east].replace(".", ",")
    out = io.StringIO()
    csv.writer(out, delimiter=";").writerows(rows)
    return out.getvalue()


def saved_in_one_column(table: str) -> str:
    """Return a table as saved by a spreadsheet that split its lines at semicolons."""
    rows = [line.split(";") for line in table.splitlines()]
    out, width = io.StringIO(), max(map(len, rows))
    csv.writer(out, delimiter=";").writerows(row + [""] * (width - len(row)) for row in rows)
    return out.getvalue()


def test_exported_listings_can_be_reimported_on_the_same_node_and_on_a_new_node(
    anna: Neighbour, fresh: Neighbour, capsys: Capture, tmp_path: Path
) -> None:
    Image.new("RGB", (60, 40), "red").save(tmp_path / "saw.png")
    for words in (*OFFERS, ("Saw", "--price", "9EUR", "--photo", str(tmp_path / "saw.png"))):
        anna.run_json(capsys, "offer", *words)
    anna.run_json(capsys, "offer", "Roof bars", "--price", "30EUR")
    anna.run_json(capsys, "want", "Ladder", "--price", "20EUR")
    anna.run_json(capsys, "want", "Tent", "--price", "20EUR")
    for name in ("Roof bars", "Tent"):
        anna.run_json(capsys, "close", own(anna, capsys)[name]["id"])
    anna.run_json(capsys, "change", own(anna, capsys)["Saw"]["id"], "--price", "8EUR")
    before = own(anna, capsys)
    table = anna.run_text(capsys, "export", "--csv")
    anna.run_json(capsys, "export", "everything", str(tmp_path / "copy"))
    tables = tmp_path / "copy" / "tables"
    written = {
        "plain.csv": table,
        "german.csv": saved_in_germany(table),
        "column.csv": saved_in_one_column(table),
        "lots.jsonld": anna.run_text(capsys, "export"),
    }
    for name, text in written.items():
        (tmp_path / name).write_text(text, encoding="utf-8")
    for file in (*map(tmp_path.joinpath, written), tables / "offers.csv"):
        done = anna.run_json(capsys, "import", str(file), "--dry-run")
        assert (done["same"], done["taken"], done["ended"]) == (5, 5, 0), (file, done)

    for name in ("offers", "requests"):
        fresh.run_json(capsys, "import", str(tables / f"{name}.csv"))
    after = own(fresh, capsys)
    assert after.keys() == {"Drill", "Eggs", "007", "Oil", "Saw", "Ladder"}
    assert len(after["Saw"]["pictures"]) == 1
    for name, lot in after.items():
        if lot["trusted_until_ms"]:  # the table stores whole seconds
            before[name]["trusted_until_ms"] -= before[name]["trusted_until_ms"] % 1000
        assert {key for key in lot if lot[key] != before[name][key]} <= APART, name
    assert "your private alerts" in fresh.run_failing(
        capsys, 2, "import", str(tables / "wishes.csv")
    )

    (tmp_path / "plain.csv").write_text(table.replace("4.00 EUR", "5.00 EUR"), encoding="utf-8")
    assert anna.run_json(capsys, "import", str(tmp_path / "plain.csv"))["changed"] == 1
    assert own(anna, capsys)["007"]["trusted_until_ms"] == after["007"]["trusted_until_ms"]


def test_an_exported_inventory_is_imported_as_items_and_not_as_listings(
    anna: Neighbour, fresh: Neighbour, capsys: Capture, tmp_path: Path
) -> None:
    file = tmp_path / "things.csv"
    Image.new("RGB", (60, 40), "white").save(tmp_path / "flour.png")
    (photo,) = taken_photos(Session(anna.path, as_json=True), [tmp_path / "flour.png"])
    file.write_text(
        f"name,amount,place,paid,note,photo\nFlour,1500 g,Cellar/Shelf,2.50 EUR,dry,{photo}"
    )
    anna.run_json(capsys, "thing", "import", str(file))
    anna.run_json(capsys, "export", "everything", str(tmp_path / "copy"))
    table = str(tmp_path / "copy" / "tables" / "belongings.csv")
    assert "not a list of offers" in fresh.run_failing(capsys, 4, "import", table)
    (thing,) = fresh.run_json(capsys, "thing", "import", table)["examples"]
    notes = thing["notes"]
    assert (thing["amount"], notes["paid_minor"], notes["text"]) == (1500, 250, "dry")
    assert notes["place"] == ["Cellar", "Shelf"]
    client = Session(fresh.path, as_json=True).client
    assert client.content(f"/v1/pictures/{notes['pictures'][0]}").startswith(b"\xff\xd8")


def test_a_commute_is_learnt_from_gps_tracks_in_separate_files(
    anna: Neighbour, capsys: Capture, tmp_path: Path
) -> None:
    def learnt(*words: object) -> list[int]:
        found = anna.run_json(capsys, "commute", *map(str, words))["commutes"]
        return [one["trips"] for one in found]

    for day in range(1, 6):
        points = "".join(
            f'<trkpt lat="52.3{at}" lon="4.88"><time>2026-06-0{day}T07:0{at}:00Z</time></trkpt>'
            for at in range(4)
        )
        (tmp_path / f"{day}.gpx").write_text(f"<gpx><trk><trkseg>{points}</trkseg></trk></gpx>")
    (tmp_path / "notes.txt").write_text("no track")
    assert learnt("--learn", tmp_path / "1.gpx", tmp_path / "2.gpx") == []
    assert learnt("--learn", tmp_path / "3.gpx") == [3]
    assert learnt("--learn", tmp_path) == [5]
    assert learnt("--forget", "--learn", tmp_path / "3.gpx") == []
    assert learnt("--forget") == []
    assert learnt("--learn", tmp_path / "1.gpx", tmp_path / "2.gpx") == []


def test_the_import_prompt_lists_the_photos_and_skips_those_outside_the_files_folder(
    fresh: Neighbour, capsys: Capture, tmp_path: Path
) -> None:
    folder = tmp_path / "shop"
    folder.mkdir()
    for file in (folder / "own.png", tmp_path / "private.png"):
        Image.new("RGB", (60, 40), "red").save(file)
    (folder / "link.png").symlink_to(tmp_path / "private.png")
    (folder / "circle.png").symlink_to("circle.png")
    names = ("../private.png", tmp_path / "private.png", "..\\private.png", "link.png")
    names += ("circle.png", "own.png")
    rows = (f"Vase {at},2 EUR,{name}\n" for at, name in enumerate(names))
    (folder / "vases.csv").write_text("name,price,photo\n" + "".join(rows))
    for words in (("watch", str(folder)), ("import", str(folder / "vases.csv"))):
        assert "from the same folder (1): own.png\n" in run_with_answer(
            fresh, capsys, "n\n", *words
        )
    assert "5 photos were skipped" in run_with_answer(fresh, capsys, "y\n", *words)
    lots = own(fresh, capsys).items()
    assert [name for name, lot in lots if "Vase" in name and lot["pictures"]] == ["Vase 5"]
    fresh.run_json(capsys, "import", "--undo")
    assert "Publish these listings?" in run_with_answer(
        fresh, capsys, "n\n", *words
    )  # after an undo, the file is new again


def test_a_table_over_the_row_limit_is_refused_before_it_is_fully_read(
    anna: Neighbour, capsys: Capture, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file = tmp_path / "nails.csv"
    file.write_text("name,price\nTack,1 EUR\n")
    anna.run_json(capsys, "import", str(file))
    file.write_text("name,price\n" + "".join(f"Nail {at},1 EUR\n" for at in range(STOCK_ROWS_MAX)))
    read = RowReader.read

    def until_broken_off(reader: RowReader, row: GridRow) -> object:
        if row.line > 2 * BATCH:
            raise KeyboardInterrupt
        return read(reader, row)

    monkeypatch.setattr(RowReader, "read", until_broken_off)
    assert "this file has about 15,000." in run_with_answer(anna, capsys, "", "import", str(file))
    anna.run_json(capsys, "import", "--undo")


def test_renaming_a_sensor_keeps_its_linked_item_and_its_public_key(
    anna: Neighbour, capsys: Capture, tmp_path: Path
) -> None:
    def sensor_settings(*words: str) -> tuple[str, bool, bytes | None]:
        anna.run_json(capsys, "sensor", "add", "shelf", *words)
        with closing(sqlite3.connect(anna.path / "series.db")) as db:
            (raw,) = db.execute("SELECT said FROM sensors").fetchone()
        kept = msgspec.msgpack.decode(raw, type=SensorSettings)
        return kept.title, kept.thing is not None, kept.key

    (tmp_path / "things.csv").write_text("name,amount\nVinegar,1 l\n")
    anna.run_json(capsys, "thing", "import", str(tmp_path / "things.csv"))
    key = SigningKey(bytes(32)).public
    sensor_settings("--measures", "level", "--thing", "vinegar", "--key", key.hex())
    assert sensor_settings("--name", "Jar") == ("Jar", True, key)
    assert sensor_settings("--thing", "") == ("Jar", False, key)
    assert sensor_settings("--key", "") == ("Jar", False, None)


def test_the_prompt_lists_skipped_rows_and_reimporting_an_export_is_a_no_op(
    fresh: Neighbour, capsys: Capture, tmp_path: Path
) -> None:
    file, copy = tmp_path / "shop.csv", tmp_path / "copy.csv"
    file.write_text("name,amount,price\nMug,4,8 EUR\nCup,0,2 EUR\nJug,1,\n")
    shown = run_with_answer(fresh, capsys, "y\n", "import", str(file)).partition(
        "Publish these listings?"
    )[0]
    assert "sold out or hidden: 1\n" in shown
    assert "\n  line 4: " in shown
    mug = own(fresh, capsys)["Mug"]
    title, *rows = fresh.run_text(capsys, "export", "--csv").splitlines()
    copy.write_text("\n".join([title, *(row for row in rows if ",Mug," in row)]))
    for table in (copy, copy, file):
        fresh.code("import", str(table))
        assert own(fresh, capsys)["Mug"]["entry"] == mug["entry"]
    copy.write_text(copy.read_text().replace(",52.3", ",52.4"))
    assert fresh.run_json(capsys, "import", str(copy))["changed"] == 1
