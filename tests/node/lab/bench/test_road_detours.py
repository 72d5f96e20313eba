"""The node's detours agree with OSRM's on a real map."""

from __future__ import annotations

import gzip
from pathlib import Path

import msgspec
import pytest
from tests.node.features.road_map.river_town import needs_extra

from passby.node.lab.bench import _road_detours

DATA = Path(__file__).parents[4].parent / "shared" / "data"


@pytest.mark.long
@needs_extra
@pytest.mark.system
@pytest.mark.skipif(not (DATA / "osm").exists(), reason="../shared/data/osm is not here")
def test_detours_for_six_car_commutes_match_osrm_within_the_accuracy_targets():
    path, extract = next(pair for pair in _road_detours.baselines_in(DATA) if "car" in pair[0].name)
    baseline = msgspec.json.decode(gzip.decompress(path.read_bytes()), type=_road_detours.Baseline)
    del baseline.commutes[6:]
    for scores in _road_detours.measure(baseline, extract).values():
        assert scores["on_the_way"] > 50
        assert scores["recall"] >= 0.95
        assert scores["false_alarms"] <= 0.06
        assert scores["error_p90_min"] <= 2
