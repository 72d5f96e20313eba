"""config.toml is parsed strictly, and errors name the key and the fix."""

from __future__ import annotations

import unicodedata
from pathlib import Path

import h3.api.basic_int as h3
import pytest
from hypothesis import given
from hypothesis import strategies as st

from passby.geo.cells import is_cell
from passby.node.home.config import (
    KEYS,
    Config,
    load,
    nearest,
    parse,
    render,
    render_fields,
    with_value,
)
from passby.protocol.errors import ConfigError, UsageError

LEAST = 'name = "Anna"\ncell = "881969c9b7fffff"\n'


def test_a_config_with_only_a_name_and_a_cell_loads_with_defaults() -> None:
    config = parse(LEAST)
    assert config.name == "Anna"
    assert config.mdns
    assert config.currency == "EUR"
    assert config.listen
    assert config.measure is None


def test_every_setting_is_documented() -> None:
    assert set(KEYS) == set(Config.__struct_fields__)


@given(
    name=st.text(st.characters(codec="utf-8", exclude_categories=["Cs"]), min_size=1, max_size=20),
    listen=st.lists(st.integers(0, 99_999).map("/ip4/127.0.0.1/tcp/{}".format), max_size=4),
    mdns=st.booleans(),
    measure=st.sampled_from([None, "us", "imperial"]),
)
def test_settings_round_trip(name: str, listen: list[str], mdns: bool, measure: str | None) -> None:
    config = Config(
        name=unicodedata.normalize("NFC", f"A{name}"),
        cell="881969c9b7fffff",
        listen=tuple(listen),
        mdns=mdns,
        measure=measure,
    )
    assert parse(render(config)) == config


@pytest.mark.parametrize(
    ("line", "named", "hint"),
    [
        ("radius = 5", "'radius'", "radius_m"),
        ("colour = 'red'", "'colour'", "Available settings"),
        ("radius_m = '5'", "radius_m", "whole number"),
        ("radius_m = -1", "radius_m", "whole number"),
        ("radius_m = 1.5", "radius_m", "whole number"),
        ("mdns = 1", "mdns", "true or false"),
        ("currency = 'eur'", "currency", "capital"),
        ("measure = 'metric'", "measure", "imperial"),
        ("log_level = 'loud'", "log_level", "warning"),
        ("listen = '/ip4/0.0.0.0/tcp/1'", "listen", "a list"),
        ("listen = [1]", "listen", "a list"),
        ("listen = ['localhost:4411']", "listen", "/ip4/0.0.0.0/tcp/4411"),
        ("bootstrap = ['neighbour.example']", "bootstrap", "/p2p/12D3"),
    ],
)
def test_an_error_names_the_file_the_key_and_a_valid_value(
    line: str, named: str, hint: str
) -> None:
    with pytest.raises(ConfigError) as caught:
        parse(LEAST + line, "/home/me/config.toml")
    assert "/home/me/config.toml" in caught.value.message
    assert named in caught.value.message
    assert hint in caught.value.hint


def test_an_unknown_setting_is_ignored_with_one_warning(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    path = tmp_path / "config.toml"
    path.write_text(LEAST + 'colour = "red"\n')
    assert load(path) == load(path) == parse(LEAST)
    assert caplog.text.count("unknown setting 'colour'. It will be ignored.") == 1
    with pytest.raises(ConfigError, match="colour"):
        load(path, strict=True)
    changed = with_value(path.read_text(), "currency", "GBP")
    assert 'colour = "red"' in changed
    assert parse(changed, strict=False).currency == "GBP"


def test_an_iban_with_a_wrong_digit_is_refused() -> None:
    with pytest.raises(ConfigError, match="pay_to"):
        parse(LEAST + 'pay_to = "NL91ABNA0417164301"')
    with pytest.raises(UsageError, match="pay_to"):
        with_value(LEAST, "pay_to", "NL91 ABNA 0417 1643 01")


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("cell", "881969c9b7fffff"),
        ("currency", "EUR"),
        ("language", "de"),
        ("notify", "auto"),
        ("notify_quiet", "22:00-07:00"),
        ("listen", ["/ip4/127.0.0.1/tcp/4411"]),
        ("bootstrap", ["/ip4/127.0.0.1/tcp/4411/p2p/12D3KooW"]),
    ],
)
def test_a_value_with_a_trailing_newline_is_refused(key: str, value: str | list[str]) -> None:
    settings: dict[str, object] = {"name": "Anna", "cell": "881969c9b7fffff", key: value}
    assert parse(render_fields(settings))
    settings[key] = value + "\n" if isinstance(value, str) else [one + "\n" for one in value]
    with pytest.raises(ConfigError, match=key):
        parse(render_fields(settings))


def test_a_missing_key_is_named() -> None:
    with pytest.raises(ConfigError, match="cell is missing"):
        parse('name = "Anna"')


@pytest.mark.parametrize("cell", ["8819", "000000000000000", "851969c9bffffff", "x" * 15])
def test_the_cell_must_be_valid_and_have_the_published_resolution(cell: str) -> None:
    with pytest.raises(ConfigError, match="cell"):
        parse(f'name = "Anna"\ncell = "{cell}"')


