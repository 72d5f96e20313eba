"""The committed command reference is current, and the man pages render."""

from __future__ import annotations

import shutil
import subprocess

import pytest
from scripts.command_reference import REFERENCE, man_pages, reference_pages

from passby.node.cli.command_lookup import walk


def test_the_committed_command_reference_is_up_to_date():
    committed = {path.name: path.read_text(encoding="utf-8") for path in REFERENCE.iterdir()}
    generated = reference_pages()
    stale = [name for name in committed | generated if committed.get(name) != generated.get(name)]
    assert not stale, "Update it with `python scripts/command_reference.py`"


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("groff") is None, reason="needs groff")
def test_the_man_pages_render_every_command_and_option_without_warnings():
    command = ["groff", "-man", "-Tutf8", "-ww", "-P-cbou"]
    rendered = {}
    for name, source in man_pages().items():
        result = subprocess.run(command, input=source.encode(), capture_output=True, check=True)
        assert not result.stderr, name
        rendered[name] = result.stdout.decode()
    for path, member in walk():
        page = rendered[f"passby-{path[0]}.1"]
        assert f"passby {' '.join(path)} [OPTIONS]" in page
        options = [option for option in member.params if not getattr(option, "hidden", True)]
        for option in options:
            assert option.opts[0] in page + rendered["passby.1"]
    assert "PASSBY_HOME" in rendered["passby.1"]
    assert "Interrupted by Ctrl-C" in rendered["passby.1"]
