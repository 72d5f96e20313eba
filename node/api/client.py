"""HTTP/1.1 over the daemon's unix socket: one request a connection, nothing shared.

Read by hand, since importing any HTTP library, h11 too, takes longer than the rest of the
command. The other end is our own daemon, behind a socket that only this user can open; an answer
that it cannot have given still becomes one clear error.
"""

from __future__ import annotations

import json
import socket
from typing import TYPE_CHECKING, Any, Final

from passby.protocol.errors import ChangedError, ConfigError, Exit, LocalError, NotRunningError
from passby.protocol.i18n import current_language
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from io import BufferedReader

    from passby.node.home.data_directory import Home


import os
import time
from contextlib import suppress
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pathlib import Path


# The last changing request without an answer: whoever types the same again means the same.
# A node may be killed, or too slow, after it has written what was asked for. The key of such a
# request stays in a small file of the home. The same request again soon after has the same key,
# so that the node does it only once (`asked.GivenAnswers`).

MEANT_AGAIN_S: Final = 3600
"""How long the same request is taken for the one without an answer: later it is meant anew."""


class Unanswered:
    """Remembers one request in a file.

    Args:
        path: the file; it is there only while there is such a request.
    """

    def __init__(self, path: Path) -> None:
        self._path = path

    def key_of(self, said: bytes) -> str:
        """Return the key that this request had when it got no answer, or a new one."""
        return self._kept(said) or os.urandom(16).hex()

    def keep(self, said: bytes, key: str) -> None:
        """Remember a request that got no answer, as far as the disk can."""
        from passby.node.home.atomic_files import replace_private

        with suppress(OSError):
            replace_private(self._path, f"{_digest(said)} {key}\n".encode())

    def forget(self, said: bytes) -> None:
        """Forget this request: it has its answer."""
        if self._kept(said):
            with suppress(OSError):
                self._path.unlink(missing_ok=True)

    def _kept(self, said: bytes) -> str | None:
        with suppress(OSError, ValueError):
            if time.time() - self._path.stat().st_mtime < MEANT_AGAIN_S:
                digest, key = self._path.read_text("ascii").split()
                return key if digest == _digest(said) else None
        return None


def _digest(said: bytes) -> str:
    import hashlib

    return hashlib.blake2b(said, digest_size=16).hexdigest()


ANSWER_WITHIN_S: Final = 60.0
"""A full batch of lots on a slow disk takes seconds; after a minute something is wrong."""
READ_BYTES: Final = 64 * 1024
LINE_MAX: Final = 8 * 1024
"""A status line, header or chunk size; ours are under a hundred bytes."""
OK: Final = range(200, 300)
_ENDING: Final = frozenset({"/v1/shutdown", "/v1/restart"})
"""Here no answer is one, too; and nobody wants the next node to end as well."""
_MOMENT_MIN: Final = 10**12
"""A time in Unix milliseconds is larger, and hardly anything else is."""
LATER: Final = 202
"""Another device of the person does it once it is awake: said in the shape of a refusal."""


class BrokenOffError(LocalError):
    """The daemon went away in the middle of its answer."""


class NoAnswerError(LocalError):
    """The daemon said nothing for too long."""


