"""The configuration reference agrees with the settings, variables and files in the code."""

from __future__ import annotations

import re
import tomllib
from pathlib import Path

import msgspec
import pytest
from scripts.collection_reference import with_current_table

from passby.node.home._setting_names import documented_value, name_of
from passby.node.home._state import catalogue, database
from passby.node.home.config import AT_ONCE, Config
from passby.node.home.data_directory import Home

ROOT = Path(__file__).parents[2]
PAGE = (ROOT / "docs" / "reference" / "configuration.md").read_text(encoding="utf-8")
FIELDS = {name_of(field.name): field for field in msgspec.structs.fields(Config)}
SUMMARIES: list[tuple[str, str]] = re.findall(r"(?m)^### `(\w+)`\n\n(.+)$", PAGE)
"""Each documented setting with the line below its heading, which gives its type and default."""


def test_every_setting_is_documented_once() -> None:
    assert sorted(name for name, _ in SUMMARIES) == sorted(FIELDS)


@pytest.mark.parametrize("name", FIELDS)
def test_the_documented_default_of_each_setting_matches_the_code(name: str) -> None:
    field, summary = FIELDS[name], dict(SUMMARIES)[name]
    if field.required:
        assert "Required." in summary
    elif field.default is None:
        assert "Default: not set." in summary
    else:
        match = re.search(r"Default: `([^`]+)`\.", summary)
        assert match, summary
        documented = tomllib.loads(f"value = {match[1]}")["value"]
        default = documented_value(field.name, field.default)
        # Compared as JSON, because in Python 0 == False and a list never equals a tuple.
        assert msgspec.json.encode(documented) == msgspec.json.encode(default)


def test_settings_that_need_no_restart_are_marked() -> None:
    assert {name for name, summary in SUMMARIES if "No restart needed." in summary} == set(
        map(name_of, AT_ONCE)
    )


def test_every_passby_environment_variable_is_documented() -> None:
    sources = [*ROOT.glob("node/**/*.py"), ROOT / "scripts" / "container.sh", ROOT / "compose.yaml"]
    used = {
        name
        for source in sources
        for name in re.findall(r"\bPASSBY_[A-Z_]+", source.read_text(encoding="utf-8"))
    }
    assert "PASSBY_HOME" in used
    assert not used - set(re.findall(r"`(PASSBY_[A-Z_]+)`", PAGE))


def test_the_manuals_table_of_stored_data_collections_matches_the_code() -> None:
    assert with_current_table(PAGE) == PAGE, "Run `python scripts/collection_reference.py`"


def test_every_standard_file_of_the_data_directory_is_documented() -> None:
    home = Home(Path("/data"))
    paths = [getattr(home, name) for name in dir(Home) if name.endswith("_path")]
    files = {str(path.relative_to(home.path)) for path in (*paths, *home.key_paths)}
    assert "passby.db" in files
    files |= {database.NAME, database.COPY_NAME}
    former_files = {collection.file_name for collection in catalogue.COLLECTIONS.values()}
    documented = set(re.findall(r"(?m)^\| `([^`]+?)/?` \|", PAGE))
    assert not files - former_files - documented
    assert not former_files & documented
