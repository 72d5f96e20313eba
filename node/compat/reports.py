"""Making the HTML and the SVG of reports by calls, in which nobody's text can become markup."""

from __future__ import annotations

from html import escape
from typing import Final

from markupsafe import Markup

from passby.ledger.audit_chain import Severity
from passby.node.cli.framework import clean
from passby.node.features.audit.diagram_selection import GapKind
from passby.node.features.audit.report_templates import template

POLICY: Final = "default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'; form-action 'none'"
"""Forbids scripts and any connection, in case something should slip through the escaping."""
RADIUS_PX: Final = 12
GAP_CLASS: Final = {kind: kind.name.lower() for kind in GapKind} | {GapKind.ELSEWHERE: "undrawn"}
SEVERITY_CLASS: Final = {one: one.name.lower() for one in Severity}
_VOID: Final = frozenset({"br", "meta"})


def _rules(name: str) -> str:
    page = template(name)
    return "".join(page.blocks["style"](page.new_context()))


AUDIT_RULES: Final = _rules("report_audit.html")
"""The style rules of an audit's report."""
RECEIPT_RULES: Final = _rules("report_paper.html")


def tag(name: str, /, *children: object, **attributes: object) -> Markup:
    """Return an element; children that are not markup are escaped, None is left out.

    An attribute is named as in Python (`class_`, `aria_label`); one that is None is left out.
    Names of elements and attributes are the program's own, never anybody's text.
    """
    given = "".join(
        f' {key.rstrip("_").replace("_", "-")}="{escape(clean(str(value)))}"'
        for key, value in attributes.items()
        if value is not None
    )
    end = "" if name in _VOID else f"{join(*children)}</{name}>"
    return Markup(f"<{name}{given}>{end}")  # noqa: S704 - all in it is escaped


def join(*parts: object) -> Markup:
    """Return parts one after the other; those that are not markup are escaped."""
    return Markup(  # noqa: S704 - the same
        "".join(
            part if isinstance(part, Markup) else escape(clean(str(part)))
            for part in parts
            if part is not None
        )
    )


def style(rules: str) -> Markup:
    """Return a style element of the program's own rules.

    Nothing in it is escaped, so `rules` must not contain anybody's text.
    """
    return Markup(f"<style>{rules}</style>")  # noqa: S704 - the caller's own


def document(title: str, rules: str, body: Markup) -> str:
    """Return a whole HTML file that needs nothing else: no script, no network, no font."""
    head = tag(
        "head",
        tag("meta", charset="utf-8"),
        tag("meta", http_equiv="Content-Security-Policy", content=POLICY),
        tag("meta", name="viewport", content="width=device-width, initial-scale=1"),
        tag("meta", name="referrer", content="no-referrer"),
        tag("title", title),
        style(rules),
    )
    return f"<!doctype html>\n{tag('html', head, tag('body', body), lang='en')}\n"


def shape(x: int, y: int, family: str) -> Markup:
    """Return the outline of a mark of a family, around a place."""
    match family:
        case "market":
            return tag("rect", x=x - 11, y=y - 11, width=22, height=22, rx=5)
        case "trade" | "handover" | "end":
            return tag("circle", cx=x, cy=y, r=RADIUS_PX)
        case "chain":
            return tag("path", d=f"M {x} {y - 14} l 14 14 l -14 14 l -14 -14 z")
        case "other":
            return tag("circle", cx=x, cy=y, r=7)
        case _:
            return tag("rect", x=x - 17, y=y - 9, width=34, height=18, rx=9)
