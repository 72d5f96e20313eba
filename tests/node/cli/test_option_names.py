"""The help shows the conventional names of options, and the former names still work."""

from __future__ import annotations

import re

import click
import pytest

from passby.node.cli._option_names import _OPTIONS
from passby.node.cli.command_lookup import command_at, walk


@pytest.mark.parametrize(
    ("path", "documented", "former", "value"),
    [
        ("buy", "--max-price", "--most", ["5EUR"]),
        ("listing edit", "--title", "--name", ["Plum jam"]),
        ("device restore", "--phrase-file", "--words-file", ["-"]),
        ("listing report", "--withdraw", "--nothing", []),
        ("doctor", "--repair", "--mend", []),
    ],
)
def test_the_current_and_deprecated_names_of_an_option_set_the_same_parameter(
    path: str, documented: str, former: str, value: list[str]
) -> None:
    command = command_at(path.split())
    assert command is not None
    new, old, unset = (
        command.make_context(path, args).params
        for args in ([documented, *value], [former, *value], [])
    )
    assert new == old != unset


def test_no_help_text_shows_a_deprecated_option_or_argument_name() -> None:
    former = re.compile(rf"(?:{'|'.join(_OPTIONS)})(?![\w-])|\b(?:LOT|THING|WISH)\b")
    for path, command in walk():
        if not isinstance(command, click.Group):
            assert not former.findall(command.get_help(click.Context(command))), path
