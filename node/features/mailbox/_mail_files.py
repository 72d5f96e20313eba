"""Reads the mail that data formats 1 to 3 stored in files, so that it can move to the database.

MAIL/OWNER/ID          at_ms u64 ‖ author b32 (zeros if anonymous) ‖ encrypted message
MAIL/OWNER/answers     (id b32 ‖ at_ms u64 ‖ response b17) × n, in order of arrival
"""

from __future__ import annotations

import logging
import re
import struct
from contextlib import suppress
from pathlib import Path
from typing import Final

from passby.node.home.atomic_files import files_in
from passby.protocol.mailbox_requests import SEALED_MAX, MailStatus, mail_id

_HEADER: Final = struct.Struct(">Q32s")
_RESULT: Final = struct.Struct(">32sQ17s")
_HEX_ID: Final = re.compile("[0-9a-f]{64}")
log = logging.getLogger(__name__)


class MailFiles:
    """The intact contents of a mail directory.

    Attributes:
        messages: (time, recipient, author, encrypted message), oldest first.
        results: (time, recipient, mail id, response), oldest first.
        paths: the files that were read and have not been deleted.
    """

    def __init__(self, folder: Path | None) -> None:
        self.messages: list[tuple[int, bytes, bytes, bytes]] = []
        self.results: list[tuple[int, bytes, bytes, bytes]] = []
        self.paths: list[Path] = []
        for path in files_in(folder, "*/*") if folder else ():
            try:
                if _HEX_ID.fullmatch(path.parent.name):
                    self._read(bytes.fromhex(path.parent.name), path)
            except OSError as error:
                log.warning("skipped unreadable mail: %s", error)
        self.messages.sort()
        self.results.sort()

    def _read(self, owner: bytes, path: Path) -> None:
        if path.name == "answers":
            data = path.read_bytes()
            whole = data[: len(data) - len(data) % _RESULT.size]  # a crash may have torn the last
            self.results += [
                (at_ms, owner, message_id, response)
                for message_id, at_ms, response in _RESULT.iter_unpack(whole)
                if response[0] in (MailStatus.TAKEN, MailStatus.REFUSED)
            ]
        elif _HEADER.size < path.stat().st_size <= _HEADER.size + SEALED_MAX:
            data = path.read_bytes()
            (at_ms, author), sealed = _HEADER.unpack_from(data), data[_HEADER.size :]
            if mail_id(owner, sealed).hex() != path.name:
                return
            self.messages.append((at_ms, owner, author, sealed))
        else:
            return
        self.paths.append(path)


def delete(paths: list[Path]) -> None:
    """Delete imported files. One that remains is imported again, which is harmless."""
    for path in paths:
        with suppress(OSError):
            path.unlink()
            path.parent.rmdir()
