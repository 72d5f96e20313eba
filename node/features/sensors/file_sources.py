"""Following files, pipes and folders for new sensor readings, like `tail -f`.

Unlike `tail -f`, reading starts at the beginning. A source is a single file or the recent log files
in a folder.

Each line is a JSON object, a number, or a row of a car log.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from datetime import tzinfo
from pathlib import Path
from typing import Final

from passby.node.features.sensors.data_limits import POSITIONS_KEPT_S, RAW_KEPT_S
from passby.node.features.sensors.mqtt_message_parser import MessageParser, Told
from passby.node.features.sensors.obd_logs import CarLog, log_titles
from passby.node.features.sensors.reading_types import SensorReading
from passby.node.parsing import times as _times

FILES_MAX: Final = 500
"""Maximum number of files followed in a folder, preferring the newest.

This covers several months of a car's drives.
"""
FILE_READ_MAX: Final = 256 * 1024
"""Maximum number of bytes read from a followed file at a time."""

_LAST_BYTES: Final = 256
"""Number of bytes before the read offset that are compared to detect a rewritten file.

This is more than one log line, whose timestamp makes it unique.
"""
_FIRST_BYTES: Final = 4096
"""Number of bytes at the start of a file that are compared to detect a rewrite.

This covers a whole file that holds the latest value of each sensor, any of which may change.
"""
_LOG_SUFFIXES: Final = (".csv", ".txt", ".log", ".json", ".jsonl")


class FileLines:
    """Incremental reader of a file or pipe. `lines` holds the complete lines last read."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.lines: list[str] = []
        self.is_first = True
        """Whether the lines existed before the source was started, so that their age is unknown."""
        self.is_begun = False
        self.log: CarLog | None = None
        self._offset = 0
        self._head = self._last = b""
        """The file's first bytes and the last bytes read. If either changes, it was rewritten."""
        self._is_single = False
        """Whether the file has a single line, which its writer overwrites with each new value."""
        self._mtime_ns = 0
        self._begun = b""
        """An incomplete line read from a pipe, buffered until the rest arrives."""
        self._pipe: int | None = None

    def read_on(self) -> bool:
        """Read newly appended lines into `lines`, and return whether there was any new data.

        A file that has been rewritten is read again from the beginning.

        Raises:
            OSError: the file cannot be read.
        """
        data = self._read_pipe() if self.path.is_fifo() else self._read_file()
        text = data.decode("utf-8-sig", "replace")
        self.lines = [line for line in text.splitlines() if line.strip()]
        return bool(data)

    def _read_file(self) -> bytes:
        with self.path.open("rb") as file:
            stat = os.fstat(file.fileno())
            is_continuation = (
                stat.st_size >= self._offset and file.read(len(self._head)) == self._head
            )
            file.seek(self._offset - len(self._last))
            is_continuation &= file.read(len(self._last)) == self._last
            is_changed, self._mtime_ns = stat.st_mtime_ns != self._mtime_ns, stat.st_mtime_ns
            # A value without a newline is replaced, not continued: "4" and then "42" are two
            # values.
            looks_overwritten = stat.st_size == self._offset or not self._last.endswith(b"\n")
            if not is_continuation or (is_changed and self._is_single and looks_overwritten):
                self._offset, self._head, self._last = 0, b"", b""
                self.is_begun, self.log = False, None
            file.seek(self._offset)
            data = file.read(FILE_READ_MAX)
        # Consume complete lines only, unless one line fills the whole chunk.
        end = data.rfind(b"\n") + 1 or (len(data) if len(data) == FILE_READ_MAX else 0)
        if not end and not self._offset and not is_changed:
            end = len(data)  # a lone value without a newline, no longer being written
        if end:
            self._is_single = not self._offset and b"\n" not in data[: end - 1]
            self._offset += end
            self._head += data[: min(end, _FIRST_BYTES - len(self._head))]
            self._last = data[max(0, end - _LAST_BYTES) : end]
        return data[:end]

    def _read_pipe(self) -> bytes:
        if self._pipe is None:
            # Keep the pipe open, because a writer would be killed by SIGPIPE without a reader.
            self._pipe = os.open(self.path, os.O_RDONLY | os.O_NONBLOCK)
        try:
            data = self._begun + os.read(self._pipe, FILE_READ_MAX)
        except BlockingIOError:
            return b""
        end = data.rfind(b"\n") + 1
        self._begun = data[end:][:FILE_READ_MAX]
        return data[:end]

    def close(self) -> None:
        if self._pipe is not None:
            os.close(self._pipe)
            self._pipe = None


class FollowedFiles:
    """Follows a single file, or the recent log files in a folder and its subfolders.

    In a folder, only files with a suffix in `_LOG_SUFFIXES` that were modified in the last four
    weeks are followed, up to `FILES_MAX`.

    Args:
        path: the file or folder. Sensors are named after it, so that each new file in a folder
            continues the same sensors.
        topics: the parser for lines that are not part of a car log.
        zone: the time zone for times that have none.
    """

    def __init__(self, path: Path, topics: MessageParser, zone: tzinfo | None) -> None:
        self._path = path
        self._parser = topics
        self._zone = zone
        self._files: dict[Path, FileLines] = {}
        self._is_first = True

    def read_on(self, now_ms: int) -> FileLines | None:
        """Read the next file that has new lines and return it, or None if no file has any.

        Older files are read first. This call blocks and may be slow.

        Raises:
            OSError: the path does not exist or cannot be read.
        """
        for path in self._files_to_follow(now_ms):
            file = self._files.setdefault(path, FileLines(path))
            file.is_first = self._is_first
            if file.read_on():
                return file
        self._is_first = False
        return None

    def close(self) -> None:
        for file in self._files.values():
            file.close()

    def _files_to_follow(self, now_ms: int) -> list[Path]:
        if not self._path.is_dir():
            return [self._path]
        cutoff_s = now_ms / 1000 - POSITIONS_KEPT_S
        recent = []
        for path in self._path.rglob("*"):
            if path.suffix.casefold() in _LOG_SUFFIXES and path.is_file():
                modified_s = path.stat().st_mtime
                if modified_s > cutoff_s:
                    recent.append((modified_s, path))
        # Oldest first, because a reading older than the newest one no longer updates the sensor.
        return [path for _, path in sorted(recent)[-FILES_MAX:]]

    def told(self, file: FileLines, now_ms: int) -> Iterator[Told]:
        source = self._path.name
        for line in file.lines:
            if not file.is_begun:
                file.is_begun = True
                titles = log_titles(line)
                if titles is not None:
                    file.log = CarLog(
                        source, file.path.name, titles, self._zone or _times.local_zone()
                    )
                    continue
            if file.log is None:
                yield from self._parser.read(source, line.encode(), now_ms, retained=file.is_first)
                continue
            for result in file.log.read(line):
                # Files are reread at every start, so readings that were already pruned would count
                # twice.
                is_old = isinstance(result, SensorReading) and (
                    result.at_ms is None or result.at_ms < now_ms - RAW_KEPT_S * 1000
                )
                if not is_old:
                    yield result
