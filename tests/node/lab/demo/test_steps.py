"""The demo prints exactly the commands that it runs, and stops if one fails."""

from __future__ import annotations

from subprocess import CompletedProcess
from unittest.mock import Mock

import pytest

from passby.node.lab.demo import _steps
from passby.protocol.errors import LocalError


def node_with_result(exit_code: int, stderr: bytes = b"") -> Mock:
    node = Mock()
    node.name = "Noor"
    node.run_command.return_value = CompletedProcess([], exit_code, b"", stderr)
    return node


def test_the_printed_command_is_the_one_that_runs() -> None:
    node = node_with_result(0)

    assert _steps.run(node, "offer 'plum jam' --yes") == "noor$ passby offer 'plum jam' --yes"
    node.run_command.assert_called_once_with("offer", "plum jam", "--yes")


def test_a_failed_command_is_reported_with_its_error_output() -> None:
    with pytest.raises(LocalError) as failure:
        _steps.run(node_with_result(2, b"No such option.\n"), "accept --now")

    assert "noor$ passby accept --now" in failure.value.message
    assert failure.value.hint == "No such option."
