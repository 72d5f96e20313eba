"""Settings work under their documented names and under the names in existing files."""

from __future__ import annotations

import tomllib

import pytest

from passby.node.home.config import KEYS, parse, render, with_value
from passby.protocol.errors import ConfigError, UsageError

REQUIRED = 'name = "Anna"\ncell = "881969c9b7fffff"\n'
FORMER = f'{REQUIRED}ports = "leave"\ntell = false\npage_language = "home"\n# place =\n'
DOCUMENTED = f'{REQUIRED}port_mapping = false\nshare_address = false\nweb_language = "node"\n'


def test_current_and_legacy_setting_names_parse_to_the_same_config() -> None:
    config = parse(DOCUMENTED)
    assert config == parse(FORMER)
    assert (config.ports, config.tell, config.page_language) == ("leave", False, "home")


def test_a_new_file_has_the_documented_names() -> None:
    config = parse(FORMER)
    written = tomllib.loads(render(config))
    assert written.items() >= tomllib.loads(DOCUMENTED).items()
    assert not written.keys() & {"ports", "tell", "page", "seek", "pool", "crowd", "wide"}
    assert parse(render(config)) == config


@pytest.mark.parametrize(("key", "typed"), [("port_mapping", "on"), ("ports", "ask")])
def test_editing_a_setting_keeps_the_current_or_legacy_name_that_the_file_uses(
    key: str, typed: str
) -> None:
    assert with_value(FORMER, key, typed) == FORMER.replace('"leave"', '"ask"')
    assert with_value(DOCUMENTED, key, typed) == DOCUMENTED.replace("ing = false", "ing = true")


def test_editing_a_legacy_config_file_adds_only_names_that_older_releases_understand() -> None:
    edited = tomllib.loads(with_value(FORMER, "pickup_address", "1 Elm Street"))
    assert edited["place"] == "1 Elm Street"
    assert edited.keys() <= KEYS.keys()


def test_a_setting_under_both_names_is_an_error() -> None:
    with pytest.raises(ConfigError, match="share_address and tell are the same setting"):
        parse(f"{DOCUMENTED}tell = true\n", strict=False)


def test_errors_use_the_documented_name() -> None:
    with pytest.raises(ConfigError, match="port_mapping is invalid"):
        parse(f"{REQUIRED}port_mapping = 1\n")
    with pytest.raises(UsageError) as unknown:
        with_value(FORMER, "crowds", "2")
    assert "location_min_people" in unknown.value.hint
