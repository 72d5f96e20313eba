"""Data format 12 loads intact: a guest's passkeys.

`python -m tests.data_formats.test_format_12_passkeys` wrote the sample. Later releases must not
rewrite it.
"""

import tarfile
import tempfile
from pathlib import Path

from passby.node.features._accounts.passkeys import Passkey, stored_in
from passby.node.home._state import database

ARCHIVE = Path(__file__).with_name("format_12_passkeys.tar.xz")
PASSKEYS = (
    Passkey(
        "AAEC", bytes(range(77)), "elm.example", "Safari, iPhone", 1_800_000_000_000, "A" * 326
    ),
    Passkey("AwQF", bytes(range(42)), "old.example", "Chrome, Android", 1_700_000_000_000),
)


def test_the_passkeys_of_format_12_load_without_loss(tmp_path):
    with tarfile.open(ARCHIVE) as archive:
        (tmp_path / database.NAME).write_bytes(archive.extractfile(database.NAME).read())
    assert stored_in(tmp_path).read() == PASSKEYS


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch, tarfile.open(ARCHIVE, "w:xz") as sample:
        database.create(Path(scratch, database.NAME), {})
        stored_in(Path(scratch)).write(PASSKEYS)
        sample.add(Path(scratch, database.NAME), database.NAME)
