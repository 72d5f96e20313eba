"""Quarantining a chain that turns out to be damaged while it is served to a peer."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.ledger.authors import Author
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import street

from passby.ledger.ingest import SignatureCheck
from passby.ledger.store_sqlite import SqliteStore

pytestmark = pytest.mark.slow


async def test_later_entries_stay_stored_while_a_damaged_entry_is_fetched_again(
    tmp_path: Path,
) -> None:
    ada = Author("ada")
    ada.genesis()
    for _ in range(8):
        ada.request()
    async with street(MemoryNetworkFactory(), tmp_path) as here:
        ben = await here.open("ben")
        chains = ben.participant.chains
        await chains.admit(ada.records, SignatureCheck.RUNS)
        beside = SqliteStore(tmp_path / "ben.db")
        place = beside._number(ada.public) << 32 | 4  # type: ignore[operator]  # it is held
        beside._db.execute("UPDATE entries SET raw = zeroblob(90) WHERE place = ?", (place,))
        beside.close()
        await ben.participant.replication._quarantine(ada.public)
        assert (chains.head_seq(ada.public), chains.gaps) == (9, {ada.public: [(4, 4)]})
        # The peer has only the first six entries.
        cyd = await here.open("cyd")
        await cyd.participant.chains.admit(ada.records[:6], SignatureCheck.RUNS)
        await ben.join(cyd)
        await eventually(lambda: not chains.gaps)
        held = [chains.reader.record_at(ada.public, seq) for seq in range(1, 10)]
        assert held == ada.records
