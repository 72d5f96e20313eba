"""The hand-written HTTP client turns any response into a result or one clear error."""

from __future__ import annotations

import socket
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from passby.node.api.client import BrokenOffError, Client
from passby.node.home.data_directory import Home
from passby.protocol.errors import LocalError, RefusedError

OK = b"HTTP/1.1 200 \r\n"
NOW_MS = 1_800_000_000_000
CHUNKED = OK + b"Transfer-Encoding: chunked\r\n\r\n"


class FakeDaemon:
    """A fake daemon on a Unix socket that sends preset response bytes, in chunks of any size."""

    def __init__(self, folder: Path) -> None:
        self.home = Home(folder)
        self.asked = b""
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(str(self.home.socket_path))
        self.listener.listen()

    def respond_with(
        self, answer: bytes, use: Callable[[Client], object], *, piece: int = 1 << 16
    ) -> object:
        def serve() -> None:
            link, _ = self.listener.accept()
            with link:
                self.asked = link.recv(1 << 16)
                try:
                    for at in range(0, len(answer), piece):
                        link.sendall(answer[at : at + piece])
                except OSError:
                    return  # the client closed the connection early

        thread = threading.Thread(target=serve)
        thread.start()
        try:
            return use(Client(self.home, "passby up"))
        finally:
            thread.join()

    def close(self) -> None:
        self.listener.close()


@pytest.fixture
def fake_daemon(tmp_path: Path) -> Iterator[FakeDaemon]:
    one = FakeDaemon(tmp_path)
    yield one
    one.close()


def get(client: Client) -> object:
    return client.call("GET", "/x", query={"a": "b c", "none": None, "n": 1})


@pytest.mark.parametrize("piece", [1, 7, 1 << 16])
@pytest.mark.parametrize(
    "answer",
    [
        OK + b"content-length: 11\r\n\r\n" + b'{"a": "\xc3\xa9"}',
        OK + b"Content-Length: 11\r\n\r\n" + b'{"a": "\xc3\xa9"}' + b"trailing",
        CHUNKED + b'5\r\n{"a":\r\n6\r\n "\xc3\xa9"}\r\n0\r\n\r\n',
        CHUNKED + b'B;x=y\r\n{"a": "\xc3\xa9"}\r\n0\r\n\r\n',
        OK + b"\r\n" + b'{"a": "\xc3\xa9"}',
    ],
)
def test_a_response_is_parsed_with_every_kind_of_http_body_framing(
    fake_daemon: FakeDaemon, answer: bytes, piece: int
) -> None:
    assert fake_daemon.respond_with(answer, get, piece=piece) == {"a": "é"}
    assert fake_daemon.asked.startswith(b"GET /x?a=b+c&n=1 HTTP/1.1\r\n")


def test_an_error_response_is_raised_with_its_message_hint_and_exit_code(
    fake_daemon: FakeDaemon,
) -> None:
    body = b'{"error": {"message": "No.", "hint": "Ask again.", "exit_code": 4}}'
    answer = b"HTTP/1.1 409 \r\nContent-Length: %d\r\n\r\n" % len(body) + body
    with pytest.raises(LocalError, match="No") as caught:
        fake_daemon.respond_with(answer, get)
    assert caught.value.hint == "Ask again."
    assert caught.value.exit_code == RefusedError.exit_code


@pytest.mark.parametrize(
    "answer",
    [
        b"",
        b"HTTP/1.1 200",
        OK,
        OK + b"content-length: 10\r\n\r\nfour",
        OK + b"content-length: many\r\n\r\n{}",
        CHUNKED + b"5\r\n{}",
        CHUNKED + b"zz\r\n{}\r\n",
        CHUNKED + b"2\r\n{}{}\r\n0\r\n\r\n",
        b"HTTP/1.1 500 \r\ncontent-length: 0\r\n\r\n",  # Hypercorn, if the node stops mid-request
        b"SSH-2.0-OpenSSH\r\n\r\n",
        b"\x00" * 20_000,
    ],
)
def test_a_truncated_or_malformed_response_is_reported_as_cut_off(
    fake_daemon: FakeDaemon, answer: bytes
) -> None:
    with pytest.raises(BrokenOffError, match="was cut off"):
        fake_daemon.respond_with(answer, get)


def test_a_response_that_is_not_json_raises_a_clear_error(fake_daemon: FakeDaemon) -> None:
    with pytest.raises(BrokenOffError, match="not valid JSON"):
        fake_daemon.respond_with(OK + b"\r\n<html>", get)


