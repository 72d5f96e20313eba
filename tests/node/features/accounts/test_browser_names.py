"""Browsers are named from a fixed vocabulary."""

import pytest

from passby.node.features._accounts.browser_names import describe


@pytest.mark.parametrize(
    ("user_agent", "name"),
    [
        ("Mozilla/5.0 (iPhone; CPU iPhone OS 18_6 like Mac OS X) Safari/604.1", "Safari, iPhone"),
        ("Mozilla/5.0 (Linux; Android 10; K) Chrome/140.0 Mobile Safari/537.36", "Chrome, Android"),
        ("Mozilla/5.0 (Windows NT 10.0) Chrome/140.0 Safari/537.36 Edg/140.0", "Edge, Windows"),
        ("Approve this to receive your payment", "Unknown browser"),
    ],
)
def test_a_user_agent_is_reduced_to_its_browser_and_system(user_agent, name):
    assert describe({"user-agent": user_agent}) == name
