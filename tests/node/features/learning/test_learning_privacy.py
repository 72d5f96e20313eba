"""Searches, inventory and recommendations appear in none of the bytes that a node sends."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.node.features.items.test_history_exchange import FLUID
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import HOME, OffsetClock, street
from tests.node.traffic_capture import capture_traffic

from passby.geo.book_lots import Side
from passby.geo.cells import cell_text
from passby.geo.lexicon.classify import listed_categories
from passby.node.features.items.standards.item_draft import ThingDraft
from passby.node.features.learning.components import KindsAtHome, Learner, OfferHints
from passby.node.features.learning.search_counts import SEASON_DAYS, OwnSearches, SearchPool
from passby.node.features.learning.training_data import DAY_MS
from passby.node.home.config import Config
from passby.node.home.initialize import create_home
from passby.node.notifications.notice_store import NoticeStore

pytestmark = pytest.mark.slow

SEARCHED, OWNED = "xylophone", "Nappies"
PIECE = {"unit": "H87", "amount": 1, "price": {"minor": 500, "per_amount": 1, "currency": "EUR"}}


@pytest.mark.long
async def test_searching_training_and_recommending_send_no_private_data(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    sent, later = capture_traffic(monkeypatch), OffsetClock()
    async with street(MemoryNetworkFactory(), tmp_path) as lane:
        ann, ben = await lane.start_connected("ann", "ben")
        node = ann.participant
        await ann.things.add([ThingDraft(product=FLUID.__replace__(name=OWNED), amount=1)])
        searches = OwnSearches(
            None, node.identity.key, node.market.meanings, listed_categories, later, bytes
        )
        SearchPool(None, node.network, searches.told, later, node.peer_identities.of)
        for _ in range(9):
            await node.market.search(Side.OFFER, SEARCHED, radius_m=5_000, limit=9)
            searches.note(SEARCHED)
        # Ann's requests are public, but the habit inferred from them is not.
        for _ in range(4):
            await ann.list(**PIECE, side="request", name="Honey", category="food")
        home, _ = create_home(
            tmp_path / "home", Config(name="Ann", cell=cell_text(HOME)), now_ms=ann.clock()
        )
        home.database_path.unlink(missing_ok=True)
        home.database_path.symlink_to(tmp_path / "ann.db")
        # Her node trains a week later, because honey is not recommended right after a purchase.
        later.ahead_ms = 8 * DAY_MS
        learner, notices = Learner(home, later, lambda: {ann.author}), NoticeStore(None, later)
        await learner.learn()
        assert [one.kind for one in learner.learned.own] == ["food/honey"]
        has = KindsAtHome(ann.things, node.market.meanings)
        OfferHints(node, notices, learner, lambda: True, None, has)
        await ben.list(**PIECE, name="Forest honey", category="food")
        await eventually(lambda: bool(notices.latest()))
        (hint,) = notices.latest()
        later.ahead_ms = SEASON_DAYS * DAY_MS
        whose = ben.participant.peer_identities.of
        await SearchPool(None, ben.participant.network, bytes, later, whose).ask()
    assert b"Forest honey" in sent
    assert b"toys" in sent or b"music" in sent
    learnt = [path.read_bytes() for path in home.learned_path.iterdir()]
    secrets = [SEARCHED.encode(), OWNED.encode(), hint.text.encode(), *learnt]
    assert not [secret for secret in secrets if secret in sent or secret.lower() in sent]