def test_a_plain_text_404_response_raises_an_error_with_the_status_code(
    fake_daemon: FakeDaemon,
) -> None:
    with pytest.raises(LocalError, match="HTTP 404"):
        fake_daemon.respond_with(b"HTTP/1.1 404 \r\nContent-Length: 9\r\n\r\nNot Found", get)


def test_streamed_lines_are_reassembled_across_chunks(fake_daemon: FakeDaemon) -> None:
    answer = CHUNKED + b"7\r\none\ntwo\r\n7\r\n\nthree\n\r\n0\r\n\r\n"
    found = fake_daemon.respond_with(answer, lambda client: list(client.lines("/x")), piece=3)
    assert found == ["one", "two", "three"]


def test_a_truncated_stream_raises_an_error(fake_daemon: FakeDaemon) -> None:
    with pytest.raises(BrokenOffError):
        fake_daemon.respond_with(
            CHUNKED + b"4\r\none\n\r\n", lambda client: list(client.lines("/x"))
        )


def test_a_silent_daemon_causes_a_timeout(tmp_path: Path) -> None:
    home = Home(tmp_path)
    with socket.socket(socket.AF_UNIX) as mute:
        mute.bind(str(home.socket_path))
        mute.listen()
        with pytest.raises(LocalError, match="did not respond"):
            Client(home, "passby up").call("GET", "/healthz", within_s=0.01)


@pytest.mark.parametrize("broken", [b"", OK, OK + b"content-length: 10\r\n\r\nfour"])
def test_a_post_whose_response_is_cut_off_is_retried_with_the_same_idempotency_key(
    fake_daemon: FakeDaemon, broken: bytes
) -> None:
    asked: list[bytes] = []

    def serve() -> None:
        for answer in (broken, OK + b"\r\n{}"):
            link, _ = fake_daemon.listener.accept()
            with link:
                asked.append(link.recv(1 << 16))
                link.sendall(answer)

    thread = threading.Thread(target=serve)
    thread.start()
    assert Client(fake_daemon.home, "passby up").call("POST", "/x", body={"a": 1}) == {}
    thread.join()
    assert asked[0] == asked[1]
    assert b"\r\nIdempotency-Key: " in asked[0]


def test_a_command_repeated_after_a_lost_response_reuses_its_idempotency_key(
    fake_daemon: FakeDaemon,
) -> None:
    keys: list[bytes] = []

    def ask(*answers: bytes, body: object, typed: str = "") -> None:
        def serve() -> None:
            for answer in answers:
                link, _ = fake_daemon.listener.accept()
                with link:
                    keys.append(link.recv(1 << 16).split(b"Idempotency-Key: ")[1][:32])
                    link.sendall(answer)

        thread = threading.Thread(target=serve)
        thread.start()
        try:
            Client(fake_daemon.home, "passby up", typed.split()).call(
                "POST", "/x", body={"a": body}
            )
        except BrokenOffError:
            assert answers[-1] == b""
        finally:
            thread.join()

    good = OK + b"\r\n{}"
    ask(b"", b"", body="eggs")
    ask(good, body="milk")
    ask(good, body="eggs")
    ask(good, body="eggs")
    first, again, other, same, anew = keys
    assert first == again == same
    assert len({first, other, anew}) == 3

    # "2 weeks" resolves to a different timestamp each time it is typed.
    keys.clear()
    ask(b"", b"", body=[{"until_ms": NOW_MS}], typed="offer eggs --until 2weeks")
    ask(good, body=[{"until_ms": NOW_MS + 1}], typed="offer eggs --until 3weeks")
    ask(good, body=[{"until_ms": NOW_MS + 2}], typed="offer eggs --until 2weeks")
    first, again, other, same = keys
    assert first == again == same != other


def test_a_request_repeated_after_ctrl_c_reuses_its_idempotency_key(
    fake_daemon: FakeDaemon, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A user who presses Ctrl-C cannot know whether the request was carried out."""
    keys: list[str] = []

    def interrupt(*asked: object) -> None:
        keys.append(str(asked[-1]))
        raise KeyboardInterrupt

    monkeypatch.setattr(Client, "_exchange", interrupt)
    for _ in range(2):
        with pytest.raises(KeyboardInterrupt):
            Client(fake_daemon.home, "passby up").call("POST", "/x", body={"a": 1})
    assert keys[0] == keys[1] != ""


@given(answer=st.binary(max_size=200), framed=st.sampled_from([b"", OK, CHUNKED]))
def test_arbitrary_response_bytes_raise_only_local_error(
    tmp_path_factory: pytest.TempPathFactory, answer: bytes, framed: bytes
) -> None:
    one = FakeDaemon(tmp_path_factory.mktemp("s"))
    try:
        one.respond_with(framed + answer, get)
    except LocalError:
        pass
    finally:
        one.close()
