"""Names and text from peers are escaped in the HTML audit report."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.ledger.authors import NOW_MS, SALT, Author, hash_of
from tests.node.features.audit.test_html_report import Outline, store_chains

from passby.ledger.audit import audit
from passby.ledger.audit_chain import Finding, Report, Severity
from passby.ledger.store_sqlite import MemoryStore
from passby.node.features.audit.diagram_selection import DiagramSelection, trace_store
from passby.node.features.audit.html_report import page
from passby.protocol.entry_types import EntryType
from passby.protocol.keys import Certificate, SigningKey, certificate_commitment
from passby.protocol.payloads import Genesis, Offer, encode_payload
from passby.protocol.price import Price
from passby.protocol.units import Unit

HOSTILE = [
    "<script>alert(1)</script>",
    "</title></svg><img src=x onerror=alert(1)>",
    '" onload="alert(1)',
    "' onfocus='alert(1)' autofocus='",
    "--></style><style>*{display:none}</style>",
    "]]><![CDATA[<script>",
    "&lt;script&gt;&#60;b&#62;",
    "javascript:alert(1)//",
    "\u202egnp.exe",
    "a\u2028b\u0085c",
]


def ledger(name: str) -> MemoryStore:
    """Return a ledger with one chain, whose author and listing are both called `name`."""
    author, root = Author("hostile"), SigningKey(hash_of("root"))
    certificate = Certificate.issue(root, author.public, NOW_MS).raw
    fact = certificate_commitment(SALT, certificate)
    author.append_entry(
        EntryType.GENESIS, encode_payload(Genesis(name, certificate, SALT)), facts=(fact,)
    )
    author.offer(
        3,
        payload=encode_payload(
            Offer(
                name=name,
                category="c",
                unit=Unit.PIECE,
                price=Price(0, 1, "EUR"),
                cell=0x881969C9B5FFFFF,
            )
        ),
    )
    store = MemoryStore()
    store_chains(store, author.records)
    return store


def render_report(name: str) -> str:
    store = ledger(name)
    report = audit(store, NOW_MS)
    (author,) = report.authors
    # We write the texts of findings ourselves, but they are escaped too.
    report.add(Finding(Severity.PROVEN, name, author, (2,)))
    return page(report, trace_store(store, report), about=name, now_ms=NOW_MS)


@pytest.mark.parametrize("name", HOSTILE)
def test_a_name_cannot_smuggle_markup_into_the_report(name: str) -> None:
    harmless, text = Outline(render_report("harmless")), render_report(name)
    outline = Outline(text)
    assert outline.tags == harmless.tags
    assert outline.ids == harmless.ids
    assert "<script" not in text
    assert not {"\u202e", "\u2028", "\u0085"} & set(text)


@pytest.mark.long
@pytest.mark.slow
@given(st.text(min_size=1, max_size=40))
def test_arbitrary_text_adds_no_html_tags_to_the_audit_report(text: str) -> None:
    outlines = []
    for name in (text, "harmless"):
        findings = (Finding(Severity.PROVEN, name),)
        report = Report(findings=list(findings))
        outlines.append(
            Outline(page(report, DiagramSelection((), 0, findings), about=name, now_ms=NOW_MS))
        )
    assert outlines[0].tags == outlines[1].tags


def test_the_pages_content_security_policy_forbids_scripts_and_network_access() -> None:
    text = render_report("x")
    policy = "default-src 'none'; style-src 'unsafe-inline'"
    assert f'http-equiv="Content-Security-Policy" content="{policy}' in text
    assert text.index("Content-Security-Policy") < text.index("<title>")
