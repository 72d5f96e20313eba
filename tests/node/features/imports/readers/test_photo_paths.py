"""An imported spreadsheet can only refer to photos inside its own directory."""

from __future__ import annotations

from pathlib import Path

import pytest

from passby.node.features.imports.readers.photo_paths import photo_file, photos_in


@pytest.mark.parametrize(
    ("cell", "names"),
    [
        ("ladder.jpg", ("ladder.jpg",)),
        ("photos/a.PNG; b c.webp", ("photos/a.PNG", "b c.webp")),
        ("https://example.org/ladder.jpg", ()),
        ("yes", ()),
        ("", ()),
    ],
)
def test_photo_names_are_read_from_a_csv_cell(cell: str, names: tuple[str, ...]) -> None:
    assert photos_in(cell) == names


def test_photos_outside_the_tables_directory_are_ignored(tmp_path: Path) -> None:
    folder = tmp_path / "stock"
    (folder / "photos").mkdir(parents=True)
    table, beside, private = folder / "t.csv", folder / "photos" / "a.jpg", tmp_path / "me.jpg"
    beside.touch()
    private.touch()
    (folder / "link.jpg").symlink_to(private)
    assert photo_file(table, "photos/a.jpg") == photo_file(table, "photos\\a.jpg") == beside
    for name in ("../me.jpg", str(private), "link.jpg", "none.jpg", "photos", "a" * 300):
        assert photo_file(table, name) is None
