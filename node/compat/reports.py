"""Deprecated functions that build the HTML and SVG of reports, escaping all untrusted text."""

from __future__ import annotations

from html import escape
from typing import Final

from markupsafe import Markup

from passby.ledger.audit_chain import Severity
from passby.node.cli.framework import clean
from passby.node.features.audit.diagram_selection import GapKind
from passby.node.features.audit.report_templates import template

POLICY: Final = "default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'; form-action 'none'"
"""The Content Security Policy of reports. Blocks scripts and connections in case escaping fails."""
RADIUS_PX: Final = 12
GAP_CLASS: Final = {kind: kind.name.lower() for kind in GapKind} | {GapKind.ELSEWHERE: "undrawn"}
SEVERITY_CLASS: Final = {one: one.name.lower() for one in Severity}
_VOID: Final = frozenset({"br", "meta"})


def _rules(name: str) -> str:
    page = template(name)
    return "".join(page.blocks["style"](page.new_context()))


AUDIT_RULES: Final = _rules("report_audit.html")
"""The CSS rules of the HTML audit report."""
RECEIPT_RULES: Final = _rules("report_paper.html")


def tag(name: str, /, *children: object, **attributes: object) -> Markup:
    """Return an HTML element, escaping children that are not `Markup` and omitting None.

    Attribute names are written as Python identifiers (`class_`, `aria_label`), and attributes whose
    value is None are omitted. Element and attribute names are not escaped, so they must never come
    from untrusted text.
    """
    attrs = "".join(
        f' {key.rstrip("_").replace("_", "-")}="{escape(clean(str(value)))}"'
        for key, value in attributes.items()
        if value is not None
    )
    tail = "" if name in _VOID else f"{join(*children)}</{name}>"
    return Markup(f"<{name}{attrs}>{tail}")  # noqa: S704 - all values are escaped


def join(*parts: object) -> Markup:
    """Concatenate `parts`, escaping those that are not `Markup` and omitting None."""
    return Markup(  # noqa: S704 - all values are escaped
        "".join(
            part if isinstance(part, Markup) else escape(clean(str(part)))
            for part in parts
            if part is not None
        )
    )


def style(rules: str) -> Markup:
    """Return a `<style>` element that contains the CSS `rules`.

    Nothing is escaped, so `rules` must not contain untrusted text.
    """
    return Markup(f"<style>{rules}</style>")  # noqa: S704 - trusted CSS from the caller


def document(title: str, rules: str, body: Markup) -> str:
    """Return a self-contained HTML document that needs no scripts, network access or fonts."""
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
    """Return the SVG shape, centred on (x, y), that marks an entry type family in a diagram."""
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
