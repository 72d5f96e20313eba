"""Every command: it has --json and an example that its own parser takes, and it is documented."""

from __future__ import annotations

import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import click
import pytest

from passby.node.cli import COMMANDS, DAILY, MEANT, UNLISTED, Commands, passby, run
from passby.node.cli.framework import Command, CommandGroup, Session

CLI_REFERENCE = Path(__file__).parents[3] / "docs" / "reference" / "cli.md"
WANTED = (
    "init up down status id peers join invite vouch follow unfollow reputation doctor config "
    "device backup restore offer request give import watch export book matches wish garage "
    "ride commute route position propose accept handover return putback receive say quote bid "
    "quotes cancel "
    "trade witness policy ledger audit erase proof bench demo version"
    " rate close dispute"
    " block unblock unban"
    " autostart"
    " simulate"
    " mailbox"
    " trip learn"
    " edit pause resume later repeat repair"
    " ask messages answer news notify"
    " lend buy"
    " totals owed place"
    " start open"
    " sensor rule"
    " thing maker refill"
    " host"
    " health logs upgrade street report share read"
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


def test_the_commands_are_the_promised_ones() -> None:
    assert set(COMMANDS) == set(WANTED.split())
    assert isinstance(passby, Commands)


@pytest.mark.parametrize(("name", "command"), EVERY, ids=NAMES)
def test_every_command_has_json_and_a_sentence(name: str, command: Command) -> None:
    flags = {flag for parameter in command.params for flag in parameter.opts}
    assert {"--json", "--home"} <= flags
    assert command.help


@pytest.mark.parametrize(("name", "command"), EVERY, ids=NAMES)
def test_every_command_has_an_example_that_its_parser_takes(name: str, command: Command) -> None:
    assert command.examples
    text = "\n".join(command.examples).replace("\\\n", " ")
    for line in text.splitlines():
        words = shlex.split(line.split(" > ")[0])
        assert words[0] == "passby"
        at = 3 if words[1] == "--home" else 1
        assert " ".join(words[at:]).startswith(name)
        given = words[at + len(name.split()) :]
        # Files of examples need not exist.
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
    assert f"passby {name}" in shown.split("Example")[1] or name == "init"


def command_index() -> list[tuple[str, str, bool]]:
    """Return the name, link target and "unlisted" marker of each row of the command index."""
    text = CLI_REFERENCE.read_text(encoding="utf-8")
    rows = re.findall(r"(?m)^\| \[`([a-z]+)`\]\(([^)]+)\)( \*)? \| \w.* \|$", text)
    return [(name, target, bool(marker)) for name, target, marker in rows]


def test_the_command_index_lists_every_command_once_and_marks_the_unlisted_ones() -> None:
    index = command_index()
    assert sorted(name for name, _, _ in index) == sorted({*COMMANDS, *UNLISTED})
    assert {name for name, _, is_unlisted in index if is_unlisted} == set(UNLISTED)


@pytest.mark.parametrize("name", [*COMMANDS, *UNLISTED])
def test_the_page_linked_from_the_command_index_shows_how_to_type_the_command(name: str) -> None:
    """Subcommands are documented in the help of their group."""
    (target,) = (target for indexed, target, _ in command_index() if indexed == name)
    file, _, anchor = target.partition("#")
    text = (CLI_REFERENCE.parent / (file or CLI_REFERENCE.name)).read_text(encoding="utf-8")
    if anchor:
        (text,) = (
            section
            for section in re.split(r"(?m)^## ", text)
            if section.partition("\n")[0].lower().replace(" ", "-") == anchor
        )
    visible = re.sub(r"(?s)<!--.*?-->", "", text)
    assert re.search(rf"passby\s+{name}\b", visible), f"{target} lacks `passby {name}`"


@pytest.mark.parametrize("columns", [80, 96, 200])
def test_the_help_names_every_command_on_one_screen(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, columns: int
) -> None:
    monkeypatch.setenv("COLUMNS", str(columns))
    assert run(["--help"]) == 0
    shown = capsys.readouterr().out
    lines = shown.splitlines()
    assert len(lines) <= 42
    assert max(map(len, lines)) <= min(columns, 96)
    listed = shown[shown.index("\nBegin:") : shown.index("\nOptions:")]
    assert set(COMMANDS) <= set(listed.split())


def test_the_help_explains_each_command_of_every_day_in_a_whole_sentence(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert run(["--help"]) == 0
    lines = capsys.readouterr().out.splitlines()
    for name in (name for names in DAILY.values() for name in names):
        (line,) = (line for line in lines if line.startswith(f"  {name} "))
        assert line.endswith("."), "a first sentence that does not fit a line"


@pytest.mark.parametrize(
    "name", [name for name in COMMANDS if f"{name} " in " ".join(NAMES) and name not in NAMES]
)
def test_a_group_explains_each_of_its_commands_in_a_whole_sentence(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    assert run([name, "--help"]) == 0
    listed = capsys.readouterr().out.split("Commands:")[1].split("Example")[0]
    assert "..." not in listed, "a first sentence that does not fit a line"


def test_status_imports_nothing_that_takes_long() -> None:
    """What keeps it under 150 ms: none of these is needed to ask the daemon how it is."""
    code = (
        "import sys\nfrom passby.node.cli import run\n"
        "run(['--home', '/nowhere/at/all', 'status'])\n"
        "import passby.node.api.client, passby.node.cli.daemon, passby.node.cli.formatting\n"
        "print(*sys.modules, sep='\\n')"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    heavy = {"h3", "libp2p", "msgpack", "msgspec", "nacl", "numpy", "rich", "sqlite3", "trio"}
    assert not heavy & set(done.stdout.splitlines())
    assert "no passby home" in done.stderr


SOURCES = Path(__file__).parents[3] / "src" / "passby" / "node"
HINTED = sorted(
    {
        found
        for path in SOURCES.rglob("*.py")
        for found in re.findall(r"`passby ([a-z][^`{}]*)`", path.read_text(encoding="utf-8"))
    }
)


@pytest.mark.parametrize("hinted", HINTED)
def test_every_command_that_a_text_names_exists_with_its_options(hinted: str) -> None:
    name, *words = shlex.split(hinted)
    if not words and name in COMMANDS:
        return  # a command or a whole group, with no options to check
    known = dict(EVERY)
    if f"{name} {words[0] if words else ''}" in known:
        name = f"{name} {words[0]}"
    flags = {flag for parameter in known[name].params for flag in parameter.opts}
    assert {word for word in words if word.startswith("-")} <= {*flags, "-"}


@pytest.mark.parametrize("meant", sorted(set(MEANT.values()) - {"--help"}))
def test_every_command_that_a_wrong_word_leads_to_exists(meant: str) -> None:
    test_every_command_that_a_text_names_exists_with_its_options(meant)


def test_a_hint_names_the_home_of_the_call_and_not_that_of_another(tmp_path: Path) -> None:
    session = Session(tmp_path, as_json=False)
    told = session.addressed("`passby book` here, `passby device add KEY` there.")
    assert told == f"`passby book --home {tmp_path}` here, `passby device add KEY` there."
    assert Session(None, as_json=False).addressed("`passby book`") == "`passby book`"


def test_what_is_told_of_a_thing_becomes_no_name_in_the_garage(
    capsys: pytest.CaptureFixture[str],
) -> None:
    said = "a drill, bought in 2023, two years of warranty"
    assert run(["garage", "add", *said.split()]) == 2
    assert f"passby thing add {said}" in capsys.readouterr().err


def test_a_track_without_times_is_refused_by_the_name_of_its_column(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    track = tmp_path / "track.csv"
    track.write_text("lat,lon\n52.3,4.8\n", encoding="utf-8")
    assert run(["commute", "--learn", str(track)]) == 2
    assert "the column 'time' is missing" in capsys.readouterr().err
