"""What stays as long as a node runs is not searched for garbage again and again."""

from __future__ import annotations

import gc

from passby.node.daemon import supervision
from passby.node.daemon.supervision import freeze_long_lived_objects


def test_what_a_long_search_has_left_is_spared_until_the_node_ends(monkeypatch) -> None:
    monkeypatch.setattr(supervision, "_LONG_S", 0.0)
    with freeze_long_lived_objects():
        before = gc.get_freeze_count()
        came_later = [[number] for number in range(1_000)]
        gc.collect()
        assert gc.get_freeze_count() >= before + len(came_later)
    assert gc.get_freeze_count() == 0
