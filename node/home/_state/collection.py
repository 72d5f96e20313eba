"""What a declaration says about a collection of private state."""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum
from typing import Any, NamedTuple


class Scope(Enum):
    """Whom a collection belongs to, which decides whether it is backed up and exported."""

    USER = "user data"
    DEVICE = "device-only"
    CACHE = "cache"


class Collection(NamedTuple):
    """One table of `state.db`.

    Attributes:
        name: the table's name.
        description: a noun phrase for the user. Like the other texts, it is translated when shown.
        value_type: returns the msgspec type of a row, importing the module that defines it.
        version: the version of that type. Raise it if older releases would misread new rows: they
            then refuse the database. The type must still decode older rows.
        key: returns a record's key. None means that the collection is a single value.
        is_log: as a file, the records are JSON Lines instead of an array.
        is_exported: False for user data with secrets, which only the encrypted backup contains.
        survives_rotation: a trip device keeps it when it changes keys, as peers cannot observe it.
        may_roll_back: False if an earlier state is worse than none, as with a revoked token.
        if_lost: the consequence of losing the collection, if that is not obvious.
        after_restore: what a user who had any such data must do on a restored device.
    """

    name: str
    description: str
    value_type: Callable[[], Any]
    scope: Scope = Scope.USER
    version: int = 1
    key: Callable[[Any], bytes] | None = None
    is_log: bool = False
    is_exported: bool = True
    survives_rotation: bool = False
    may_roll_back: bool = True
    if_lost: str = ""
    after_restore: str = ""

    @property
    def file_name(self) -> str:
        """The collection's name in backups, and in a data directory of an earlier format."""
        return f"{self.name}.json"
