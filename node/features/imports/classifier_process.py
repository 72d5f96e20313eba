"""A helper process that classifies product names, so that an import can use a second core.

Each message on its standard input and output is one line of JSON. The first line of input holds
the user's additions to the lexicon. Each further line is a list of names, and is answered with one
`Found` per name. The process stores nothing, and exits when its input ends.
"""

from __future__ import annotations

import json
import signal
import subprocess
import sys
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from typing import Final

import msgspec
import trio

from passby.geo.lexicon.classify import shipped_names
from passby.geo.lexicon.name_index import ThingLine
from passby.geo.lexicon.title_matcher import Found
from passby.node import installation

_RESPONSE_TIMEOUT_S: Final = 60.0
"""Starting and classifying a batch take about two seconds, so a process this slow is stuck."""


class ClassifierProcessError(Exception):
    """The helper process did not start, exited or stopped responding."""


class ClassifierProcess:
    """A handle on a running helper process. Get one from `open_classifier_process`."""

    def __init__(self, process: trio.Process, custom_lines: Sequence[ThingLine]) -> None:
        assert process.stdin is not None
        assert process.stdout is not None
        self._stdin, self._stdout = process.stdin, process.stdout
        self._preamble = _json_line(custom_lines)

    async def classify(self, names: Sequence[str]) -> list[Found]:
        """Return the result of `Lexicon.classification` for each name.

        Raises:
            ClassifierProcessError: the process has failed, and must not be used again.
        """
        request, self._preamble = self._preamble + _json_line(names), b""
        try:
            with trio.fail_after(_RESPONSE_TIMEOUT_S):
                await self._stdin.send_all(request)
                response = bytearray()
                async for chunk in self._stdout:
                    response += chunk
                    if chunk.endswith(b"\n"):
                        break
            return msgspec.json.decode(response, type=list[Found])
        except (trio.BrokenResourceError, trio.TooSlowError, msgspec.DecodeError) as error:
            raise ClassifierProcessError(repr(error)) from error


@asynccontextmanager
async def open_classifier_process(
    custom_lines: Sequence[ThingLine],
) -> AsyncIterator[ClassifierProcess]:
    """Run a helper process for the built-in lexicon plus `custom_lines`, and kill it on exit.

    Raises:
        ClassifierProcessError: the process could not be started.
    """
    try:
        process = await trio.lowlevel.open_process(
            [sys.executable, "-P", "-m", __name__],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            env={"OPENBLAS_NUM_THREADS": "1", **installation.child_environment()},
        )
    except (OSError, installation.CodeReplacedError) as error:
        raise ClassifierProcessError(repr(error)) from error
    try:
        yield ClassifierProcess(process, custom_lines)
    finally:
        process.kill()
        with trio.CancelScope(shield=True):
            await process.wait()
            for pipe in (process.stdin, process.stdout):
                assert pipe is not None
                await pipe.aclose()


def _json_line(value: object) -> bytes:
    # Unlike msgspec, `json` can encode the lone surrogates of undecodable input.
    return json.dumps(value).encode() + b"\n"


def _main() -> None:
    # Ctrl-C in a terminal reaches the whole process group. The node stops this process itself.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    custom_lines = msgspec.convert(json.loads(sys.stdin.readline() or "[]"), list[ThingLine])
    lexicon = shipped_names().with_lines(custom_lines)
    with suppress(BrokenPipeError):
        for line in sys.stdin:
            results = [lexicon.classification(name) for name in json.loads(line)]
            sys.stdout.buffer.write(_json_line(results))
            sys.stdout.buffer.flush()


if __name__ == "__main__":
    _main()