class Client:
    """Speaks with the daemon of one home.

    Args:
        home: whose daemon.
        how_to_start: the command that starts it, for the hint when it is not there.
        typed: the command line that the requests are for, if a person has typed one.
    """

    def __init__(self, home: Home, how_to_start: str, typed: Sequence[str] = ()) -> None:
        self._home = home
        self._how_to_start = how_to_start
        self._typed = typed
        self._unanswered = Unanswered(home.unanswered_path)

    def call(
        self,
        method: str,
        path: str,
        *,
        body: dict[str, Any] | bytes | None = None,
        query: dict[str, Any] | None = None,
        within_s: float = ANSWER_WITHIN_S,
    ) -> Any:
        """Return the JSON that the daemon answers.

        A request that changes something has a key. If the connection breaks before the answer is
        here, it is sent again once with the same key: the daemon does it once, and answers alike.
        The same holds if the same is asked again soon after no answer came.

        Raises:
            NotRunningError: no daemon answers on this home.
            LocalError: what the daemon refuses, with its hint and exit code.
        """
        if method == "GET" or path in _ENDING:
            data = b"".join(self._exchange(method, path, body, query, within_s))
        else:
            data = self._once(method, path, body, query, within_s)
        answer = _decoded(data)
        if answer is None:
            raise BrokenOffError(
                "The daemon's answer is no JSON.",
                "The daemon and this command may be of different versions: restart the daemon.",
            )
        return answer

    def _once(
        self,
        method: str,
        path: str,
        body: dict[str, Any] | bytes | None,
        query: dict[str, Any] | None,
        within_s: float,
    ) -> bytes:
        """Return the answer to a request that must be done once, however often it is sent."""
        same = _without_moments(body) if self._typed else body
        said = repr((method, path, same, query, *self._typed)).encode()
        key = self._unanswered.key_of(said)
        for is_again in (False, True):
            try:
                data = b"".join(self._exchange(method, path, body, query, within_s, key))
            except BrokenOffError:
                self._unanswered.keep(said, key)
                if is_again:
                    raise
            except (NoAnswerError, KeyboardInterrupt):
                self._unanswered.keep(said, key)
                raise
            except NotRunningError:
                if is_again:
                    break
                raise
            except LocalError:
                self._unanswered.forget(said)
                raise
            else:
                self._unanswered.forget(said)
                return data
        raise BrokenOffError(
            "The node stopped before it could answer.",
            _(
                "It may have done this all the same. Start it, and look first: {start}",
                start=self._how_to_start,
            ),
        )

    def content(self, path: str) -> bytes:
        """Return an answer that is no JSON, such as a photo; raise as `call` does."""
        return b"".join(self._exchange("GET", path, None, None, ANSWER_WITHIN_S))

    def lines(self, path: str, query: dict[str, Any] | None = None) -> Iterator[str]:
        """Yield the lines of an answer as they come, for NDJSON and event streams.

        Raises:
            NotRunningError: no daemon answers on this home.
            LocalError: what the daemon refuses, or an answer that broke off.
        """
        rest = b""
        for part in self._exchange("GET", path, None, query, ANSWER_WITHIN_S):
            *whole, rest = (rest + part).split(b"\n")
            for line in whole:
                yield line.decode()
        if rest:
            yield rest.decode()

    def _exchange(
        self,
        method: str,
        path: str,
        body: dict[str, Any] | bytes | None,
        query: dict[str, Any] | None,
        within_s: float,
        key: str = "",
    ) -> Iterator[bytes]:
        """Yield the body of a good answer; raise what a bad one says."""
        asked = {key: str(value) for key, value in (query or {}).items() if value is not None}
        if asked:
            from urllib.parse import urlencode

            path += "?" + urlencode(asked)
        data = body if isinstance(body, bytes) else json.dumps(body).encode() if body else b""
        head = (
            f"{method} {path} HTTP/1.1\r\nHost: passby\r\nConnection: close\r\n"
            f"Accept-Language: {current_language()}\r\n"
            + (f"Idempotency-Key: {key}\r\n" if key else "")
            + f"Content-Type: application/json\r\nContent-Length: {len(data)}\r\n\r\n"
        )
        with self._connect(within_s) as link, link.makefile("rb") as answer:
            try:
                link.sendall(head.encode("ascii") + data)
                yield from _body(answer)
            except TimeoutError:
                raise NoAnswerError(
                    _("The daemon did not answer within {within_s:.0f} s.", within_s=within_s),
                    _(
                        "See its log, {log_path}, or stop it and start it again.",
                        log_path=self._home.log_path,
                    ),
                ) from None
            except (EOFError, OSError, ValueError):
                raise BrokenOffError(
                    "The daemon's answer broke off in the middle.",
                    _("Its log may say why: {log_path}", log_path=self._home.log_path),
                ) from None

    def _connect(self, within_s: float) -> socket.socket:
        path = self._home.reachable_socket()
        link = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        link.settimeout(within_s)
        try:
            link.connect(str(path))
        except (FileNotFoundError, ConnectionRefusedError):
            link.close()
            raise NotRunningError(
                _("The node of {path} is not running.", path=self._home.path),
                _("Start it: {how_to_start}", how_to_start=self._how_to_start),
            ) from None
        except PermissionError:
            link.close()
            raise ConfigError(
                _("You may not open {socket_path}.", socket_path=self._home.socket_path),
                "Run passby as the user who started the node.",
            ) from None
        except OSError as error:
            link.close()
            raise LocalError(
                _("The daemon cannot be reached: {why}.", why=error.strerror or error),
                "It may be overloaded; try again in a moment.",
            ) from None
        return link


