"""Builds the export inside the node, as a ZIP file."""

from __future__ import annotations

import shutil
from contextlib import ExitStack, suppress
from datetime import tzinfo
from pathlib import Path
from typing import IO, TYPE_CHECKING, Final

import msgspec
import trio

from passby.node.features.data_export import archive
from passby.node.features.data_export.records import ExportRecords
from passby.node.home.atomic_files import in_thread, unwritable
from passby.node.parsing.lot_row_export import photo_name
from passby.protocol.errors import RefusedError

if TYPE_CHECKING:
    from passby.node.api.service import Service

_STAGING: Final = ".export"
"""Inside the data directory, so that deleting an account also covers what a crash leaves here."""


async def build(service: Service, name: str, zone: tzinfo) -> IO[bytes]:
    """Return the export as an open file without a path, which unpacks to the folder `name`.

    Only one call per node may run at a time.

    Raises:
        LocalError: the disk is full or failing.
    """
    staging = service.home / _STAGING
    folder, packed = staging / name, staging / f"{name}.zip"
    await in_thread(_delete, staging)
    try:
        for path in (staging, folder):
            path.mkdir(mode=0o700)
        await _write(service, folder, zone)
        await in_thread(archive._write_zip, folder, packed)  # noqa: SLF001 - same feature
        return packed.open("rb")
    except OSError as error:
        raise unwritable(staging, error) from error
    finally:
        await in_thread(_delete, staging)


def _delete(folder: Path) -> None:
    shutil.rmtree(folder, ignore_errors=True)


async def _write(service: Service, folder: Path, zone: tzinfo) -> None:
    name, now_ms = service.health.identity()["name"], service.participant.clock()
    formatter = await trio.to_thread.run_sync(archive._formatter, zone, now_ms)  # noqa: SLF001 - same feature
    with ExitStack() as stack:
        files = stack.enter_context(archive.ExportWriter(folder, formatter, name, now_ms))
        async for kind, record in ExportRecords(service).records():
            # The writer expects the plain JSON types that the CLI receives.
            await in_thread(files.add, kind, msgspec.json.decode(msgspec.json.encode(record)))
        await in_thread(stack.close)  # renders the remaining pages
    for photos, read in (
        (files.pictures, service.pictures_api.jpeg),
        (files.chat_photos, service.chat_photos.jpeg),
    ):
        for photo in photos:
            with suppress(RefusedError):  # the node no longer has it
                jpeg = bytes((await read(photo)).body)
                file = trio.Path(folder / "tables" / photo_name(photo))
                await file.parent.mkdir(exist_ok=True)
                await file.write_bytes(jpeg)
