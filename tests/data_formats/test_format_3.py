"""A data directory and a backup that c55145d3 wrote (data format 3) open without losing anything.

`python -m tests.data_formats.generate` makes the sample and records that release's responses.
"""

from __future__ import annotations

import json
import tarfile
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
from tests.data_formats.sample import (
    ARCHIVE,
    RESPONSES,
    SampleNode,
    differences,
    with_upgrade_notice,
)

from passby.node.lab.demo.local_cluster import wait_for
from passby.protocol.errors import LocalError

# These tables describe c55145d3, so they do not follow the working tree. The features that are not
# listed store nothing of their own, except for the downloaded model of photo_recognition.
FILES = {
    "core": """blocked.json books.npz codes.json copied.json followed.json fulfilled.json kept.json
        known.json lowest.json names.json neighbours.json news.json offers.json passby.db
        passes.json places.json policy.txt queue.json ratings.json recalls.json repeats.json
        runs.json standing.json talk.json words.db backups/ pictures/""",
    "community_node": "left-communities.json street.json taken-down.json",
    "discovery": "discovery-servers.json",
    "guest_hosting": "guests/.invited/Marta.json guests/Gus/came-by.json",
    "invitations": "street-host.json",
    "items": "facts.json things.db",
    "learning": "learned/learned.json pooled.json searched.json",
    "live_position": "position_tokens.json",
    "mailbox": "served.json mail/",
    "makers": "makers.db",
    "public_offers": "board-consent.json board.json shared.json",
    "push": "phones.json",
    "refills": "refills.json",
    "reminders": "reminders.json",
    "rides": "rides.json",
    "routes": "pickups.json routes.json",
    "saved_searches": "taken.json wishes.json",
    "sensors": "drafts.json rules.toml series.db sources.json",
    "street_map": "tiles/",
    "vacation_mode": "away.json",
}
CONTENT = {
    "/v1/board": "Saw",
    "/v1/book?own=1": '"repeats_every_s": 604800',
    "/v1/code?text=4012345678901": "Plum jam",
    "/v1/devices": '"here": false',
    "/v1/everything": "new chain",
    "/v1/flags": "It may catch fire",
    "/v1/garage": "VW Golf",
    "/v1/hosting": "Gus",
    "/v1/mailbox": '"messages": 1',
    "/v1/maker-notices": "Too much pollen",
    "/v1/mints": "Syrup",
    "/v1/quotes": "reaches_lowest",
    "/v1/reviews": "Sorry about that",
    "/v1/sensors": '"value": 11.0',
    "/v1/trades": '"queued": true',
    '/v1/understand#{"words":"Zorbel"}': "food/preserves",
}
"""Text in the recorded responses that shows that a feature was really used."""


@pytest.fixture(scope="module")
def recorded() -> Any:
    return json.loads(RESPONSES.read_bytes())


def assert_reports(node: SampleNode, expected: dict[str, Any]) -> None:
    def changes() -> list[str]:
        return list(differences(expected, {path: node.get(path) for path in expected}))

    # The node builds its indexes in the background after it has started.
    with suppress(LocalError):
        wait_for("the recorded responses", lambda: not changes())
    assert changes() == [], "\n".join(changes())


def add_data(node: SampleNode) -> None:
    price = {"minor": 300, "per_amount": 1, "currency": "EUR"}
    listing = {"side": "offer", "name": "Piano", "unit": "H87", "amount": 1, "price": price}
    node.post("/v1/lots", lots=[listing])
    node.post("/v1/things", things=[{"product": {"name": "Piano"}}])
    node.post("/v1/places", name="Piano teacher", place="52.37,4.88")
    for path, earlier in (("book?own=1", "Sofa"), ("things", "Flour"), ("places", "school")):
        wait_for(path, lambda path=path: "Piano" in str(node.get(f"/v1/{path}")))
        assert earlier in str(node.get(f"/v1/{path}"))


@pytest.mark.e2e
def test_a_format_3_data_directory_loads_without_loss_accepts_writes_and_passes_the_audit(
    recorded: Any, tmp_path: Path
) -> None:
    node = SampleNode(tmp_path)
    with node.running():
        node.unlock()
        assert_reports(node, with_upgrade_notice(node, recorded["directory"]))
        add_data(node)
    audit = node.command("audit", "--signatures")
    assert audit["findings"] == []
    assert audit["entries"] > recorded["directory"]["/v1/status"]["entries"]


@pytest.mark.e2e
def test_a_format_3_backup_restores_the_same_data_and_accepts_writes(
    recorded: Any, tmp_path: Path
) -> None:
    node = SampleNode(tmp_path)
    node.restore()
    with node.running():
        # c55145d3 did not list the ended listings of the old device.
        assert_reports(node, recorded["backup"] | {"/v1/ended": recorded["directory"]["/v1/ended"]})
        add_data(node)


def test_the_sample_has_content_in_every_file_of_every_feature() -> None:
    with tarfile.open(ARCHIVE) as archive:
        stored = {
            member.name.removeprefix("anna/"): file.read()
            for member in archive
            if (file := archive.extractfile(member))
        }
    expected = " ".join(FILES.values()).split()
    assert {name for name in stored if name.endswith((".json", ".db"))} <= set(expected)
    for name in expected:
        if name.endswith("/"):
            assert any(data for path, data in stored.items() if path.startswith(name)), name
        elif name.endswith(".json"):
            value, _ = json.JSONDecoder().raw_decode(stored[name].decode())  # some are JSON Lines
            assert any(value.values()) if isinstance(value, dict) else value, name
        else:
            assert stored[name], name


def test_the_api_responses_recorded_for_the_sample_are_not_empty(recorded: Any) -> None:
    responses = recorded["directory"]
    objects = {path: value for path, value in responses.items() if isinstance(value, dict)}
    assert [path for path, value in objects.items() if not any(value.values())] == ["/v1/repairs"]
    assert [path for path, text in CONTENT.items() if text not in json.dumps(responses[path])] == []


def test_the_response_comparison_reports_lost_values_and_allows_new_fields() -> None:
    old = {"lost": 1, "shorter": [1, 2], "changed": [{"price": 1.5}]}
    assert list(differences(old, {"shorter": [1], "changed": [{"price": 1.6}], "new": 1})) == [
        ".lost is missing",
        ".shorter had 2 elements, has 1",
        ".changed[0].price was 1.5, is 1.6",
    ]


def test_the_response_comparison_tolerates_only_small_changes_in_route_estimates() -> None:
    def rides(**fields: Any) -> Any:
        return {"/v1/rides": {"rides": [fields]}}

    old = rides(detour_s=60, passing_ms=10**12, likelihood=1.0, listens=["a"])
    close = rides(detour_s=54, passing_ms=10**12 + 30_000, likelihood=0.98, listens=["b", "c"])
    far = rides(detour_s=0, passing_ms=10**12 + 600_000, likelihood=0.5, listens=[])
    assert list(differences(old, close)) == []
    assert len(list(differences(old, far))) == 4