def _without_moments(said: Any) -> Any:
    """Return what is asked for, without times: "in 2 weeks" is another one whenever it is typed."""
    match said:
        case dict():
            return {name: _without_moments(value) for name, value in said.items()}
        case list() | tuple():
            return [_without_moments(value) for value in said]
        case int() if said >= _MOMENT_MIN:
            return None
        case _:
            return said


def _body(answer: BufferedReader) -> Iterator[bytes]:
    """Yield the body of a good answer; raise what a bad one says.

    Raises:
        LocalError: what the daemon refused.
        EOFError: the answer ends too early.
        ValueError: it is no HTTP.
    """
    version, _, rest = _line(answer).partition(b" ")
    if not version.startswith(b"HTTP/1."):
        raise ValueError("no HTTP")
    status = int(rest[:3])
    headers = {}
    while field := _line(answer):
        name, _, value = field.partition(b":")
        headers[name.strip().lower()] = value.strip().lower()
    parts = _parts(answer, headers)
    if status not in OK or status == LATER:
        raise refusal(status, _decoded(b"".join(parts)))
    yield from parts


def _parts(answer: BufferedReader, headers: dict[bytes, bytes]) -> Iterator[bytes]:
    if headers.get(b"transfer-encoding") == b"chunked":
        while size := int(_line(answer).split(b";")[0], 16):
            yield from _exactly(answer, size)
            if _line(answer):
                raise ValueError("a chunk longer than it says")
    elif b"content-length" in headers:
        yield from _exactly(answer, int(headers[b"content-length"]))
    else:
        while part := answer.read1(READ_BYTES):
            yield part


def _exactly(answer: BufferedReader, size: int) -> Iterator[bytes]:
    while size > 0:
        part = answer.read1(min(size, READ_BYTES))
        if not part:
            raise EOFError
        size -= len(part)
        yield part


def _line(answer: BufferedReader) -> bytes:
    line = answer.readline(LINE_MAX)
    if not line.endswith(b"\n"):
        raise EOFError
    return line.rstrip(b"\r\n")


def refusal(status: int, answer: Any) -> LocalError:
    """Return what the API has refused, from its answer."""
    match answer:
        case {"error": {"message": str(message), "hint": str(hint), "now": list(now)}}:
            return ChangedError(message, hint, now)
        case {"error": {"message": str(message), "exit_code": int(code)} as error}:
            known = Exit(code) if code in list(Exit) else Exit.FAILED
            return LocalError(message, str(error.get("hint") or ""), known)
        case _:
            return LocalError(
                _("The daemon refused without a reason (HTTP {status}).", status=status),
                "The daemon and this command may be of different versions: restart the daemon.",
            )


def _decoded(data: bytes) -> Any:
    try:
        return json.loads(data)
    except (RecursionError, ValueError):
        return None
