"""The SQLite library for all databases. Two libraries in one process would break file locks."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import sqlite3
else:
    # The system's SQLite may have the WAL-reset bug (3.7.0 to 3.51.2), which can lose data.
    # pysqlite3 bundles a later version. sqlite-utils makes the same choice.
    try:
        from pysqlite3 import dbapi2 as sqlite3
    except ImportError:
        import sqlite3

__all__ = ["sqlite3"]
