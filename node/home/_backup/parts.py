"""Collects the named parts of a backup within a size limit, and restores them."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import closing, suppress
from typing import Final, NamedTuple

import msgspec

from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.store_sqlite import SqliteStore
from passby.node.home import _state_files, database_export
from passby.node.home._backup import other_chains, photos, readings
from passby.node.home._private_trades import Keyring
from passby.node.home._state import catalogue, documents
from passby.node.home._state.collection import Collection as StateCollection
from passby.node.home.data_directory import Home
from passby.protocol.direct_messages import parse
from passby.protocol.errors import RemoteError
from passby.protocol.i18n import gettext as _
from passby.protocol.sealed_box import BoxKey

NOTES: Final = "notes"
OTHER_CHAINS: Final = "others"
_MESSAGES: Final = catalogue.COLLECTIONS["talk"].file_name
_PREKEYS: Final = catalogue.COLLECTIONS["prekeys"]
"""Only in the backups that a guest's node uploads for the other nodes of its community."""


class Part(NamedTuple):
    """User data that is stored outside `state.db`.

    Attributes:
        export: returns as much as fits into a number of bytes, and whether that is everything.
        restore: stores that in a new data directory.
    """

    name: str
    description: str
    export: Callable[[Home, int], tuple[bytes, bool]]
    restore: Callable[[Home, bytes], None]


def _all_or_nothing(data: bytes, bytes_max: int) -> tuple[bytes, bool]:
    return (data, True) if len(data) <= max(bytes_max, 0) else (b"", False)


_PARTS: Final = (
    Part(
        "sensors",
        "your sensors",
        lambda home, _room: (database_export.copied_sensors(home.series_path), True),
        lambda home, data: database_export.write_sensors(home.series_path, data),
    ),
    Part(
        "things",
        "your inventory",
        lambda home, room: _all_or_nothing(database_export.copied_things(home.things_path), room),
        lambda home, data: database_export.write_things(home.things_path, data),
    ),
    Part(
        "makers",
        "maker notices and the serial numbers that you registered",
        lambda home, room: _all_or_nothing(database_export.copied_makers(home.makers_path), room),
        lambda home, data: database_export.write_makers(home.makers_path, data),
    ),
    Part("photos", "some of your photos", photos.export, photos.restore),
    Part(
        "chat-photos", "some of the photos in your chats", photos.export_chat, photos.restore_chat
    ),
    Part("readings", "some of your sensor readings", readings.export, readings.restore),
)
"""In order of importance, which is the order in which they get the room that is left."""


class Notes(msgspec.Struct, frozen=True):
    """The parts that did not fit, and the collections and files that need setting up again."""

    left_out: tuple[str, ...] = ()
    in_use: tuple[str, ...] = ()


def _restorable() -> list[StateCollection]:
    return [*catalogue.user_data(), _PREKEYS]


def size_limits(backup_max: int) -> dict[str, int]:
    """Return the names that `collect` uses, each with the maximum size of its part."""
    return {
        **{user.file_name: _state_files.FILE_BYTES_MAX for user in _restorable()},
        **dict.fromkeys((NOTES, OTHER_CHAINS, *(part.name for part in _PARTS)), backup_max),
    }


def collect(
    home: Home,
    reader: SqliteReader | None,
    own: Collection[bytes],
    followed: Iterable[bytes],
    bytes_max: int,
) -> dict[str, bytes]:
    """Return the parts by name. The small collections are included even if they do not fit."""
    state = _state_files.export(home.path)
    parts = {user.file_name: state[user] for user in catalogue.user_data() if user in state}
    left_out: list[str] = []

    def room() -> int:
        return bytes_max - sum(map(len, parts.values()))

    def add(name: str, exported: tuple[bytes, bool]) -> None:
        data, is_whole = exported
        if data:
            parts[name] = data
        if not is_whole:
            left_out.append(name)

    messages = parts.pop(_MESSAGES, b"")
    add(_MESSAGES, _all_or_nothing(messages, room()))
    others = None
    if reader is not None:
        people, subjects = _conversations(messages)
        boxes = [BoxKey(seed) for seed in (home.box_seed, *home.former_box_seeds)]
        keyring = Keyring(boxes=boxes, folder=home.path)
        others = other_chains.OtherChains(reader, own, {*people, *followed}, subjects, keyring)
        add(OTHER_CHAINS, _all_or_nothing(others.encode(0), room()))
    for part in _PARTS:
        add(part.name, part.export(home, room()))
    if others is not None and OTHER_CHAINS in parts:
        parts[OTHER_CHAINS] = others.encode(room() // 2)  # with a margin for the encoding
    in_use = [used.name for used, data in state.items() if used.after_restore and _is_used(data)]
    in_use += ["guests"] * any(home.path.glob("guests/*/config.toml"))
    in_use += ["vouches"] * (reader is not None and any(map(reader.vouched_by, own)))
    in_use += ["witness"] * bool(reader is not None and reader.all_witnessed())
    return parts | {NOTES: msgspec.json.encode(Notes(tuple(left_out), tuple(in_use)))}


class _StoredMessage(msgspec.Struct):
    raw: bytes


def _conversations(messages: bytes) -> tuple[set[bytes], set[bytes]]:
    """Return the people in the user's messages, and the ids of the entries that they are about."""
    people, subjects = set[bytes](), set[bytes]()
    for line in messages.splitlines():
        with suppress(*documents.INVALID, RemoteError):
            message = parse(documents.decode(line, _StoredMessage).raw)
            people |= {message.author, message.to}
            subjects.add(message.about)
    return people, subjects


def _is_used(data: bytes) -> bool:
    with suppress(*documents.INVALID):
        value = msgspec.json.decode(data)
        if isinstance(value, dict):  # a text field is a key that the node has generated
            return any(field for field in value.values() if not isinstance(field, str))
        return bool(value)
    return False


def restore(home: Home, parts: Mapping[str, bytes]) -> None:
    """Store the parts in a new data directory that already has the user's own chains.

    Raises:
        RemoteError, msgspec.DecodeError: a part is invalid.
    """
    _state_files.fill(
        home.path,
        {user: parts[user.file_name] for user in _restorable() if user.file_name in parts},
    )
    for part in _PARTS:
        if part.name in parts:
            part.restore(home, parts[part.name])
    if OTHER_CHAINS in parts:
        with closing(SqliteStore(home.database_path)) as store:
            other_chains.restore(store, parts[OTHER_CHAINS])


def notes_in(files: Iterable[tuple[str, bytes]]) -> Notes | None:
    """Return the notes among a backup's files, or None for a backup of an earlier release."""
    with suppress(*documents.INVALID):
        return documents.decode(dict(files).get(NOTES, b""), Notes)
    return None


def describe(names: Collection[str]) -> str:
    """Return the descriptions of the named parts as one phrase."""
    descriptions = {
        _MESSAGES: _("your messages"),
        OTHER_CHAINS: _("the other side of your trades"),
        **{part.name: _(part.description) for part in _PARTS},
    }
    return ", ".join(text for name, text in descriptions.items() if name in names)
