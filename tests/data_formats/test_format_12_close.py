"""Data format 12 loads intact: an account that is being closed, and the list of closed ones.

`python -m tests.data_formats.test_format_12_close` wrote the sample. Later releases must not
rewrite it.
"""

import tarfile
import tempfile
from pathlib import Path

from passby.node.features.guest_hosting._closing import orders
from passby.node.features.guest_hosting._closing.tombstones import Tombstones
from passby.node.features.guest_hosting.guest_store import Guests
from passby.protocol._community_messages import Fate

ARCHIVE = Path(__file__).with_name("format_12_close.tar.xz")
ORDER = orders.Order(1_700_000_000_000, erase=True, by_guest=True, is_postponed=True)
HEADS = {b"h" * 32: 17}
FATES = {b"c" * 32: Fate.CLOSED, b"m" * 32: Fate.MOVED, b"e" * 32: Fate.ERASED}


def test_an_unfinished_closing_and_the_tombstones_load(tmp_path):
    with tarfile.open(ARCHIVE) as archive:
        archive.extraction_filter = lambda member, _path: member
        archive.extractall(tmp_path)  # noqa: S202 - our own archive
    guests = Guests(tmp_path)
    assert orders.pending(guests.path) == {guests.path / "Ina": ORDER}
    assert orders.final_heads(guests.path / "Ina") == HEADS
    assert Tombstones(guests).read() == FATES


def write_sample(guests):
    (folder := guests.path / "Ina").mkdir(parents=True)
    orders.place(guests, folder, ORDER)
    orders.report_heads(guests, folder, HEADS)
    Tombstones(guests).add(FATES)
    with tarfile.open(ARCHIVE, "w:xz") as archive:
        archive.add(guests.path, "guests")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        write_sample(Guests(Path(scratch)))
