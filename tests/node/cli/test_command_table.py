"""Every command has `--json` and an example that its parser accepts."""

from __future__ import annotations

import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import click
import pytest

from passby.node.cli import COMMANDS, MEANT, Commands, passby, run
from passby.node.cli.command_lookup import command_at
from passby.node.cli.command_tree import documented, internal_path
from passby.node.cli.framework import Command, CommandGroup, Session

WANTED = (
    "init up down status id peers join invite vouch follow unfollow reputation doctor config "
    "device backup restore offer request give import watch export book matches wish garage "
    "ride commute route position propose accept handover return putback receive say quote bid "
    "quotes cancel "
    "trade witness policy ledger audit erase proof bench demo version"
    " rate reviews close dispute"
    " block unblock unban"
    " autostart"
    " simulate"
    " mailbox"
    " trip learn"
    " edit pause resume later repeat repair"
    " ask messages answer news notify testmail"
    " lend buy"
    " totals owed place"
    " start open"
    " sensor rule"
    " thing maker refill"
    " host board"
    " health logs upgrade street report share read roadmap"
)


def walk() -> Iterator[tuple[str, Command]]:
    for name in COMMANDS:
        found = passby.get_command(click.Context(passby), name)
        match found:
            case CommandGroup():
                for below in found.commands.values():
                    assert isinstance(below, Command)
                    yield f"{name} {below.name}", below
            case Command():
                yield name, found
            case _:
                raise AssertionError(name)


EVERY = list(walk())
NAMES = [name for name, _ in EVERY]


def test_the_set_of_commands_is_as_expected() -> None:
    assert set(COMMANDS) == set(WANTED.split())
    assert isinstance(passby, Commands)


@pytest.mark.parametrize(("name", "command"), EVERY, ids=NAMES)
def test_every_command_has_json_and_home_options_and_help_text(name: str, command: Command) -> None:
    flags = {flag for parameter in command.params for flag in parameter.opts}
    assert {"--json", "--home"} <= flags
    assert command.help


@pytest.mark.parametrize(("name", "command"), EVERY, ids=NAMES)
def test_every_command_has_an_example_that_its_parser_accepts(name: str, command: Command) -> None:
    assert command.examples
    text = "\n".join(command.examples).replace("\\\n", " ")
    for line in text.splitlines():
        words = shlex.split(line.split(" > ")[0])
        assert words[0] == "passby"
        at = 3 if words[1] == "--home" else 1
        typed = internal_path(words[at:])
        typed = ["book", *typed[1:]] if typed[0] == "search" else typed
        assert " ".join(typed).startswith(name)
        given = typed[len(name.split()) :]
        # Files named in examples need not exist.
        parser = command.make_parser(click.Context(command))
        parser.parse_args(list(given))


@pytest.mark.parametrize("name", NAMES)
def test_every_commands_help_shows_its_example(
    name: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run([*name.split(), "--help"]) == 0
    shown = capsys.readouterr().out
    assert "Example" in shown
    assert "--json" in shown
    assert shown.startswith(f"Usage: passby {documented(name)} ")
    assert dict(EVERY)[name].examples[0].splitlines()[0] in shown.split("Example")[1]


def test_status_imports_no_slow_modules() -> None:
    """`status` needs none of these modules, and avoiding them keeps it under 150 ms."""
    code = (
        "import sys\nfrom passby.node.cli import run\n"
        "run(['--home', '/nowhere/at/all', 'status'])\n"
        "import passby.node.api.client, passby.node.cli.daemon, passby.node.cli.formatting\n"
        "print(*sys.modules, sep='\\n')"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    heavy = {"h3", "libp2p", "msgpack", "msgspec", "nacl", "numpy", "rich", "sqlite3", "trio"}
    assert not heavy & set(done.stdout.splitlines())
    assert "no passby data directory" in done.stderr


SOURCES = Path(__file__).parents[3] / "src" / "passby" / "node"
HINTED = sorted(
    {
        found
        for path in SOURCES.rglob("*.py")
        for found in re.findall(r"`passby ([a-z][^`{}]*)`", path.read_text(encoding="utf-8"))
    }
)


@pytest.mark.parametrize("hinted", HINTED)
def test_commands_suggested_in_messages_exist_and_have_the_suggested_options(hinted: str) -> None:
    words = shlex.split(hinted)
    command = command_at(words[:1])
    for length in (2, 3):
        if isinstance(command, click.Group) and words[length - 1 :]:
            command = command_at(words[:length])
    assert command is not None
    flags = {flag for parameter in command.params for flag in parameter.opts}
    assert {word for word in words if word.startswith("-")} <= {*flags, "-"}


@pytest.mark.parametrize("meant", sorted(set(MEANT.values()) - {"--help"}))
def test_every_command_suggested_for_an_unknown_command_name_exists(meant: str) -> None:
    test_commands_suggested_in_messages_exist_and_have_the_suggested_options(meant)


def test_suggested_commands_get_the_home_option_unless_they_are_for_another_device(
    tmp_path: Path,
) -> None:
    session = Session(tmp_path, as_json=False)
    told = session.addressed("`passby search` here, `passby device backup` there.")
    assert told == f"`passby search --home {tmp_path}` here, `passby device backup` there."
    assert Session(None, as_json=False).addressed("`passby search`") == "`passby search`"


def test_garage_add_redirects_an_item_description_to_item_add(
    capsys: pytest.CaptureFixture[str],
) -> None:
    said = "a drill, bought in 2023, two years of warranty"
    assert run(["garage", "add", *said.split()]) == 2
    assert f"passby item add {said}" in capsys.readouterr().err


def test_a_gps_track_csv_without_a_time_column_is_refused_and_the_column_is_named(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    track = tmp_path / "track.csv"
    track.write_text("lat,lon\n52.3,4.8\n", encoding="utf-8")
    assert run(["commute", "--learn", str(track)]) == 2
    assert "the column 'time' is missing" in capsys.readouterr().err
