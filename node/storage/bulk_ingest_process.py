"""Stores large transfers from peers in a helper process.

Decoding and validating thousands of entries holds the GIL for most of a second, during which the
daemon could not respond to anything. The writer thread therefore lends the ledger to a helper
process. It forwards the frames unchanged, and blocks until the helper has validated and committed
them. Only one of the two writes at any time. The response contains no records, because encoding and
decoding them again would cost as much as the helper saves. The market's order books read what they
need later.

    to the helper    length u32 ‖ msgpack [frame, ...]
    from the helper  b"!" once it is up, then for each request
                     length u32 ‖ msgpack [digest, places, None] or [None, None, trouble]

A crash of the helper is safe. Its transaction is either committed or rolled back, and the writer
stores the same frames again, recognising any that were committed as duplicates. A crash of the
daemon is safe too: the helper reads EOF and exits.
"""

from __future__ import annotations

import fcntl
import logging
import os
import selectors
import signal
import struct
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import BinaryIO, Final

import msgspec

from passby.ledger.frame_ingest import AffectedRecords, Frames, IngestSummary, places_in
from passby.ledger.store_sqlite import SqliteStore
from passby.node import installation
from passby.node.storage.writer import BulkWriterGoneError
from passby.node.storage.writer_tasks import parallel_map
from passby.protocol.errors import Exit, LocalError

BULK_PIPE: Final = 1024 * 1024
"""Buffer size in bytes of the pipe to the helper: the most that Linux grants without privileges."""
BULK_ANSWER_S: Final = 60
"""Timeout in seconds for the helper to read or respond.

A transaction takes about 0.2 s, so a helper that is silent for this long is stuck.
"""

_READY: Final = b"!"
_length = struct.Struct(">I")
_RESPONSE_MAX: Final = 16 * 1024 * 1024
"""Maximum size in bytes of the helper's response.

A response only summarises its request and is smaller than it, so a longer one is corrupt.
"""
_STOP_WITHIN_S: Final = 2.0
log = logging.getLogger(__name__)


class Trouble(msgspec.Struct, frozen=True):
    """The fields of a `LocalError`, for sending it from the bulk ingest process to the daemon."""

    message: str
    hint: str
    exit_code: int


_BulkResponse = tuple[IngestSummary | None, AffectedRecords | None, Trouble | None]
_encode = msgspec.msgpack.Encoder().encode
_decode_request = msgspec.msgpack.Decoder(list[bytes]).decode
_decode_response = msgspec.msgpack.Decoder(_BulkResponse).decode


