"""The stored form of a refill subscription."""

from __future__ import annotations

from passby.node.features.refills.subscription import DAY_MS, Readings, Subscription, progress
from passby.node.home.atomic_files import PrivateFile

STORED = """[{"id": "00112233445566778899aabbccddeeff", "maker": "KEY", "maker_name": "Mia",
    "terms": {"name": "Brake fluid", "amount": 500, "unit": "MLT", "price_minor": 900,
        "currency": "EUR", "interval": {"km": 30000},
        "lot": "q6urq6urq6urq6urq6urq6urq6urq6urq6urq6urq6s="},
    "thing": "KEY", "since_ms": 1, "vehicle": "KEY", "since_km": 100000, "deliveries": ["KEY"]}]"""


def test_a_refill_subscription_in_the_first_stored_format_still_loads(tmp_path):
    path = tmp_path / "refills.json"
    path.write_text(STORED.replace("KEY", "ab" * 32))
    (subscription,) = PrivateFile(path, tuple[Subscription, ...], ()).read()
    due = [progress(subscription, Readings("Van", km), DAY_MS).is_due for km in (129_999, 130_000)]
    assert due == [False, True]


def test_a_stored_refill_subscription_with_an_interval_in_miles_loads(tmp_path):
    path = tmp_path / "refills.json"
    path.write_text(STORED.replace("KEY", "ab" * 32).replace("30000", '8047, "miles": 5000'))
    (subscription,) = PrivateFile(path, tuple[Subscription, ...], ()).read()
    assert progress(subscription, Readings("Van", 100_000), DAY_MS).text.endswith("in 5000 miles.")
