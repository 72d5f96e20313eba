"""Notifications reach a custom command or the desktop once, and as plain text."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import aclosing, asynccontextmanager
from datetime import datetime
from pathlib import Path
from types import SimpleNamespace

import pytest
import trio
from jeepney import HeaderFields, MatchRule, new_method_return
from jeepney.bus_messages import message_bus
from jeepney.io.trio import open_dbus_connection
from tests.node.networks import eventually

from passby.node.clock import machine_clock
from passby.node.home.config import Config
from passby.node.notifications import notifier as ways
from passby.node.notifications.notice_store import (
    NOTICES_KEPT_MAX,
    Notice,
    NoticeStore,
    notice_id,
    notification_payload,
    shortened,
    summarise,
)
from passby.node.notifications.notifier import Notifier, is_within

NASTY = '--help $(touch gone) `id` "; rm -r x" <b>&amp; \\n %s'
SCRIPT = """#!{python}
import json, os, sys
with open({path!r}, "a") as file:
    told = json.load(sys.stdin)
    file.write(json.dumps([sys.argv[1:], os.environ["PASSBY_TEXT"], told]) + "\\n")
"""
DESKTOP_FILE = Path(__file__).parents[3] / "scripts" / "passby.desktop"
BUS = """<busconfig><listen>{address}</listen><policy context="default">
<allow send_destination="*" eavesdrop="true"/><allow eavesdrop="true"/><allow own="*"/>
</policy></busconfig>"""


def notice(text: str, kind: str = "message", who: str = "b0") -> Notice:
    return Notice(notice_id(kind, text), kind, text, machine_clock(), who)  # type: ignore[arg-type]  # one of the kinds


@pytest.fixture(autouse=True)
def long_timeouts(monkeypatch: pytest.MonkeyPatch) -> None:
    """Raise the subprocess timeouts for a busy machine."""
    monkeypatch.setattr(ways, "COMMAND_WITHIN_S", 60)
    monkeypatch.setattr(ways, "DESKTOP_WITHIN_S", 60)


@pytest.fixture
def script(tmp_path: Path) -> Path:
    """Create a notification script that logs its input to `tmp_path / "told"`. Return its path."""
    path = tmp_path / "tell me"
    path.write_text(SCRIPT.format(python=sys.executable, path=str(tmp_path / "told")))
    path.chmod(0o700)
    return path


def config(command: str | None, **more: str) -> Config:
    return Config(name="Anna", cell="881969c9b7fffff", notify_command=command, **more)  # type: ignore[arg-type]  # texts


def logged_calls(folder: Path) -> list[list[object]]:
    path = folder / "told"
    return [json.loads(line) for line in path.read_text().splitlines()] if path.exists() else []


async def test_untrusted_input_reaches_the_command_as_plain_text(
    tmp_path: Path, script: Path
) -> None:
    told = notification_payload([notice(NASTY)])
    assert await ways.run_command(f"'{script}' '$HOME' --loud", tmp_path, told) is None
    assert logged_calls(tmp_path) == [[["$HOME", "--loud"], NASTY, told]]
    assert not list(tmp_path.glob("gone"))  # noqa: ASYNC240  # a look into a folder


@pytest.mark.parametrize(
    ("command", "fault"),
    [
        ("/no/such/program", "Could not run"),
        ("'half a quote", "Could not parse"),
        ("false", "exited with code 1"),
        ("sleep 3600", "timed out"),
    ],
)
async def test_a_failing_or_hanging_notify_command_is_reported_in_the_health_check(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, command: str, fault: str
) -> None:
    if fault == "timed out":
        monkeypatch.setattr(ways, "COMMAND_WITHIN_S", 0.1)
    teller = Notifier(NoticeStore(None, machine_clock), tmp_path, lambda: config(command))
    assert teller.check() == (True, "via your custom command")
    assert fault in (await teller.tell([notice("Hello")]))["command"]
    is_right, detail = teller.check()
    assert not is_right
    assert fault in detail


@pytest.mark.slow
async def test_notifications_are_batched_and_not_repeated_after_a_restart(
    tmp_path: Path, script: Path
) -> None:
    path = tmp_path / "news.json"
    first = notice("Bo asks for “Ladder”.", "ask")
    for wanted in (1, 2):
        book = NoticeStore(path, machine_clock)
        teller = Notifier(book, tmp_path, lambda: config(f"'{script}'"), pause_s=0)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(teller.run)
            book.add(first)
            for number in range(3):
                book.add(notice(f"{wanted} {number}"))
            await eventually(lambda count=wanted: len(logged_calls(tmp_path)) == count)  # type: ignore[misc]  # a default binds it
            nursery.cancel_scope.cancel()
    texts = [text for _, text, _ in logged_calls(tmp_path)]
    assert texts == ["Bo asks for “Ladder”. 3 new messages.", "3 new messages."]
    assert len(NoticeStore(path, machine_clock).latest()) == 7


@pytest.mark.parametrize("before", [0, 2])
async def test_a_notification_that_arrives_while_the_user_views_the_list_stays_unread(
    before: int,
) -> None:
    book = NoticeStore(None, machine_clock)
    for number in range(before):
        book.add(notice(f"Shown {number}"))
    shown = [one.id for one in book.latest()]
    book.add(notice("Since"))
    await book.see(shown)
    assert book.unseen()[0].text == "Since"
    assert [one.text for one in await book.take()] == ["Since"]


async def test_seen_or_muted_notifications_are_not_delivered(tmp_path: Path, script: Path) -> None:
    book = NoticeStore(None, machine_clock)
    book.add(notice("Seen"))
    assert [one.text for one in book.unseen()] == ["Seen"]
    await book.see()
    assert book.unseen() == await book.take() == []
    silent = Notifier(book, tmp_path, lambda: config(f"'{script}'", notify="off"))
    assert await silent.tell([notice("Hush")]) == {}
    assert logged_calls(tmp_path) == []


@pytest.mark.parametrize(
    ("hours", "quiet"),
    [("22:00-07:00", "23:00 00:00 06:59"), ("13:00-15:00", "13:00 14:59"), ("07:00-07:00", "")],
)
def test_quiet_hours_can_span_midnight(hours: str, quiet: str) -> None:
    looked = ["06:59", "07:00", "13:00", "14:59", "15:00", "23:00", "00:00"]
    found = {one for one in looked if is_within(datetime.strptime(one, "%H:%M"), hours)}  # noqa: DTZ007  # a clock on the wall
    assert found == set(quiet.split())


def test_a_flooding_sender_evicts_only_its_own_notifications() -> None:
    book = NoticeStore(None, machine_clock)
    book.add(notice("Hello", who="ca"))
    for number in range(NOTICES_KEPT_MAX + 5):
        book.add(notice(str(number), "ask"))
    assert len(book.latest()) == NOTICES_KEPT_MAX
    assert book.latest()[-1].text == "Hello"


def test_an_erased_notification_is_removed_and_cannot_be_added_again() -> None:
    book = NoticeStore(None, machine_clock)
    one = notice("Bo asks for “Ladder”.", "ask")
    book.add(one)
    book.forget("b0", "00")
    book.add(one)
    assert book.latest() == []


def test_notification_text_is_truncated_and_sanitised_and_similar_ones_are_summarised() -> None:
    assert shortened("a\nb\x1b[1m") == "a b [1m"
    assert len(shortened("x" * 5000)) == 300
    assert summarise([notice("a", "ask"), notice("b", "ask")]) == "2 requests for your items."


# --- desktop notifications -----------------------------------------------------------------


@pytest.fixture
def bus(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """A private D-Bus, which activates no service of the desktop that runs the tests."""
    if sys.platform == "darwin":
        pytest.skip("macOS shows notices without D-Bus")
    program = shutil.which("dbus-daemon")
    if program is None:
        pytest.skip("dbus-daemon is not installed")
    address = f"unix:path={tmp_path / 'bus'}"
    settings = tmp_path / "bus.conf"
    settings.write_text(BUS.format(address=address))
    daemon = subprocess.Popen(
        [program, f"--config-file={settings}", "--nofork", "--print-address"],
        stdout=subprocess.PIPE,
    )
    assert daemon.stdout is not None
    assert daemon.stdout.readline()  # the bus is listening
    monkeypatch.setenv("DBUS_SESSION_BUS_ADDRESS", address)
    try:
        yield
    finally:
        daemon.terminate()
        daemon.wait()
        daemon.stdout.close()


@asynccontextmanager
async def gnome(abilities: Sequence[str] = ("body",)) -> AsyncIterator[list[tuple[str, str, str]]]:
    """Run a fake desktop and yield its notifications as (sender, application, text).

    Like GNOME, it withdraws the notifications of an application with a desktop file once their
    sender disconnects.
    """
    shown: list[tuple[str, str, str]] = []
    async with await open_dbus_connection("SESSION") as desktop:

        async def serve() -> None:
            while True:
                call = await desktop.receive()
                match call.header.fields.get(HeaderFields.member), call.body:
                    case "GetCapabilities", _:
                        await desktop.send(new_method_return(call, "as", (list(abilities),)))
                    case "Notify", (program, _, _, "passby", text, *_):
                        shown.append((call.header.fields[HeaderFields.sender], program, text))
                        await desktop.send(new_method_return(call, "u", (len(shown),)))
                    case "NameOwnerChanged", (left, _, ""):
                        shown[:] = [one for one in shown if one[:2] != (left, DESKTOP_FILE.stem)]
                    case _:
                        pass

        await desktop.send(message_bus.AddMatch(MatchRule(member="NameOwnerChanged")))
        await desktop.send(message_bus.RequestName("org.freedesktop.Notifications"), serial=99)
        while (await desktop.receive()).header.fields.get(HeaderFields.reply_serial) != 99:
            pass
        async with trio.open_nursery() as nursery:
            nursery.start_soon(serve)
            yield shown
            nursery.cancel_scope.cancel()


@pytest.mark.e2e
@pytest.mark.usefixtures("bus")
@pytest.mark.parametrize(
    ("abilities", "text"),
    [(["body"], "<b>Hello</b> & bye"), (["body-markup"], "&lt;b&gt;Hello&lt;/b&gt; &amp; bye")],
)
@pytest.mark.system
async def test_the_desktop_shows_markup_as_plain_text(abilities: list[str], text: str) -> None:
    told = notification_payload([notice("<b>Hello</b> & bye")])
    assert "doesn't support notifications" in (await ways.tell_desktop(told) or "")
    async with gnome(abilities) as shown:
        assert await ways.tell_desktop(told) is None
        assert [one[2] for one in shown] == [text]


@pytest.mark.e2e
@pytest.mark.usefixtures("bus")
async def test_on_gnome_only_one_off_notifications_outlive_their_sender() -> None:
    """GNOME withdraws an application's notifications when its D-Bus connection closes."""
    assert DESKTOP_FILE.is_file()
    async with gnome() as shown:
        assert await ways.tell_desktop(notification_payload([notice("It does not start.")])) is None
        async with aclosing(ways.Desktop()) as desktop:
            for text in ("One", "Two"):
                assert await desktop.tell(notification_payload([notice(text)])) is None
            assert [one[2] for one in shown] == ["It does not start.", "One", "Two"]
        await eventually(lambda: [one[2] for one in shown] == ["It does not start."])


