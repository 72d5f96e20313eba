"""Versioned URLs of style sheets and scripts, and their cache headers."""

import re
from pathlib import Path

import pytest

from passby.node.web import _static_versions
from passby.node.web.http_base import FOR_EVER, STATIC, make_environment


async def cache_control(url):
    name, _, query = url.removeprefix("/static/").partition("?")
    scope = {"method": "GET", "headers": [], "query_string": query.encode()}
    return (await STATIC.get_response(name, scope)).headers["Cache-Control"]


@pytest.fixture
def script(tmp_path, monkeypatch):
    monkeypatch.setattr(_static_versions, "folders", lambda: [tmp_path])
    (path := tmp_path / f"{tmp_path.name}.js").write_text("one")
    return path


async def test_only_the_url_of_the_current_content_is_cached_for_ever(script):
    old_url = _static_versions.url(script.name)
    assert await cache_control(old_url) == FOR_EVER
    assert await cache_control(f"/static/{script.name}") == "no-cache"

    script.write_text("another")
    assert await cache_control(old_url) == "no-cache"
    assert await cache_control(_static_versions.url(script.name)) == FOR_EVER


async def test_a_url_made_while_the_file_is_missing_is_not_cached(script):
    script.unlink()
    url = _static_versions.url(script.name)
    script.write_text("another")
    assert await cache_control(url) == "no-cache"


@pytest.mark.long
@pytest.mark.slow
def test_templates_load_existing_style_sheets_and_scripts_by_version():
    environment = make_environment()
    paths = [environment.get_template(name).filename for name in environment.list_templates()]
    source = "\n".join(Path(path).read_text("utf-8") for path in paths)
    unversioned = re.findall(r'<[^<>]*"/static/[^"]*\.(?:css|js)\b[^>]*>', source)
    assert [tag for tag in unversioned if 'type="module"' not in tag] == []
    names = set(re.findall(r'static_url\("(.*?)"\)', source))
    assert {"style.css", "road.js"} <= names
    assert [name for name in names if not _static_versions.version(name)] == []