def is_taken(cell: int) -> bool:
    """Return whether the config parser accepts this H3 cell."""
    try:
        parse(f'name = "Anna"\ncell = "{cell:015x}"')
    except ConfigError:
        return False
    return True


@given(st.integers(0, 127), st.lists(st.integers(0, 7), min_size=8, max_size=8))
def test_cell_validation_agrees_with_h3(base: int, digits: list[int]) -> None:
    way = int("".join(map(str, digits)), 8)
    cell = 0x88 << 52 | base << 45 | way << 21 | (1 << 21) - 1
    assert is_taken(cell) == is_cell(cell)


def test_the_nonexistent_seventh_child_of_an_h3_pentagon_is_refused() -> None:
    for pentagon in h3.get_pentagons(8):
        around = [pentagon | direction << 21 for direction in range(8)]
        assert [is_taken(cell) for cell in around] == [is_cell(cell) for cell in around]
        assert sum(map(is_taken, around)) == 6


def test_invalid_toml_is_reported_with_its_line() -> None:
    with pytest.raises(ConfigError, match="line 3"):
        parse(LEAST + "= 5")


def test_an_undecodable_or_missing_file_gives_a_readable_error(tmp_path: Path) -> None:
    path = tmp_path / "config.toml"
    path.write_bytes(f"{LEAST}place = 'Café'".encode("cp1252"))
    with pytest.raises(ConfigError, match="invalid UTF-8 on line"):
        load(path)
    with pytest.raises(ConfigError, match="cannot be read"):
        load(tmp_path / "none")


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"])
def test_settings_are_read_in_the_encodings_that_editors_use(encoding: str, tmp_path: Path) -> None:
    path = tmp_path / "config.toml"
    path.write_bytes(f"{LEAST}place = 'Café'\n".replace("\n", "\r\n").encode(encoding))
    assert load(path).place == "Café"


TWO = ("/ip4/0.0.0.0/tcp/1", "/ip4/0.0.0.0/tcp/2")


@pytest.mark.parametrize(
    ("key", "typed", "value"),
    [
        ("name", "Bo", "Bo"),
        ("radius_m", "700", 700),
        ("mdns", "off", False),
        ("mdns", "yes", True),
        ("listen", "/ip4/0.0.0.0/tcp/1, /ip4/0.0.0.0/tcp/2", TWO),
        ("listen", '["/ip4/0.0.0.0/tcp/1", "/ip4/0.0.0.0/tcp/2"]', TWO),
        ("bootstrap", "", ()),
        ("measure", "imperial", "imperial"),
        ("measure", "none", None),
    ],
)
def test_setting_a_value_changes_only_its_line(key: str, typed: str, value: object) -> None:
    text = "# mine\n" + render(parse(LEAST))
    changed = with_value(text, key, typed)
    if value is not None or key == "measure":
        assert getattr(parse(changed), key) == value
    assert changed.startswith("# mine\n")
    differing = [
        pair
        for pair in zip(text.splitlines(), changed.splitlines(), strict=True)
        if pair[0] != pair[1]
    ]
    assert len(differing) <= 1


def test_setting_a_key_that_is_not_in_the_file_appends_it() -> None:
    assert parse(with_value(LEAST, "radius_m", "9")).radius_m == 9
    assert with_value(LEAST, "radius_m", "9").startswith(LEAST.rstrip())


def test_a_multi_line_value_is_replaced_completely() -> None:
    text = LEAST + "listen = [\n  '/ip4/0.0.0.0/tcp/1',\n  '/ip4/0.0.0.0/tcp/2',\n]\n"
    assert parse(with_value(text, "listen", "/ip4/0.0.0.0/tcp/3")).listen == ("/ip4/0.0.0.0/tcp/3",)


@pytest.mark.parametrize(
    ("key", "typed"),
    [("radius_m", "far"), ("currency", "euro"), ("mdns", "maybe"), ("name", ""), ("radius_m", "²")],
)
def test_an_invalid_value_is_refused_with_a_hint(key: str, typed: str) -> None:
    with pytest.raises(UsageError, match=key) as caught:
        with_value(LEAST, key, typed)
    assert caught.value.hint


def test_a_misspelt_key_suggests_the_closest_one() -> None:
    assert "'currency'" in nearest("curency")
    with pytest.raises(UsageError, match="nmae") as caught:
        with_value(LEAST, "nmae", "Bo")
    assert "'name'" in caught.value.hint


def test_setting_a_list_option_to_none_empties_it() -> None:
    text = with_value(LEAST, "bootstrap", "/ip4/192.0.2.1/tcp/4411/p2p/12D3KooWx")
    assert parse(text).bootstrap
    assert parse(with_value(text, "bootstrap", "none")).bootstrap == ()


@pytest.mark.parametrize("key", ["bootstrap", "relay"])
def test_an_address_without_a_peer_id_is_refused_when_set(key: str) -> None:
    with pytest.raises(UsageError, match="doesn't include a peer ID"):
        with_value(LEAST, key, "/ip4/192.0.2.1/tcp/4411")