@pytest.mark.e2e
@pytest.mark.usefixtures("bus")
@pytest.mark.system
async def test_notifications_from_before_the_desktop_started_are_delivered_later(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("passby.node.notifications.notifier.DESKTOP_LOOK_S", 0.05)
    monkeypatch.setattr("passby.node.notifications.notifier.GATHER_S", 0)
    # A systemd user unit in default.target cannot rely on more than this environment.
    monkeypatch.delenv("DBUS_SESSION_BUS_ADDRESS")
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path))
    monkeypatch.setenv("MANAGERPID", "1000")
    book = NoticeStore(None, machine_clock)
    teller = Notifier(book, tmp_path, lambda: config(None), pause_s=0)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(teller.run)
        book.add(notice("Early"))
        await eventually(lambda: "desktop" in teller.faults)
        assert teller.check() == (True, "only in `passby notifications`")
        monkeypatch.setenv("DBUS_SESSION_BUS_ADDRESS", f"unix:path={tmp_path / 'bus'}")
        async with gnome() as shown:
            await eventually(lambda: not teller.faults)
            book.add(notice("Later"))
            await eventually(lambda: [one[2] for one in shown] == ["Early", "Later"])
        assert teller.check() == (True, "on the desktop")
        nursery.cancel_scope.cancel()


