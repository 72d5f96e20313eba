"""The Jinja environment for self-contained HTML reports."""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from jinja2 import Environment, Template


def template(name: str) -> Template:
    """Return the Jinja template `name` for a self-contained HTML report."""
    return _environment().get_template(name)


@cache
def _environment() -> Environment:
    from markupsafe import Markup

    from passby.node.cli.framework import clean
    from passby.node.web.http_base import make_environment
    from passby.node.web.text_direction import mark

    # Ledger text is untrusted, so remove characters that hide text or change its direction.
    return make_environment().overlay(
        finalize=lambda value: value if isinstance(value, Markup) else mark(clean(str(value)))
    )
