"""The Jinja environment for self-contained HTML reports."""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from jinja2 import Environment, Template


def template(name: str) -> Template:
    """Return the template of a file that people keep."""
    return _environment().get_template(name)


@cache
def _environment() -> Environment:
    from markupsafe import Markup

    from passby.node.cli.framework import clean
    from passby.node.web.http_base import make_environment

    # Names and texts in a ledger are written by strangers: none may hide, or turn what follows.
    return make_environment().overlay(
        finalize=lambda value: value if isinstance(value, Markup) else clean(str(value))
    )