async def test_on_macos_the_text_is_passed_as_an_argument(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    program = tmp_path / "osascript"
    program.write_text(f'#!/bin/sh\nprintf "%s\\0" "$@" > "{tmp_path / "told"}"\n')
    program.chmod(0o700)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(ways, "sys", SimpleNamespace(platform="darwin"))
    assert await ways.tell_desktop(notification_payload([notice(NASTY)])) is None
    *script, title, text, _ = (tmp_path / "told").read_text().split("\0")
    assert (title, text) == ("passby", NASTY)
    assert script[::2] == ["-e"] * 3


async def test_an_unreachable_desktop_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ways, "sys", SimpleNamespace(platform="linux"))
    monkeypatch.setenv("DBUS_SESSION_BUS_ADDRESS", "unix:path=/no/such/bus")
    fault = await ways.tell_desktop(notification_payload([notice("Hello")]))
    assert "Could not reach" in (fault or "")


def test_desktop_notifications_need_a_desktop_session(monkeypatch: pytest.MonkeyPatch) -> None:
    assert not ways.has_desktop(os.environ), "tests would tell whoever runs them"
    monkeypatch.setattr(ways, "sys", SimpleNamespace(platform="linux"))
    assert not ways.has_desktop({})
    assert not ways.has_desktop({"DISPLAY": ":0"})
    assert ways.has_desktop({"WAYLAND_DISPLAY": "w", "DBUS_SESSION_BUS_ADDRESS": "unix:path=x"})
    monkeypatch.setattr(ways, "sys", SimpleNamespace(platform="darwin"))
    assert not ways.has_desktop({"DISPLAY": ":0"})
    assert ways.has_desktop({"__CFBundleIdentifier": "com.apple.Terminal"})
