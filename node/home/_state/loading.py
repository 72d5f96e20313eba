"""Decodes a collection for the component that uses it."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import TypeVar

import msgspec

from passby.node.home._state import catalogue, database, documents
from passby.node.home.corrupt_files import is_run_here, set_aside

T = TypeVar("T")


def load(path: Path, kind: type[T], write_file: Callable[[Path, bytes], None]) -> dict[bytes, T]:
    """Return the values of the collection at `path`, by key.

    An intact row can still be invalid, because writing does not check a type's constraints. The
    node then saves the collection as a damaged file, using `write_file`, and continues without that
    row. Other processes get a `StateDamagedError`.
    """
    with database.connected(path.parent, only_reads=not is_run_here(path)) as connection:
        rows, values = connection.rows(path.stem), dict[bytes, T]()
        for key, data in rows.items():
            with suppress(*documents.INVALID):
                values[key] = msgspec.json.decode(data, type=kind)
        if invalid := rows.keys() - values.keys():
            if not is_run_here(path):
                raise database.StateDamagedError(path.with_name(database.NAME))
            with suppress(OSError):  # the rows stay until they are saved or overwritten
                write_file(path, documents.render(catalogue.COLLECTIONS[path.stem], rows))
                set_aside(path)
                connection.commit({path.stem: dict.fromkeys(invalid)})
    return values
