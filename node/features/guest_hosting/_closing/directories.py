"""The blocking steps on a guest's directory. They raise `LocalError`, and can be repeated."""

from __future__ import annotations

import secrets
import shutil
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Final

from passby.ledger.reader_sqlite import SqliteReader
from passby.node.features.guest_hosting._closing import orders
from passby.node.features.guest_hosting._closing.tombstones import Tombstones
from passby.node.features.guest_hosting._failover.files import certificate_of
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.home.atomic_files import sync_folder, unwritable
from passby.node.home.data_directory import Home
from passby.protocol._community_messages import Fate
from passby.protocol.errors import LocalError

_TRASH: Final = ".erasing"


def archives(guests: Guests) -> list[Path]:
    return sorted(filter(Path.is_dir, (guests.path / orders.ARCHIVES).glob("*")))


def name_of(archive: Path) -> str:
    return archive.name.rpartition("-")[0]


def device_in(guests: Guests, folder: Path) -> bytes | None:
    """Return a directory's device key, or None if its certificate and key are both damaged."""
    if certificate := certificate_of(guests, str(folder.relative_to(guests.path))):
        return certificate.device
    with suppress(LocalError):
        return Home(folder).ledger_key().public
    return None


def record_closed(guests: Guests, folder: Path, order: orders.Order) -> None:
    """Write the tombstones for an account, including those of the devices that it had before."""
    if (device := device_in(guests, folder)) is None:
        return
    is_revoked: dict[bytes, bool] = {}
    if (ledger := Home(guests.operator).database_path).exists():
        with closing(SqliteReader.open(ledger)) as reader:
            devices = reader.devices(reader.person_of(device))
        is_revoked = {each.key: each.seal is not None for each in devices}
    if is_revoked.get(device) and not all(is_revoked.values()):
        fates = {device: Fate.MOVED} if order.erase else {}
    elif order.erase:
        fates = dict.fromkeys((device, *filter(is_revoked.get, is_revoked)), Fate.ERASED)
    else:  # a revoked device may have a successor that this node has not met
        fates = {} if is_revoked.get(device) else {device: Fate.CLOSED}
    Tombstones(guests).add(fates)


def archive(guests: Guests, folder: Path, order: orders.Order) -> Path:
    """Record an account as closed, and archive its directory. Its node must have stopped."""
    record_closed(guests, folder, order)
    with _writing(guests.path):
        for parent in (guests.path / ".waiting", *guests.path.glob(".pipes/*")):
            if parent.name != "guests":  # those pipes are not named after guests
                (parent / folder.name).unlink(missing_ok=True)
    return guests.put_away(folder.name, order.at_ms)


def bring_back(guests: Guests, archived: Path) -> bool:
    """Let an archived guest's node run once more. Return False if the name is taken."""
    folder = guests.home(name_of(archived)).path
    if folder.exists():
        return False
    with _writing(folder):
        (guests.path / ".leaving" / folder.name).unlink(missing_ok=True)
        archived.rename(folder)
    guests.wake()
    return True


def dispose(guests: Guests, archived: Path, order: orders.Order) -> None:
    """Complete the order of an archive."""
    with _writing(archived):
        if order.erase:
            # Deleting in place could remove the order first, and a crash would leave the rest.
            (guests.path / _TRASH).mkdir(mode=0o700, exist_ok=True)
            archived.rename(guests.path / _TRASH / secrets.token_hex(8))
            sync_folder(archived.parent)
        else:
            orders.complete(archived)
    empty_trash(guests)


def has_trash(guests: Guests) -> bool:
    return (guests.path / _TRASH).exists()


def empty_trash(guests: Guests) -> None:
    if has_trash(guests):
        with _writing(guests.path / _TRASH):
            shutil.rmtree(guests.path / _TRASH)


@contextmanager
def _writing(path: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise unwritable(path, error) from error
