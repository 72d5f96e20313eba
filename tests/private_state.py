"""Read, convert and corrupt a node's private state, stored in SQLite or in JSON files."""

import json
import sqlite3
from contextlib import closing

from passby.node.home import _state_files
from passby.node.home._state import catalogue, database
from passby.node.home.atomic_files import write_private


def stored_bytes(path):
    """Export the private state named by the file `path` as bytes, or b"" if there is none."""
    return _state_files.export(path.parent).get(catalogue.in_file(path.name), b"")


def stored_json(path):
    return json.loads(stored_bytes(path) or "null")


def with_database(folder):
    """Create an empty database for a node's private state in `folder`, and return `folder`."""
    folder.mkdir(exist_ok=True)
    _state_files.install(folder / database.NAME, {})
    return folder


def to_files(home):
    """Convert a stopped node's data directory to the JSON files of earlier formats."""
    for collection, data in _state_files.export(home).items():
        write_private(home / collection.file_name, data)
    for name in (database.NAME, database.COPY_NAME):
        database.delete(home / name)


def damage_table(home, name):
    """Overwrite the first page of a table in a stopped node's database."""
    path = home / database.NAME
    with closing(sqlite3.connect(path)) as db:
        (page,) = db.execute("SELECT rootpage FROM sqlite_schema WHERE name = ?", [name]).fetchone()
    with path.open("r+b") as file:
        file.seek((page - 1) * 4096)
        file.write(b"\xff" * 4096)
