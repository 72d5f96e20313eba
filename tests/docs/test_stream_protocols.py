"""The transport page of the protocol reference lists every stream protocol id."""

from __future__ import annotations

import re
from pathlib import Path

from libp2p.identity.identify.identify import ID as IDENTIFY
from libp2p.pubsub.gossipsub import PROTOCOL_ID_V11, PROTOCOL_ID_V12
from libp2p.security.noise.transport import PROTOCOL_ID as NOISE
from libp2p.stream_muxer.yamux.yamux import PROTOCOL_ID as YAMUX

ROOT = Path(__file__).parents[2]
PAGE = ROOT / "docs" / "reference" / "protocol" / "transport.md"
PACKAGES = ("protocol", "ledger", "node")

PROTOCOL_LITERAL = re.compile(r"""["'](/(?:passby|libp2p|ipfs|meshsub)/[\w./-]+)["']""")
# The node imports these ids from py-libp2p, so they are not literals in our source.
IMPORTED_IDS = {IDENTIFY, NOISE, YAMUX, PROTOCOL_ID_V11, PROTOCOL_ID_V12}


def ids_in_code() -> set[str]:
    """Return the protocol ids that the node uses."""
    ids = {str(protocol_id) for protocol_id in IMPORTED_IDS}
    for package in PACKAGES:
        for source in (ROOT / package).rglob("*.py"):
            ids.update(PROTOCOL_LITERAL.findall(source.read_text(encoding="utf-8")))
    return ids


def ids_in_tables() -> set[str]:
    """Return the protocol ids in the page's tables. A mention in the prose does not count."""
    lines = PAGE.read_text(encoding="utf-8").splitlines()
    rows = "\n".join(line for line in lines if line.startswith("|"))
    return set(re.findall(r"`(/[\w./-]+)`", rows))


def test_every_protocol_id_in_the_code_is_listed() -> None:
    missing = ids_in_code() - ids_in_tables()
    assert not missing, f"Add these protocol ids to {PAGE.name}: {sorted(missing)}"


def test_every_listed_protocol_id_is_in_the_code() -> None:
    obsolete = ids_in_tables() - ids_in_code()
    assert not obsolete, f"Remove these protocol ids from {PAGE.name}: {sorted(obsolete)}"
