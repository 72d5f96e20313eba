"""The help lists every command once, and aliases and free-text sentences still work."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from pathlib import Path

import click
import pytest
from tests.node.cli.neighbours import Capture, Pair, cli_output, run_in_terminal, wait_for_listing

from passby.node.cli import COMMANDS, UNLISTED, run
from passby.node.cli.command_lookup import VIEWS, direct_command, load_command, walk
from passby.node.cli.command_tree import MOVED, SUPERSEDED, TOP_LEVEL, documented, internal_path
from passby.node.cli.framework import Session

ROOT = Path(__file__).parents[3]
TREE = dict(walk())


def output(capsys: Capture, *args: str) -> tuple[int, str, str]:
    code = run(list(args))
    return code, *capsys.readouterr()


@pytest.mark.parametrize("language", ["en", "de"])
def test_the_help_has_at_most_35_entries_of_one_line_each(
    capsys: Capture, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, language: str
) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    (tmp_path / "config.toml").write_text(f'language = "{language}"')
    _, shown, _ = output(capsys, "--home", str(tmp_path), "--help")
    listed = "\n".join(shown.split("\n\n")[2:-2])
    rows = [line.split(maxsplit=1) for line in listed.splitlines() if line.startswith(" ")]
    assert [name for name, _summary in rows] == list(TOP_LEVEL)
    assert len(rows) <= 35


def test_every_command_has_exactly_one_documented_path() -> None:
    sentence_shortcuts = {"name", "hide", "unhide", "undo"}
    superseded = {internal_path(path)[0] for path in SUPERSEDED}
    expected = []
    for name in {*COMMANDS, *UNLISTED} - sentence_shortcuts - superseded:
        command = load_command(name)
        members = command.commands if isinstance(command, click.Group) else [""]
        expected += [f"{name} {member}".strip() for member in members]
    leaves = [
        " ".join(internal_path(path))
        for path, command in TREE.items()
        if not isinstance(command, click.Group) and path not in VIEWS
    ]
    assert sorted(leaves) == sorted([*expected, "completion"])


@pytest.mark.long
@pytest.mark.slow
def test_help_is_shown_under_the_documented_path_however_it_is_requested(capsys: Capture) -> None:
    for path, command in TREE.items():
        code, shown, _ = expected = output(capsys, *path, "--help")
        assert code == 0
        assert shown.startswith(f"Usage: passby {' '.join(path)} [OPTIONS]")
        assert output(capsys, "help", *path) == expected
        if path not in VIEWS and not internal_path(path)[0].startswith("_"):
            assert output(capsys, *internal_path(path), "--help") == expected
        if isinstance(command, click.Group):
            members = [member[-1] for member in TREE if member[:-1] == path]
            listed = shown.split("Commands:")[1].split("Example")[0]
            assert re.findall(r"(?m)^  (\S+)", listed) == members


def test_an_alias_reports_an_unknown_option_exactly_like_its_documented_command(
    capsys: Capture,
) -> None:
    for path, alias in MOVED.items():
        failure = output(capsys, *path, "--no-such-option", "--json")
        assert failure[0] == 2
        if not alias[0].startswith("_"):
            assert failure == output(capsys, *alias, "--no-such-option", "--json")


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("book", "search"),
        ("book ladder --radius 2km", "search ladder --radius 2km"),
        ("book 3fa9c2d1", "listing show 3fa9c2d1"),
        ("book decade", "search decade"),
        ("book --own --wanted", "listing list --wanted"),
        ('say bo "two  spaces"', 'message send bo "two  spaces"'),
        ("garage drop 7b1c", "item garage remove 7b1c"),
        ("device add KEY", "device add KEY"),
        ("thing bike", "thing bike"),  # kept, because `item bike` would be parsed as free text
    ],
)
def test_hints_replace_command_aliases_with_the_documented_names(line: str, expected: str) -> None:
    assert Session(None, as_json=False).line(line) == f"passby {expected}"
    assert documented(expected) == expected


@pytest.mark.long
@pytest.mark.slow
def test_no_sample_sentence_is_mistaken_for_a_documented_subcommand() -> None:
    files = [*ROOT.glob("scripts/reader/sentences/*.txt"), ROOT / "tests/node/cli/intents.txt"]
    text = "\n".join(file.read_text(encoding="utf-8") for file in files)
    sentences = [
        *re.sub(r"@?\[\w+ |\]| =>.*", "", text).splitlines(),
        "listing my bike for 20 euro",
        "item is broken",
        "item repaired",
        "alert me when somebody offers a ladder",
        "message Ben",
        "message --about 3fa9c2d1 hello",
        "community garden needs a spade",
        "notifications off",
        "completion of the sale",
    ]
    assert len(sentences) > 10_000
    for words in map(str.split, sentences):
        assert (internal_path(words), direct_command(words)) == (words, None)


@pytest.mark.parametrize(
    ("typed", "suggested"),
    [
        ("daemon", "passby up"),
        ("serve", "passby up"),
        ("serve", "passby community"),
        ("verify", "passby audit"),
        ("listings", "passby listing"),
        ("comunity", "passby community"),
        ("listing lsit", "passby listing list"),
        ("alert edit ladder", "passby alert --help"),
        ("neighbour remove Ben", "passby neighbour --help"),
        ("node reboot", "passby node --help"),
        ("notifications clear", "passby notifications --help"),
    ],
)
def test_an_unknown_command_fails_and_suggests_the_likely_command(
    capsys: Capture, typed: str, suggested: str
) -> None:
    code, _, error = output(capsys, *typed.split())
    assert code == 2
    assert suggested in error


@pytest.mark.long
@pytest.mark.e2e
def test_python_m_passby_runs_the_cli() -> None:
    command = [sys.executable, "-m", "passby", "audit", "--no-such-option", "--json"]
    result = subprocess.run(command, capture_output=True, check=False)
    assert result.returncode == json.loads(result.stderr)["error"]["exit_code"] == 64


@pytest.mark.long
@pytest.mark.e2e
def test_documented_subcommands_accept_free_text_and_preview_edits(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "list my bike for 20 euro")
    (listing,) = anna.run_json(capsys, "listing", "list")["lots"]
    assert anna.run_json(capsys, "listing", "show", listing["entry"][:8])["name"] == "bike"
    assert "[Y/n]" in run_in_terminal(anna, "listing edit bike 15 euro", "y")
    assert "15.00" in cli_output(anna, capsys, "listing list")
    wait_for_listing(bo, capsys, "bike")
    assert "bike" in cli_output(bo, capsys, "search bike")
    cli_output(bo, capsys, "alert add kayak")
    cli_output(bo, capsys, "alert me when somebody offers a ladder")
    assert len(bo.run_json(capsys, "alert")["wishes"]) == 2
    cli_output(anna, capsys, "listing remove bike")
    assert anna.run_json(capsys, "listing", "list")["lots"] == []
