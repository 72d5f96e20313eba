"""Long-lived objects are frozen, so that the garbage collector does not rescan them."""

from __future__ import annotations

import gc

import pytest

from passby.node.daemon import supervision
from passby.node.daemon.supervision import freeze_long_lived_objects


@pytest.mark.slow
def test_objects_that_survive_a_slow_garbage_collection_are_frozen_until_shutdown(
    monkeypatch,
) -> None:
    monkeypatch.setattr(supervision, "_LONG_S", 0.0)
    with freeze_long_lived_objects():
        before = gc.get_freeze_count()
        came_later = [[number] for number in range(1_000)]
        gc.collect()
        assert gc.get_freeze_count() >= before + len(came_later)
    assert gc.get_freeze_count() == 0
