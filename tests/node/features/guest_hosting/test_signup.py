"""Abuse that signup must resist, with or without an invitation link."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest
import trio
import trio.testing
from starlette.applications import Starlette
from starlette.requests import Request

from passby.node.clock import machine_clock
from passby.node.features.guest_hosting.guest_store import Guests, guest_config
from passby.node.features.guest_hosting.limits import MachineResources
from passby.node.features.guest_hosting.reverse_proxy import GuestSessions
from passby.node.features.guest_hosting.signup import SignupPage, let_come
from passby.node.home.browser_sessions import BrowserSessions
from passby.node.home.config import Config
from passby.node.web.http_base import make_environment
from passby.protocol.keys import Certificate, root_from_words, root_words

ROOT = root_from_words(root_words(bytes(32)))


@pytest.mark.parametrize(
    ("invited", "typed"),
    [("Zo\u00eb", "Zoe\u0308"), ("x" * 36, "x" * 36 + " and more")],
    ids=["as some keyboards write it", "cut off behind a word"],
)
def test_signing_up_with_an_invited_guests_name_does_not_revoke_their_link(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, invited: str, typed: str
) -> None:
    roomy = MachineResources(load=0, memory=2**40, disk=2**40)
    monkeypatch.setattr("passby.node.features.guest_hosting.signup.room_at", lambda _: roomy)
    guests = Guests(tmp_path)
    key = guests.invite(invited, 1)
    assert let_come(guests, typed, 1)
    assert guests.invited_by(key, 1)


def test_many_forged_cookies_cause_only_one_scan_of_the_guests(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    guests, looks = Guests(tmp_path), []

    def names() -> list[str]:
        looks.append("a look")
        return []

    monkeypatch.setattr(guests, "names", names)
    made_up = {f"passby-{number:08x}": "x" for number in range(99)}
    assert GuestSessions(guests).holder(made_up) is None
    assert len(looks) == 1


def test_a_departed_guests_leftover_marker_file_does_not_block_a_new_guest_of_the_same_name(
    tmp_path: Path,
) -> None:
    guests = Guests(tmp_path)
    guests.invite("Eva", 1)
    (tmp_path / "guests" / ".leaving" / "Eva").touch()
    (eva,) = guests.invited(1)
    config = guest_config(Config(name="Eva", cell="881969c9b7fffff"), "")
    guests.move_in(eva, Certificate.issue(ROOT, eva.device(), 1), config, 1)
    assert guests.to_run() == ["Eva"]


async def test_only_one_backup_upload_per_link_is_buffered_at_a_time(tmp_path: Path) -> None:
    guests, now_ms = Guests(tmp_path), machine_clock()
    key = guests.invite("Eva", now_ms)
    (eva,) = guests.invited(now_ms)
    app = Starlette(routes=SignupPage(guests, "", make_environment()).routes())
    proof = Certificate.issue(ROOT, eva.device(), now_ms).raw.hex()
    scope = {
        "type": "http",
        "method": "POST",
        "path": f"/begin/{key}/copy",
        "query_string": f"certificate={proof}".encode(),
        "headers": [],
    }

    async def upload(receive: Callable[[], Awaitable[Any]]) -> bytes:
        sent: list[Any] = []

        async def send(message: Any) -> None:
            sent.append(message)

        await app(dict(scope), receive, send)
        return b"".join(one.get("body", b"") for one in sent)

    async def nothing() -> dict[str, Any]:
        return {"type": "http.request", "body": b"", "more_body": False}

    async with trio.open_nursery() as nursery:
        nursery.start_soon(upload, trio.sleep_forever)
        await trio.testing.wait_all_tasks_blocked()
        assert b"Too many requests" in await upload(nothing)
        nursery.cancel_scope.cancel()
    assert b"Too many requests" not in await upload(nothing)


async def test_the_session_is_stored_before_the_guests_node_can_start(tmp_path, monkeypatch):
    roomy = MachineResources(load=0, memory=2**40, disk=2**40)
    monkeypatch.setattr("passby.node.features.guest_hosting.signup.room_at", lambda _: roomy)
    guests, now_ms, sessions = Guests(tmp_path), machine_clock(), []
    key = guests.invite("Eva", now_ms)
    (eva,), move_in = guests.invited(now_ms), guests.move_in

    def observed(*arguments):
        sessions.extend(BrowserSessions(move_in(*arguments).passes_path, machine_clock).all())

    monkeypatch.setattr(guests, "move_in", observed)
    page = SignupPage(guests, "", make_environment())
    request = Request(
        {"type": "http", "headers": [], "query_string": b"", "path_params": {"key": key}}
    )
    certificate = Certificate.issue(ROOT, eva.device(), now_ms)
    config = Config(name="Eva", cell="881969c9b7fffff")
    await page._create_data_directory(request, eva, certificate, config, None)
    assert [session.scope for session in sessions] == ["whole"]