class BulkProcess:
    """A handle on the helper process that stores large sync transfers in the ledger.

    It is used by the ledger's writer thread. The process is started on first use.

    Args:
        path: the ledger file, which must already exist and be open.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._process: subprocess.Popen[bytes] | None = None
        self._is_up = False

    @property
    def is_running(self) -> bool:
        return self._process is not None

    @property
    def pid(self) -> int | None:
        """The helper's process id, for monitoring its memory. None if it is not running."""
        return self._process.pid if self._process is not None else None

    def is_ready(self) -> bool:
        """Return whether the helper can be used now, and start it if it is not running.

        Does not wait for the start, which takes about half a second.
        """
        if self._process is None:
            self._start()
        elif not self._is_up and _is_readable(self._from, 0):
            self._is_up = self._from.read(1) == _READY
            if not self._is_up:
                log.warning("the bulk ingest process did not start; ingesting in the main process")
                self.stop()
        return self._is_up

    def _start(self) -> None:
        try:
            # -P prevents imports from the working directory.
            self._process = subprocess.Popen(  # noqa: S603  # our own interpreter and module
                [sys.executable, "-P", "-m", __name__, str(self._path)],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                bufsize=0,
                env=installation.child_environment(),
            )
            os.set_blocking(self._to.fileno(), False)
            if hasattr(fcntl, "F_SETPIPE_SZ"):
                # Otherwise this thread would wake for every 64 KiB, and wait for the GIL each time.
                with suppress(OSError):
                    fcntl.fcntl(self._to, fcntl.F_SETPIPE_SZ, BULK_PIPE)
        except installation.CodeReplacedError:
            pass  # the writer thread does the work itself until the node restarts
        except OSError as error:
            log.warning("could not start the bulk ingest process: %s", error)

    @property
    def _to(self) -> BinaryIO:
        assert self._process is not None
        assert self._process.stdin is not None
        return self._process.stdin  # type: ignore[return-value]  # unbuffered, so a RawIOBase

    @property
    def _from(self) -> BinaryIO:
        assert self._process is not None
        assert self._process.stdout is not None
        return self._process.stdout  # type: ignore[return-value]  # unbuffered, so a RawIOBase

    def take(self, frames: Sequence[bytes]) -> tuple[IngestSummary, AffectedRecords]:
        """Have the helper process validate and commit sync frames. Blocks until it has responded.

        Raises:
            BulkWriterGoneError: the helper crashed or timed out, and has been killed.
            LocalError: the helper could not store the frames.
        """
        try:
            self._send(_encode(frames))
            digest, places, trouble = _decode_response(self._read_response())
        except (OSError, EOFError, msgspec.DecodeError) as error:
            self.kill()
            raise BulkWriterGoneError(f"the bulk ingest process exited: {error!r}") from error
        if trouble is not None:
            raise LocalError(trouble.message, trouble.hint, Exit(trouble.exit_code))
        assert digest is not None
        assert places is not None
        return digest, places

    def _send(self, message: bytes) -> None:
        data = memoryview(_length.pack(len(message)) + message)
        while data:
            # Use a timeout, so that a stuck helper cannot block the writer for ever.
            if not _is_ready(self._to, selectors.EVENT_WRITE, BULK_ANSWER_S):
                raise EOFError("it does not read")
            data = data[os.write(self._to.fileno(), data) :]

    def _read_response(self) -> bytes:
        (length,) = _length.unpack(self._read_exactly(_length.size))
        if length > _RESPONSE_MAX:
            raise EOFError("its response is too long")
        return self._read_exactly(length)

    def _read_exactly(self, length: int) -> bytes:
        data = bytearray()
        while len(data) < length:
            if not _is_readable(self._from, BULK_ANSWER_S):
                raise EOFError("no answer")
            chunk = os.read(self._from.fileno(), length - len(data))
            if not chunk:
                raise EOFError("it has ended")
            data += chunk
        return bytes(data)

    def stop(self) -> None:
        """Close the helper's pipes and wait for it to exit. It is killed if it takes too long."""
        self._close(kill=False)

    def kill(self) -> None:
        """Kill the helper immediately."""
        self._close(kill=True)

    def _close(self, *, kill: bool) -> None:
        process, self._process, self._is_up = self._process, None, False
        if process is None:
            return
        if kill:
            process.kill()
        for pipe in (process.stdin, process.stdout):
            if pipe is not None:
                with suppress(OSError):
                    pipe.close()
        try:
            process.wait(_STOP_WITHIN_S)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()


def _is_readable(pipe: BinaryIO, within_s: float) -> bool:
    return _is_ready(pipe, selectors.EVENT_READ, within_s)


def _is_ready(pipe: BinaryIO, event: int, within_s: float) -> bool:
    # select(2) cannot watch descriptors above 1,023, which a node with many peers has.
    with selectors.PollSelector() as selector:
        selector.register(pipe, event)
        return bool(selector.select(within_s))


# --- the helper process ------------------------------------------------------------------


def serve(path: Path, requests: BinaryIO, answers: BinaryIO) -> None:
    """Store each request's frames in the ledger at `path` and respond, until EOF."""
    store = SqliteStore(path)
    try:
        answers.write(_READY)
        answers.flush()
        while len(prefix := requests.read(_length.size)) == _length.size:
            (length,) = _length.unpack(prefix)
            frames = _decode_request(requests.read(length))
            response = _encode(_store(store, frames))
            answers.write(_length.pack(len(response)) + response)
            answers.flush()
    finally:
        store.close()


def _store(store: SqliteStore, frames: Sequence[bytes]) -> _BulkResponse:
    intake = Frames(frames)
    try:
        batch, digest = intake.judge(store.view(intake.records), parallel_map)
        store.commit([batch], durable=False)
    except LocalError as error:
        return None, None, Trouble(error.message, error.hint, int(error.exit_code))
    return digest, places_in(batch), None


def main() -> None:
    """Run the helper on standard input and output, until the daemon closes the pipe."""
    # Ctrl-C and a service manager's SIGTERM are meant for the daemon, which finishes its writes
    # first.
    for ignored in (signal.SIGINT, signal.SIGTERM):
        signal.signal(ignored, signal.SIG_IGN)
    with suppress(BrokenPipeError):
        serve(Path(sys.argv[1]), sys.stdin.buffer, sys.stdout.buffer)


if __name__ == "__main__":
    main()
