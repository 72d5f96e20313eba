"""The manual publishes the current hashes of the scripts that handle a guest's recovery phrase."""

from __future__ import annotations

import re
from hashlib import sha256
from pathlib import Path

ROOT = Path(__file__).parents[2]


def test_the_published_script_hashes_are_current() -> None:
    page = (ROOT / "docs" / "reference" / "api" / "guest-setup.md").read_text(encoding="utf-8")
    published = dict(re.findall(r"\| `(\w+\.js)` \| `([^`]*)` \|", page))
    assert published.keys() >= {"keys.js", "guest_begin.js", "guest.js", "kept.js"}
    scripts = {path.name: path for path in ROOT.glob("node/**/static/*.js")}
    actual = {name: sha256(scripts[name].read_bytes()).hexdigest() for name in published}
    assert published == actual
