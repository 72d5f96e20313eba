"""The CLI's question before an offer reveals a private purchase."""

from __future__ import annotations

from types import SimpleNamespace

import click
import pytest
from click.testing import CliRunner

from passby.node.cli.framework import TYPED
from passby.node.features.items._purchase_warning import confirm_reveal


@pytest.mark.parametrize(
    ("reveals", "can_ask", "typed", "is_asked"),
    [
        (True, True, (), True),
        (True, True, ("--yes",), False),
        (True, False, (), False),
        (False, True, (), False),
    ],
)
def test_the_cli_asks_for_confirmation_before_revealing_a_private_purchase(
    reveals, can_ask, typed, is_asked
):
    session = SimpleNamespace(note=click.echo, can_ask=can_ask, line=str)

    @click.command()
    def offer():
        click.get_current_context().meta[TYPED] = typed
        confirm_reveal(session, {"reveals_purchase": reveals})

    result = CliRunner().invoke(offer, input="\n")
    assert ("that you bought it" in result.output) == reveals
    assert result.exit_code == (1 if is_asked else 0)
