"""A user action that is killed at any write has happened completely or not at all."""

import json
import subprocess
import sys

import pytest


@pytest.mark.long
@pytest.mark.e2e
@pytest.mark.parametrize("part", "0123")
def test_a_user_action_killed_at_a_random_write_happens_completely_or_not_at_all(part):
    command = [sys.executable, "-m", "tests.crash.killed_actions", "19", part, "4"]
    results = json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)
    assert not [result for result in results if result.startswith("partly")]
    # Background writes vary a little, so an action may end before its fatal write.
    assert results.get("completely", 0) + results.get("not at all", 0) >= 2
