"""The examples in docs/reference/python-api.md work on a real node."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.node.cli.neighbours import Neighbour

pytestmark = pytest.mark.e2e

PAGE = Path(__file__).parents[2] / "docs" / "reference" / "python-api.md"
# Unpacking fails if the page gains an example that is not tested here.
PUBLISH_EXAMPLE, CLIENT_EXAMPLE, AUDIT_EXAMPLE = re.findall(
    r"(?ms)^```python\n(.*?)^```", PAGE.read_text("utf-8")
)


@pytest.fixture
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Neighbour]:
    anna = Neighbour(tmp_path_factory.mktemp("a") / "home", "Anna", "52.375,4.884")
    try:
        exit_code, _, errors = anna.up()
        assert exit_code == 0, errors
        yield anna
    finally:
        anna.down()


def run_example(source: str, node: Neighbour) -> subprocess.CompletedProcess[str]:
    """Run an example with `node` as the default data directory. Deprecated names are errors."""
    return subprocess.run(
        [sys.executable, "-W", "error::DeprecationWarning", "-c", source],
        env=os.environ | {"PASSBY_HOME": str(node.path)},
        capture_output=True,
        text=True,
        check=False,
    )


def test_the_client_examples_work_on_a_running_node_and_a_stopped_node_gives_an_error(
    node: Neighbour,
) -> None:
    result = run_example(PUBLISH_EXAMPLE, node)
    assert (result.returncode, result.stdout) == (0, "Jam 3 750\n"), result.stderr
    result = run_example(CLIENT_EXAMPLE, node)
    assert (result.returncode, result.stdout) == (0, "Anna\n"), result.stderr
    node.down()
    assert "NotRunningError" in run_example(CLIENT_EXAMPLE, node).stderr


def test_the_audit_example_works_whether_or_not_the_node_is_running(node: Neighbour) -> None:
    while_running = run_example(AUDIT_EXAMPLE, node)
    node.down()
    for result in (while_running, run_example(AUDIT_EXAMPLE, node)):
        assert (result.returncode, result.stdout) == (0, "chains: 1 findings: 0\n"), result.stderr
