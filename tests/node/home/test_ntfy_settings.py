"""The settings for ntfy: valid topics, and credentials that are never displayed."""

from __future__ import annotations

import pytest

from passby.node.home.config import parse, shown_value, with_value
from passby.protocol.errors import ConfigError, UsageError

BASE = 'name = "Ann"\ncell = "881969c9b7fffff"\n'
TOPIC = "https://ntfy.example/kitchen"


@pytest.mark.parametrize("topic", ["küche", "app", "settings", "a" * 65, "a b", "a?auth=%"])
def test_an_invalid_topic_is_refused_without_quoting_the_password(topic: str) -> None:
    with pytest.raises(UsageError) as raised:
        with_value(BASE, "ntfy", f"https://ann:hunter2@ntfy.example/{topic}")
    assert "hunter2" not in raised.value.message + raised.value.hint


def test_a_topic_that_an_earlier_version_accepted_still_loads() -> None:
    assert parse(f'{BASE}ntfy = "https://ntfy.example/küche"').ntfy == "https://ntfy.example/küche"


@pytest.mark.parametrize(
    ("url", "auth"),
    [
        ("https://ann:p%40ss@ntfy.example/kitchen", "ann:p@ss"),
        ("https://:tk_abc@ntfy.example/kitchen", "tk_abc"),
        (f"{TOPIC}?auth=QmVhcmVyIHRrX2FiYw", "tk_abc"),
        (f"{TOPIC}?auth=QmFzaWMgWVc1dU9uQjM", "ann:pw"),
    ],
)
def test_credentials_move_out_of_the_url_and_are_masked(url: str, auth: str) -> None:
    config = parse(with_value(BASE, "ntfy", url))
    assert (config.ntfy, config.ntfy_auth) == (TOPIC, auth)
    assert shown_value(config, "ntfy_auth") == "********"


def test_changing_the_ntfy_server_clears_the_token_but_changing_the_topic_does_not() -> None:
    text = with_value(with_value(BASE, "ntfy_auth", "tk_abc"), "ntfy", TOPIC)
    assert parse(with_value(text, "ntfy", f"{TOPIC}2")).ntfy_auth == "tk_abc"
    assert parse(with_value(text, "ntfy_auth", "********")).ntfy_auth == "tk_abc"
    assert parse(with_value(text, "ntfy", "https://other.example/kitchen")).ntfy_auth is None


@pytest.mark.parametrize("line", ['ntfy_auth = "hunter2 x"', 'ntfy = "https://a:hunter2@b/c"'])
def test_an_error_in_the_file_does_not_quote_the_secret(line: str) -> None:
    with pytest.raises(ConfigError) as raised:
        parse(BASE + line)
    assert "hunter2" not in raised.value.message + raised.value.hint
