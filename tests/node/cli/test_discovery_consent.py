"""Public discovery is on only after an explicit yes. No node is started here."""

from __future__ import annotations

import json
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner

from passby.node.cli import passby, run
from passby.node.cli.framework import Session
from passby.node.cli.web_ui_launch import _create_home
from passby.node.home.config import with_value
from passby.node.home.data_directory import Home

Capture = pytest.CaptureFixture[str]
DISCLOSURE = "Anyone can then learn your IP address and your area to about 250 km²."
INIT = ("init", "--name", "Anna", "--at", "52.375,4.884", "--later")


def is_on(path: Path) -> bool:
    return Home.open(path).config().public_discovery


@pytest.fixture
def terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make commands treat their input as a terminal."""
    monkeypatch.setattr(Session, "can_ask", True)


def answer(path: Path, typed: str, *words: str) -> str:
    result = CliRunner().invoke(passby, [*words, "--home", str(path)], input=typed)
    assert result.exception is None, result.output
    return result.output


@pytest.mark.usefixtures("terminal")
@pytest.mark.parametrize(("typed", "expected"), [("y\n", True), ("n\n", False), ("\n", False)])
def test_init_shows_the_privacy_notice_before_asking_to_enable_public_discovery(
    tmp_path: Path, typed: str, *, expected: bool
) -> None:
    shown = answer(tmp_path / "h", typed, *INIT)
    assert shown.index(DISCLOSURE) < shown.index("Let neighbours find you? [y/N]")
    assert "can also see your name and your listings" in shown
    assert is_on(tmp_path / "h") is expected


@pytest.mark.usefixtures("terminal")
@pytest.mark.parametrize(
    ("flags", "expected"),
    [
        (("--yes",), False),
        (("--trip",), False),
        (("--no-public-discovery",), False),
        (("--public-discovery",), True),
        (("--yes", "--public-discovery"), True),
    ],
)
def test_init_skips_the_public_discovery_prompt_if_a_flag_decides_it(
    tmp_path: Path, flags: tuple[str, ...], *, expected: bool
) -> None:
    assert "find you?" not in answer(tmp_path / "h", "y\n", *INIT, *flags)
    assert is_on(tmp_path / "h") is expected


def test_init_without_a_terminal_leaves_public_discovery_off_even_if_yes_is_piped_in(
    tmp_path: Path,
) -> None:
    assert "find you?" not in answer(tmp_path / "h", "y\n", *INIT)
    assert not is_on(tmp_path / "h")


@pytest.mark.usefixtures("terminal")
def test_start_asks_about_public_discovery_when_it_creates_a_data_directory(tmp_path: Path) -> None:
    with CliRunner().isolation(input="y\n") as (output, *_):
        _create_home(Session(tmp_path / "h", as_json=False), "Anna", "52.375,4.884", {})
        sys.stdout.flush()
        assert DISCLOSURE in output.getvalue().decode()
    assert is_on(tmp_path / "h")


def test_start_refuses_a_discovery_flag_that_contradicts_the_saved_setting(
    tmp_path: Path, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    home = ("--home", str(tmp_path / "h"))
    # Without the refusal, a node would start and contact the public network.
    monkeypatch.setattr(
        "passby.node.cli.web_ui_launch._start_or_wait", lambda _session: pytest.fail("it started")
    )
    assert run([*INIT, "--public-discovery", *home]) == 0
    assert run(["start", "--no-public-discovery", *home]) == 2
    assert "config set public_discovery false" in capsys.readouterr().err
    assert run(["start", "--discovery-server", "/dnsaddr/ipfs.example", *home]) == 2
    assert "config set discovery_servers /dnsaddr/ipfs.example" in capsys.readouterr().err


def test_an_error_in_the_settings_does_not_bring_back_withdrawn_consent(tmp_path: Path) -> None:
    assert run([*INIT, "--public-discovery", "--home", str(tmp_path / "h")]) == 0
    home = Home.open(tmp_path / "h")
    home.keep_worked()
    home.change_setting("public_discovery", "false")
    home.write_config(home.config_path.read_text() + "a typo\n")
    assert (home.config().name, home.config().public_discovery) == ("Anna", False)


def test_public_discovery_cannot_be_enabled_on_a_pseudonymous_travel_device(
    tmp_path: Path, capsys: Capture
) -> None:
    path = tmp_path / "h"
    home = ("--home", str(path))
    assert run([*INIT, "--trip", "--public-discovery", *home]) == 4
    assert not path.exists()
    assert run([*INIT, "--trip", *home]) == 0
    assert run(["config", "set", "public_discovery", "on", *home]) == 4
    assert "trip device cannot" in capsys.readouterr().err
    trip = Home.open(path)
    trip.write_config(with_value(trip.config_path.read_text(), "public_discovery", "true"))
    assert not is_on(path)


def test_config_set_shows_different_notices_for_dht_and_public_discovery(
    tmp_path: Path, capsys: Capture
) -> None:
    home = ("--home", str(tmp_path / "h"))
    assert run([*INIT, *home]) == 0
    assert run(["config", "set", "dht", "true", *home]) == 0
    assert "passby's own DHT" in capsys.readouterr().err
    assert not is_on(tmp_path / "h")
    assert run(["config", "set", "public_discovery", "true", *home]) == 0
    assert DISCLOSURE in capsys.readouterr().err


@pytest.mark.e2e
def test_restoring_a_backup_leaves_public_discovery_off_until_the_user_consents_again(
    tmp_path: Path, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    old, backup, words = ("--home", str(tmp_path / "old")), tmp_path / "backup", tmp_path / "words"
    assert run([*INIT[:-1], "--public-discovery", "--json", *old]) == 0
    words.write_text(json.loads(capsys.readouterr().out)["words"])
    assert run(["backup", str(backup), *old]) == 0
    restore = ("restore", str(backup), "--words-file", str(words))
    assert "is off on this device" in answer(tmp_path / "script", "", *restore)
    assert not is_on(tmp_path / "script")
    monkeypatch.setattr(Session, "can_ask", True)
    assert DISCLOSURE in answer(tmp_path / "asked", "y\n", *restore)
    assert is_on(tmp_path / "asked")


@pytest.mark.usefixtures("terminal")
@pytest.mark.parametrize("typed", ["y\n", "n\n"])
def test_the_privacy_summary_of_init_matches_the_public_discovery_choice(
    tmp_path: Path, typed: str
) -> None:
    summary = answer(tmp_path / "h", typed, *INIT).partition("Your data directory is")[2]
    assert ("IP address" in summary) is is_on(tmp_path / "h")
    assert ("your location as a map cell" in summary) is not is_on(tmp_path / "h")
    assert "Neighbours still see the seller, item, asking price" in summary
