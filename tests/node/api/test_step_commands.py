"""The commands in `your_turn` map back to the API's actions."""

from __future__ import annotations

import pytest

from passby.node.api.step_commands import split_step_command


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ("passby accept 5c77aa01 --queue", "passby accept 5c77aa01 --queue"),
        ("passby neighbour vouch 5c77aa01", "passby vouch 5c77aa01"),
        ("passby trade cancel 5c77aa01", "passby cancel 5c77aa01"),
        ("passby trade relist 5c77aa01", "passby putback 5c77aa01"),
        ("passby trade return 5c77aa01 --code WORDS", "passby return 5c77aa01 --code WORDS"),
        ("", ""),
    ],
)
def test_a_subcommand_becomes_the_name_of_its_action(command: str, expected: str) -> None:
    assert split_step_command(command) == expected.split()
